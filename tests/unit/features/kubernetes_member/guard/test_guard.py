"""The guard and the node's heartbeat, in virtual time."""

import asyncio
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Coroutine
from typing import Any

import pytest

from tests.doubles.clocks import LoopClock
from tests.unit.features.kubernetes_member.stored_namespace import StoredNamespace
from veil.base.types import Obj
from veil.errors import Forbidden, RuntimeUnavailable
from veil.features.kubernetes_member.guard import heartbeat
from veil.features.kubernetes_member.guard.heartbeat import LeaseHeartbeat
from veil.features.kubernetes_member.guard.silence import LEASE_DEFAULT_S, NodeSilence
from veil.features.kubernetes_member.guard.watch import LOOK_MAX_S, PERIOD_S, LeaseGuard
from veil.features.kubernetes_member.kinds import DEPLOYMENTS, JOBS, LEASES, PODS, STATEFULSETS
from veil.features.kubernetes_member.marks import FENCED, LEASE_NAME, ROLE

LEASE_S = 40.0
SOON_S = 3 * PERIOD_S
FENCED_ONES = {"server", "store", "work"}
looptime = pytest.mark.looptime


def instance(name: str, spec: Obj, *, fenced: str = "true", **status: object) -> Obj:
    return {"metadata": {"name": name, "labels": {ROLE: "instance", FENCED: fenced}}, "spec": spec, "status": status}


