"""What a node gives to all containers together."""

import os
from pathlib import Path
from typing import Any

import psutil
import pytest

from veil.base.settings.node import NodeSettings
from veil.host.agent.machine.capacity import SYSTEM_RESERVE
from veil.node.runtimes import MEMORY_LEAST_BYTES, _limits_of_all, weight_of


def settings(directory: Path, **changed: Any) -> NodeSettings:
    return NodeSettings(directory=directory, name="n1", rpc_urls=(), contract="", **changed)


@pytest.mark.parametrize(
    ("changed", "part"),
    [({}, 0), ({"capacity_share": 0.5}, 0.5), ({"capacity_share": 0.5, "preset": "dev"}, 0)],
)
def test_who_gives_a_part_of_the_processors_keeps_the_others(tmp_path: Path, changed: dict[str, Any], part: float) -> None:
    """But for development clusters, whose nodes share a machine of one person."""
    assert _limits_of_all(settings(tmp_path, **changed)).cpu_milli == int(1000 * len(os.sched_getaffinity(0)) * part)


def test_containers_weigh_what_was_promised_to_them() -> None:
    """Beside the programs of the machine's owner."""
    assert [weight_of(promised, 2000) for promised in (0, 100, 1000, 1999, 2000, 3000)] == [25, 25, 50, 99, 100, 100]


def test_an_operator_can_give_figures_instead_of_a_share(tmp_path: Path) -> None:
    machine = psutil.virtual_memory().total
    given = _limits_of_all(settings(tmp_path, capacity_cpus=1, capacity_memory_gib=1))
    assert given.cpu_milli == (1000 if len(os.sched_getaffinity(0)) > 1 else 0)
    assert given.memory_bytes == min(1 << 30, machine) - SYSTEM_RESERVE.memory_bytes
    assert _limits_of_all(settings(tmp_path, capacity_cpus=4096, capacity_memory_gib=1 << 20)) == _limits_of_all(
        settings(tmp_path)
    )


def test_what_the_node_uses_itself_is_not_the_containers(tmp_path: Path) -> None:
    whole = psutil.virtual_memory().total - SYSTEM_RESERVE.memory_bytes
    assert _limits_of_all(settings(tmp_path)).memory_bytes <= whole
    given = [_limits_of_all(settings(tmp_path), own_bytes).memory_bytes for own_bytes in (0, 700 << 20, 1 << 50)]
    assert given == [given[0], given[0] - (700 << 20), MEMORY_LEAST_BYTES]


@pytest.mark.parametrize(("pid_max", "threads_max"), [(4194304, 40000), (40000, 500000)])
def test_containers_leave_threads_to_the_machine(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, pid_max: int, threads_max: int
) -> None:
    monkeypatch.setattr("veil.node.runtimes.KERNEL_SETTINGS", tmp_path)
    (tmp_path / "pid_max").write_text(f"{pid_max}\n")
    (tmp_path / "threads-max").write_text(f"{threads_max}\n")
    assert _limits_of_all(settings(tmp_path)).pids == 30000
