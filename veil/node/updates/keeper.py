"""A committee member keeps a deposit for each template with changed objects, and serves it while no home node is alive.

A *deposit* has the encrypted keys to these objects, and one share of the key that opens them. Without it, a replica that moves
during an outage would start with the values that were sealed into its template.
"""

import asyncio
from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import ObjectId, PeerId
from veil.cluster.mesh.serving import CheckedHandler, RefusalReply
from veil.errors import Forbidden, Unavailable
from veil.model.wire.codec import decode
from veil.model.wire.objects import KINDS
from veil.model.wire.peers.updates import KEYS_DEPOSIT, STANDBY_KEYS, KeysDeposit, ObjectKeysQuestion
from veil.model.wire.placement.rounds import Renew
from veil.node.homes.committee import alive_among
from veil.node.parts.core_parts import CoreParts
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, find_workload

FOLDER = "standby-keys"


class DepositKeeper:
    """Serves home nodes and holders. Its own gate decides who is a holder."""

    def __init__(self, node: CoreParts) -> None:
        self._state = node.state
        self._placement = node.replicas.placement
        self._folder = node.local.settings.directory / FOLDER
        self._writing = asyncio.Lock()
        self.handlers = {
            KEYS_DEPOSIT: CheckedHandler(self._check_deposit, self._store_deposit),
            STANDBY_KEYS: CheckedHandler(self._check_holder, self._answer),
        }

    async def sweep(self) -> None:
        """Forgets the deposits of templates that are gone. The view must be complete."""
        async with self._writing:
            if stored := set(presence.glob(self._folder, "*")):
                workloads = (
                    find_workload(self._state.view, row.object_id) for row in self._state.projection.objects(KINDS["Workload"])
                )
                for path in stored - set(map(self._path, filter(None, workloads))):
                    path.unlink()

    def _path(self, workload: AnchoredWorkload) -> Path:
        return self._folder / f"{(workload.object_id + self._state.view.life(workload.object_id)).hex()}-{workload.generation}"

    async def _check_deposit(self, sender: PeerId, payload: bytes) -> tuple[AnchoredWorkload, bytes]:
        deposit = decode(payload, KeysDeposit)
        workload = find_workload(self._state.view, ObjectId(deposit.workload))
        if (
            workload is None
            or workload.generation != deposit.generation
            or sender not in self._state.view.homes(workload.object_id)
        ):
            raise Forbidden("only a home node leaves keys, and only for a present template")
        return workload, payload

    async def _store_deposit(self, request: tuple[AnchoredWorkload, bytes]) -> bytes:
        workload, payload = request
        try:
            async with self._writing:
                await asyncio.to_thread(replace_file, self._path(workload), payload)
        except OSError as error:
            raise Unavailable(f"this node cannot store the keys: {error.strerror}") from error
        return b""

    async def _check_holder(self, sender: PeerId, payload: bytes) -> AnchoredWorkload | RefusalReply:
        record = decode(payload, ObjectKeysQuestion).record
        view = self._state.view
        if not isinstance(record.report, Renew):
            return RefusalReply(b"")
        leaf = record.report.bound.leaf
        workload = find_workload(view, ObjectId(leaf.object_id))
        if workload is None or workload.generation != leaf.generation or leaf.replica >= workload.envelope.replicas:
            return RefusalReply(b"")
        if workload.has_ended:
            return RefusalReply(b"")
        if alive_among(self._state.mesh, view.homes(workload.object_id)) or not self._placement.hears_no_rival(leaf):
            return RefusalReply(b"")
        return workload if self._placement.admit(sender, record) else RefusalReply(b"")

    async def _answer(self, workload: AnchoredWorkload) -> bytes:
        try:
            return self._path(workload).read_bytes()
        except FileNotFoundError:
            return b""