class Scene:
    def __init__(self) -> None:
        self.namespace = namespace = StoredNamespace()
        self.clock = LoopClock()
        self.heartbeat = LeaseHeartbeat(namespace, self.clock, LEASE_S)
        self.tasks: list[asyncio.Task[None]] = []
        namespace.put(DEPLOYMENTS, instance("server", {"replicas": 1}))
        namespace.put(DEPLOYMENTS, instance("unfenced", {"replicas": 1}, fenced="false"))
        namespace.put(DEPLOYMENTS, {"metadata": {"name": "node", "labels": {ROLE: "node"}}, "spec": {"replicas": 1}})
        namespace.put(STATEFULSETS, instance("store", {"replicas": 1}))
        namespace.put(JOBS, instance("work", {}, conditions=[{"type": "Failed", "status": "False"}]))
        for end in ("Complete", "Failed", "FailureTarget"):
            namespace.put(JOBS, instance(end, {}, conditions=[{"type": end, "status": "True"}]))
        for role in ("placeholder", "instance"):
            namespace.put(PODS, {"metadata": {"name": role, "labels": {ROLE: role}}})

    def start(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        self.tasks.append(asyncio.create_task(work))
        return self.tasks[-1]

    def guard(self) -> asyncio.Task[None]:
        return self.start(LeaseGuard(self.namespace, LoopClock(start_s=0.0)).run())

    def node(self) -> asyncio.Task[None]:
        async def beat() -> None:
            while True:
                await self.heartbeat.sync()
                await asyncio.sleep(heartbeat.PERIOD_S)

        return self.start(beat())

    def once_before(self, request: tuple[str, str], happen: Callable[[], object]) -> None:
        def before(*asked: str) -> None:
            if asked == request:
                self.namespace.before = lambda *_: None
                happen()

        self.namespace.before = before

    def renew(self) -> None:
        self.namespace.put(LEASES, {"metadata": {"name": LEASE_NAME}, "spec": {"holderIdentity": "node", "renewTime": "now"}})

    @property
    def stopped(self) -> set[str]:
        specs = {name: obj.get("spec", {}) for (_, name), obj in self.namespace.objects.items()}
        return {name for name, spec in specs.items() if spec.get("suspend") or spec.get("replicas") == 0}


@pytest.fixture
async def scene() -> AsyncIterator[Scene]:
    made = Scene()
    yield made
    assert [task.exception() for task in made.tasks if task.done() and not task.cancelled()] == []
    for task in made.tasks:
        task.cancel()
    await asyncio.gather(*made.tasks, return_exceptions=True)


@looptime
async def test_nothing_stops_while_the_node_renews_whatever_its_clock_says(scene: Scene) -> None:
    scene.node()
    scene.guard()
    for jump_s in (-1e6, 2e6):
        scene.clock.start_s += jump_s
        await asyncio.sleep(3 * LEASE_S)
    assert scene.stopped == set()


@looptime
@pytest.mark.parametrize("guards", [1, 2])
async def test_after_a_lease_of_silence_only_fenced_instances_and_placeholders_go(scene: Scene, guards: int) -> None:
    await scene.heartbeat.sync()
    for _ in range(guards):
        scene.guard()
    await asyncio.sleep(LEASE_S - 1)
    assert (scene.stopped, len(scene.namespace.all(PODS))) == (set(), 2)
    await asyncio.sleep(SOON_S)
    assert scene.stopped == FENCED_ONES
    assert [pod["metadata"]["name"] for pod in scene.namespace.all(PODS)] == ["instance"]


@looptime
async def test_a_guard_that_starts_after_another_has_judged_does_not_wait(scene: Scene) -> None:
    await scene.heartbeat.sync()
    first = scene.guard()
    await asyncio.sleep(LEASE_S + SOON_S)
    first.cancel()
    scene.namespace.put(DEPLOYMENTS, instance("server", {"replicas": 1}))
    scene.guard()
    await asyncio.sleep(1)
    assert scene.stopped == FENCED_ONES


@looptime
async def test_a_node_without_a_lease_is_silent(scene: Scene) -> None:
    scene.guard()
    await asyncio.sleep(LEASE_DEFAULT_S - 1)
    assert scene.stopped == set()
    await asyncio.sleep(SOON_S)
    assert scene.stopped == FENCED_ONES


@looptime
@pytest.mark.parametrize(("is_back", "stopped"), [(True, set()), (False, FENCED_ONES)])
async def test_an_api_server_that_was_away_is_not_the_nodes_silence(scene: Scene, is_back: bool, stopped: set[str]) -> None:
    await scene.heartbeat.sync()
    scene.guard()
    await asyncio.sleep(1)
    scene.namespace.set_away(True)
    await asyncio.sleep(10 * LEASE_S)
    scene.namespace.set_away(False)
    await asyncio.sleep(LEASE_S - SOON_S)
    if is_back:
        scene.node()
    await asyncio.sleep(2 * SOON_S)
    assert scene.stopped == stopped


@looptime
async def test_an_api_server_that_only_read_for_a_while_is_not_the_nodes_silence(scene: Scene) -> None:
    def read_only(verb: str, _: str) -> None:
        if verb != "get":
            raise RuntimeUnavailable("no quorum")

    await scene.heartbeat.sync()
    scene.guard()
    scene.namespace.before = read_only
    await asyncio.sleep(LEASE_S + SOON_S)
    scene.namespace.before = lambda *_: None
    await asyncio.sleep(SOON_S)
    scene.node()
    await asyncio.sleep(LEASE_S)
    assert scene.stopped == set()


def test_a_guard_that_was_held_up_does_not_count_all_that_time() -> None:
    silence, lease = NodeSilence(), {"spec": {"renewTime": "then", "leaseDurationSeconds": 20}}
    assert [silence.look(lease, now_s) for now_s in (0, 600, 1200, 1800)] == [False, False, False, True]


@looptime
@pytest.mark.parametrize(
    ("request_", "stopped"),
    [(("patch", LEASE_NAME), set()), (("list", "jobs"), set()), (("list", "deployments"), {"work"})],
)
async def test_a_node_that_returns_keeps_what_still_runs(scene: Scene, request_: tuple[str, str], stopped: set[str]) -> None:
    await scene.heartbeat.sync()
    scene.once_before(request_, scene.renew)
    scene.guard()
    await asyncio.sleep(LEASE_S + 2 * SOON_S)
    assert (scene.stopped, len(scene.namespace.all(PODS))) == (stopped, 2)


@looptime
@pytest.mark.parametrize(("is_back", "stopped"), [(True, set()), (False, FENCED_ONES)])
async def test_an_instance_that_changed_since_the_list_is_judged_again(scene: Scene, is_back: bool, stopped: set[str]) -> None:
    def change() -> None:
        scene.namespace.put(JOBS, instance("work", {}, active=1))
        if is_back:
            scene.renew()

    await scene.heartbeat.sync()
    scene.once_before(("patch", "work"), change)
    scene.guard()
    await asyncio.sleep(LEASE_S + 2 * SOON_S)
    assert scene.stopped == stopped


@looptime
async def test_an_instance_that_cannot_be_stopped_keeps_no_other_running(scene: Scene, caplog: pytest.LogCaptureFixture) -> None:
    def refuse(*asked: str) -> None:
        if asked == ("patch", "work"):
            raise Forbidden("a webhook says no")

    await scene.heartbeat.sync()
    scene.namespace.before = refuse
    scene.guard()
    await asyncio.sleep(2 * LEASE_S)
    assert (scene.stopped, caplog.text.count("a webhook says no")) == ({"server", "store"}, 1)


@looptime
async def test_each_silence_stops_them_anew(scene: Scene) -> None:
    scene.guard()
    for _ in range(2):
        await scene.heartbeat.sync()
        scene.namespace.put(DEPLOYMENTS, instance("server", {"replicas": 1}))
        await asyncio.sleep(LEASE_S - 1)
        assert "server" not in scene.stopped
        await asyncio.sleep(SOON_S)
        assert "server" in scene.stopped


@looptime
async def test_requests_without_an_answer_hold_up_neither_side(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    async def hang(*_: object) -> None:
        await asyncio.Event().wait()

    await scene.heartbeat.sync()
    with monkeypatch.context() as patched:
        patched.setattr(scene.namespace, "find", hang)
        patched.setattr(scene.namespace, "apply", hang)
        scene.guard()
        await asyncio.wait_for(scene.heartbeat.sync(), LEASE_S / 4)
    await asyncio.sleep(LOOK_MAX_S + LEASE_S + SOON_S)
    assert scene.stopped == FENCED_ONES


@looptime
async def test_the_node_knows_when_it_is_not_heard(scene: Scene, caplog: pytest.LogCaptureFixture) -> None:
    assert not scene.heartbeat.is_heard
    scene.node()
    await asyncio.sleep(1)
    scene.namespace.set_away(True)
    await asyncio.sleep(LEASE_S / 4)
    assert scene.heartbeat.is_heard
    await asyncio.sleep(LEASE_S / 2)
    assert (scene.heartbeat.is_heard, caplog.text.count("cannot renew")) == (False, 1)
    scene.namespace.set_away(False)
    await asyncio.sleep(heartbeat.PERIOD_S + 1)
    assert scene.heartbeat.is_heard


@pytest.mark.long(in_ci=True)
def test_the_guards_program_is_small_and_says_where_it_runs() -> None:
    heavy = ("veil.host.agent", "veil.node", "veil.secrecy.placement", "veil.base.settings.groups", "numpy", "web3", "grpc")
    code = "import sys, veil.features.kubernetes_member.guard.__main__ as guard\n"
    code += f"print([m for m in {heavy} if m in sys.modules], guard.main())"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True, env={})
    assert (done.stdout, "not in a pod" in done.stderr) == ("[] 1\n", True)
