"""A node touches a claim only where the chain allows it, and makes no copy after a hook that failed."""

import asyncio
from pathlib import Path
from typing import Any, cast
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from tests.doubles.clocks import LoopClock
from tests.unit.node.instances.bindings import binding
from tests.unit.node.world import HELLO, World
from veil.base.settings.groups import BackupSettings
from veil.base.types import PeerId, ReplicaKey
from veil.errors import Conflict, DeadlineExceeded, Forbidden, NotFound, VeilError
from veil.features.backups.messages import BackupAnswer, BackupOrder, BackupProgress, BackupStop
from veil.features.backups.node.jobs import BackupJobs
from veil.features.backups.node.local_claims import LocalClaims
from veil.features.backups.node.work import ClaimWork
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.volumes.made_claims import NO_DISK, MadeClaims
from veil.model.wire.claims import ClaimAddress
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import Body, Envelope, encode_envelope, object_id
from veil.model.wire.steering import Steering
from veil.node.instances.claims import LocalNode
from veil.node.instances.replicas import desired_instances

pytestmark = pytest.mark.looptime
HERE, THERE, UID = "a" * 32, "b" * 32, bytes(range(16))
ITSELF, HOME = PeerId(b"\xaa" * 32), PeerId(b"\xcc" * 32)
KIND = "PersistentVolumeClaim"
ORDER = BackupOrder(
    id=bytes(16),
    action="copy",
    claim=ClaimAddress(namespace="default", owner="hello", uid=UID, volume="data"),
    name="data-hello-0",
    access=b'{"RESTIC_REPOSITORY": "/copies", "RESTIC_PASSWORD": "the-password-of-this-claim"}',
    hook=("dump",),
    hook_timeout_s=30,
)


class DataNode:
    """Runs one replica of a StatefulSet. It is also the hook's session and an engine whose copy never ends."""

    def __init__(
        self, *, code: int | None = 0, phase: str = "Running", has_directories: bool = True, root: Path = Path("/claims")
    ) -> None:
        self.world, self.code, self.events = World(), code, list[str]()
        me = cast(Any, self)
        self.desired: dict[ReplicaKey, DesiredInstance] = {}
        self.claims = LocalClaims(
            root,
            self.world.projection,
            me,
            here=HERE,
            desired=lambda: self.desired,
            phase=lambda key: phase,
            ending=tuple,
        )
        self.work = ClaimWork(
            self.claims,
            me,
            LoopClock(),
            owns=lambda of: False,
            has_directories=has_directories,
            settings=BackupSettings(at_once=1),
        )
        self.steer(HERE)

    def steer(self, place: str, restoring: tuple[int, ...] = ()) -> bool:
        """Returns whether the replica may start."""
        steering = Steering(ordered=True, places=(place,), restoring=restoring)
        envelope = Envelope(kind="Workload", namespace="default", name="hello", uid=UID, steering=steering)
        self.world.anchor("Workload", HELLO, encode_envelope(envelope))
        containers = [{"name": "web"}, {"name": "db", "volumeMounts": [{"name": "data"}]}]
        template = {"containers": containers, "volumes": [{"name": "data", "claim": {"size": "1Gi"}}]}
        bound = binding(template=encode(Body(spec={"template": template})))
        self.desired = desired_instances([bound], self.world.projection, caught_up=True, node=LocalNode(HERE))
        return self.desired[bound.key].has_claims

    async def open_exec(self, key: object, container: str, command: object, *, tty: bool) -> DataNode:
        self.events.append(f"hook in {container}")
        return self

    async def end_input(self) -> None:
        """The hook reads nothing."""

    async def read(self) -> None:
        if self.code is None:
            await asyncio.Event().wait()

    async def wait(self) -> int | None:
        return self.code

    async def close(self) -> None:
        self.events.append("closed")

    async def copies(self, claim: object, *, own: bool) -> tuple[()]:
        self.events.append("list")
        return ()

    async def copy(self, *arguments: object, **options: object) -> None:
        self.events.append("copy")
        try:
            await asyncio.Event().wait()
        finally:
            self.events.append("stopped")


async def test_a_replica_starts_neither_during_a_restore_nor_on_the_node_that_lost_its_data() -> None:
    node = DataNode()
    assert [node.steer(HERE), node.steer(""), node.steer(HERE, (1,))] == [True, True, True]
    assert [node.steer(HERE, (0,)), node.steer("", (0,)), node.steer(THERE)] == [False, False, False]


async def test_nothing_starts_on_a_named_claim_during_its_restore() -> None:
    world = World()
    template = {"containers": [], "volumes": [{"name": "files", "persistentVolumeClaim": {"claimName": "files"}}]}
    bound = binding(
        template=encode(Body(spec={"template": template, "objects": {KIND: {"files": {"size": 1, "uid": UID.hex()}}}}))
    )
    for restoring in ((), (0,)):
        steering = Steering(places=(HERE,), restoring=restoring)
        envelope = Envelope(kind="PersistentVolumeClaim", namespace="default", name="files", uid=UID, steering=steering)
        world.anchor(KIND, object_id("default", "files"), encode_envelope(envelope))
        assert desired_instances([bound], world.projection, caught_up=False, node=LocalNode(HERE))[bound.key].has_claims is (
            not restoring
        )


