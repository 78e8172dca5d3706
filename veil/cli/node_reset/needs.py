"""Says what the cluster loses with a machine. It reads the machine's own files, so it needs neither the node nor the chain."""

import asyncio
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from veil.base import presence
from veil.base.identity import peer_id_in
from veil.base.types import ClusterId, PeerId, namespace_of
from veil.cli.node_reset.files import claim_folders
from veil.cluster.members_chain.drain import may_validate
from veil.cluster.members_chain.status import chain_status
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import NotFound, VeilError
from veil.model.store.envelopes import envelope_of
from veil.model.store.projection import Projection
from veil.model.wire.dealers import decode_epoch
from veil.model.wire.objects import KINDS
from veil.secrecy.access.access import Access

CHAIN_DEADLINE_S = 10.0


async def cluster_needs(directory: Path) -> list[str]:
    """Returns a sentence for each thing that the cluster needs this machine for, with what the operator can do about it."""
    needs = await _validator_needs(directory)
    try:
        if presence.exists(directory / "store.db"):
            peer = peer_id_in(directory / "peer.key")
            with _stored_registry(directory) as projection:
                needs += _key_needs(directory, projection, peer)
                needs += _namespace_needs(directory, projection, peer)
        elif presence.exists(directory / "journal.db"):
            raise NotFound("store.db is missing")
    except (VeilError, OSError, sqlite3.Error) as error:
        reason = error.message if isinstance(error, VeilError) else error
        needs.append(f"the node may hold a key share or guests' claims, or be a home node; its files do not say: {reason}")
    return needs


async def _validator_needs(directory: Path) -> list[str]:
    if not may_validate(directory):
        return []
    try:
        status = await asyncio.wait_for(chain_status(directory), CHAIN_DEADLINE_S)
    except VeilError, OSError:
        return ["this machine may be a validator, and its chain does not answer: check `veil status` on another machine"]
    if not any(validator.is_own for validator in status.validators):
        return []
    return [
        f"this machine is 1 of {len(status.validators)} validators, and a block needs {status.need}. It withdraws if a "
        "majority of the organisations remains: check `veil status` on another machine afterwards"
    ]


def _key_needs(directory: Path, projection: Projection, peer: PeerId) -> Iterator[str]:
    for row in filter(None, (projection.active_epoch(), projection.next_epoch())):
        try:
            epoch = decode_epoch(BlobStore(directory / "blobs").read(row.digest))
        except NotFound:  # a node with a key share would have fetched the epoch
            continue
        if peer in epoch.committee:
            yield (
                f"the node holds 1 of {len(epoch.committee)} shares of key epoch {row.epoch}, and a placement needs "
                f"{epoch.threshold}: make new keys without it"
            )


def _namespace_needs(directory: Path, projection: Projection, peer: PeerId) -> Iterator[str]:
    access = Access(projection)
    with_claims = {namespace_of(bytes.fromhex(folder.name.partition(".")[0])) for folder in claim_folders(directory)}
    for row in projection.objects(KINDS["Namespace"]):
        namespace = namespace_of(row.object_id)
        envelope = envelope_of(row)
        name = envelope.name if envelope else namespace.hex()
        if [home for home in access.homes(namespace) if home == peer or access.is_member(home)] == [peer]:
            yield f"the node is the only home node of the namespace {name}: add another to its spec.homePeers"
        if namespace in with_claims and not access.is_own(peer, namespace):
            yield f"the guest {name} has claims on this machine, and cannot reach their data afterwards: let it back them up"


@contextmanager
def _stored_registry(directory: Path) -> Iterator[Projection]:
    """Opens a copy of the node's projection, because a projection writes to its file, and the node may still run."""
    with TemporaryDirectory() as folder:
        path = Path(folder, "store.db")
        source = f"{(directory / 'store.db').as_uri()}?mode=ro"
        with closing(sqlite3.connect(source, uri=True)) as original, closing(sqlite3.connect(path)) as copy:
            original.backup(copy)
            cluster = dict(copy.execute("SELECT name, value FROM meta")).get("cluster", b"")
        with closing(Projection(path, ClusterId(cluster))) as projection:
            if not projection.nodes():
                raise NotFound("store.db is empty, or of another version")
            yield projection
