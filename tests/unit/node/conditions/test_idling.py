"""An idle node looks at its conditions less often, until one changes or a replica does."""

import asyncio
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from bench.made_up import in_virtual_time, made_up_cluster
from tests.doubles.clocks import HandClock
from tests.unit.node.world import HELLO
from veil.base.types import Generation, ReplicaKey
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.conditions.idling import IDLE_AFTER_S, Idling
from veil.node.duties import HEALTH_S, IDLE_HEALTH_S

COUNTED_S = 10


def test_the_health_loop_slows_down_only_while_the_node_is_idle(tmp_path: Path) -> None:
    async def story() -> None:
        async with made_up_cluster(tmp_path, 3) as cluster:
            conditions = cluster.parts.health.conditions
            placement = cluster.parts.replicas.placement

            async def period_after(pause_s: float) -> float:
                await asyncio.sleep(pause_s)
                with patch.object(conditions, "sync", wraps=conditions.sync) as sync:
                    await asyncio.sleep(COUNTED_S)
                return COUNTED_S / sync.call_count

            assert await period_after(0.1) == HEALTH_S
            assert await period_after(2 * IDLE_AFTER_S) == IDLE_HEALTH_S
            cluster.parts.health.funds.problem = "no ether"
            assert await period_after(IDLE_HEALTH_S + 1) == HEALTH_S
            assert await period_after(IDLE_AFTER_S) == IDLE_HEALTH_S
            placement._bindings_changed()
            assert await period_after(0.1) == HEALTH_S
            assert await period_after(IDLE_AFTER_S) == IDLE_HEALTH_S
            placement.status_changed(ReplicaKey(HELLO, Generation(1), 0), InstanceStatus(phase="Terminating"))
            assert await period_after(0.1) == HEALTH_S

    in_virtual_time(story())


@pytest.mark.parametrize(
    ("phases", "is_idle"),
    [
        ([], True),
        (["Succeeded", "Failed"], True),
        (["Succeeded", "Running"], False),
        (["Failed", "Pending"], False),
        (["Terminating"], False),
        (["Succeeded", None], False),
    ],
)
def test_a_node_is_idle_only_without_unfinished_replicas(phases: list[Any], *, is_idle: bool) -> None:
    clock = HandClock()
    statuses = [InstanceStatus(phase=phase) if phase else None for phase in phases]
    idling = Idling(clock, statuses=lambda: statuses, wake=lambda: None)
    assert idling.least_period_s(IDLE_HEALTH_S) == 0
    clock.time_s += 2 * IDLE_AFTER_S
    assert idling.least_period_s(IDLE_HEALTH_S) == (IDLE_HEALTH_S if is_idle else 0)
