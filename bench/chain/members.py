"""Measures the members' chain with four validators on this machine: time to a final block, memory, processor and disk.

Sizes are those of the files while the programs run, before they compact them.
"""

import argparse
import asyncio
import json
import os
import random
import statistics
import tempfile
import time
from pathlib import Path

from bench.chain.member_machines import MemberMachine, member_machines

AT_ONCE = 500
ENVELOPE_BYTES = 200
MB = 10**6


def stored_bytes(machine: MemberMachine) -> int:
    """Leaves out CometBFT's write-ahead log, which the service keeps at about 30 MB."""
    return sum(one.stat().st_size for one in machine.files.root.rglob("*") if one.is_file() and one.parent.name != "cs.wal")


def memory_mb(machine: MemberMachine) -> dict[str, int]:
    return {one.name(): one.memory_info().rss // MB for one in machine.processes()}


def processor_s(machine: MemberMachine) -> float:
    return sum(sum(one.cpu_times()[:2]) for one in machine.processes())


async def writes(machine: MemberMachine, count: int) -> dict[str, object]:
    taken_s = []
    for index in range(count):
        await asyncio.sleep(random.Random(index).uniform(0, 2))
        began_s = time.monotonic()
        await machine.write(f"timed-{index}")
        taken_s.append(time.monotonic() - began_s)
    return {"final_median_s": round(statistics.median(taken_s), 2), "final_most_s": round(max(taken_s), 2)}


async def idle(machine: MemberMachine, seconds: float) -> dict[str, object]:
    await asyncio.sleep(min(seconds, 10))
    used_s, first = processor_s(machine), await machine.geth.block()
    await asyncio.sleep(seconds)
    return {
        "idle_blocks": (await machine.geth.block()).number - first.number,
        "idle_core_percent": round(100 * (processor_s(machine) - used_s) / seconds, 1),
        "idle_rss_mb": memory_mb(machine),
    }


async def objects(machine: MemberMachine, count: int) -> dict[str, object]:
    size, began_s, first = stored_bytes(machine), time.monotonic(), await machine.geth.block()
    for begin in range(0, count, AT_ONCE):
        await asyncio.gather(*(machine.write(f"w{index}", os.urandom(ENVELOPE_BYTES)) for index in range(begin, count)[:AT_ONCE]))
    taken_s, memory, last = time.monotonic() - began_s, memory_mb(machine), await machine.geth.block()
    gas = sum([(await machine.geth.block(number + 1)).gas_used for number in range(first.number, last.number)])
    await machine.stop()  # geth writes the newest states only now
    grown_mb = round((stored_bytes(machine) - size) / MB, 1)
    return {"objects": count, "objects_s": round(taken_s), "objects_gas": gas, "objects_mb": grown_mb, "busy_rss_mb": memory}


async def measure(folder: Path, options: argparse.Namespace) -> dict[str, object]:
    async with member_machines(folder) as cluster:
        first = await cluster.add("alpha")
        await cluster.four([first, *[await cluster.add(name) for name in ("beta", "gamma", "witness")]])
        return await writes(first, options.writes) | await idle(first, options.idle_s) | await objects(first, options.objects)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--writes", type=int, default=20, help="how many writes are timed")
    parser.add_argument("--idle-s", type=float, default=190, help="how long the idle chain is watched")
    parser.add_argument("--objects", type=int, default=10_000)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        print(json.dumps(asyncio.run(measure(Path(folder), options)), indent=2))


if __name__ == "__main__":
    main()
