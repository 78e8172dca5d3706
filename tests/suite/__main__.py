"""Runs parts of the suite. The last line counts the tests that passed, failed and were skipped."""

import argparse
import asyncio
import os
import signal
import sys
from pathlib import Path

from tests.suite.lanes import Lanes
from tests.suite.parts import NAMED, Part
from tests.suite.progress import Progress
from tests.suite.runs import PartRun
from tests.suite.verdict import judge

LOGS = Path(".artifacts/tests")
"""Has the output and the notes of each part's last run."""


def main() -> int:
    options = argparse.ArgumentParser(prog="python -m tests.suite", description=__doc__)
    options.add_argument("names", nargs="+", choices=NAMED)
    parts = list(dict.fromkeys(part for name in options.parse_args().names for part in NAMED[name]))
    LOGS.mkdir(parents=True, exist_ok=True)
    print(f"==> {', '.join(part.name for part in parts)} (their output goes to {LOGS})", flush=True)
    verdict = judge(asyncio.run(_run(parts)))
    print(verdict.text())
    return not verdict.good


async def _run(parts: list[Part]) -> list[PartRun]:
    progress = Progress()
    lanes = Lanes(parts, LOGS, progress, tools_required=bool(os.environ.get("CI")))
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, lanes.stop)
    async with progress.reporting():
        return await lanes.run()


if __name__ == "__main__":
    sys.exit(main())
