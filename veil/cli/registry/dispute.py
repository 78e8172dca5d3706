"""Implements `veil dispute`, which accuses a node over an entry of the placement log or an anchored note, and follows it up.

No contract can judge a decision on ciphertexts: an arbiter reads the evidence and decides. Run `veil audit` first, to see whether
there is a reason to accuse a node.
"""

import asyncio
import json
import re
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base.types import rfc3339
from veil.cli.registry.administration import (
    directory_option,
    keystore_option,
    output_option,
    print_fields,
    registry,
    registry_read,
)
from veil.cli.registry.values import CONTENT, DIGEST, ETHER, PEER, ether
from veil.client.command_line.groups import CommandGroup

if TYPE_CHECKING:
    from veil.base.types import Digest, PeerId, Shard
    from veil.cluster.chain.client import RegistryChain
    from veil.model.store.projection import Projection

LEAF = re.compile(r"([0-9]{1,2})-([0-9]{1,18})-([0-9]{1,4})")
APPEND = re.compile(r"([0-9]{1,2})-([0-9]{1,18})")


@click.group(cls=CommandGroup)
def dispute() -> None:
    """Accuse a node over a record on the chain, and list, decide and close disputes."""


@dispute.command("open", short_help="accuse a node")
@click.argument("placement", required=False, default="")
@click.option("--note", type=DIGEST, help="dispute this note of anchorDeployment instead of a PLACEMENT")
@click.option("--accused", type=PEER, required=True, help="the accused node's peer ID")
@click.option("--evidence", type=CONTENT, required=True, help="a file, such as the output of `veil audit … -o json`")
@click.option("--bond", type=ETHER, help="the bond in ether (default: the registry's minimum)")
@output_option
@keystore_option
@directory_option
def open_(
    placement: str,
    note: Digest | None,
    accused: PeerId,
    evidence: bytes,
    bond: int | None,
    output: str,
    keystore: Path | str | None,
    directory: Path,
) -> None:
    """Accuse a node over a placement, an append to the placement log, or a note.

    PLACEMENT is SHARD-SEQUENCE-INDEX, as `veil get placements` shows it. SHARD-SEQUENCE disputes a whole append.

    You get the bond back unless the arbiter rejects the dispute. The registry stores the digest of the evidence. The node in
    --dir keeps the file for the arbiter. If the dispute is open already, use `veil dispute add-evidence`.

    For a whole append, accuse a node of its sender. Do that if the sender was not among the shard's first three coordinators,
    or withholds the append's records.
    """
    from veil.errors import ConfigInvalid

    if bool(placement) == (note is not None):
        raise ConfigInvalid("what is disputed?", hint="name a placement, or a note with --note")
    if placement and LEAF.fullmatch(placement) is None and APPEND.fullmatch(placement) is None:
        raise ConfigInvalid(
            f"{placement!r} is neither a leaf nor an append",
            hint="SHARD-SEQUENCE-INDEX, as in `veil get placements`, or SHARD-SEQUENCE",
        )
    _show(asyncio.run(_open(placement, note, accused, evidence, bond, keystore, directory)), output)


async def _open(
    placement: str,
    note: Digest | None,
    accused: PeerId,
    evidence: bytes,
    bond_wei: int | None,
    keystore: Path | str | None,
    directory: Path,
) -> dict[str, Any]:
    from veil.cluster.mesh.blobs import BlobStore

    blobs = BlobStore(directory / "blobs")
    async with registry_read(directory, keystore) as (chain, projection):
        bond = await chain.dispute_bond() if bond_wei is None else bond_wei
        accusation: dict[str, Any] = {"accused": accused, "evidence": blobs.put(evidence), "bond_wei": bond}
        if note is not None:
            return await _fields(chain, await chain.dispute_deployment(note, **accusation))
        if APPEND.fullmatch(placement) is not None:
            return await _fields(chain, await chain.dispute_append(*_append(placement, accused, projection), **accusation))
        shard, sequence, leaf, proof = _leaf(placement, projection, blobs)
        return await _fields(chain, await chain.dispute_placement(shard, sequence, leaf, proof, **accusation))


