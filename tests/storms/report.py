"""What storms did and what they cost, in figures: faults, losses, replicas that ran twice, what nodes hold of the machine."""

import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

import psutil

from tests.storms.judge import Twin
from tests.storms.machine import Machine


class Held(NamedTuple):
    """By the processes of one node, without its containers."""

    memory_mb: float
    """Pages that several processes share are counted once."""
    descriptors: int
    alive_s: float
    """How long its oldest process has lived: a young one has had no time to leak."""

    def __str__(self) -> str:
        return f"{self.memory_mb:.0f} MB, {self.descriptors} descriptors, {self.alive_s:.0f} s old"


@dataclass(slots=True)
class Report:
    """Filled in while storms go on."""

    storms: int = 0
    faults: Counter[str] = field(default_factory=Counter)
    taken_s: list[float] = field(default_factory=list)
    """How long it took until all new workloads of a storm ran."""
    taken: int = 0
    """New workloads that ran in time."""
    lost: set[str] = field(default_factory=set)
    """Workloads that did not run as they were wanted when they should have."""
    twins: list[Twin] = field(default_factory=list)
    begin: Mapping[str, Held] = field(default_factory=dict)
    end: Mapping[str, Held] = field(default_factory=dict)

    def lines(self) -> Iterator[str]:
        yield f"storms: {self.storms}"
        yield f"faults: {self.faults.total()}" + _listed(f"{count} {name}" for name, count in self.faults.most_common())
        within = f", all of a storm's within {max(self.taken_s):.0f} s" if self.taken_s else ""
        yield f"new workloads taken: {self.taken}{within}"
        yield f"workloads lost: {len(self.lost)}" + _listed(sorted(self.lost))
        longest = f", the longest for {max(twin.lasted_s for twin in self.twins):.0f} s" if self.twins else ""
        yield f"replicas that ran twice: {len(self.twins)}{longest}"
        for name, held in self.begin.items():
            yield f"node {name}: {held} at the begin; {self.end.get(name, 'not there')} at the end"


def _listed(words: Iterable[str]) -> str:
    return f" ({text})" if (text := ", ".join(words)) else ""


def held_by(machines: Iterable[Machine]) -> dict[str, Held]:
    """Of those whose node runs."""
    return {machine.name: held for machine in machines if (held := _held(machine)) is not None}


def _held(machine: Machine) -> Held | None:
    memory_bytes, descriptors, began_s = 0, 0, list[float]()
    for one in machine.node_processes():
        try:
            process = psutil.Process(one.pid)
            memory_bytes += process.memory_full_info().pss
            descriptors += process.num_fds()
            began_s.append(process.create_time())
        except psutil.NoSuchProcess:  # a helper that has just ended
            continue
    return Held(memory_bytes / 1e6, descriptors, time.time() - min(began_s)) if began_s else None
