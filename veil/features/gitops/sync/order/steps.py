"""Sorts the objects of a commit into steps, and says what each step waits for. Pure.

Within a unit, steps go by phase and then by wave. A unit begins once the units that it depends on are healthy, and once the
plain objects beside its file are written: they may be its Secrets.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from typing import NamedTuple

from veil.errors import FieldError, ManifestInvalid
from veil.features.gitops.build.units import ROOT, SyncUnit
from veil.features.gitops.hooks import SyncPhase, is_hook, phases_of, runs_alone, wave_of
from veil.features.gitops.owner import Identity
from veil.features.gitops.sync.plan import DescribedObject

_END = len(SyncPhase)
"""Each unit ends with a step of this phase, which has no objects."""


class StepName(NamedTuple):
    """Names a step. The names of one unit sort in their order."""

    unit: str
    phase: int = SyncPhase.Sync
    wave: int = 0
    hook: str = ""

    @property
    def is_end(self) -> bool:
        return self.phase == _END

    def __str__(self) -> str:
        parts = (self.unit, f"phase {SyncPhase(self.phase).name}", f"wave {self.wave}" if self.wave else "")
        return ", ".join(filter(None, parts))


@dataclass(slots=True)
class SyncStep:
    """Holds the objects of one step, the steps that have to be healthy first, and those that only have to be written."""

    objects: list[Identity] = field(default_factory=list)
    after_healthy: list[StepName] = field(default_factory=list)
    after_written: list[StepName] = field(default_factory=list)


def steps_of(objects: Mapping[Identity, DescribedObject], units: Sequence[SyncUnit]) -> dict[StepName, SyncStep]:
    """Returns the steps, each after all that it waits for. Raises ManifestInvalid for units that wait for each other."""
    steps = {StepName(unit.name, phase): SyncStep() for unit in units for phase in (SyncPhase.Sync, _END)}
    for identity, described in objects.items():
        obj = described.obj
        phases = phases_of(obj) or [SyncPhase.Sync]
        for phase in phases if is_hook(obj) else phases[:1]:
            if phase is SyncPhase.SyncFail:  # only a failure starts this phase
                continue
            name = StepName(described.unit, phase, wave_of(obj), identity[2] if runs_alone(obj) else "")
            steps.setdefault(name, SyncStep()).objects.append(identity)
    names = {unit.name: sorted(name for name in steps if name.unit == unit.name) for unit in units}
    for unit in units:
        for earlier, later in pairwise(names[unit.name]):
            steps[later].after_healthy.append(earlier)
        first = steps[names[unit.name][0]]
        first.after_healthy += [StepName(other, _END) for other in unit.depends_on]
        if unit.name != ROOT:
            beside = StepName(unit.parent)
            first.after_written.append(beside)
            steps[next(name for name in names[unit.parent] if name > beside)].after_healthy.append(StepName(unit.name, _END))
    graph = TopologicalSorter({name: [*step.after_healthy, *step.after_written] for name, step in steps.items()})
    try:
        return {name: steps[name] for name in graph.static_order()}
    except CycleError as error:
        circle = ", ".join(sorted({name.unit for name in error.args[1]}))
        raise ManifestInvalid([FieldError("spec.dependsOn", f"these wait for each other: {circle}: remove one entry")]) from None
