"""What the guests' file system costs: writes and starts of a guest, each in turn with those of the owner on the host's disk.

``python -m bench.guest_disk [--dir DIR] [--pairs N]`` writes into the roots of real containers, and waits until the data is
durable. It prints medians, and the quartiles of the pairs' ratios. Needs root, containerd and xfsprogs, and 6 GiB in DIR.
"""

import argparse
import asyncio
import os
import shutil
import statistics
import tempfile
import time
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

from tests.integration.agent.containerd_machine import Machine, desired
from tests.waiting import until
from veil.base.types import NOTHING
from veil.host.agent.plan.keys import container_id
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, build_busybox
from veil.host.runtime.machine.trees import sync_disk

BLOCK = os.urandom(1 << 20)


def sequential(folder: Path) -> None:
    with (folder / "large").open("wb", buffering=0) as file:
        for _ in range(256):
            file.write(BLOCK)
        os.fsync(file.fileno())


def small_files(folder: Path) -> None:
    for number in range(3000):
        (folder / str(number)).write_bytes(BLOCK[:4096])
    sync_disk(folder)


def commits(mode: str, folder: Path) -> None:
    with (folder / "log").open(mode, buffering=0) as file:
        for _ in range(250):
            file.write(BLOCK[:4096])
            os.fdatasync(file.fileno())


WORK: dict[str, Callable[[Path], None]] = {
    "256 MiB in sequence": sequential,
    "3,000 files of 4 KiB": small_files,
    "250 fsyncs, appending": partial(commits, "ab"),
    "250 fsyncs, overwriting": partial(commits, "r+b"),
}


async def time_writes(work: Callable[[Path], None], roots: dict[bool, Path], own: bool) -> float:
    (folder := roots[own] / "bench").mkdir()
    (folder / "log").write_bytes(BLOCK)
    os.sync()
    began_s = time.perf_counter()
    work(folder)
    took_s = time.perf_counter() - began_s
    shutil.rmtree(folder)
    return took_s


async def time_start(machine: Machine, own: bool) -> float:
    (instance,) = desired(1).values()
    statuses, began_s = machine.agent.statuses, time.perf_counter()
    machine.agent.set_desired({instance.key: replace(instance, own=own)})
    await until(lambda: any(status.phase == "Running" for status in statuses().values()), every_s=0.002)
    took_s = time.perf_counter() - began_s
    machine.agent.set_desired({})
    await until(lambda: not statuses())
    return took_s


async def compare(name: str, timed: Callable[[bool], Awaitable[float]], pairs: int) -> None:
    took_s: dict[bool, list[float]] = {True: [], False: []}
    for pair in range(pairs):
        for own in (True, False) if pair % 2 else (False, True):
            took_s[own].append(await timed(own))
    low, middle, high = statistics.quantiles(guest / host for host, guest in zip(*took_s.values(), strict=True))
    host_ms, guest_ms = (statistics.median(times) * 1000 for times in took_s.values())
    print(f"{name:26}{host_ms:9.0f}{guest_ms:10.0f}{middle:7.2f}  {low:.2f} to {high:.2f}", flush=True)


async def measure(machine: Machine, pairs: int) -> None:
    print(f"{'':26}{'host ms':>9}{'guest ms':>10}{'ratio':>7}  quartiles")
    await compare("a start", partial(time_start, machine), 2 * pairs)
    instances = [replace(instance, own=own) for instance, own in zip(desired(1, 2).values(), (True, False), strict=True)]
    machine.agent.set_desired({instance.key: instance for instance in instances})
    await machine.until(lambda pids: len(pids) == 2)
    pids = await machine.pids()
    roots = {instance.own: Path(f"/proc/{pids[container_id(instance.key, 'main')]}/root") for instance in instances}
    for name, work in WORK.items():
        await compare(name, partial(time_writes, work, roots), pairs)


async def run(directory: Path, pairs: int) -> None:
    private = PrivateContainerd(directory / "d", directory / "containerd.log")
    await private.start()
    machine = Machine(private, directory)
    machine.share = replace(NOTHING, disk_bytes=4 << 30)
    try:
        await machine.runtime.start_driver()
        build_busybox(directory / "busybox.tar")
        await machine.runtime.import_image(BUSYBOX_IMAGE, directory / "busybox.tar")
        await machine.agent.start()
        if why := machine.volumes.guests.obstacle or machine.volumes.guests.problem:
            raise SystemExit(f"no file system for guests: {why}")
        await measure(machine, pairs)
    finally:
        await machine.agent.close()
        await machine.networks.clear()
        await machine.runtime.close()
        await private.stop()
        machine.volumes.guests.disk.remove()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dir", default="/var/tmp", help="a directory on the disk to measure")
    parser.add_argument("--pairs", type=int, default=15)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=options.dir) as directory:
        asyncio.run(run(Path(directory), options.pairs))


if __name__ == "__main__":
    main()
