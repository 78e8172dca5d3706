"""A committee member keeps the deposits of home nodes, and answers a namespace's holders while it sees no home node alive.

A *deposit* has the namespace's encrypted service names, and this member's share of their key (:mod:`veil.node.homes.deposits`).
The member gives it to a holder, and says which other holders have reported. Its own gate decides which nodes are holders.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import Clock, Generation, NamespaceId, ObjectId, PeerId, ReplicaKey, namespace_of
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import CheckedHandler, RefusalReply
from veil.errors import Forbidden, Unavailable, WireInvalid
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.objects import KINDS
from veil.model.wire.peers.services import NAMES_DEPOSIT, STANDBY_NAMES, HeldReplica, NamesDeposit, StandbyAnswer, StandbyQuestion
from veil.model.wire.peers.status import StatusRecord
from veil.model.wire.placement.rounds import Renew
from veil.node.homes.committee import alive_among
from veil.node.instances.holders import wanted_among
from veil.node.peers.services import PERIOD_S
from veil.node.view import NodeView
from veil.secrecy.placement.holder import Holder
from veil.secrecy.placement.rules.eligibility import find_workload

FOLDER = "standby-names"

LISTEN_S = 2 * PERIOD_S
"""How long a member only listens at first, so that its first list has all holders."""

REPORT_S = 5 * PERIOD_S
"""How long a holder's report counts."""


@dataclass(slots=True)
class _Reports:
    since_s: float
    by_holder: dict[PeerId, tuple[float, list[HeldReplica]]] = field(default_factory=dict)


class NamesKeeper:
    """Serves home nodes and holders. ``admit`` checks that a node holds the replica that it reports."""

    def __init__(
        self,
        directory: Path,
        mesh: Mesh,
        projection: Projection,
        clock: Clock,
        admit: Callable[[PeerId, StatusRecord], Holder | None],
    ) -> None:
        self._folder = directory / FOLDER
        self._mesh = mesh
        self._projection = projection
        self._view = NodeView(projection, key_epoch=lambda: None)
        self._clock = clock
        self._admit = admit
        self._reports: dict[NamespaceId, _Reports] = {}
        self._writing = asyncio.Lock()
        self.handlers = {
            NAMES_DEPOSIT: CheckedHandler(self._check_deposit, self._store_deposit),
            STANDBY_NAMES: CheckedHandler(self._check_holder, self._answer),
        }

    async def sweep(self) -> None:
        """Forgets deleted namespaces, and old reports. The view must be complete."""
        for namespace in list(self._reports):
            self._expire(namespace)
        async with self._writing:
            wanted = {self._path(namespace_of(row.object_id)) for row in self._projection.objects(KINDS["Namespace"])}
            for path in set(presence.glob(self._folder, "*")) - wanted:
                path.unlink()

    def _path(self, namespace: NamespaceId) -> Path:
        """Returns the file of the namespace's deposit. A later namespace of the same name has another file, and gets nothing."""
        return self._folder / (namespace + self._projection.life(namespace).name).hex()

    async def _check_deposit(self, sender: PeerId, payload: bytes) -> tuple[NamespaceId, bytes]:
        namespace = decode(payload, NamesDeposit).namespace
        if sender not in self._projection.namespace(namespace).homes:
            raise Forbidden("only a home node leaves the names of a namespace")
        return namespace, payload

    async def _store_deposit(self, request: tuple[NamespaceId, bytes]) -> bytes:
        namespace, payload = request
        try:
            async with self._writing:
                await asyncio.to_thread(replace_file, self._path(namespace), payload)
        except OSError as error:
            raise Unavailable(f"this node cannot store the names: {error.strerror}") from error
        return b""

    async def _check_holder(
        self, sender: PeerId, payload: bytes
    ) -> tuple[StandbyQuestion, tuple[HeldReplica, ...]] | RefusalReply:
        """Records a holder's report, and admits it if one of its replicas is among the wanted ones, which it returns."""
        question = decode(payload, StandbyQuestion)
        now_s = self._clock.monotonic_s()
        namespace = question.namespace
        if alive_among(self._mesh, self._projection.namespace(namespace).homes):
            return RefusalReply(b"")
        if not (held := self._admitted_replicas(sender, question)):
            return RefusalReply(b"")
        self._expire(namespace)
        reports = self._reports.setdefault(namespace, _Reports(now_s))
        reports.by_holder[sender] = now_s, held
        if now_s - reports.since_s < LISTEN_S:
            return RefusalReply(b"")
        replicas = self._still_wanted([replica for _, reported in reports.by_holder.values() for replica in reported])
        if all(replica.peer != sender for replica in replicas):
            return RefusalReply(b"")
        return question, replicas

    async def _answer(self, request: tuple[StandbyQuestion, tuple[HeldReplica, ...]]) -> bytes:
        question, replicas = request
        deposit = self._read_deposit(question.namespace)
        is_known = deposit is not None and sha256(deposit.box) == question.known
        return encode(StandbyAnswer(replicas=replicas, deposit=None if is_known else deposit))

    def _still_wanted(self, replicas: list[HeldReplica]) -> tuple[HeldReplica, ...]:
        """Returns the replicas without those of former holders, as far as the chain and the other reports show.

        A ready replica stays while its workload is paused or has too few others, because it may be the one that scaling kept.
        """
        by_workload: dict[ObjectId, dict[ReplicaKey, bool]] = {}
        for replica in replicas:
            key = _key_of(replica)
            by_workload.setdefault(key.object_id, {})[key] = replica.is_ready
        wanted: set[ReplicaKey] = set()
        for workload_id, serving in by_workload.items():
            workload = find_workload(self._view, workload_id)
            if workload is None or workload.has_ended:
                continue
            counted = wanted_among(serving, workload.generation, workload.envelope.replicas)
            wanted.update(counted)
            if workload.envelope.steering.paused or sum(serving[key] for key in counted) < workload.envelope.replicas:
                wanted.update(key for key, is_ready in serving.items() if is_ready)
        return tuple(replica for replica in replicas if _key_of(replica) in wanted)

    def _admitted_replicas(self, sender: PeerId, question: StandbyQuestion) -> list[HeldReplica]:
        held = {}
        for record in question.records:
            holder = self._admit(sender, record)
            if holder is not None and holder.key.namespace_id == question.namespace and isinstance(record.report, Renew):
                status = record.report.status
                held[holder.key] = HeldReplica(sender, *holder.key, is_running=status.phase == "Running", is_ready=status.ready)
        return list(held.values())

    def _expire(self, namespace: NamespaceId) -> None:
        if (reports := self._reports.get(namespace)) is not None:
            oldest_s = self._clock.monotonic_s() - REPORT_S
            reports.by_holder = {peer: report for peer, report in reports.by_holder.items() if report[0] > oldest_s}
            if not reports.by_holder:
                del self._reports[namespace]

    def _read_deposit(self, namespace: NamespaceId) -> NamesDeposit | None:
        try:
            return decode(self._path(namespace).read_bytes(), NamesDeposit)
        except FileNotFoundError, WireInvalid:
            return None


def _key_of(replica: HeldReplica) -> ReplicaKey:
    return ReplicaKey(ObjectId(replica.object_id), Generation(replica.generation), replica.replica)
