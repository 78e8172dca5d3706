"""Exchanges the container statuses that a signed renewal lacks (:mod:`veil.secrecy.placement.status.signed_renewals`)."""

import asyncio
import logging
import math
from collections.abc import Callable, Mapping, Sequence

from veil.base.identity import peer_id_text
from veil.base.types import Clock, Generation, ObjectId, PeerId, ReplicaKey
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import VeilError
from veil.host.agent.status import same
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.containers import REPLICAS_MAX, ContainerReport, ContainersAnswer, ContainersQuestion
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances.reports import InstanceReports
from veil.node.peers.words import ASKED_AGAIN_S, DEADLINE_S, WORDS_S
from veil.secrecy.access.access import Access

log = logging.getLogger(__name__)

CONTAINERS = "containers/1"

REPORTS_REST_S = 0.02

Reports = tuple[ContainerReport, ...]


def _pause_s(status: InstanceStatus, containers: Reports) -> float:
    """Returns how long to wait before asking again about an unchanged status.

    While one container keeps a replica from being ready, the others can change without a new status.
    """
    if not containers:
        return ASKED_AGAIN_S
    return WORDS_S if not status.ready and sum(not container.is_over for container in containers) > 1 else math.inf


class MeshContainers:
    """Answers home nodes. Where this node is one, :meth:`sync` asks once for each status of a replica that has begun."""

    def __init__(
        self, *, mesh: Mesh, access: Access, clock: Clock, here: Callable[[ReplicaKey], Reports], reports: InstanceReports
    ) -> None:
        self._mesh = mesh
        self._access = access
        self._clock = clock
        self._local_reports = here
        self._reports = reports
        self._asked: dict[ReplicaKey, tuple[InstanceStatus, float]] = {}
        """For each replica: the status that it had when its winner was last asked, and when to ask again."""
        mesh.serve(CONTAINERS, CheckedHandler(self._check, self._serve))

    async def sync(self) -> None:
        """Asks each winner for up to REPLICAS_MAX replicas. The next call asks for the rest."""
        now_s = self._clock.monotonic_s()
        begun = self._reports.started_replicas()
        self._asked = {key: asked for key, asked in self._asked.items() if key in begun}
        due: dict[PeerId, dict[ReplicaKey, InstanceStatus]] = {}
        for key, (peer, status) in begun.items():
            before, again_s = self._asked.get(key, (None, now_s))
            is_due = now_s >= again_s or not same(before, status) or key in self._reports.incomplete
            if is_due and self._mesh.peer_id in self._access.homes(key.namespace_id):
                due.setdefault(peer, {})[key] = status
        await asyncio.gather(*(self._update_from(peer, statuses) for peer, statuses in due.items()))

    async def _update_from(self, peer: PeerId, statuses: Mapping[ReplicaKey, InstanceStatus]) -> None:
        keys = list(statuses)[:REPLICAS_MAX]
        answers = dict(zip(keys, await self._ask(peer, keys), strict=False))
        for key in keys:
            containers = answers.get(key)
            if key in self._reports.incomplete:
                self._reports.complete(key, statuses[key], containers or ())
            elif containers:
                self._reports.show_containers(key, peer, containers)
            self._asked[key] = statuses[key], self._clock.monotonic_s() + _pause_s(statuses[key], containers or ())

    async def _ask(self, peer: PeerId, keys: Sequence[ReplicaKey]) -> Sequence[Reports]:
        if peer == self._mesh.peer_id:
            return list(map(self._local_reports, keys))
        question = encode(ContainersQuestion(replicas=tuple(keys)))
        try:
            return decode(await self._mesh.request(peer, CONTAINERS, question, deadline_s=DEADLINE_S), ContainersAnswer).replicas
        except VeilError as error:
            log.debug("%s does not report its containers: %s", peer_id_text(peer)[-8:], error.message)
            return ()

    async def _check(self, peer: PeerId, payload: bytes) -> list[ReplicaKey | None]:
        """Returns the replicas in the question, with None in place of each that ``peer`` may not read."""
        replicas = decode(payload, ContainersQuestion).replicas
        keys = [
            ReplicaKey(ObjectId(workload_id), Generation(generation), replica) for workload_id, generation, replica in replicas
        ]
        return [key if self._access.readable_contents(CONTAINERS, peer, key.namespace_id) else None for key in keys]

    async def _serve(self, readable: list[ReplicaKey | None]) -> bytes:
        reports = (() if key is None else self._local_reports(key) for key in readable)
        return encode(ContainersAnswer(replicas=tuple(reports)))
