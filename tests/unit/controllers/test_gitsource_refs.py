"""What of its repositories a controller notes, and which of them it leaves alone."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.unit.controllers.gitsource_doubles import workload
from tests.unit.controllers.gitsource_world import World

pytestmark = pytest.mark.looptime

OTHERS = "file:///srv/other.git"


@pytest.fixture
async def world() -> AsyncIterator[World]:
    made = World()
    made.api.source()
    yield made
    if made.controller is not None:
        await made.controller.queue.close()


async def test_the_ref_that_was_applied_is_noted(world: World) -> None:
    """A signed version may not be followed by an older one, whichever node acts next."""
    world.git.push(workload("a"))
    world.start()
    await world.pass_by(10)
    assert world.api.status()["lastAppliedRef"] == "refs/heads/main"


async def test_nothing_is_fetched_for_a_suspended_source(world: World) -> None:
    """Not even when another source removes an object, which it could describe: what it has applied counts."""
    world.api.source("other", url=OTHERS)
    world.git.push(workload("theirs"), url=OTHERS)
    world.git.push(workload("a"), workload("b"))
    world.start()
    await world.pass_by(10)
    world.change("other", suspend=True)
    asked: list[str] = []
    resolve, read = world.git.resolve, world.git.read

    async def resolving(source: Any) -> Any:
        asked.append(source["spec"]["url"])
        return await resolve(source)

    async def reading(source: Any, *rest: Any, **named: Any) -> Any:
        asked.append(source["spec"]["url"])
        return await read(source, *rest, **named)

    world.git.resolve, world.git.read = resolving, reading  # type: ignore[method-assign]
    world.git.push(workload("a"))
    await world.pass_by()
    assert world.api.workloads() == {"a", "theirs"}
    assert asked
    assert OTHERS not in asked