def _append(placement: str, accused: PeerId, projection: Projection) -> tuple[Shard, int]:
    """Returns the shard and the sequence.

    Raises NotFound, and ConfigInvalid where ``accused`` is no node of the append's sender.
    """
    from veil.base.identity import peer_id_text
    from veil.base.types import Shard
    from veil.errors import ConfigInvalid, NotFound

    shard, sequence = map(int, placement.split("-"))
    row = projection.log_at(shard, sequence)
    if row is None:
        raise NotFound(f"there is no append {placement} in the placement log", hint="see `veil get placements`")
    sender_peers = [node.peer for node in projection.nodes() if node.operator == row.sender]
    if accused not in sender_peers:
        hint = (
            ", ".join(peer_id_text(peer) for peer in sender_peers)
            or "that account operates no node now, so there is no node to accuse"
        )
        raise ConfigInvalid(f"append {placement} was sent by {row.sender}, who does not operate the accused", hint=hint)
    return Shard(shard), sequence


def _leaf(placement: str, projection: Projection, blobs: Any) -> Any:
    """Returns the shard, the sequence, the leaf and its proof. Raises NotFound."""
    from veil.base.types import Digest, Shard
    from veil.errors import NotFound
    from veil.model.wire.codec import decode
    from veil.model.wire.merkle import proof_of
    from veil.model.wire.placement.rounds import LeafBatch

    match = LEAF.fullmatch(placement)
    assert match is not None
    shard, sequence, index = map(int, match.groups())
    row = projection.log_at(shard, sequence)
    if row is None or index >= row.count:
        raise NotFound(f"there is no leaf {placement} in the placement log", hint="see `veil get placements`")
    try:
        leaves = [Digest(leaf) for leaf in decode(blobs.read(row.data), LeafBatch).leaves]
    except NotFound as error:
        raise NotFound(
            f"the leaves of append {shard}-{sequence} are not in {blobs.directory}",
            hint="use the directory of the node that appended, or of the one that won",
        ) from error
    return Shard(shard), sequence, leaves[index], proof_of(leaves, index)


@dispute.command("list", short_help="list the open disputes")
@click.option("--all", "every", is_flag=True, help="list closed disputes too")
@output_option
@directory_option
def list_(every: bool, output: str, directory: Path) -> None:
    """Show the open disputes, oldest first."""

    async def read() -> list[dict[str, Any]]:
        from veil.cluster.chain.governance.disputes import read_disputes
        from veil.cluster.chain.records import DisputeStatus

        async with registry(directory, None) as chain:
            disputes = await read_disputes(chain)
            return [
                await _fields(chain, dispute_id)
                for dispute_id, status in disputes.items()
                if every or status is DisputeStatus.OPEN
            ]

    entries = asyncio.run(read())
    if output == "json":
        click.echo(json.dumps(entries, indent=2))
        return
    if not entries:
        click.echo("no disputes" if every else "no open disputes", err=True)
    for fields in entries:
        click.echo(f"{fields['dispute']}  {fields['status']:<9} {fields['accused']}  until {fields['decideBefore']}")


@dispute.command(short_help="show one dispute")
@click.argument("which", metavar="DISPUTE", type=DIGEST)
@output_option
@directory_option
def show(which: Digest, output: str, directory: Path) -> None:
    """Show one dispute: the accuser, the accused, the bond, the deadline and the digests of the evidence."""

    async def read() -> dict[str, Any]:
        async with registry(directory, None) as chain:
            return await _with_evidence(chain, which)

    _show(asyncio.run(read()), output)


