"""Reads the records of organisations straight from the registry, without its history."""

from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.events.logs import organisation_row
from veil.model.store.rows import OrganisationRow


async def read_organisations(chain: RegistryChain) -> list[OrganisationRow]:
    """Returns the stored records in the order of joining, witnesses too; none if the registry's code is too old."""
    ids, records = await chain.read_newer("organisations") or ((), ())
    return sorted(map(organisation_row, ids, records), key=lambda row: row.joined)
