"""Measures a joint ceremony of three dealers on three machines of this host. It needs root.

    python -m tests.organisations.timed_ceremony [--parameters plain] [--runs 16]

Without --runs the dealers are twins. It prints each dealer's progress, the longest run, the whole time, and the processor time
of the commands and of the nodes with their meshes. Then it publishes the epoch.
"""

import argparse
import asyncio
import os
import re
import sys
import time
from pathlib import Path

import psutil

from tests.organisations.dealers import Terminal, all_succeed, put_together
from tests.organisations.organisations import CEREMONY, Organisations
from tests.storms.cluster import machines

_RUN = re.compile(r"^✓ (?:run \d+ of \d+|the run) played\D* ([0-9.]+) s$", re.M)


def carrying_s(organisations: Organisations) -> float:
    """Returns the processor time that all nodes and their meshes have used."""
    found = [one.machine.process(part) for one in organisations.operators for part in ("node", "meshd")]
    return sum(sum(psutil.Process(process.pid).cpu_times()[:2]) for process in found if process is not None)


def commands_s() -> float:
    """Returns the processor time of all commands that have ended, with their children."""
    return os.times().children_user + os.times().children_system


async def measure(organisations: Organisations, parameters: str, runs: int | None) -> None:
    dealers = organisations.operators
    await organisations.have_machines()
    await organisations.deploy()
    await organisations.join(*dealers)
    classes = f"veil key classes --parameters {parameters} > $NAME.class"
    await all_succeed([Terminal(one, classes) for one in dealers])
    await put_together(dealers)
    options, before_s = ["--parameters", parameters, *([f"--runs={runs}"] if runs else [])], commands_s()
    load, used_s, began_s = os.getloadavg()[0], carrying_s(organisations), time.monotonic()
    terminals = [Terminal.following(one, "3. Hold it", *options) for one in dealers]
    await all_succeed(terminals)
    took_s, used_s = time.monotonic() - began_s, carrying_s(organisations) - used_s
    dealing_s = commands_s() - before_s
    for terminal in terminals:
        print(f"\n{terminal.operator.name}:\n{terminal.shown}")
    await dealers[0].follow(CEREMONY, "4. Publish it", timeout_s=600)
    runs_s = [float(found) for terminal in terminals for found in _RUN.findall(terminal.shown)]
    print(f"{parameters}, 3 dealers, {f'{runs} runs' if runs else 'twins'}, {os.cpu_count()} cores, load {load:.1f} before")
    print(f"one run: {min(runs_s):.1f} to {max(runs_s):.1f} s")
    print(f"the whole ceremony: {took_s:.0f} s; processor time: the commands {dealing_s:.0f} s, nodes and meshes {used_s:.0f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--parameters", choices=["plain", "flooded"], default="plain")
    parser.add_argument("--runs", type=int, help="without it the dealers are twins")
    options = parser.parse_args()
    with machines("abc") as cluster:
        asyncio.run(measure(Organisations(cluster, Path(sys.executable).parent), options.parameters, options.runs))


if __name__ == "__main__":
    main()
