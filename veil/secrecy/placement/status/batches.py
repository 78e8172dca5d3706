"""Batches a node's status records into one message for each receiver: a message costs far more than a record in it.

Batches and their answers have a few sizes, so that an observer cannot count what a node runs.
"""

import logging
from collections.abc import Callable, Iterable, Sequence

from veil.base.types import PeerId
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, signature_judged_later
from veil.errors import VeilError
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.status import STATUS, StatusAck, StatusAcks, StatusBatch, StatusEntry
from veil.model.wire.placement.renewals import RENEWALS_MAX
from veil.model.wire.sealed import pad_to_class, unpad
from veil.secrecy.placement.batches import Batches, BatchPace, Spawn
from veil.secrecy.placement.effects import Effects, SendStatus
from veil.secrecy.placement.settings import ANSWER_MAX_S
from veil.secrecy.placement.status.inbox import topic_of
from veil.secrecy.placement.status.ports import StatusRoles
from veil.secrecy.placement.status.signed_renewals import SignedRenewals

log = logging.getLogger(__name__)

PACE = BatchPace(items_max=RENEWALS_MAX, patience_s=0.1, apart_s=0.1)
"""How records are batched. Of the changes that a replica's status has within ``apart_s``, only the last is sent."""

ACKS_MIN_BYTES = 384
"""The least size to which an answer is padded: it holds the usual answers to the largest batch.

For a request that is smaller than this, the least size is that of the request.
"""

BATCH_MAX_BYTES = 250_000
"""A batch ends before this size, so that long termination messages cost no lease."""


class StatusBatches:
    """Sends this node's status records, and answers those that it receives. Records for itself bypass the mesh.

    ``perform`` starts the effects that records and acknowledgements cause.
    """

    def __init__(self, mesh: Mesh, roles: StatusRoles, perform: Callable[[Effects], None], spawn: Spawn) -> None:
        self._mesh = mesh
        self._roles = roles
        self._perform = perform
        self._batches = Batches(self._send, PACE, spawn)
        self._signed = SignedRenewals(mesh, roles, perform)

    def start(self) -> None:
        self._mesh.serve(STATUS, CheckedHandler(signature_judged_later, self._serve))
        self._signed.start()

    def add(self, effect: SendStatus) -> None:
        """Queues a record, which goes out with all others for its receiver."""
        self._batches.add(effect.peer, effect)

    async def _send(self, peer: PeerId, queued: list[SendStatus]) -> None:
        in_order = sorted(queued, key=lambda effect: effect.record.number)
        due = list({topic_of(effect.record): effect for effect in in_order}.values())
        try:
            while due:
                entries = self._first_entries(due)
                self._handle_acks(due[: len(entries)], await self._ask(peer, entries))
                due = due[len(entries) :]
        except VeilError as error:
            log.debug("status records were not answered: %s", error.message)

    def _first_entries(self, due: Iterable[SendStatus]) -> list[StatusEntry]:
        entries: list[StatusEntry] = []
        size_bytes = 0
        for entry in map(self._roles.acknowledged.entry_of, due):
            size_bytes += 0 if isinstance(entry, int) else len(encode(entry))
            if entries and size_bytes > BATCH_MAX_BYTES:
                break
            entries.append(entry)
        return entries

    async def _ask(self, peer: PeerId, entries: Sequence[StatusEntry]) -> Sequence[StatusAck]:
        if peer == self._roles.local.peer:
            return self._receive(peer, entries)
        batch = pad_to_class(encode(StatusBatch(entries=tuple(entries))), self._roles.local.settings.status_min_bytes)
        return decode(unpad(await self._mesh.request(peer, STATUS, batch, deadline_s=ANSWER_MAX_S)), StatusAcks).acks

    def _handle_acks(self, due: Iterable[SendStatus], acks: Iterable[StatusAck]) -> None:
        for effect, ack in zip(due, acks, strict=False):
            self._perform(self._roles.on_ack(effect, ack))

    async def _serve(self, request: AdmittedRequest[bytes]) -> bytes:
        peer, payload = request
        acks = self._receive(peer, decode(unpad(payload), StatusBatch).entries)
        return pad_to_class(encode(StatusAcks.of(acks)), min(len(payload), ACKS_MIN_BYTES))

    def _receive(self, peer: PeerId, entries: Iterable[StatusEntry]) -> list[StatusAck]:
        acks, effects = self._roles.receive_status(peer, entries)
        self._perform(effects)
        return acks
