"""A GitSource that another one describes: what a person says of it holds, and what Git says of it is seen."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.unit.controllers.gitsource_doubles import API_VERSION, workload
from tests.unit.controllers.gitsource_world import World
from veil.base.types import Obj

pytestmark = pytest.mark.looptime

INNER = "file:///srv/inner.git"


@pytest.fixture
async def world() -> AsyncIterator[World]:
    made = World()
    made.api.source()
    made.git.push(workload("a"), url=INNER)
    made.git.push(workload("a"), url="https://git.example.org/inner.git")
    yield made
    await made.stop()


def inner(**spec: Any) -> Obj:
    """As a person writes it into a file."""
    given = {"url": INNER, "ref": {"branch": "main"}, **spec}
    return {"apiVersion": API_VERSION, "kind": "GitSource", "metadata": {"name": "inner"}, "spec": given}


def spec(world: World) -> Any:
    return world.api.objects["GitSource", "shop", "inner"]["spec"]


async def begin(world: World, source: Obj) -> None:
    world.git.push(source, workload("b"))
    world.start()
    await world.pass_by(10)
    assert world.api.workloads() == {"a", "b"}


async def test_a_persons_suspend_and_resume_hold(world: World) -> None:
    """The broken twin of this followed the repository again within a minute."""
    await begin(world, inner())
    world.change("inner", suspend=True)
    world.git.push(workload("later"), url=INNER)
    await world.pass_by(300)
    assert (spec(world)["suspend"], world.api.workloads()) == (True, {"a", "b"})
    world.git.push(inner(interval="2m"), workload("b"))
    await world.pass_by()
    assert (spec(world)["suspend"], spec(world)["interval"]) == (True, "2m"), "also when Git changes the rest"
    await world.restart()
    await world.pass_by()
    assert spec(world)["suspend"] is True, "and for the node that acts next"
    world.change("inner", suspend=False)
    await world.pass_by(300)
    assert (spec(world)["suspend"], world.api.workloads()) == (False, {"later", "b"})
    assert "DriftCorrected" not in world.api.events()


async def test_what_git_says_of_suspend_counts(world: World) -> None:
    await begin(world, inner(suspend=False))
    world.git.push(inner(suspend=True), workload("b"))
    await world.pass_by()
    assert spec(world)["suspend"] is True
    world.change("inner", suspend=False)
    await world.pass_by()
    assert spec(world)["suspend"] is True


async def test_a_new_token_is_seen_and_an_old_one_written_once(world: World) -> None:
    """The API that shows objects to people masks both."""
    url = "https://git.example.org/inner.git"
    await begin(world, inner(url=url, credentials={"token": "one"}))
    await world.pass_by(300)
    assert (spec(world)["credentials"], world.api.written["inner"]) == ({"token": "one"}, 1)
    world.git.push(inner(url=url, credentials={"token": "two"}), workload("b"))
    await world.pass_by(300)
    assert (spec(world)["credentials"], world.api.written["inner"]) == ({"token": "two"}, 2)
    world.change("inner", credentials={"token": "by hand"})
    await world.pass_by(300)
    assert spec(world)["credentials"] == {"token": "two"}


async def test_a_mask_in_git_keeps_the_token(world: World) -> None:
    """As `veil get` has written it."""
    url = "https://git.example.org/inner.git"
    world.api.source("inner", url=url, credentials={"token": "one"})
    await begin(world, inner(url=url, credentials={"token": "***"}))
    await world.pass_by(300)
    assert (spec(world)["credentials"], world.api.written["inner"]) == ({"token": "one"}, 1)
    assert world.api.condition()[:2] == ("True", "Applied")
