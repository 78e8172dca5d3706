"""What nodes cost: measured of real processes, and what a meshd may hold."""

import asyncio
import subprocess
import sys
from pathlib import Path

from bench.footprint import CARRIER, all_processes_of, footprints, processes_of
from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.cluster.mesh.client import LibP2PMesh
from veil.secrecy.access.table import MESH_REQUESTS

MESHD_MAX_MB = 70
"""One holds 60; with all of libp2p it would be 79."""


def test_a_busy_process_and_one_that_holds_memory_are_told_apart() -> None:
    codes = ("print(flush=True)\nwhile True: pass", "held = b'x' * 100_000_000; print(flush=True); input()")
    children = [subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE, stdout=subprocess.PIPE) for code in codes]
    try:
        for child in children:
            assert child.stdout is not None
            child.stdout.readline()
        (first,), (second,) = ([child.pid] for child in children)
        alone, other, both = footprints([[first], [second], [first, second]], 1.0)
    finally:
        for child in children:
            child.kill()
            child.communicate()
    assert alone.cpu_percent > 1 > other.cpu_percent
    assert other.rss_mb > alone.rss_mb + 90
    assert abs(both.rss_mb - alone.rss_mb - other.rss_mb) < 1
    assert other.pss_mb is None or 90 < other.pss_mb <= other.rss_mb


def test_containerd_is_no_part_of_a_node() -> None:
    pids = {"containerd": 1, "node": 2, "meshd": 3, "controllers": 5}
    assert processes_of({"name": "node-1", "pids": pids}) == {"node": 2, "meshd": 3, "controllers": 5}


def test_a_node_s_own_carrier_is_part_of_it(tmp_path: Path) -> None:
    command = [sys.executable, "-c", "print(flush=True); open(0).read()", CARRIER, str(tmp_path / "peer.key")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as carrier:
        assert carrier.stdout is not None
        carrier.stdout.readline()
        assert all_processes_of({"directory": str(tmp_path), "pids": {"node": 2}}) == {"node": 2, "carrier": carrier.pid}
        assert all_processes_of({"directory": str(tmp_path / "other"), "pids": {"node": 2}}) == {"node": 2}


async def test_a_meshd_holds_only_what_it_uses(tmp_path: Path) -> None:
    mesh = LibP2PMesh(Identity.generate(), ClusterId(bytes(32)), requests=MESH_REQUESTS, blobs=tmp_path)
    await mesh.start()
    try:
        assert mesh.pid is not None
        (held,) = await asyncio.to_thread(footprints, [[mesh.pid]], 0.1)
    finally:
        await mesh.close()
    assert held.rss_mb < MESHD_MAX_MB