@dispute.command(short_help="add evidence to an open dispute")
@click.argument("which", metavar="DISPUTE", type=DIGEST)
@click.argument("file", type=CONTENT)
@output_option
@keystore_option
@directory_option
def add_evidence(which: Digest, file: bytes, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Add FILE to the evidence of an open DISPUTE. Any account may do this, without a bond. The deadline stays.

    The registry stores the digest of the file. The node in --dir keeps the file for the arbiter.
    """

    async def act() -> dict[str, Any]:
        from veil.cluster.mesh.blobs import BlobStore

        async with registry(directory, keystore) as chain:
            await chain.add_evidence(which, BlobStore(directory / "blobs").put(file))
            return await _with_evidence(chain, which)

    _show(asyncio.run(act()), output)


@dispute.command(short_help="decide a dispute, as arbiter")
@click.argument("which", metavar="DISPUTE", type=DIGEST)
@click.option("--uphold", "upheld", flag_value=True, type=bool, help="the accuser is right: the bond goes back")
@click.option("--reject", "upheld", flag_value=False, type=bool, help="the accuser is wrong: the bond is forfeited")
@click.option("--slash", type=ETHER, help="with --uphold: the ether to take from the accused's stake")
@click.option("--reason", type=CONTENT, required=True, help="a file with the reason")
@output_option
@keystore_option
@directory_option
def resolve(
    which: Digest,
    upheld: bool | None,
    slash: int | None,
    reason: bytes,
    output: str,
    keystore: Path | str | None,
    directory: Path,
) -> None:
    """Decide DISPUTE. Only an arbiter may do this, and the decision is final."""
    from veil.errors import ConfigInvalid

    if upheld is None or (slash and not upheld):
        raise ConfigInvalid("who is right?", hint="--uphold (with --slash AMOUNT, to take from the stake) or --reject")

    async def act() -> dict[str, Any]:
        from veil.cluster.mesh.blobs import BlobStore

        digest = BlobStore(directory / "blobs").put(reason)
        async with registry(directory, keystore) as chain:
            await chain.resolve_dispute(which, upheld=upheld, slash_wei=slash or 0, reason=digest)
            return await _fields(chain, which)

    _show(asyncio.run(act()), output)


@dispute.command(short_help="close a dispute after its deadline")
@click.argument("which", metavar="DISPUTE", type=DIGEST)
@output_option
@keystore_option
@directory_option
def lapse(which: Digest, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Close a DISPUTE that no arbiter decided in time. Any account may do this. The accuser gets the bond back."""

    async def act() -> dict[str, Any]:
        async with registry(directory, keystore) as chain:
            await chain.lapse_dispute(which)
            return await _fields(chain, which)

    _show(asyncio.run(act()), output)


async def _fields(chain: RegistryChain, dispute_id: Digest) -> dict[str, Any]:
    """Returns what the registry has of a dispute. Raises NotFound."""
    from veil.base.identity import peer_id_text
    from veil.cluster.chain.records import DisputeStatus
    from veil.errors import NotFound

    record = await chain.get_dispute(dispute_id)
    if record.status is DisputeStatus.NONE:
        raise NotFound(f"there is no dispute {dispute_id.hex()}", hint="see `veil dispute list --all`")
    return {
        "dispute": dispute_id.hex(),
        "status": record.status.value,
        "accused": peer_id_text(record.accused),
        "by": record.by,
        "bondEther": ether(record.bond_wei),
        "decideBefore": rfc3339(record.deadline_s),
        "stakeEther": ether((await chain.stake_of(record.accused)).amount_wei),
    }


async def _with_evidence(chain: RegistryChain, dispute_id: Digest) -> dict[str, Any]:
    from veil.cluster.chain.governance.disputes import read_evidence

    fields = await _fields(chain, dispute_id)
    return fields | {
        "evidence": [{"digest": entry.evidence.hex(), "by": entry.by} for entry in await read_evidence(chain, dispute_id)]
    }


def _show(fields: dict[str, Any], output: str) -> None:
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    evidence = [f"{entry['digest']} by {entry['by']}" for entry in fields.get("evidence", ())]
    print_fields(fields | {"evidence": evidence} if evidence else fields)
