"""Deleting a GitSource: its finalizer keeps it until what was applied from it is gone, whoever is there to remove it."""

from collections.abc import AsyncIterator

import pytest

from tests.unit.controllers.gitsource_doubles import workload
from tests.unit.controllers.gitsource_world import INTERVAL_S, Killed, World
from veil.client.kinds import GITSOURCES
from veil.errors import NodeUnavailable
from veil.model.manifest.finalizers.git_sources import FINALIZER

pytestmark = pytest.mark.looptime


@pytest.fixture
async def world() -> AsyncIterator[World]:
    made = World()
    made.api.source(deletionPolicy="Delete")
    yield made
    await made.stop()


async def begin(world: World) -> None:
    """Two objects are applied from a source with the policy Delete."""
    world.git.push(workload("a"), workload("b"))
    world.start()
    await world.pass_by(10)
    assert world.api.workloads() == {"a", "b"}


def is_there(world: World) -> bool:
    return ("GitSource", "shop", "site") in world.api.objects


async def test_what_was_applied_goes_first(world: World) -> None:
    await begin(world)
    await world.delete()
    assert is_there(world)
    await world.pass_by(5)
    assert (world.api.workloads(), is_there(world)) == (set(), False)


@pytest.mark.parametrize("change", [{"deletionPolicy": "Orphan"}, {"suspend": True}])
async def test_orphans_stay_and_so_does_all_of_a_suspended_source(world: World, change: dict[str, object]) -> None:
    await begin(world)
    world.change(**change)
    await world.pass_by(10)
    await world.delete()
    await world.pass_by(5)
    assert (world.api.workloads(), is_there(world)) == ({"a", "b"}, False)


async def test_nobody_acts_while_it_is_deleted(world: World) -> None:
    """The broken twin of this was that the objects stayed for ever."""
    await begin(world)
    await world.stop()
    await world.delete()
    await world.pass_by()
    assert (world.api.workloads(), is_there(world)) == ({"a", "b"}, True)
    world.start()
    await world.pass_by(5)
    assert (world.api.workloads(), is_there(world)) == (set(), False)


@pytest.mark.parametrize("step", range(16))
async def test_the_next_controller_ends_what_one_that_died_began(world: World, step: int) -> None:
    await begin(world)

    def kill(request: str) -> None:
        if len(world.api.requests) > step:
            raise Killed(request)

    world.api.requests.clear()
    await world.delete()
    world.api.before = kill
    await world.pass_by(5)
    world.api.before = lambda request: None
    await world.restart()
    await world.pass_by(5)
    assert (world.api.workloads(), is_there(world)) == (set(), False)


async def test_it_says_what_could_not_be_removed_and_tries_again(world: World) -> None:
    await begin(world)

    def refuse(request: str) -> None:
        if request == "delete Workload b":
            raise NodeUnavailable("HTTP 500")

    world.api.before = refuse
    await world.delete()
    await world.pass_by(INTERVAL_S)
    assert (world.api.workloads(), is_there(world)) == ({"b"}, True)
    assert world.api.condition()[:2] == ("False", "RemovalFailed")
    assert "Workload shop/b" in world.api.condition()[2]
    world.api.before = lambda request: None
    await world.pass_by()
    assert (world.api.workloads(), is_there(world)) == (set(), False)


async def test_a_person_who_takes_the_finalizer_away_ends_it_at_once(world: World) -> None:
    await begin(world)
    await world.stop()
    await world.delete()
    await world.api.patch(GITSOURCES, "site", {"metadata": {"finalizers": None}}, "shop")
    assert (world.api.workloads(), is_there(world)) == ({"a", "b"}, False)


async def test_what_another_source_describes_is_left_to_it(world: World) -> None:
    await begin(world)
    world.change("two")
    await world.pass_by(10)
    await world.delete()
    await world.pass_by()
    assert (world.api.workloads(), is_there(world)) == ({"a", "b"}, False)
    assert [one["name"] for one in world.api.status("two")["inventory"]] == ["a", "b"]


async def test_another_finalizer_is_left_alone(world: World) -> None:
    await begin(world)
    await world.api.patch(GITSOURCES, "site", {"metadata": {"finalizers": ["example.org/x", FINALIZER]}}, "shop")
    await world.delete()
    await world.pass_by()
    assert (world.api.workloads(), is_there(world)) == (set(), True)
    assert world.api.objects["GitSource", "shop", "site"]["metadata"]["finalizers"] == ["example.org/x"]
