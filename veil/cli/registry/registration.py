"""Reads what the registry has of a node, as the verbs of `veil node` show it."""

import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base.types import rfc3339
from veil.cli.registry.administration import print_fields
from veil.cli.registry.values import ether

if TYPE_CHECKING:
    from veil.base.types import Digest, PeerId
    from veil.cluster.chain.client import RegistryChain
    from veil.model.wire.nodes import KeyEpoch


async def registered(chain: RegistryChain, peer: PeerId) -> dict[str, Any]:
    """Returns what the registry has of the node now."""
    from veil.base.identity import peer_id_text
    from veil.cluster.chain.organisations.records import read_organisations
    from veil.cluster.chain.ports import NODE_STATUSES

    record = await chain.read("getNode", peer)
    operator = record[0]
    status = NODE_STATUSES[record[1]]
    bond = await chain.stake_of(peer)
    fields = {
        "peer": peer_id_text(peer),
        "operator": operator,
        "status": str(status or "Gone"),
        "stakeEther": ether(bond.amount_wei),
    }
    if status:
        fields["payee"] = await chain.payee_of(peer) or operator
        names = {row.id: row.name for row in await read_organisations(chain)}
        if names and (name := names.get(await chain.organisation_of(operator))):
            fields["organisationName"] = name
    if status == "Leaving":
        fields["stakeFreeAt"] = rfc3339(bond.unbond_at_s)
    return fields


def own_peer(directory: Path) -> PeerId:
    from veil.base.identity import peer_id_in

    return peer_id_in(directory / "peer.key")


def show(fields: dict[str, Any], output: str, next_step: str, *, with_stake: bool = False) -> None:
    """Prints a node's fields. A table leaves out the stake and the payee of a node that has neither, unless ``with_stake``."""
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    has_neither = fields.get("stakeEther") == "0" and fields.get("payee") in (None, fields["operator"])
    hidden = ("stakeEther", "payee", "stakeFreeAt") if has_neither and not with_stake else ()
    print_fields({name: value for name, value in fields.items() if name not in hidden})
    if next_step:
        click.echo(next_step.replace("PEER", fields["peer"]), err=True)


def fetched_epoch(directory: Path, digest: Digest) -> KeyEpoch | None:
    """Returns the epoch with ``digest``; None if the node in ``directory`` has not fetched it."""
    from veil.cluster.mesh.blobs import BlobStore
    from veil.errors import NotFound
    from veil.model.wire.dealers import decode_epoch

    try:
        return decode_epoch(BlobStore(directory / "blobs").read(digest))
    except NotFound:
        return None
