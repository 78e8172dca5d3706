"""Slow pulls hold up no image that is here, and end with their Instances or their time."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from tests.doubles.clocks import LoopClock
from tests.doubles.runtime import FakeMachine
from tests.unit.node.shared_node import TimedRuntime, replica
from veil.base.types import ReplicaKey
from veil.host.agent.machine.image_pulls import PULLS_AT_ONCE, EveryImage, ImagePulls, ImageState, image_request
from veil.host.runtime.images.pull_policy import PULL_MAX_S, PullPolicy

pytestmark = pytest.mark.looptime
WEB, DB = replica("shop", "web").key, replica("shop", "db").key


@pytest.fixture
async def pulls() -> AsyncIterator[ImagePulls]:
    machine = FakeMachine(clock := LoopClock())
    machine.images["here:1"] = "sha256:" + "a" * 64
    yield (made := ImagePulls(TimedRuntime(machine), clock, lambda key: None, EveryImage()))
    await made.close()


async def state(
    pulls: ImagePulls, image: str, key: ReplicaKey, policy: PullPolicy | None = None, after_s: float = 5
) -> ImageState:
    pulls.ensure(request := image_request(image, None, policy, key, made_before=False, own=False), key)
    await asyncio.sleep(after_s)
    return pulls.ensure(request, key)


async def test_an_image_that_is_here_needs_no_slot_unless_the_registry_has_to_be_asked(pulls: ImagePulls) -> None:
    for number in range(PULLS_AT_ONCE):
        await state(pulls, "slow:1", replica(f"tenant{number}", "web").key)
    assert await state(pulls, "here:1", WEB) is ImageState.PRESENT
    assert await state(pulls, "here:1", WEB, PullPolicy.ALWAYS) is ImageState.PULLING
    assert await state(pulls, "new:1", WEB) is ImageState.PULLING


async def test_a_pull_ends_with_the_last_instance_that_waits_for_it(pulls: ImagePulls) -> None:
    for key in (WEB, DB):
        await state(pulls, "slow:1", key)
    for key, left in ((WEB, {"slow:1"}), (DB, set())):
        pulls.forget(key)
        await asyncio.sleep(1)
        assert pulls.pulling_for(key) == left


async def test_a_pull_that_was_cancelled_before_it_began_is_made_for_the_next_instance(pulls: ImagePulls) -> None:
    pulls.ensure(image_request("new:1", None, None, WEB, made_before=False, own=False), WEB)
    pulls.forget(WEB)
    assert [await state(pulls, "new:1", DB) for _ in range(2)] == [ImageState.PULLING, ImageState.PRESENT]


async def test_a_whole_pull_has_a_limit(pulls: ImagePulls, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.unit.node.shared_node.SLOW_S", 2 * PULL_MAX_S)
    assert await state(pulls, "slow:1", WEB, after_s=PULL_MAX_S + 1) is ImageState.FAILED
