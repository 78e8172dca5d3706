"""Measures how often a signal fails a guest's sysinfo(2): ``python -m bench.runtime.interrupted_calls``.

The guest gets 1,000 signals a second. It calls in a tight loop, and then with random work between the calls, so that they do
not fall into step with the timer. It needs root and gcc.
"""

import argparse
import asyncio
import os
import subprocess
import tempfile
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from pathlib import Path

from bench.runtime.guest_start import SHARE, WHOLE, connect
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, build_busybox
from veil.host.runtime.ports import ContainerSpec, Mount

WORK_US = 4000
DEADLINE_S = 3600.0


@dataclass(frozen=True, slots=True)
class Counts:
    """What ``interrupted_calls.c`` prints."""

    failed: int
    late_writes: int
    least_bytes: int
    most_bytes: int


def build_caller(directory: Path) -> Mount:
    """Compiles the program, and returns the mount that :func:`count_calls` needs."""
    subprocess.run(["gcc", "-static", "-o", directory / "caller", Path(__file__).with_suffix(".c")], check=True)
    return Mount(source=directory / "caller", destination="/caller", read_only=True)


async def count_calls(runtime: ContainerdRuntime, id: str, calls: int, work_us: int = 0) -> Counts:
    result = await runtime.exec(id, ["/caller", str(calls), str(work_us)], timeout_s=DEADLINE_S)
    return Counts(*map(int, result.output.split()))


async def measure(directory: Path, calls: int) -> None:
    private = PrivateContainerd(directory / "d", directory / "containerd.log")
    log = directory / "log"
    mounts = (build_caller(directory),)
    spec = ContainerSpec(id="it", image=BUSYBOX_IMAGE, command=("sleep", "1d"), guest=True, mounts=mounts, stdout=log, stderr=log)
    build_busybox(directory / "busybox.tar")
    async with AsyncExitStack() as stack:
        stack.push_async_callback(private.stop)
        await private.start()
        runtime = await connect(private, guest=True)
        stack.push_async_callback(runtime.close)
        await runtime.limit(WHOLE, replace(SHARE, cpu_milli=1000))
        await runtime.import_image(BUSYBOX_IMAGE, directory / "busybox.tar")
        await runtime.create(spec)
        stack.push_async_callback(runtime.delete, spec.id)
        await runtime.start(spec.id)
        for name, work_us in (("tight loop", 0), ("between work", WORK_US)):
            counts = await count_calls(runtime, spec.id, calls, work_us)
            print(f"{name}: {counts.failed} of {calls} calls failed, {counts.late_writes} late writes")
    print(f"Linux {os.uname().release}, load {os.getloadavg()[0]:.1f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--calls", type=int, default=20_000)
    with tempfile.TemporaryDirectory(prefix="veil-bench-") as directory:
        asyncio.run(measure(Path(directory), parser.parse_args().calls))


if __name__ == "__main__":
    main()
