"""A cluster on a chain with blocks of 12 s, with a state channel: as docs/concepts/choose-a-chain.md turns it on and off."""

import asyncio
import json
import os
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from bench.channel import BLOCK_S, slow_down
from tests.e2e.cluster.dev_cluster import Cluster, chosen_runtime
from tests.waiting import eventually
from veil.cli.dev_cluster.layout import Layout

UP_TIMEOUT_S = 180.0


@pytest.fixture
def slow() -> Iterator[Cluster]:
    """A cluster of its own, with a channel, whose chain has become slow."""
    directory = Path(tempfile.mkdtemp(prefix="veil-e2e-")) / "c"
    running, chain = Cluster(directory, chosen_runtime()), None
    try:
        options = ("--nodes", "3", "--runtime", running.runtime, "--dir", str(directory))
        running.veil("dev", "up", *options, timeout_s=UP_TIMEOUT_S)
        address = administer(running, "cluster", "channel")["channel"]
        administer(running, "role", "grant", "ARBITER", address)
        assert administer(running, "policy", "set", "--channel", address)["channel"] == address
        eventually(lambda: all(list(node.glob("channel-*.db")) for node in directory.glob("nodes/*")), what="all nodes use it")
        chain = asyncio.run(slow_down(Layout(directory)))
        yield running
    finally:
        running.veil("dev", "down", "--dir", str(directory), check=False)
        assert chain is None or not chain.running()
        shutil.rmtree(directory.parent, ignore_errors=True)


def as_administrator(cluster: Cluster) -> tuple[str, ...]:
    return ("--dir", str(cluster.directory / "nodes" / "node-1"), "--keystore", str(cluster.directory / "admin.key"))


def administer(cluster: Cluster, *command: str) -> Any:
    return json.loads(cluster.veil(*command, *as_administrator(cluster), "-o", "json").stdout)


def turn_channel_off(cluster: Cluster) -> bool:
    """False if the command has met a standstill.

    Nodes expect the pace of the last 32 blocks, which came each second. So this chain seems to stand just before each block.
    """
    done = cluster.veil("policy", "set", "--channel", "none", *as_administrator(cluster), check=False)
    assert done.returncode == 0 or "the chain stands" in done.stderr, done.stderr
    return done.returncode == 0


def running(cluster: Cluster) -> int:
    return sum(one.get("status", {}).get("phase") == "Running" for one in cluster.get("instances"))


def containers(cluster: Cluster) -> set[str]:
    return {one for found in cluster.all_containers().values() for one in found}


@pytest.mark.e2e
@pytest.mark.plain
@pytest.mark.skipif("VEIL_TEST_CHANNEL" not in os.environ, reason="it has a slow chain of its own: `make test-channel`")
def test_workloads_run_before_the_next_block_and_stay_when_the_channel_goes(slow: Cluster, manifest: Callable[..., Path]) -> None:
    path = manifest("web", replicas=3)
    path.write_text(path.read_text().replace("  template:\n", "  template:\n    network: none\n"))  # else it warns of that
    began_s = time.monotonic()
    assert "warning" not in slow.veil("apply", "-f", str(path)).stderr
    eventually(lambda: running(slow) == 3, what="three replicas run")
    assert time.monotonic() - began_s < BLOCK_S
    slow.veil("scale", "workload/web", "--replicas", "2")
    eventually(lambda: running(slow) == len(containers(slow)) == 2, what="two are left")
    before = containers(slow)
    eventually(lambda: turn_channel_off(slow), timeout_s=10 * BLOCK_S, what="the channel is off")
    eventually(
        lambda: slow.get("workload", "web")["metadata"]["generation"] % 2 == 1,
        timeout_s=10 * BLOCK_S,
        what="the chain, which gives odd generations, has the workload",
    )
    assert containers(slow) == before, "what runs is left alone"
