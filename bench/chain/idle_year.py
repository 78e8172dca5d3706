"""Extrapolates an idle year of the members' chain: its disk, and how long a machine without any block needs to catch up.

Three validators make ``--blocks`` empty blocks without their pauses, which changes no block's size. Idle nodes send no
transactions. Sizes are those of the files before the programs compact them, and larger databases will be somewhat slower.
"""

import argparse
import asyncio
import json
import shutil
import tempfile
import time
from pathlib import Path

from bench.chain.member_machines import MemberMachine, member_machines
from bench.chain.members import processor_s, stored_bytes
from veil.cluster.chain.transactions.keystore import open_signer
from veil.cluster.members_chain.programs.comet_setup import BlockPace
from veil.cluster.members_chain.rules.blocks import IDLE_S
from veil.cluster.members_chain.service import ChainService
from veil.model.store.terms import TERM_S

YEAR_S = 365 * 86_400
YEAR_BLOCKS = YEAR_S // IDLE_S + YEAR_S // TERM_S
STEP_BLOCKS = 20


async def reach(machine: MemberMachine, wanted: int) -> int:
    """Returns the machine's newest block, once that is at least ``wanted``."""
    reached = 0

    async def has_moved() -> bool:
        return (await machine.geth.block()).number >= min(wanted, reached + STEP_BLOCKS)

    while reached < wanted:
        await machine.eventually(has_moved)
        reached = (await machine.geth.block()).number
    return reached


async def measure(folder: Path, blocks: int) -> dict[str, object]:
    async with member_machines(folder) as cluster:
        alpha, beta, gamma = machines = [await cluster.add(name) for name in ("alpha", "beta", "gamma")]
        await cluster.three(machines)
        founded = (await alpha.geth.block()).number
        for machine in machines:
            machine.kill()
            machine.start(["bench.chain.idle_year"])
        first, size = await reach(alpha, founded + 10), stored_bytes(alpha)
        last = await reach(alpha, first + blocks)
        block_bytes = (stored_bytes(alpha) - size) / (last - first)
        for machine in machines:
            machine.kill()
        for machine in (alpha, beta):
            machine.start()
            await reach(machine, last)
        shutil.rmtree(gamma.files.root / "data")
        gamma.start()
        begun, began_s, used_s = await reach(gamma, first), time.monotonic(), processor_s(gamma)
        fetched = await reach(gamma, last - 10) - begun
        block_s, block_cpu_s = (time.monotonic() - began_s) / fetched, (processor_s(gamma) - used_s) / fetched
    return {
        "measured_blocks": last - first,
        "block_bytes": round(block_bytes),
        "catch_up_blocks_per_s": round(1 / block_s),
        "year_blocks": YEAR_BLOCKS,
        "year_extrapolated_gb": round(YEAR_BLOCKS * block_bytes / 1e9, 2),
        "catch_up_extrapolated_minutes": round(YEAR_BLOCKS * block_s / 60, 1),
        "catch_up_extrapolated_cpu_minutes": round(YEAR_BLOCKS * block_cpu_s / 60, 1),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--blocks", type=int, default=1200)
    parser.add_argument("--dir", type=Path, help="run only the validator of this directory, without pauses")
    options = parser.parse_args()
    if options.dir:
        asyncio.run(ChainService(options.dir, open_signer(options.dir / "operator.key"), pace=BlockPace(0.001, 0.001)).run())
        return
    with tempfile.TemporaryDirectory() as folder:
        print(json.dumps(asyncio.run(measure(Path(folder), options.blocks)), indent=2))


if __name__ == "__main__":
    main()
