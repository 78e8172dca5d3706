"""A small member follows its guide behind NAT, on 2 Mbit/s with 200 ms and 2 % loss (`make test-uses`).

Its night is some minutes long, and has what a long one brings: the others find it dead, mark it down, renew the keys, and make
more blocks than their chain keeps the states of.
"""

import asyncio
import json
import time
from contextlib import suppress

import psutil
import pytest

from tests.uses.edge import PAGE, SYSTEMCTL, EdgeCluster, edge_cluster
from tests.waiting import until
from veil.base.types import Obj
from veil.host.runtime.machine.leftovers import cgroup_members

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(2 * 3600)]

PATIENCE_S = 900.0
STATES_KEPT = 128
"""geth keeps the states of so many blocks."""

OBJECT = """echo '{"apiVersion": "v1", "kind": "%s", "metadata": {"name": "%s"}}' | veil apply -f -"""


def test_a_small_member_runs_a_replica_and_outlasts_a_power_cut_and_a_night() -> None:
    async def story(cluster: EdgeCluster) -> None:
        await cluster.found()
        assert "small members:  kiosk" in await cluster.admit_kiosk()
        assert "timetable on kiosk" in await cluster.run_display()
        await check_that_it_has_no_duty(cluster)
        program = await cut_line_and_power(cluster)
        await pass_a_night(cluster)
        await mend_line(cluster, program)
        await work_while_a_founder_is_off(cluster)

    with edge_cluster() as cluster:
        asyncio.run(story(cluster))


async def check_that_it_has_no_duty(cluster: EdgeCluster) -> None:
    status = await _status(cluster)
    assert (len(status["chain"]["validators"]), status["keys"]["members"], status["smallMembers"]) == (3, 3, ["kiosk"])
    assert not (cluster.kiosk.machine.node_directory / "chain").exists()
    assert "0 failed" in await cluster.kiosk.follow(PAGE, "4. Check")


async def cut_line_and_power(cluster: EdgeCluster) -> int:
    """Returns the process of the replica that has started again without a line."""
    (before,) = _displays(cluster)
    cluster.line.is_down = True
    await cluster.cut_power(cluster.kiosk)
    assert _displays(cluster) == []
    await cluster.switch_on(cluster.kiosk)
    (after,) = await until(lambda: _displays(cluster), PATIENCE_S, what="the replica runs again", every_s=1)
    assert after != before
    return int(after)


async def pass_a_night(cluster: EdgeCluster) -> None:
    """The founders place replicas, make a namespace and renew the keys, and none of that waits for the small member."""
    clinic, city, first = cluster.clinic, cluster.city, await _status(cluster)
    await cluster.founders.types(cluster.lab, "5. Use it").ends()
    await cluster.run(clinic, OBJECT % ("Namespace", "night"))
    await cluster.run(city, f"{SYSTEMCTL} stop veil-node; rm $VEIL_DIR/journal.db*; {SYSTEMCTL} start veil-node")
    await cluster.founders.status(clinic, lambda status: status["keys"]["epoch"] > first["keys"]["epoch"], "the keys are new")
    while missing := max(0, first["chain"]["block"] + STATES_KEPT - (await _status(cluster))["chain"]["block"]):
        await cluster.run(
            clinic, "\n".join(OBJECT % ("ConfigMap", f"night-{missing}-{number}") for number in range(min(missing, 30)))
        )


async def mend_line(cluster: EdgeCluster, program: int) -> None:
    """It has kept its replica, has read the night's blocks, and takes a new replica under the new keys."""
    epoch = (await _status(cluster))["keys"]["epoch"]

    async def is_back() -> bool:
        answered = await cluster.clinic.types("veil exec workload/display -- cat /tmp/index.html", timeout_s=20)
        own = await cluster.kiosk.types(f"veil get namespace/night && veil get keyepoch/epoch-{epoch}")
        return answered.out.strip() == "timetable on kiosk" and own.code == 0

    cluster.line.is_down, began_s = False, time.monotonic()
    await until(is_back, PATIENCE_S, what="the small member is back", every_s=1)
    print(f"back after {time.monotonic() - began_s:.0f} s")
    await cluster.run(cluster.clinic, "veil scale workload/display --replicas 2")
    await until(lambda: len(_displays(cluster)) == 2, PATIENCE_S, what="it takes a new replica", every_s=1)
    print(f"a new replica runs after {time.monotonic() - began_s:.0f} s")
    assert program in _displays(cluster)


async def work_while_a_founder_is_off(cluster: EdgeCluster) -> None:
    """Two seats are a majority, so it follows the state channel too."""
    await cluster.cut_power(cluster.city)
    await cluster.founders.status(cluster.clinic, lambda status: status["chain"]["stopped"], "the chain stands")
    await cluster.run(cluster.clinic, "veil scale workload/display --replicas 3")
    await until(lambda: len(_displays(cluster)) == 3, PATIENCE_S, what="it takes a replica in a standstill", every_s=1)


async def _status(cluster: EdgeCluster) -> Obj:
    status: Obj = json.loads(await cluster.run(cluster.clinic, "veil status -o json"))
    return status


def _displays(cluster: EdgeCluster) -> list[int]:
    """Returns the web servers that the small member's kernel runs."""
    processes = cgroup_members(cluster.kiosk.machine.containerd.cgroup_parent)
    return [process.pid for process in processes if _is_server(process.pid)]


def _is_server(pid: int) -> bool:
    with suppress(psutil.Error):
        process = psutil.Process(pid)
        return process.name() == "httpd" and (parent := process.parent()) is not None and parent.name() != "httpd"
    return False
