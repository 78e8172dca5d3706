"""Runs parts of the suite. The last line counts the tests that passed, failed and were skipped."""

import argparse
import asyncio
import os
import signal
import sys
from pathlib import Path

from tests.suite.lanes import Lanes
from tests.suite.part import Part
from tests.suite.parts import NAMED
from tests.suite.progress import Progress
from tests.suite.runs import PartRun
from tests.suite.verdict import judge

LOGS = Path(".artifacts/tests")
"""Has the output and the notes of each part's last run."""


def main() -> int:
    options = argparse.ArgumentParser(prog="python -m tests.suite", description=__doc__)
    options.add_argument("names", nargs="+", choices=NAMED)
    options.add_argument("--tools", action="store_true", help="install the tools of these parts, and run no test")
    arguments = options.parse_args()
    parts = list(dict.fromkeys(part for name in arguments.names for part in NAMED[name]))
    LOGS.mkdir(parents=True, exist_ok=True)
    subject = "tools" if arguments.tools else ", ".join(part.name for part in parts)
    print(f"==> {subject} (their output goes to {LOGS})", flush=True)
    verdict = judge(asyncio.run(_run(parts, only_tools=arguments.tools)))
    print("all tools are installed" if arguments.tools and verdict.good else verdict.text())
    return not verdict.good


async def _run(parts: list[Part], *, only_tools: bool) -> list[PartRun]:
    progress = Progress()
    lanes = Lanes(parts, LOGS, progress, tools_required=bool(os.environ.get("CI")))
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, lanes.stop)
    async with progress.reporting():
        return await (lanes.install() if only_tools else lanes.run())


if __name__ == "__main__":
    sys.exit(main())
