"""Runs parts of the suite, and says at the end what failed, what needed a second try, and what took longest."""

import argparse
import asyncio
import os
import signal
import sys
import tempfile
import time
from pathlib import Path

import psutil

from tests import turns
from tests.suite.lanes import Lanes, PartRun
from tests.suite.parts import part
from tests.suite.verdict import SecondTry, judge

SECOND_TRY = SecondTry.TELLS
"""What counts unless the environment's SECOND_TRY says otherwise."""


def main() -> int:
    options = argparse.ArgumentParser(prog="python -m tests.suite", description=__doc__)
    options.add_argument("parts", nargs="+", help="a name in tests/suite/parts.py, or a folder of tests/integration")
    options.add_argument("--beside", action="store_true", help="two at a time: one from the front of the list, one from its end")
    options.add_argument("--meanwhile", nargs="+", default=[], metavar="PART", help="parts with a lane of their own")
    options.add_argument("--then", nargs="+", default=[], metavar="PART", help="parts that begin when all others have ended")
    given = options.parse_args()
    print(f"==> {f'TURN={turn}' if (turn := turns.draw()) else 'all that takes turns'}", flush=True)
    second_try = SecondTry(os.environ.get("SECOND_TRY") or SECOND_TRY)
    began_s, _ = time.monotonic(), psutil.cpu_percent()
    with tempfile.TemporaryDirectory(prefix="veil-suite-") as directory:
        parts, meanwhile, then = ([part(name) for name in names] for names in (given.parts, given.meanwhile, given.then))
        runs = asyncio.run(_run(Lanes(parts, Path(directory), beside=given.beside, meanwhile=meanwhile, then=then)))
    took_s = time.monotonic() - began_s
    print(f"==> {took_s / 60:.1f} minutes, the processors were busy for {psutil.cpu_percent():.0f} % of them")
    for run in sorted((one for one in runs if one.attempts), key=lambda one: one.took_s, reverse=True):
        print(f"  {run.took_s:6.1f} s {run.part.name}")
    verdict = judge(runs)
    print(verdict.text(second_try))
    return not verdict.good(second_try)


async def _run(lanes: Lanes) -> list[PartRun]:
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, lanes.stop)
    return await lanes.run()


if __name__ == "__main__":
    sys.exit(main())
