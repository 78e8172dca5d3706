"""Finds the accounts of an organisation by its name, and the name for an account.

What decides a signature comes from a projection, whose events are checked. One RPC endpoint chooses the answer to a plain call.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from eth_utils.address import to_checksum_address

from veil.base.types import Address
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.organisations.records import read_organisations
from veil.cluster.chain.records import organisation_role, role_address
from veil.errors import NotFound
from veil.model.store.projection import Projection
from veil.model.store.readers import ProjectionReader
from veil.model.store.rows import OrganisationRow


@dataclass(frozen=True, slots=True, kw_only=True)
class OrganisationAccounts:
    """Holds the accounts that an organisation's name can stand for."""

    id: Address
    key: Address
    operators: tuple[Address, ...]
    """The accounts of its member nodes."""
    enrolled: tuple[Address, ...]
    """The accounts that count as the organisation, also its former keys and those of its former nodes."""
    owner: Address
    """What owns its namespaces: in a founded cluster the address of its role, and elsewhere its key."""

    @property
    def all(self) -> tuple[Address, ...]:
        """Returns the accounts that can sign, each once."""
        return tuple(dict.fromkeys((self.key, *self.operators, self.id, *self.enrolled)))


def accounts_of(projection: Projection, name: str) -> OrganisationAccounts:
    """Returns the accounts of the organisation that is called ``name``. Raises NotFound."""
    row = next((row for row in projection.organisations() if row.name == name), None)
    if row is None:
        hint = "`veil organisation list` has the names; `veil get nodes -o yaml` has each node's account as `operator`"
        raise NotFound(f"{name!r} is not an account, and no organisation has this name", hint=hint)
    operators = [node.operator for node in projection.members().values() if node.organisation == row.id]
    owner = role_address(organisation_role(row.id)) if projection.council() else row.key
    enrolled = tuple(projection.enrolled(row.id))
    return OrganisationAccounts(id=row.id, key=row.key, operators=tuple(dict.fromkeys(operators)), enrolled=enrolled, owner=owner)


def checked_names(projection: ProjectionReader, accounts: Collection[str]) -> dict[str, str]:
    """Returns the organisation's name for each of ``accounts`` that has one. Accounts are in small letters."""
    known = _names_by_account(projection.organisations())
    names = {}
    for account in accounts:
        name = known.get(account) or known.get(projection.organisation_of(Address(to_checksum_address(account))).lower())
        if name:
            names[account] = name
    return names


async def names_for(chain: RegistryChain, accounts: Collection[str]) -> dict[str, str]:
    """Returns what :func:`checked_names` returns, but by plain calls: only for printing what a command has done."""
    known = _names_by_account(await read_organisations(chain))
    names = {}
    for account in accounts if known else ():
        name = known.get(account) or known.get((await chain.organisation_of(Address(to_checksum_address(account)))).lower())
        if name:
            names[account] = name
    return names


async def role_at(chain: RegistryChain, address: Address) -> str | None:
    """Returns the role of the organisation that ``address`` stands for as an owner, as 0x and 64 digits; None for an account."""
    roles = [organisation_role(row.id) for row in await read_organisations(chain)]
    return next((f"0x{role.hex()}" for role in roles if role_address(role) == address), None)


def _names_by_account(rows: Iterable[OrganisationRow]) -> dict[str, str]:
    known: dict[str, str] = {}
    for row in rows:
        if row.name:
            known |= dict.fromkeys(map(str.lower, (row.id, row.key, role_address(organisation_role(row.id)))), row.name)
    return known