async def test_the_claim_says_where_its_directory_is_also_without_its_statefulset() -> None:
    node, name = DataNode(), ORDER.name

    def said(steering: Steering) -> list[bool]:
        envelope = Envelope(kind=KIND, namespace="default", name=name, uid=bytes(16), steering=steering)
        node.world.anchor(KIND, object_id("default", name), encode_envelope(envelope))
        return [node.claims.is_here(ORDER.claim, held=held) for held in (False, True)]

    adopted = Steering(places=(HERE,), origin=ORDER.claim.origin)
    assert said(replace(adopted, places=(THERE,))) == [False, False], "its StatefulSet lags behind"
    node.world.forget("Workload", HELLO)
    assert [said(adopted), said(replace(adopted, restoring=(0,)))] == [[True, False], [False, True]]
    assert said(replace(adopted, origin=None)) == [False, False], "a later claim of that name has another directory"


@pytest.mark.parametrize(
    ("given", "words", "events"),
    [
        ({"code": 3}, "ended with 3", ["hook in db", "closed"]),
        ({"code": None}, "did not end within 30 s", ["hook in db", "closed"]),
        ({"phase": "Creating"}, "no container runs", []),
        ({"has_directories": False}, "Kubernetes cluster", []),
    ],
)
async def test_no_copy_is_made_and_the_reason_is_said(given: dict[str, Any], words: str, events: list[str]) -> None:
    node = DataNode(**given)
    with pytest.raises(VeilError, match=words):
        await asyncio.wait_for(node.work.carry_out(HOME, ORDER, print), 3600)
    assert node.events == events


async def test_stale_data_is_not_copied_and_a_copy_stops_when_the_claim_moves() -> None:
    node = DataNode()
    asyncio.get_running_loop().call_later(10, node.steer, THERE)
    for _ in range(2):
        with pytest.raises(Conflict, match="not on this node"):
            await asyncio.wait_for(node.work.carry_out(HOME, ORDER, print), 3600)
    assert node.events == ["hook in db", "closed", "copy", "stopped"]


async def test_a_hook_that_hangs_holds_up_no_copy() -> None:
    node = DataNode(code=None)
    jobs = [asyncio.create_task(node.work.carry_out(HOME, order, print)) for order in (ORDER, *[replace(ORDER, hook=())] * 2)]
    await asyncio.sleep(10)
    assert node.events == ["hook in db", "copy"], "the second copy waits for the one slot"
    for job in jobs:
        job.cancel()
    await asyncio.wait(jobs)


async def test_a_restore_waits_until_the_agent_knows_that_it_has_to_start_nothing() -> None:
    with pytest.raises(DeadlineExceeded):
        await DataNode().claims.stop_users(ORDER.claim)


async def test_only_home_nodes_give_orders() -> None:
    node = DataNode()
    jobs = BackupJobs(node.world.view.access, LoopClock(), node.work.carry_out, has_replaced=node.work.has_replaced)
    stranger, stop = node.world.other.peer_id, BackupStop(id=ORDER.id, claim=ORDER.claim)
    said = [decode(await jobs.serve_old(stranger, encode(ORDER)), BackupProgress)]
    said += [decode(await jobs.serve(stranger, encode(asked)), BackupAnswer) for asked in (ORDER, stop)]
    assert ["are for home nodes" in one.error for one in said] == [True] * 3


async def test_a_node_that_has_accepted_no_data_of_the_namespace_restores_none() -> None:
    """A claim's owner writes its place on the chain, and may name any node."""
    node = DataNode()
    node.steer(HERE, (0,))
    await node.claims.to_work_on(ORDER.claim, Mock(), held=True)
    node.desired = {}
    with pytest.raises(Forbidden, match="has not accepted"):
        await node.work.carry_out(HOME, replace(ORDER, action="restore"), print)


@pytest.mark.parametrize("ground", ["a replica", "the directory", "its own order", ""])
async def test_a_node_lists_only_for_itself_or_for_data_that_it_has_accepted(
    ground: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = DataNode()
    monkeypatch.setattr(node.claims, "directory", lambda claim: tmp_path if ground == "the directory" else tmp_path / "none")
    node.desired = node.desired if ground == "a replica" else {}
    jobs = BackupJobs(Mock(), LoopClock(), node.work.carry_out, has_replaced=node.work.has_replaced)
    asked = ITSELF if ground == "its own order" else HOME, encode(replace(ORDER, action="list"))
    await jobs.serve(*asked)
    await asyncio.sleep(1)
    said = decode(await jobs.serve(*asked), BackupAnswer)
    assert (said.done, node.events, "has not accepted" in said.error) == (True, ["list"] if ground else [], not ground)


async def test_a_claim_on_a_missing_disk_is_neither_empty_nor_copied_nor_restored(tmp_path: Path) -> None:
    node = DataNode(root=tmp_path / "claims")
    MadeClaims(tmp_path / "claims").provide(node.claims.directory(ORDER.claim))
    assert await node.claims.is_empty(ORDER.claim)
    (tmp_path / "claims").rename(tmp_path / "disk")
    assert not await node.claims.is_empty(ORDER.claim)
    for restoring in ((), (0,)):
        node.steer(HERE, restoring)
        with pytest.raises(NotFound, match=NO_DISK):
            await node.claims.to_work_on(ORDER.claim, cast(Any, None), held=bool(restoring))
