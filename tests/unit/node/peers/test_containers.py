"""A home node shows which container of a replica elsewhere has ended, and why. No other node learns it."""

import asyncio
from unittest.mock import ANY

import pytest
from msgspec.structs import replace

from tests.doubles.clocks import LoopClock
from tests.unit.node.peers.words_scene import KEY, Scene, troubled
from veil.api.kubernetes.pod_status import PodStatus
from veil.base.types import Obj
from veil.model.manifest.validation import rules
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.containers import (
    REPLICA_LAST_WORDS_MAX_BYTES,
    REPLICAS_MAX,
    ContainerEnd,
    ContainerReport,
    ContainersAnswer,
    ContainersQuestion,
)
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.peers.containers import CONTAINERS, MeshContainers
from veil.node.peers.words import ASKED_AGAIN_S, WORDS_S


@pytest.fixture
async def scene() -> Scene:
    return await troubled()


pytestmark = pytest.mark.looptime

END = ContainerEnd(reason="OOMKilled", exit_code=137, started_s=1, finished_s=2)
SHOWN = {
    "terminated": {
        "reason": "OOMKilled",
        "exitCode": 137,
        "containerID": ANY,
        "startedAt": "1970-01-01T00:00:01Z",
        "finishedAt": "1970-01-01T00:00:02Z",
    }
}
GREEDY, QUIET = ContainerReport(name="main", restarts=1, started_s=3, last_end=END), ContainerReport(name="side", started_s=1)
RESTARTED = InstanceStatus(phase="Running", ready=True, restarts=1)


def home_of(scene: Scene, *reports: ContainerReport) -> MeshContainers:
    access = scene.world.view.access
    home, _ = (
        MeshContainers(mesh=site.mesh, access=access, clock=LoopClock(), here=lambda key: reports, reports=site.reports)
        for site in (scene.home, scene.far)
    )
    return home


def shown(scene: Scene) -> Obj:
    (instance,) = scene.world.store.list("Instance")
    return PodStatus("uid", {"containers": [{"name": "main"}, {"name": "side"}]}, instance["status"]).to_kubernetes()


def asked(scene: Scene) -> int:
    return sum((one.protocol, one.leg) == (CONTAINERS, "request") for one in scene.world.network.passed)


async def test_the_pod_and_one_event_say_which_container_ran_out_of_memory(scene: Scene) -> None:
    home = home_of(scene, GREEDY, QUIET)
    await home.sync()
    for observed_s in (5, 6):
        scene.say(replace(RESTARTED, observed_s=observed_s))
        await home.sync()
    assert [(one["restartCount"], one.get("lastState")) for one in shown(scene)["containerStatuses"]] == [(1, SHOWN), (0, {})]
    (event,) = [one for one in scene.world.store.list("Event") if one["reason"] == "OOMKilled"]
    assert (event["type"], event["message"], event["count"]) == ("Warning", "container main ran out of memory", 1)
    assert asked(scene) == 1
    scene.say(InstanceStatus(phase="Succeeded", restarts=1))
    assert "running" not in str(shown(scene))
    scene.say(InstanceStatus(phase="Running"))
    assert "OOMKilled" not in str(shown(scene)), "it has begun anew"


async def test_one_that_is_not_restarted_has_it_as_its_state(scene: Scene) -> None:
    scene.say(InstanceStatus(phase="Failed", reason="Error", exit_code=137))
    await home_of(scene, ContainerReport(name="main", is_over=True, last_end=END)).sync()
    assert (shown(scene)["veilStatus"], shown(scene)["containerStatuses"][0]["state"]) == ("OOMKilled", SHOWN)


async def test_the_address_is_shown_and_only_an_unready_replica_is_asked_again(scene: Scene) -> None:
    home = home_of(scene, replace(QUIET, name="main", address=0x0A000007, is_ready=True), QUIET)
    for is_ready, questions, column in ((False, 2, "1/2"), (True, 3, "2/2")):
        scene.say(InstanceStatus(phase="Running", ready=is_ready))
        for _ in range(2):
            await home.sync()
            await asyncio.sleep(WORDS_S + 1)
        assert (asked(scene), shown(scene)["podIP"], shown(scene)["veilReady"]) == (questions, "10.0.0.7", column)


async def test_a_node_of_an_older_release_is_asked_rarely(scene: Scene) -> None:
    home = home_of(scene, GREEDY, QUIET)
    serve = scene.far.mesh._handlers.pop(CONTAINERS)
    scene.say(RESTARTED)
    await home.sync()
    scene.far.mesh.serve(CONTAINERS, serve)
    for counts in ([1, 1], [1, 0]):
        await home.sync()
        assert [one["restartCount"] for one in shown(scene)["containerStatuses"]] == counts
        await asyncio.sleep(ASKED_AGAIN_S + 1)


async def test_a_node_that_may_not_read_logs_gets_nothing(scene: Scene) -> None:
    home_of(scene, GREEDY)
    answer = await scene.far.mesh.request(scene.home.mesh.peer_id, CONTAINERS, encode(ContainersQuestion(replicas=(KEY,))))
    assert decode(answer, ContainersAnswer).replicas == ((),)


def test_the_largest_answer_fits_into_a_message() -> None:
    end = replace(END, last_words=bytes(REPLICA_LAST_WORDS_MAX_BYTES // rules.CONTAINERS_MAX))
    answer = ContainersAnswer(
        replicas=((replace(GREEDY, name="n" * 63, last_end=end, address=2**32 - 1),) * rules.CONTAINERS_MAX,) * REPLICAS_MAX
    )
    assert decode(encode(answer), ContainersAnswer) == answer
