"""A node's work does not grow with the square. Work is counted in executed lines of ``veil``, which no machine changes."""

import asyncio
import json
from pathlib import Path
from unittest.mock import patch

import pytest

from bench import growth, made_up
from bench.made_up import NAMESPACE, MadeUpCluster, in_virtual_time, made_up_cluster
from controllers import workload as controller
from tests.doubles.lines import lines_counted
from veil.base.types import SHARDS
from veil.node.instances import changes, events
from veil.node.instances.location import replica_of
from veil.node.instances.reports import SHOWS_S
from veil.secrecy.objects import reader
from veil.secrecy.placement.coordinator import leases
from veil.secrecy.placement.gate import holders
from veil.secrecy.placement.status_reader import StatusReader

SIZES = {"objects": 30, "replicas": 20, "namespaces": 10, "history": 200}

STILL_SCANNING = ("orders",)
"""This loop counts all workloads once a minute, and is not run.

Each count is a record: it notes that an order still stands, and an order lingers from its last count. Lenders' hours are checked
against the result, so an order that a pass skips would end too early, and honest hours would be disputed.
"""

LINES_EACH_MAX = {"objects": 3, "replicas": 30, "namespaces": 20, "history": 3}
"""How many lines one more of each may cost within ten seconds, without renewals.

A coordinator reads all leases twice in a lease, and after another node's append.
"""

TICK_LINES = 2500
"""A tick of the coordinator takes at most so many lines. Ten seconds can have one tick more at one size than at the other."""


def write_each_kind(cluster: MadeUpCluster, second: int) -> None:
    if second == 0:
        cluster.write(cluster.config_map("new"), cluster.service("new"))
        growth.add_workload(cluster, second)
        cluster.report(cluster.bounds[0], ready=False)


async def lines_in_all_roles(size: str, count: int) -> tuple[float, float]:
    """Returns the lines of ten seconds at rest, and of ten seconds with a write of each kind."""
    causes = {name: cause for name, cause in growth.ROLES_CAUSES.items() if name not in ("renewals", "names")}
    async with growth.temporary_cluster(3, in_all_roles=True) as cluster:
        kinds = (cluster.config_map, cluster.workload, cluster.service)
        makers = {
            "objects": lambda at: kinds[at % len(kinds)](f"old-{at}"),
            "namespaces": lambda at: cluster.namespace(f"space-{at}"),
            "history": lambda at: cluster.past_append(at % SHARDS),
        }
        cluster.write(*map(cluster.past_append, range(SHARDS)))  # each shard in use costs a tick some lines
        cluster.write(*(map(makers[size], range(count)) if size in makers else ()))
        async with growth.in_roles(cluster, count if size == "replicas" else 10):
            await growth.load(cluster, 2, lambda: 0, causes)  # the first blocks end the work that the set-up has caused
            with lines_counted() as meter:
                at_rest = await growth.load(cluster, 2, meter, causes)
                writing = await growth.load(cluster, 2, meter, causes, write_each_kind)
    return 10 * at_rest["all"], 10 * writing["all"]


