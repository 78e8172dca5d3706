"""Whoever looks at the machines all the time, notes what was done to them, and keeps what is found wrong."""

import asyncio
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from tests.storms.judge import Disturbance, Look
from tests.storms.kernel import Kernel, Replica
from tests.storms.machine import Machine

LOOK_S = 0.5


class Watch:
    """Its clock begins at 0. Everything that is said goes to the screen and to ``diary``."""

    def __init__(self, machines: Sequence[Machine], diary: Path) -> None:
        self.looks: list[Look] = []
        self.disturbances: list[Disturbance] = []
        self.findings: list[str] = []
        self._silent: dict[str, float] = {}
        self._kernels = {machine.name: Kernel(machine.containerd.cgroup_parent) for machine in machines}
        self._diary = diary
        self._began_s = time.monotonic()

    def now_s(self) -> float:
        return time.monotonic() - self._began_s

    def say(self, text: str) -> None:
        line = f"{time.strftime('%H:%M:%S')} {self.now_s():6.1f} {text}"
        print(line, flush=True)
        with self._diary.open("a") as diary:
            diary.write(line + "\n")

    def wrong(self, finding: str) -> None:
        self.say(f"WRONG {finding}")
        self.findings.append(finding)

    # what runs

    async def look_on(self) -> None:
        """For as long as this runs."""
        while True:
            self.look()
            await asyncio.sleep(LOOK_S)

    def look(self) -> Look:
        where: dict[Replica, frozenset[str]] = {}
        for name, kernel in self._kernels.items():
            for replica in kernel.running():
                where[replica] = where.get(replica, frozenset()) | {name}
        same = bool(self.looks) and self.looks[-1].where == where
        self.looks.append(Look(self.now_s(), self.looks[-1].where if same else where))  # an hour of equal looks is kept once
        return self.looks[-1]

    def running(self) -> set[Replica]:
        return set(self.looks[-1].where)

    def running_on(self, machine: str) -> set[Replica]:
        return {replica for replica, machines in self.looks[-1].where.items() if machine in machines}

    # what was done

    @contextmanager
    def disturbing(self, machine: str) -> Iterator[None]:
        """Others may take the machine for gone."""
        since_s = self._silent[machine] = self.now_s()
        try:
            yield
        finally:
            del self._silent[machine]
            self.disturbances.append(Disturbance(machine, since_s, self.now_s()))

    def undisturbed(self, machine: str, for_s: float = 0.0) -> bool:
        recent = (one for one in self.disturbances if one.machine == machine and one.until_s >= self.now_s() - for_s)
        return machine not in self._silent and not any(recent)
