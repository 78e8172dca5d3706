"""A home node with its supervision of copies, a writer that anchors at once, and two nodes whose jobs a test decides."""

import asyncio
import base64
import uuid
from collections.abc import Callable
from functools import partial
from typing import Any, cast

from tests.doubles.clocks import LoopClock
from tests.doubles.holders import admitted_with_data
from tests.unit.node.world import SeededRandom
from veil.base.identity import Identity
from veil.base.types import Obj, PeerId
from veil.cluster.mesh.ports import Member, PeerState
from veil.errors import MeshUnavailable, VeilError
from veil.features.backups.api import record_rules
from veil.features.backups.messages import BACKUP, BackupAnswer, BackupOrder
from veil.features.backups.node.choice import FIRST_COPY_AFTER_S
from veil.features.backups.node.jobs import BackupJobs
from veil.features.backups.node.ledger import BackupLedger
from veil.features.backups.node.leftovers import BackupLeftovers
from veil.features.backups.node.orders import BackupOrders
from veil.features.backups.node.restores import Restores
from veil.features.backups.node.supervision import BACKUPS_S, BackupContext, BackupSupervision
from veil.features.backups.node.work import access_of
from veil.model.manifest.kubernetes.statefulsets import workload_of
from veil.model.manifest.kubernetes.volume_claims import KIND, asked_of
from veil.model.manifest.schemas import API_VERSION
from veil.model.manifest.steering import places_of, restoring_of, steered_status
from veil.model.store.objects import ObjectStore
from veil.model.wire import compatibility
from veil.model.wire.claims import ClaimAddress, ListedCopy
from veil.model.wire.steering import is_at, place_of
from veil.node.ports.store import FeatureStore
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.placement.holder import DataHolder
from veil.secrecy.released.directories import adopting_claims

OLD_IDENTITY = Identity.generate()
HOME, OLD, NEW = Identity.generate().peer_id, OLD_IDENTITY.peer_id, Identity.generate().peer_id
NAMES = {HOME: "home", OLD: "old", NEW: "new"}
SIZE_BYTES = 1000
KEY = "the-key-of-the-whole-namespace"