def lines_for_each_more(size: str, monkeypatch: pytest.MonkeyPatch) -> list[float]:
    monkeypatch.setattr(made_up, "LEFT_OUT", (*made_up.LEFT_OUT, *STILL_SCANNING))
    monkeypatch.setattr(controller, "SWEEP_S", controller.SWEEP_MAX_S)  # as in a large cluster
    monkeypatch.setattr(events, "PRUNE_EVERY_S", 600.0)  # it goes through all Events, of which there are TOTAL_MAX at most
    monkeypatch.setattr(reader, "LOOK_AGAIN_S", 600.0)  # it goes through all namespaces, and the appends that are shown
    few, many = (in_virtual_time(lines_in_all_roles(size, factor * SIZES[size])) for factor in (1, 10))
    return [(more - less - TICK_LINES) / (9 * SIZES[size]) for less, more in zip(few, many, strict=True)]


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("size", SIZES)
def test_rest_and_a_write_cost_the_same_at_ten_times_the_size(size: str, monkeypatch: pytest.MonkeyPatch) -> None:
    lines = lines_for_each_more(size, monkeypatch)
    print(size, lines)
    assert max(lines) < LINES_EACH_MAX[size], lines


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("size", ["objects", "replicas", "namespaces"])
def test_that_count_finds_loops_that_scan(size: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(changes, "FULL_PASS_S", 0.0)
    lines = lines_for_each_more(size, monkeypatch)
    print(size, lines)
    assert min(lines) > LINES_EACH_MAX[size]


def write_lines(objects: int) -> dict[str, float]:
    with lines_counted() as meter:
        return in_virtual_time(growth.write_costs(objects, policies=objects // 10, writes=5, meter=meter))


def home_lines(nodes: int, replicas: int) -> dict[str, float]:
    with lines_counted() as meter:
        return in_virtual_time(growth.home_load(nodes, replicas, periods=1, meter=meter))["steady"]


@pytest.mark.long(in_ci=True)
def test_a_write_costs_the_same_among_many_objects() -> None:
    few, many = write_lines(10), write_lines(300)
    assert all(many[kind] < 1.1 * few[kind] for kind in few), (few, many)


@pytest.mark.long(in_ci=True)
def test_a_write_costs_about_the_same_among_ten_times_the_replicas() -> None:
    def lines(replicas: int) -> dict[str, float]:
        with lines_counted() as meter:
            return in_virtual_time(growth.write_costs(0, replicas=replicas, writes=5, meter=meter))

    few, many = lines(20), lines(200)
    assert all(many[kind] < 1.3 * few[kind] for kind in few), (few, many)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("replicas", [20, 200])
def test_blocks_and_renewals_have_no_claim_checked_again(replicas: int) -> None:
    with (
        patch.object(holders, "is_bound", wraps=holders.is_bound) as in_gate,
        patch.object(leases, "is_bound", wraps=leases.is_bound) as in_leases,
    ):
        load = in_virtual_time(growth.home_load(3, replicas, periods=1, meter=lambda: in_gate.call_count + in_leases.call_count))
    assert in_gate.call_count == replicas
    assert load["steady"]["all"] == load["changing"]["all"] == 0


@pytest.mark.long(in_ci=True)
def test_a_repeated_record_is_not_read_again() -> None:
    with patch.object(StatusReader, "read", autospec=True, side_effect=StatusReader.read) as read:
        load = in_virtual_time(growth.home_load(3, 20, periods=1, meter=lambda: read.call_count))
    assert load["steady"]["all"] == 0
    assert 0 < load["changing"]["all"] <= 1


@pytest.mark.long(in_ci=True)
def test_a_repeated_record_brings_back_what_was_removed_meanwhile(tmp_path: Path) -> None:
    async def story() -> None:
        async with made_up_cluster(tmp_path, 5) as cluster:
            state = cluster.parts.state
            await growth.run_replicas(cluster, 30)
            coordinates = cluster.parts.replicas.placement.coordinates  # or the deletion would retire the replica
            deleted, unlisted, *_ = (obj for obj in state.store.list("Instance") if not coordinates(replica_of(obj).object_id))
            state.store.delete("Instance", NAMESPACE, deleted["metadata"]["name"])
            await cluster.play()
            assert state.store.count("Instance") == 30
            await cluster.play()
            state.reports.holders.remove(replica_of(unlisted))
            await cluster.play()
            assert state.reports.holders.find(unlisted) is not None

    in_virtual_time(story())


def test_a_status_follows_without_a_write_when_the_node_ceases_to_show_a_workload(tmp_path: Path) -> None:
    async def story() -> None:
        async with made_up_cluster(tmp_path, 3) as cluster:
            state = cluster.parts.state
            cluster.write(cluster.workload("web"))
            await asyncio.sleep(SHOWS_S + 1)  # until its conditions are written
            assert "Withheld" not in str(state.store.get("Workload", NAMESPACE, "web")["status"])
            state.reports._shows = lambda of: False
            await asyncio.sleep(SHOWS_S + 1)
            assert "Withheld" in str(state.store.get("Workload", NAMESPACE, "web")["status"])

    in_virtual_time(story())


@pytest.mark.long(in_ci=True)
def test_a_question_about_names_costs_the_same_among_many_replicas() -> None:
    few, many = home_lines(11, 10), home_lines(11, 60)
    assert many["names"] < 1.2 * few["names"], (few, many)


@pytest.mark.long
def test_a_change_sends_as_many_bytes_among_many_replicas() -> None:
    few, many = (in_virtual_time(growth.home_load(11, replicas, periods=1))["changing"] for replicas in (50, 200))
    assert many["names_mb_s"] < 1.2 * few["names_mb_s"], (few, many)


@pytest.mark.long
def test_a_renewal_costs_the_same_among_many_nodes() -> None:
    few, many = home_lines(80, 10), home_lines(320, 10)
    assert many["renewals"] < 1.2 * few["renewals"], (few, many)


@pytest.mark.long
def test_the_shortest_form_gives_every_figure(capsys: pytest.CaptureFixture[str]) -> None:
    growth.main(["--short", "--json"])
    found = json.loads(capsys.readouterr().out)
    assert [set(each) for each in found["write_cpu_ms"].values()] == [{"ConfigMap", "Workload", "Service"}] * 6
    assert all(found[field][state]["all"] > 0 for field in ("home_cores", "roles_cores") for state in ("steady", "changing"))
    assert {"controllers", "committee"} <= set(found["roles_cores"]["changing"])
