"""Extrapolates a year of the members' chain with a CronJob of every minute: its disk, and a joiner's CPU time.

Three validators without nodes make ``--runs`` runs without pauses. Each is six writes of objects, in about four blocks.
Sizes are taken after both programs have compacted their databases, as they do by themselves over a year.
"""

import argparse
import asyncio
import json
import os
import shutil
import signal
import subprocess
import tempfile
from collections import Counter
from contextlib import suppress
from pathlib import Path

from bench.chain.idle_year import reach
from bench.chain.member_machines import PROGRAMS, WORKLOAD, MemberMachine, member_machines
from veil.base.types import Generation
from veil.cluster.chain.transactions.keystore import open_signer
from veil.cluster.members_chain.programs.comet_setup import BlockPace
from veil.cluster.members_chain.service import ChainService
from veil.model.wire.objects import object_id

YEAR_RUNS = 365 * 24 * 60
ENVELOPE_BYTES = 400
FREEZE_S = 65.0
"""geth moves final blocks into its compressed files once a minute."""

STORES = {
    "cometbft_blocks": "consensus-*/data/blockstore.db",
    "cometbft_state": "consensus-*/data/state.db",
    "geth_blocks": "geth/geth/chaindata/ancient/chain",
    "geth_state_and_indexes": "geth/geth/chaindata",
}
"""Lists the folders that grow without an end."""


async def one_run(machine: MemberMachine, number: int) -> None:
    ids = [object_id(machine.name, f"{part}-{number}") for part in ("job", "demand")]

    async def write(index: int, generation: int) -> None:
        await machine.chain.apply_object(WORKLOAD, ids[index], Generation(generation), os.urandom(ENVELOPE_BYTES))

    await asyncio.gather(write(0, 0), write(1, 0))
    await write(0, 1)
    await write(1, 1)
    await asyncio.gather(*(machine.chain.delete_object(WORKLOAD, id, Generation(2)) for id in ids))


def compacted_bytes(machine: MemberMachine) -> Counter[str]:
    """Returns the size of each store of a stopped machine, from a copy."""
    with tempfile.TemporaryDirectory() as folder:
        data = Path(shutil.copytree(machine.files.root / "data", Path(folder) / "data"))
        (home,) = data.glob("consensus-*")
        compactions = (
            ["geth", f"--datadir={data / 'geth'}", "db", "compact"],
            ["cometbft", "experimental-compact-goleveldb", "--home", str(home)],
        )
        for command in compactions * 2:  # the second pass deletes the files that the first has replaced
            subprocess.run(command, env={"PATH": PROGRAMS}, check=True, capture_output=True)
        sizes: Counter[str] = Counter()
        for name, pattern in STORES.items():
            files = [path for path in data.glob(f"{pattern}/*") if path.is_file() and not path.name.startswith("LOG")]
            sizes[name] = sum(path.stat().st_size for path in files if path.suffix != ".log")
        return sizes


def processor_ms(machine: MemberMachine) -> Counter[str]:
    service, *programs = machine.processes()
    named = {"service": service} | {program.name(): program for program in programs}
    return Counter({name: round(1000 * sum(process.cpu_times()[:2])) for name, process in named.items()})


async def sizes_at_rest(machines: list[MemberMachine]) -> Counter[str]:
    await asyncio.sleep(FREEZE_S)
    await asyncio.gather(*(machine.stop() for machine in machines))
    return compacted_bytes(machines[0])


async def catch_up(joiner: MemberMachine, first: int, last: int) -> dict[str, float]:
    """Returns the CPU time of each process for one block between these two."""
    shutil.rmtree(joiner.files.root / "data")
    joiner.start()
    begun = await reach(joiner, first)
    before = processor_ms(joiner)
    fetched = await reach(joiner, last) - begun
    return {name: round(used_ms / fetched, 2) for name, used_ms in (processor_ms(joiner) - before).items()}


async def measure(folder: Path, runs: int) -> dict[str, object]:
    async with member_machines(folder) as cluster:
        alpha, beta, gamma = machines = [await cluster.add(name) for name in ("alpha", "beta", "gamma")]
        await cluster.three(machines)
        before = await sizes_at_rest(machines)
        for machine in machines:
            machine.start(["bench.chain.busy_year"])
        await alpha.until(lambda status: [validator.signs for validator in status.validators] == [True] * 3)
        first = (await alpha.geth.block()).number
        for number in range(runs):
            await one_run(alpha, number)
        last = (await alpha.geth.block()).number
        grown = await sizes_at_rest(machines) - before
        for machine in (alpha, beta):
            machine.start()
            await reach(machine, last)
        block_ms = await catch_up(gamma, first, last - 10)
    run_blocks = (last - first) / runs
    return {
        "run_blocks": round(run_blocks, 2),
        "run_bytes": {name: size // runs for name, size in grown.items()},
        "block_bytes": grown.total() // (last - first),
        "catch_up_block_cpu_ms": block_ms,
        "chain_gb": round(YEAR_RUNS * grown.total() / runs / 1e9, 1),
        "join_cpu_minutes": round(YEAR_RUNS * run_blocks * sum(block_ms.values()) / 60_000),
    }


async def validate(directory: Path) -> None:
    service = ChainService(directory, open_signer(directory / "operator.key"), pace=BlockPace(busy_s=0.001))
    running = asyncio.create_task(service.run())
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, running.cancel)
    with suppress(asyncio.CancelledError):
        await running


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=250)
    parser.add_argument("--dir", type=Path, help="run only the validator of this directory, without pauses")
    options = parser.parse_args()
    if options.dir:
        asyncio.run(validate(options.dir))
        return
    with tempfile.TemporaryDirectory() as folder:
        print(json.dumps(asyncio.run(measure(Path(folder), options.runs)), indent=2))


if __name__ == "__main__":
    main()
