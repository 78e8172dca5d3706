"""Measures what hiding the machine adds to a container's start and to an exec: ``python -m bench.runtime.guest_start``.

Each pair has a guest in a share of 0.3 processors, and a container that gets only the five files with its memory and processors:
no covers, no answerer, no group. The two take turns in going first. It needs root.
"""

import argparse
import asyncio
import statistics
import tempfile
import time
from contextlib import AsyncExitStack
from pathlib import Path

from veil.base.identity import DiskKey
from veil.base.types import Secret
from veil.host.runtime.containerd.driver import Confinement, ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, build_busybox
from veil.host.runtime.machine.cgroups import CgroupLimits
from veil.host.runtime.ports import ContainerSpec

WHOLE = CgroupLimits(memory_bytes=2 << 30, pids=8000)
SHARE = CgroupLimits(memory_bytes=1 << 30, pids=4000, cpu_milli=300)

Times = dict[str, float]


async def connect(private: PrivateContainerd, *, guest: bool) -> ContainerdRuntime:
    name = "lending" if guest else "plain"
    runtime = ContainerdRuntime(
        private.socket,
        namespace=name,
        snapshotter=private.snapshotter,
        runc_root=private.runc_root,
        cgroup_parent=f"{private.cgroup_parent}/{name}",
        confinement=Confinement(key=DiskKey(Secret(bytes(32))), user_namespaces=True, own_machines=True, groups=guest),
    )
    await runtime.start_driver()
    await runtime.limit(WHOLE, SHARE if guest else None)
    return runtime


async def once(runtime: ContainerdRuntime, log: Path, *, guest: bool) -> Times:
    spec = ContainerSpec(
        id="it",
        image=BUSYBOX_IMAGE,
        command=("sleep", "60"),
        cpu_milli=250,
        memory_bytes=64 << 20,
        guest=guest,
        stdout=log,
        stderr=log,
    )
    began_s = time.perf_counter()
    await runtime.create(spec)
    await runtime.start(spec.id)
    started_s = time.perf_counter()
    await runtime.exec(spec.id, ["free"])
    times = {"start": started_s - began_s, "exec": time.perf_counter() - started_s}
    await runtime.delete(spec.id)
    return times


async def measure(directory: Path, count: int) -> list[dict[bool, Times]]:
    """Returns the pairs, without a first one that starts the answerer and writes the shared files."""
    private, runtimes, pairs = PrivateContainerd(directory / "d", directory / "containerd.log"), {}, []
    build_busybox(archive := directory / "busybox.tar")
    async with AsyncExitStack() as stack:
        stack.push_async_callback(private.stop)
        await private.start()
        for guest in (False, True):
            runtimes[guest] = await connect(private, guest=guest)
            stack.push_async_callback(runtimes[guest].close)
            await runtimes[guest].import_image(BUSYBOX_IMAGE, archive)
        for number in range(count + 1):
            order = (False, True) if number % 2 else (True, False)
            pairs.append({guest: await once(runtimes[guest], directory / "log", guest=guest) for guest in order})
    return pairs[1:]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pairs", type=int, default=100, help="at least 2")
    with tempfile.TemporaryDirectory(prefix="veil-bench-") as directory:
        pairs = asyncio.run(measure(Path(directory), parser.parse_args().pairs))
    for step in ("start", "exec"):
        plain_ms, guest_ms = (1000 * statistics.median(pair[guest][step] for pair in pairs) for guest in (False, True))
        low, median, high = statistics.quantiles(pair[True][step] / pair[False][step] - 1 for pair in pairs)
        print(
            f"{step}: {plain_ms:.0f} ms, a guest's {guest_ms:.0f} ms; in pairs {median:+.1%} (quartiles {low:+.0%}, {high:+.0%})"
        )


if __name__ == "__main__":
    main()
