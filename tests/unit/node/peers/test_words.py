"""Why a replica does not run is told in full to its namespace's home nodes, and to nobody else."""

import asyncio

import pytest

from tests.unit.node.peers.words_scene import IN_FULL, KEY, PLAIN, TROUBLE, Scene, troubled
from tests.unit.node.world import HELLO
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.words import WordsAnswer, WordsQuestion
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.peers.words import ASKED_AGAIN_S, WORDS

pytestmark = pytest.mark.looptime


@pytest.fixture
async def scene() -> Scene:
    return await troubled()


async def test_the_owner_reads_the_registry_s_own_words(scene: Scene) -> None:
    assert scene.message == PLAIN
    await scene.home.words.sync()
    assert scene.message == IN_FULL
    scene.say(TROUBLE)
    assert scene.message == IN_FULL, "the next renewal says the same as the last one"
    warnings = {event["message"] for event in scene.world.store.list("Event") if event["type"] == "Warning"}
    assert warnings == {PLAIN, IN_FULL}
    assert scene.home.reports.last_reports_of(HELLO)[1, 0][0].message == IN_FULL, "what viewers are shown"
    scene.say(InstanceStatus(phase="Pending", reason="DiskPressure", message="the disk is full"))
    assert scene.message == "the disk is full"


async def test_a_winner_is_asked_once_for_each_trouble(scene: Scene) -> None:
    def asked() -> int:
        return sum((one.protocol, one.leg) == (WORDS, "request") for one in scene.world.network.passed)

    for _ in range(3):
        await scene.home.words.sync()
    assert asked() == 1
    scene.say(InstanceStatus(phase="Creating", reason="ContainerError", message="a container cannot be started"))
    await scene.home.words.sync()
    assert asked() == 2
    scene.far.told = {KEY: ("ContainerError", "it has other words by now")}
    await asyncio.sleep(ASKED_AGAIN_S)
    await scene.home.words.sync()
    assert scene.message == "it has other words by now"


async def test_a_winner_speaks_for_its_own_replicas_alone(scene: Scene) -> None:
    other = KEY._replace(replica=1)
    scene.say(TROUBLE, replica=1, peer=scene.world.identity.peer_id)
    scene.home.told = {}
    scene.far.told = {KEY: ("ImagePullBackOff", IN_FULL), other: ("ImagePullBackOff", "its own words for another's")}
    await scene.home.words.sync()
    messages = {one["spec"]["replica"]: one["status"]["message"] for one in scene.world.store.list("Instance")}
    assert messages == {0: IN_FULL, 1: PLAIN}


async def test_nobody_else_is_told(scene: Scene) -> None:
    asker = scene.far.mesh
    answer = await asker.request(scene.home.mesh.peer_id, WORDS, encode(WordsQuestion(objects=(HELLO,))))
    assert decode(answer, WordsAnswer).replicas == ()


async def test_a_winner_of_an_earlier_release_is_not_waited_for(scene: Scene) -> None:
    del scene.far.mesh._handlers[WORDS]
    await scene.home.words.sync()
    assert scene.message == PLAIN
