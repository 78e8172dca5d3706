"""A StatefulSet that a release before 0.8.0 stored keeps its directories, at whatever write the home node is killed."""

from collections.abc import AsyncIterator
from contextlib import suppress

import pytest

from tests.unit.node.records.home import Home, a_home, claim, deployment, statefulset
from veil.base.types import Obj
from veil.errors import Conflict
from veil.model.manifest.claims import STARTS_EMPTY, own_address
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.manifest.steering import goes_by_claims
from veil.model.wire import compatibility
from veil.model.wire.compatibility import ANY_VERSION
from veil.model.wire.steering import APART

pytestmark = pytest.mark.looptime

WRITES = 5
"""Two claims for each of two replicas, and then the StatefulSet."""


class Killed(BaseException):
    """Ends the node wherever it is."""


@pytest.fixture
async def home() -> AsyncIterator[Home]:
    async with a_home() as made:
        yield made


async def as_released(home: Home, volumes: tuple[str, ...] = ("data",)) -> list[list[str] | None]:
    """Stores `db`, scaled down to one of two replicas with data, and returns their mounts. The second one's node is away."""
    await home.apply(statefulset(volumes=volumes), verbs=home.plain)
    live = home.store.get("Workload", "default", "db")
    await home.writer.write({**live, "status": {"data": [home.place(1), home.place(2)]}})
    await home.read()
    home.put("db", 0, 1, "Running")
    home.down.add(home.place(2))
    assert not goes_by_claims(home.store.get("Workload", "default", "db"))
    return mounts(home)


def mounts(home: Home) -> list[list[str] | None]:
    return [home.mounts(home.binding("db", replica), replica + 1) for replica in range(2)]


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("written", range(WRITES + 1))
async def test_the_replicas_keep_their_directories_whenever_the_node_is_killed(
    home: Home, written: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    before, write, writes = await as_released(home, ("data", "log")), home.writer.write, list[str]()

    async def until_killed(obj: Obj) -> None:
        writes.append(obj["metadata"]["name"])
        if len(writes) > written:
            raise Killed
        await write(obj)

    monkeypatch.setattr(home.writer, "write", until_killed)
    with suppress(Killed):
        await home.sync()
    assert len(writes) >= min(written + 1, WRITES)
    await home.read()
    assert None not in before
    assert mounts(home) == before, "a program that runs is never stopped"
    again = Home(home.world)
    await again.sync()
    assert goes_by_claims(again.store.get("Workload", "default", "db"))
    assert mounts(again) == before
    await again.delete("StatefulSet", "db")
    await again.apply(statefulset(replicas=2, volumes=("data", "log")))
    assert mounts(again) == before


async def test_a_deletion_does_not_wait_for_the_home_nodes_loop(home: Home) -> None:
    before = await as_released(home)
    other = Home(home.world, home.world.nodes[2])
    await other.read()
    with pytest.raises(Conflict, match="data that no claim names yet"):
        await other.delete("StatefulSet", "db")
    await home.delete("StatefulSet", "db")
    await home.apply(statefulset(replicas=2))
    assert mounts(home) == before


async def test_a_restore_that_is_under_way_keeps_programs_from_starting(home: Home) -> None:
    await as_released(home)
    live = home.store.get("Workload", "default", "db")
    await home.writer.write({**live, "status": live["status"] | {"restoring": [1]}})
    await home.sync()
    assert home.store.get(KIND, "default", "data-db-1")["status"]["restoring"] == [0]
    assert [one is None for one in mounts(home)] == [False, True]


async def test_an_unused_claim_of_that_name_gets_the_replicas_data(home: Home) -> None:
    before = await as_released(home)
    await home.apply(claim("data-db-0"))
    await home.sync()
    assert goes_by_claims(home.store.get("Workload", "default", "db"))
    assert mounts(home) == before


async def test_where_a_name_has_data_twice_both_stay_until_the_owner_chooses(home: Home) -> None:
    await home.apply(claim("data-db-0"), deployment("filler", "data-db-0"))
    filled, before = await home.start("filler", node=2), await as_released(home)
    await home.sync()
    assert (mounts(home), home.mounts(home.binding("filler"), 2)) == (before, filled)
    with pytest.raises(Conflict, match="another claim has that name"):
        await home.delete("StatefulSet", "db")
    await home.delete("Deployment", "filler")
    await home.delete(KIND, "data-db-0")
    await home.sync()
    assert goes_by_claims(home.store.get("Workload", "default", "db"))
    assert mounts(home) == before


async def test_a_cluster_that_allows_nodes_before_0_4_keeps_the_data_and_names_the_next_step() -> None:
    async with a_home(ANY_VERSION) as home:
        await home.apply(statefulset())
        before = await home.start("db")
        with pytest.raises(Conflict, match="does not go by its claims yet"):
            await home.delete(KIND, "data-db-0")
        await home.delete("StatefulSet", "db")
        with pytest.raises(Conflict) as refused:
            await home.apply(statefulset())
        assert "--least-version 0.4.0" in refused.value.hint
        await home.allow(compatibility.PLACEMENT_RULES.since)
        await home.apply(statefulset())
        assert before is not None
        assert await home.start("db") == before


async def test_a_claim_that_was_made_beforehand_names_the_directory_that_an_older_node_has_used(home: Home) -> None:
    home.runs_release(1, "0.7.0")
    await home.apply(claim("data-db-0"), statefulset())
    used = own_address(home.store.get("Workload", "default", "db"), "data", 0).path("")
    await home.start("db")
    home.runs_release(1, "0.8.0")
    assert await home.start("db") == [used]


async def test_no_older_node_gets_a_replica_that_has_to_wait_for_held_data(home: Home) -> None:
    """It would start the replica at once, on an empty directory."""
    await home.apply(statefulset())
    await home.start("db")
    await home.delete("StatefulSet", "db")
    await home.delete(KIND, "data-db-0")
    home.runs_release(2, "0.7.0")
    await home.apply(statefulset())
    assert home.data("Workload", "db") == [APART]
    await home.sync()
    assert home.data("Workload", "db") == [APART]
    await home.patch(KIND, "data-db-0", {"metadata": {"labels": {STARTS_EMPTY: "true"}}})
    await home.sync()
    assert home.data("Workload", "db") == []


async def test_a_policy_that_cannot_delete_yet_writes_once(home: Home) -> None:
    """Each write costs gas, and wakes the loop that has made it."""
    await home.apply(claim("data-db-2"), deployment("filler", "data-db-2"))
    await home.start("filler", node=2)
    await as_released(home)
    live = home.store.get("Workload", "default", "db")
    spec = live["spec"] | {"replicas": 3, "claimsEndWithReplica": True}
    await home.writer.write({**live, "spec": spec, "status": {"data": [home.place(1)] * 3}})
    await home.sync()
    await home.patch("StatefulSet", "db", {"spec": {"replicas": 1}})
    await home.sync()
    assert home.store.get(KIND, "default", "data-db-1")["status"]["discarded"]
    await home.patch("StatefulSet", "db", {"spec": {"replicas": 2}})
    await home.sync()
    assert "discarded" not in home.store.get(KIND, "default", "data-db-1")["status"]
