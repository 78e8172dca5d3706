"""A home node that answers about names, and a node that asks it."""

from pathlib import Path

from tests.doubles.clocks import LoopClock
from tests.doubles.holders import admitted
from tests.doubles.mesh.network import FakeMesh
from tests.unit.node.world import HELLO, World
from veil.base.identity import Identity
from veil.base.types import Obj, PeerId
from veil.cluster.mesh.ports import PeerState
from veil.host.services.state import CarrierState, ServedInstance, StateFile
from veil.host.services.supervisor import CarrierSupervisor
from veil.model.store.objects import ObjectStore
from veil.model.wire.objects import object_id
from veil.model.wire.placement.rounds import Bound, InstanceStatus, Leaf
from veil.node.instances.reports import InstanceReports
from veil.node.peers.member import LocalMember
from veil.node.peers.reachability import Reachability
from veil.node.peers.services import ServiceDirectory

SPACE = object_id("default", "")[:16]
READY = InstanceStatus(phase="Running", ready=True, observed_s=5)
WEB = ServedInstance(address="10.88.0.2", namespace="default", names=("web-1-0", "web"), own=False)
GROUP = {"replicas": 3, "together": True}


class Scene:
    """A home node with one workload, and another node that runs its replica 0 and an Instance that asks for it."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.reachability: dict[str, Reachability] = {}
        self.shut: set[tuple[str, int]] = set()
        self.world = world = World()
        self.reports = world.reports
        self.home = self.site(world.identity, world.mesh, "home", world.store, world.reports)
        far = World()
        self.far = self.site(world.other, world.far, "far", far.store, InstanceReports(far.store, world.projection, LoopClock()))

    def site(
        self, identity: Identity, mesh: FakeMesh, name: str, store: ObjectStore, reports: InstanceReports
    ) -> ServiceDirectory:
        (self.directory / name).mkdir(exist_ok=True)
        running = CarrierSupervisor(self.directory / name, address="10.88.0.1", listen="0.0.0.0:0", cgroup="")
        (self.directory / name / "services.port").write_text("4002")

        async def answers(host: str, port: int) -> bool:
            return (host, port) not in self.shut

        self.reachability[name] = Reachability(
            mesh, self.world.projection, LoopClock(), port=lambda: running.port, answers=answers
        )
        return ServiceDirectory(
            LocalMember(identity, self.world.chain.cluster, mesh, self.world.projection, LoopClock()),
            access=self.world.view.access,
            store=store,
            holders=reports.holders,
            carrier=running,
            reachability=self.reachability[name],
        )

    async def start(self) -> Scene:
        world = self.world
        await world.start()
        world.register(world.identity, name="home", addresses=("/ip4/10.0.0.1/tcp/4001", "/ip4/127.0.0.1/tcp/4001"))
        world.register(world.other, name="far", addresses=("/dns4/far.example/tcp/4001",))
        await world.workload()
        await world.namespace(world.identity.peer_id)
        world.network.set_state(world.identity.peer_id, PeerState.ALIVE)
        await world.reader.sync()
        hello = world.store.get("Workload", "default", "hello")
        ports = [{"containerPort": 5432}, {"containerPort": 53, "protocol": "UDP"}]
        template = {"containers": [{"name": "main", "image": "busybox", "ports": ports}]}
        world.store.put({**hello, "spec": {**hello["spec"], "template": template}})
        self.ready(0, world.other.peer_id)
        return self

    def ready(self, replica: int, peer: PeerId, status: InstanceStatus = READY) -> None:
        fields = {"object_id": HELLO, "generation": 1, "replica": replica, "epoch": 1, "checked": True}
        leaf = Leaf(salt=bytes(32), round=bytes(16), transcript=bytes(32), peer=peer, **fields)
        bound = Bound(leaf=leaf, shard=0, sequence=1, root=bytes(32), proof=())
        self.reports.report_held(admitted(bound), status)

    def put(self, kind: str, name: str, spec: Obj) -> None:
        self.world.store.put({"kind": kind, "metadata": {"namespace": "default", "name": name}, "spec": spec})

    def addresses(self, service: str) -> Obj:
        """At which it says that it is reached from outside."""
        status = self.world.store.get("Service", "default", service).get("status") or {}
        found: Obj = status.get("loadBalancer", {})
        return found

    def said(
        self, kind: str, name: str, condition: str = "Reachable", *, store: ObjectStore | None = None
    ) -> tuple[str, str, str]:
        """Status, reason and message of a condition; empty for none."""
        conditions = ((store or self.world.store).get(kind, "default", name).get("status") or {}).get("conditions") or []
        return next(
            ((one["status"], one["reason"], one["message"]) for one in conditions if one["type"] == condition), ("", "", "")
        )

    def state(self, name: str = "far") -> CarrierState:
        return StateFile(self.directory / name / "services.json").read()
