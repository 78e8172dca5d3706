"""Shows the statuses of a namespace's autoscalers on all of its home nodes.

Of the home nodes that know the kind, one acts. The others ask it, so the one that takes over knows when the number last changed,
and how much of the hourly limit is spent.
"""

import asyncio
import logging

import msgspec

from veil.base.identity import peer_id_text
from veil.base.types import Clock, NamespaceId, Obj, PeerId, metadata_of, namespace_of
from veil.cluster.mesh.ports import MeshPeers, PeerState
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import VeilError
from veil.features.autoscaling.messages import (
    AUTOSCALER_STATUS_MAX_BYTES,
    AUTOSCALERS_MAX,
    AutoscalersAnswer,
    AutoscalersQuestion,
    AutoscalerStatus,
)
from veil.features.autoscaling.rules.decision import ABLE, ScalingVerdict
from veil.features.autoscaling.rules.status import news, status_of
from veil.model.manifest.autoscalers import KIND
from veil.model.store.names import object_of
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import namespace_id
from veil.node.instances.events import InstanceEvents
from veil.node.ports.store import FeatureStore
from veil.secrecy.access.access import Access
from veil.secrecy.homes.acting import ActingHome

log = logging.getLogger(__name__)

AUTOSCALERS = "autoscalers/1"
ASK_DEADLINE_S = 5.0
STATUSES_S = 3.0
"""How old a status may be on a home node that does not act. It is no longer than the time between two looks, so that none of the
Events is missed."""

_WITHHELD = ScalingVerdict(None, "Withheld", "its status is known only to the namespace's home nodes")


class AutoscalerStatuses:
    """Keeps the statuses in the store, and serves them. :meth:`sync` is level-triggered."""

    def __init__(
        self, *, mesh: MeshPeers, access: Access, store: FeatureStore, events: InstanceEvents, acting: ActingHome, clock: Clock
    ) -> None:
        self._mesh = mesh
        self._access = access
        self._store = store
        self._events = events
        self._acting_home = acting
        self._clock = clock
        self.serve = CheckedHandler(self._check, self._answer)

    def acts(self, namespace: str) -> bool:
        """True if this node is in charge of the namespace's autoscalers."""
        return self._acting_home.acts(namespace)

    def _homes(self, namespace: str) -> tuple[PeerId, ...]:
        return self._access.homes(namespace_id(namespace))

    def _acting(self, namespace: str) -> PeerId | None:
        return self._acting_home.of(namespace_id(namespace))

    def show(self, autoscaler: Obj, status: Obj) -> None:
        """Stores ``status``, with Events for what is new in it, unless ``autoscaler`` is gone."""
        metadata = metadata_of(autoscaler)
        live = self._store.find(KIND, metadata["namespace"], metadata["name"])
        if live is None or live["metadata"].get("uid") != metadata.get("uid") or live.get("status") == status:
            return
        with self._store.batch(hurried=False):
            self._store.put({**live, "status": status})
            for reason, message, usual in news(live.get("status") or {}, status):
                self._events.note(live, reason, message, "", usual=usual)

    async def sync(self) -> None:
        """Asks the other home nodes. A node that is no home node shows no figures, also if it was one before."""
        for namespace in sorted({autoscaler["metadata"]["namespace"] for autoscaler in self._store.list(KIND)}):
            if self._mesh.peer_id not in self._homes(namespace):
                for autoscaler in self._store.list(KIND, namespace):
                    self.show(autoscaler, status_of(autoscaler, {ABLE: _WITHHELD}, {}, self._clock.now_s()))
            else:
                await asyncio.gather(*(self._fetch(namespace, peer) for peer in self._peers_to_ask(namespace)))

    def _peers_to_ask(self, namespace: str) -> list[PeerId]:
        """Returns the acting home node; on that node itself the other home nodes, which may have acted while it was away."""
        acting = self._acting(namespace)
        alive = {member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE}
        others = [peer for peer in self._homes(namespace) if peer in alive and peer != self._mesh.peer_id]
        return [peer for peer in others if acting in (peer, self._mesh.peer_id)]

    async def _fetch(self, namespace: str, peer: PeerId) -> None:
        """Shows what ``peer`` reports, unless this node knows of a later change. Without an answer all stays."""
        from veil.model.manifest.validation.schema_errors import schema_errors  # with jsonschema, which most nodes never need

        question = encode(AutoscalersQuestion(namespace=namespace_id(namespace)))
        try:
            answer = decode(await self._mesh.request(peer, AUTOSCALERS, question, deadline_s=ASK_DEADLINE_S), AutoscalersAnswer)
            reported = {
                autoscaler.object_id: msgspec.json.decode(autoscaler.status, type=Obj) for autoscaler in answer.autoscalers
            }
        except (VeilError, msgspec.DecodeError, UnicodeDecodeError) as error:
            log.info("%s does not report the status of the autoscalers in %s: %s", peer_id_text(peer)[-8:], namespace, error)
            return
        for autoscaler in self._store.list(KIND, namespace):
            status = reported.get(object_of(autoscaler))
            current = autoscaler.get("status") or {}
            if not status or status == current:
                continue
            if any("status" in error.absolute_path for error in schema_errors({**autoscaler, "status": status}, KIND)):
                log.warning("%s reports an invalid status for an autoscaler in %s", peer_id_text(peer)[-8:], namespace)
                continue
            theirs = status.get("lastScaleTime", "")
            ours = current.get("lastScaleTime", "")
            if theirs > ours or (theirs == ours and self._acting(namespace) == peer):
                self.show(autoscaler, status)

    async def _check(self, sender: PeerId, payload: bytes) -> NamespaceId:
        """Returns the namespace that :data:`AUTOSCALERS` asks about. Raises Forbidden, WireInvalid."""
        wanted = decode(payload, AutoscalersQuestion).namespace
        self._access.check(AUTOSCALERS, sender, wanted)
        return wanted

    async def _answer(self, wanted: NamespaceId) -> bytes:
        statuses = []
        for autoscaler in self._store.list(KIND):
            autoscaler_id = object_of(autoscaler)
            if (
                namespace_of(autoscaler_id) == wanted
                and len(status := msgspec.json.encode(autoscaler.get("status") or {})) <= AUTOSCALER_STATUS_MAX_BYTES
            ):
                statuses.append(AutoscalerStatus(object_id=autoscaler_id, status=status))
        return encode(AutoscalersAnswer(autoscalers=tuple(statuses[:AUTOSCALERS_MAX])))
