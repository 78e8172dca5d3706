"""The shortest form of each command of bench/ that the manual cites. It shows that the command works, and measures nothing."""

import importlib
import signal
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

import pytest

from bench.packing.load import History, history


@dataclass(frozen=True, slots=True)
class ShortRun:
    """Holds a command's arguments, and a text that it prints at its end."""

    arguments: str
    prints: str
    constants: Mapping[str, object] = field(default_factory=dict)
    """Smaller values for what no option sets, by dotted name."""


def _short_history(**options: Any) -> History:
    return history(**options | {"jobs": 200})


_ENDS_SOON = ("sh", "-c", "sleep 1; exit 137", "greedy")
"""It stands for a program that fills the node's memory until it is killed."""

ALONE = {
    "bench.applications": ShortRun("", "are taken unmodified"),
    "bench.chain": ShortRun(
        "--json",
        "cold_sync_10000_s",
        {
            f"bench.chain.__main__.{name}": value
            for name, value in {"SYNCED": 20, "WATCHED": 2, "SYNCS": 1, "BURST": 2, "MANY": 12}.items()
        }
        | {"bench.chain.__main__.unavailable": lambda: "tests/e2e/test_channel.py runs a cluster with a channel"},
    ),
    "bench.chain.libraries": ShortRun("", "without web3"),
    "bench.chain.calls": ShortRun(
        "--blocks 1 --block-time 1 --json", "calls_a_block", {"bench.chain.calls.SETTLING_BLOCKS": 1, "bench.chain.calls.SEEN": 1}
    ),
    "bench.crowd": ShortRun(
        "--containers 1 --seconds 0.1",
        "crowded_api_ms",
        {"bench.crowd.SLOWER_MAX": float("inf"), "bench.crowd.GREEDY": _ENDS_SOON},
    ),
    "bench.leakage": ShortRun(
        "--targets 2 --party pinned --json",
        "loss_pct",
        {
            "bench.leakage.model.history": _short_history,
            "bench.leakage.price.history": _short_history,
            "bench.leakage.__main__.AFTER": (1,),
            "bench.leakage.model.SETTLED": 0,
        },
    ),
    "bench.mesh.announce": ShortRun(
        "--nodes 2 --announcements 1 --json",
        "{",
        {f"bench.mesh.announce.{name}": 0.5 for name in ("QUIET_S", "IDLE_S", "DELIVERY_S")},
    ),
    "bench.mesh.detection": ShortRun("--members 5 --json", "killed_all_s"),
    "bench.mesh.form": ShortRun("--nodes 2 --processes 1 --json", "{", {"bench.mesh.form.QUIET_S": 0.2}),
    "bench.packing": ShortRun("--jobs 100 --nodes 4 --json", "{"),
    "bench.packing.several": ShortRun("--seeds 2 --jobs 100 --nodes 4 --json", "{"),
    "bench.parameters": ShortRun("", "fhe.md"),
    "bench.placement": ShortRun(
        "--nodes 2 --resources 2 --rounds 1 --no-round --json",
        "pbs_efficiency",
        {"bench.packing.__main__.history": _short_history},
    ),
    "bench.runtime.interrupted_calls": ShortRun("--calls 100", "between work: "),
    "bench.runtime.guest_start": ShortRun("--pairs 2", "exec: "),
    "bench.runtime": ShortRun(
        "--starts 1 --instances 2 --relist 2 --idle-s 0.1 --calls --json",
        "{",
        {
            f"bench.runtime.__main__.{name}": value
            for name, value in {"WIDE": 2, "RESTARTS": 1, "RELISTS": 1, "FOLLOW_S": 0.5}.items()
        },
    ),
}
"""These start what they need."""

ON_A_CLUSTER = {
    "bench.rounds": ShortRun("--rounds 1 --json", "round_s"),
    "bench.apply": ShortRun("--rows three --runs 1 --json", "three_s"),
    "bench.chain.writes": ShortRun("--dir {directory} --pairs 1 --json", "gas_ratio"),
    "bench.tasks": ShortRun("--tasks 2 --json", "transactions_per_task"),
    "bench.cost": ShortRun("--replicas 1 --runs 1 --json", "taken"),
    "bench.footprint": ShortRun("--dir {directory} --seconds 0.1 --json", "idle_rss_mb"),
    "bench.scale": ShortRun("--nodes 3 --size 1 --rest 0 --steps idle burst --json", '"missed": {}'),
    "bench.gitops": ShortRun(
        "--changes 1 --json",
        "change_to_running_s",
        {"bench.gitops.MANIFESTS": 2, "bench.gitops.POLLS": 1, "bench.gitops.UNCHANGED_S": 3.0},
    ),
}
"""These share one development cluster instead of starting their own."""


def run(name: str, short: ShortRun, monkeypatch: pytest.MonkeyPatch, **values: object) -> None:
    """Runs the command in this process, which saves the imports of each. ``values`` fill the braces in its arguments."""
    module = importlib.import_module(name)
    if hasattr(module, "__path__"):
        module = importlib.import_module(f"{name}.__main__")
    for constant, value in short.constants.items():
        monkeypatch.setattr(constant, value)
    monkeypatch.setattr(sys, "argv", [name, *short.arguments.format(**values).split()])
    handlers = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
    try:
        code = module.main()
    except SystemExit as end:
        code = end.code
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
    assert not code