class BackupHome:
    """Is also the mesh, the writer and the access rules of its parts."""

    peer_id = HOME

    def __init__(self) -> None:
        self.store, self.clock = ObjectStore(None, reserve_rv=lambda count: 1), LoopClock()
        self.dead: set[PeerId] = set()
        self.sizes: dict[str, int] = {}
        """The bytes in each claim, where they are not SIZE_BYTES."""
        self.series: dict[str, bytes] = {}
        """The uid of the directory that each copy was made of."""
        self.replaced: set[bytes] = set()
        """The restores that have replaced the data, which they do in the last half of their time."""
        self.replaces_when_stopped = False
        self.least_version = compatibility.BACKUPS.since
        self.faults: dict[str, VeilError] = {}
        """What jobs raise, by their action."""
        self.notes: tuple[str, ...] = ()
        """What jobs that succeed say besides."""
        self.copies: dict[str, list[ListedCopy]] = {}
        self.orders: list[tuple[str, BackupOrder]] = []
        self.held_at_restore: list[tuple[int, ...]] = []
        self.held: list[ClaimAddress] = []
        """The directories of deleted claims that can come back."""
        self.writes = 0
        self.lasts_s: dict[str, float] = {}
        """How long jobs take, by their action."""
        self.lags = False
        """True if the chain has newer records than the store."""
        self._jobs = {
            peer: BackupJobs(cast(Any, self), self.clock, self._worker(peer), has_replaced=lambda _, job: job in self.replaced)
            for peer in NAMES
        }
        self.excluded: set[PeerId] = set()
        self.restart()
        data = {"RESTIC_REPOSITORY": "/copies", "RESTIC_PASSWORD": KEY}
        self.put("Secret", "veil-backup", {"data": {key: base64.b64encode(text.encode()).decode() for key, text in data.items()}})

    def restart(self) -> None:
        """Makes the supervision anew: it knows only what is on the chain."""
        store, clock, random = self.store, self.clock, SeededRandom()
        orders = BackupOrders(
            FeatureStore(store),
            cast(Any, self),
            random,
            find_secret=partial(store.find, "Secret"),
            access_of=access_of,
            holder_at=self._holder_at,
            here=self._jobs[HOME].serve,
            name_of=NAMES.__getitem__,
        )
        random.bytes(len(self.orders))
        ledger = BackupLedger(store, self.apply, is_newest=lambda obj: not self.lags)
        self._tidy = BackupLeftovers(
            store,
            clock,
            acts=lambda name: True,
            apply=self.apply,
            delete=self.delete,
            held=lambda: self.held,
            has_read=lambda name: not self.lags,
        ).sync
        standing = BackupContext(acts=lambda name: True, place=place_of(HOME), least_version=lambda: self.least_version)
        self.backups = BackupSupervision(store, clock, standing, orders, ledger, Restores(store, orders, ledger, clock, random))

    def _holder_at(self, place: str, namespace: str, name: str) -> DataHolder | None:
        return next((admitted_with_data(peer) for peer in NAMES.keys() - self.excluded if is_at(place, peer)), None)

    def _worker(self, peer: PeerId) -> Any:
        async def carry_out(sender: PeerId, order: BackupOrder, tell: Callable[[str], None]) -> BackupAnswer:
            self.orders.append((NAMES[peer], order))
            try:
                await asyncio.sleep(half_s := self.lasts_s.get(order.action, 1) / 2)
            finally:
                self.replaced |= {order.id} if self.replaces_when_stopped else set()
            self.replaced |= {order.id} if order.action == "restore" and "restore" not in self.faults else set()
            await asyncio.sleep(half_s)
            if order.action in self.faults:
                raise self.faults[order.action]
            copies, size = self.copies.setdefault(order.name, []), self.sizes.get(order.name, SIZE_BYTES)
            if order.action == "copy":
                copies.append(ListedCopy(id=f"{len(self.series) + 1:08x}", at_s=int(self.clock.now_s()), size_bytes=size))
                self.series[copies[-1].id] = order.claim.uid
            if order.action == "restore":
                self.held_at_restore.append(self.steering(order.name)[1])
            earlier = tuple(one.id for one in copies if self.series.get(one.id, order.claim.uid) != order.claim.uid)
            is_empty = not size or peer == HOME
            return BackupAnswer(done=True, copies=tuple(copies), notes=self.notes, earlier=earlier, is_empty=is_empty)

        return carry_out

    async def close(self) -> None:
        for part in (self.backups, *self._jobs.values()):
            await part.close()

    def check(self, *asked: object) -> None:
        """Everything is allowed."""

    def members(self) -> list[Member]:
        states = {peer: PeerState.DEAD if peer in self.dead else PeerState.ALIVE for peer in NAMES}
        return [Member(peer=peer, state=state, incarnation=1) for peer, state in states.items()]

    async def request(self, peer: PeerId, protocol: str, payload: bytes, *, deadline_s: float) -> bytes:
        if peer in self.dead:
            raise MeshUnavailable("no route")
        assert protocol == BACKUP
        return await self._jobs[peer].serve(HOME, payload)

    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj:
        self.writes += 1
        known: Obj = live["metadata"] if live else {"uid": str(uuid.uuid4()), "generation": 0}
        metadata = {**known, "name": wanted.parts.name, "namespace": "default", "generation": known["generation"] + 1}
        head = {"apiVersion": API_VERSION, "kind": wanted.parts.kind, "metadata": metadata}
        return self.store.put({**head, "spec": wanted.spec, "status": steered_status(wanted.parts.steering)})

    async def delete(self, obj: Obj) -> bool:
        self.store.delete(obj["kind"], "default", obj["metadata"]["name"])
        return True

    def put(self, kind: str, name: str, spec: Obj, **metadata: object) -> Obj:
        named = {"name": name, "namespace": "default", "uid": str(uuid.uuid4()), "generation": 1, **metadata}
        return self.store.put({"apiVersion": API_VERSION, "kind": kind, "metadata": named, "spec": spec})

    async def claim(self, name: str = "files", *, every: str = "daily") -> tuple[str, ...]:
        """Applies a claim whose data is on OLD, and returns the warnings."""
        new = self.put(KIND, name, asked_of("1Gi"), annotations={"veil.dev/backup": every} if every else {})
        self.bind(name, OLD)
        return await record_rules(new, None, self.store, cast(Any, self), self.clock.now_s())

    async def statefulset(self, status: Obj, *, replicas: int = 1) -> Obj:
        """Stores `db` as 0.7.0 does, without claims. Its volume `data` has a rule, and `cache` has none."""
        notes = {"data": {"veil.dev/backup": "daily"}, "cache": {}}
        claims = [{"metadata": {"name": name, "annotations": said}, "spec": asked_of("1Gi")} for name, said in notes.items()]
        template = {"spec": {"containers": [{"name": "db", "image": "db"}]}}
        spec = {"replicas": replicas, "template": template, "volumeClaimTemplates": claims}
        db = workload_of({"metadata": {"name": "db"}, "spec": spec})
        db = self.store.put(
            {**self.put("Workload", "db", db["spec"], annotations=db["metadata"]["annotations"]), "status": status}
        )
        await record_rules(db, None, self.store, cast(Any, self), self.clock.now_s())
        return db

    async def adopt(self, db: Obj, count: int | None = None) -> None:
        """Gives a StatefulSet the claims that it lacks, or the first of them."""
        for claim in adopting_claims(db, self.store)[:count]:
            await self.apply(Admitted.of(claim), None)

    def bind(self, name: str, peer: PeerId) -> None:
        live = self.store.get(KIND, "default", name)
        self.store.put({**live, "status": {**(live.get("status") or {}), "data": [place_of(peer)]}})

    def steering(self, name: str = "files") -> tuple[tuple[str, ...], tuple[int, ...]]:
        live = self.store.get(KIND, "default", name)
        return places_of(live), restoring_of(live)

    def status(self, name: str = "files") -> Obj:
        found: Obj = self.backups.report("default", name)["status"]
        return found

    def done(self, action: str) -> list[str]:
        """Returns the nodes that were given such a job, in order."""
        return [node for node, order in self.orders if order.action == action]

    async def run(self, seconds: float) -> None:
        for _ in range(int(seconds / BACKUPS_S)):
            await self.backups.sync()
            await self._tidy()
            await asyncio.sleep(BACKUPS_S)

    async def skip(self, seconds: float) -> None:
        """Lets time pass without a look, then looks for a while."""
        await asyncio.sleep(seconds)
        await self.run(20)


AT_OLD, AT_NEW = ((place_of(OLD),), ()), ((place_of(NEW),), ())


async def copied(*names: str) -> BackupHome:
    home = BackupHome()
    for name in names or ("files",):
        await home.claim(name)
    await home.skip(FIRST_COPY_AFTER_S)
    return home


def naming(home: BackupHome, *names: str) -> Obj:
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in names]
    return home.put("Workload", "web", {"template": {"volumes": volumes}})
