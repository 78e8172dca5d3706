"""Counts what a cluster spends during one step: processor time by role, and rounds as the nodes' logs report them."""

import os
import re
import time
from collections import Counter
from contextlib import suppress
from typing import Any

import psutil

from bench.rounds import read_steps
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.status import status_of

_FAILED = re.compile(r"veil\.secrecy\.placement\.coordinator\.steps\.unplaced: round [0-9a-f]{8}: (\w+)")
_WITHHELD = re.compile(r"round [0-9a-f]{8} withheld: (\w+)")


def rounds_in(log: str) -> dict[str, Any]:
    """Returns the counts of rounds in the lines of all nodes. A decision is a round that at least one member released."""
    steps = [(round, step) for _, round, step, _ in read_steps(iter(log.splitlines()))]
    return {
        "rounds_opened": len({round for round, step in steps if step == "opened"}),
        "decisions": len({round for round, step in steps if step == "released"}),
        "evaluations": sum(step == "evaluated" for _, step in steps),
        "rounds_failed": dict(Counter(_FAILED.findall(log))),
        "withheld": dict(Counter(_WITHHELD.findall(log))),
    }


class Meter:
    """Counts from its creation on. A process that ends counts as of the last :meth:`sample`."""

    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._began_s = time.monotonic()
        self._log_bytes = {path: path.stat().st_size for path in layout.root.glob("nodes/*/node.log")}
        self._used_s: dict[tuple[str, int], float] = {}
        self.sample()
        self._before_s = dict(self._used_s)

    @property
    def elapsed_s(self) -> float:
        return round(time.monotonic() - self._began_s, 1)

    def sample(self) -> None:
        status = status_of(self._layout)
        nodes = [process for node in status["nodes"] for process in node["pids"].items()]
        for role, pid in [("bench", os.getpid()), ("chain", status["chain"]["pid"]), *nodes]:
            with suppress(psutil.NoSuchProcess):
                self._used_s[role, pid] = sum(psutil.Process(pid).cpu_times()[:2])

    def read(self) -> dict[str, Any]:
        """Returns the figures so far. The role ``bench`` is this process, with the relays."""
        self.sample()
        by_role: dict[str, float] = {}
        for (role, pid), used_s in self._used_s.items():
            by_role[role] = by_role.get(role, 0.0) + used_s - self._before_s.get((role, pid), 0.0)
        logs = [path.read_bytes()[self._log_bytes.get(path, 0) :] for path in self._layout.root.glob("nodes/*/node.log")]
        return {
            "seconds": self.elapsed_s,
            "cpu_s": {role: round(used_s, 1) for role, used_s in by_role.items()},
            **rounds_in(b"\n".join(logs).decode(errors="replace")),
            "load_average": round(os.getloadavg()[0], 1),
        }
