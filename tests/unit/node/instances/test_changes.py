"""A loop gets the workloads that have changed, and all of them whenever that may not be enough."""

import asyncio
from pathlib import Path

import pytest

from bench.made_up import NAMESPACE, in_virtual_time, made_up_cluster
from tests.doubles.clocks import HandClock
from veil.model.wire.objects import object_id
from veil.node.instances.changes import FULL_PASS_S, Among, ChangedWorkloads

WEB = object_id(NAMESPACE, "web")


def taken(changes: ChangedWorkloads) -> Among:
    with changes.take() as among:
        return among


def test_what_makes_a_pass_look_at_one_workload_and_what_at_all(tmp_path: Path) -> None:
    async def story() -> None:
        async with made_up_cluster(tmp_path, 3) as cluster:
            state = cluster.parts.state
            clock = HandClock()
            grounds = ["first"]
            changes = ChangedWorkloads(state.store, state.view, clock, lambda: grounds[0])
            assert taken(changes) is None
            cluster.write(cluster.config_map("settings"))
            assert taken(changes) == []

            cluster.write(cluster.workload("web", 1))
            assert taken(changes) == [WEB]
            await asyncio.sleep(1)
            assert taken(changes) == [WEB]  # its object has come
            cluster.report(cluster.bounds[0])
            await cluster.play(asking=False)
            assert taken(changes) == [WEB]
            assert taken(changes) == []

            cluster.write(cluster.namespace("other"))
            assert taken(changes) is None
            grounds[0] = "second"
            assert taken(changes) is None
            with pytest.raises(TimeoutError), changes.take():
                raise TimeoutError
            assert taken(changes) is None
            clock.time_s += FULL_PASS_S - 1
            assert taken(changes) == []
            clock.time_s += 1
            assert taken(changes) is None

    in_virtual_time(story())
