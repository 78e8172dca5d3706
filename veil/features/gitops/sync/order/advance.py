"""Takes a sync as far through its steps as it can go now. It never sleeps: the next sync finds what is left.

Health counts only where something waits for it. So an unhealthy workload holds back neither its own correction, nor units that do
not depend on it.
"""

import math
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import NamedTuple

import msgspec

from veil.base.types import Obj
from veil.features.gitops import hooks
from veil.features.gitops.build.units import ROOT
from veil.features.gitops.hooks import FAILED, SUCCEEDED, SyncPhase
from veil.features.gitops.owner import Identity
from veil.features.gitops.status import digest_of
from veil.features.gitops.sync.cluster import Cluster
from veil.features.gitops.sync.commit_reader import ReadCommit
from veil.features.gitops.sync.order.health import Unhealthy, health_problem
from veil.features.gitops.sync.order.progress import UnitProgress, continued, recorded
from veil.features.gitops.sync.order.runs import is_run, start_run
from veil.features.gitops.sync.order.steps import StepName, steps_of
from veil.features.gitops.sync.plan import Facts, SyncPlan
from veil.features.gitops.sync.reports import SyncReport
from veil.model.manifest.schemas import identity_of


class SyncObstacle(NamedTuple):
    """Names the object that holds a sync back."""

    step: StepName
    identity: Identity
    problem: Unhealthy


class SyncPass:
    """Goes through the steps of one source once."""

    def __init__(
        self, source: Obj, commit: ReadCommit, facts: Facts, plan: SyncPlan, cluster: Cluster, report: SyncReport
    ) -> None:
        self._commit = commit.commit
        self._facts = facts
        self._plan = plan
        self._cluster = cluster
        self._report = report
        self._units = {unit.name: unit for unit in commit.units}
        self._live = dict(facts.live)
        self._itself = ("GitSource", source["metadata"]["namespace"], source["metadata"]["name"])
        self._changed = set(map(identity_of, (*plan.create, *plan.change, *plan.annotate)))
        self._steps = steps_of(
            {identity: wanted for identity, wanted in facts.wanted.items() if not wanted.is_left_out}, commit.units
        )
        self._progress: dict[str, UnitProgress] = {}
        self._under_way: set[Identity] = set()
        before = recorded(source)
        changes_without_commit = commit.expires_s < math.inf
        if before or plan.hooks or changes_without_commit or len(commit.units) > 1 or commit.units[0].revision:
            self._progress = {name: self._progress_of(name, before.get(name), is_first=not before) for name in self._units}

    @property
    def has_event(self) -> bool:
        """True if there is more to do than to correct drift. A chart can have a new version without a new commit."""
        return self._facts.is_new or not all(
            progress.done or self._units[name].is_suspended for name, progress in self._progress.items()
        )

    def _progress_of(self, name: str, before: UnitProgress | None, *, is_first: bool) -> UnitProgress:
        own = {
            identity: wanted for identity, wanted in self._facts.wanted.items() if wanted.unit == name and not wanted.is_left_out
        }
        revision = self._units[name].revision or digest_of([wanted.digest for wanted in own.values()])
        is_same = bool(own) and all(wanted.digest == self._facts.digests.get(identity) for identity, wanted in own.items())
        if is_first and (is_same or not self._facts.is_new):  # a node of 0.8.0 has applied it, or has dropped the record
            before = UnitProgress(name=name, revision=revision, installed=True, done=True)
        if self._units[name].is_suspended:  # its change is applied once it is resumed
            return before or UnitProgress(name=name)
        runs = any(identity[0] == "Workload" and identity in self._live for identity in own.keys() - self._plan.hooks)
        progress = continued(before or UnitProgress(name=name, installed=runs), revision, self._commit)
        progress.objects = [] if name == ROOT else [[identity[0], identity[2]] for identity in self._objects_below(name)]
        return progress

    def _objects_below(self, name: str) -> list[Identity]:
        objects = [identity for identity, wanted in self._facts.wanted.items() if wanted.unit == name]
        for unit in self._units.values():
            if unit.parent == name:
                objects += self._objects_below(unit.name)
        return objects

    async def advance(self, write: Callable[[Sequence[Identity]], Awaitable[Mapping[Identity, Obj]]]) -> SyncObstacle | None:
        """Writes each step that may be written, and returns what holds the others back. Raises what the API raises."""
        await self._record()
        if not self.has_event:
            await write(sorted(self._changed))
            return None
        await write(sorted(self._changed.intersection(self._for_failures())))  # any step may fail, and its hooks read these
        before: dict[StepName, SyncObstacle | None] = {}
        after: dict[StepName, SyncObstacle | None] = {}
        held: dict[str, SyncObstacle] = {}
        for name, step in self._steps.items():
            obstacle = _worst([*map(after.get, step.after_healthy), *map(before.get, step.after_written)])
            before[name] = obstacle
            changed = [identity for identity in step.objects if identity in self._changed]
            due = [identity for identity in step.objects if self._is_due(name, identity)]
            if obstacle is None:
                self._live |= await write(changed)
                obstacle = _worst([await self._run(name, identity) for identity in due])
            progress = None if self._units[name.unit].is_suspended else self._progress.get(name.unit)
            is_awaited = name.is_end and self._units[name.unit].is_awaited and progress is not None and not progress.done
            if obstacle and (changed or self._are_open(name, due) or is_awaited):
                held.setdefault(name.unit, obstacle)
            if name.is_end and progress and name.unit not in held:
                progress.done = True
                progress.installed = True
            after[name] = obstacle or _worst([self._obstacle(name, identity) for identity in step.objects])
        await self._record()
        return _worst(list(held.values()))

    def _for_failures(self) -> list[Identity]:
        return [
            identity for identity, wanted in self._facts.wanted.items() if hooks.phases_of(wanted.obj) == [SyncPhase.SyncFail]
        ]

    async def run_failure_hooks(self, unit: str) -> None:
        """Takes the SyncFail hooks of a unit whose step has failed, and of the units above it, as far as they can go now."""
        waves: dict[int, list[Identity]] = {}
        for identity in sorted(self._plan.hooks - self._under_way):
            wanted = self._facts.wanted[identity]
            if wanted.unit == unit and SyncPhase.SyncFail in hooks.phases_of(wanted.obj):
                waves.setdefault(hooks.wave_of(wanted.obj), []).append(identity)
        for wave, identities in sorted(waves.items()):
            if _worst([await self._run(StepName(unit, SyncPhase.SyncFail, wave), identity) for identity in identities]):
                break
        if unit != ROOT:
            await self.run_failure_hooks(self._units[unit].parent)

    def _obstacle(self, step: StepName, identity: Identity) -> SyncObstacle | None:
        if identity in self._plan.hooks or identity not in self._live or identity == self._itself:
            return None
        problem = health_problem(self._live[identity])
        return SyncObstacle(step, identity, problem) if problem else None

    def _is_due(self, step: StepName, identity: Identity) -> bool:
        if identity not in self._plan.hooks or (progress := self._progress[step.unit]).done:
            return False
        return step.phase in hooks.phases_of(self._facts.wanted[identity].obj, "upgrade" if progress.installed else "install")

    def _are_open(self, step: StepName, due: Sequence[Identity]) -> bool:
        return any(self._progress[step.unit].hooks.get(_key(step, identity)) != SUCCEEDED for identity in due)

    async def _run(self, step: StepName, identity: Identity) -> SyncObstacle | None:
        """Starts the hook, or records how it ended. Returns None once it has succeeded."""
        progress = self._progress[step.unit]
        key = _key(step, identity)
        live = self._live.get(identity)
        run = digest_of([self._facts.uid, progress.name, progress.revision, progress.attempt, key])
        started = live if live and is_run(live, run) else None
        if key not in progress.hooks:
            wanted = self._facts.wanted[identity]
            problem = health_problem(started) if started else await start_run(self._cluster, self._facts.uid, wanted, live, run)
            if problem and not (started and problem.has_failed):
                self._under_way.add(identity)
                return SyncObstacle(step, identity, problem)
            progress.hooks[key] = FAILED if problem else SUCCEEDED
            if problem and step.phase != SyncPhase.SyncFail:
                progress.failed_commit = self._commit
            await self._record()
        if started and hooks.is_deleted_after(self._facts.wanted[identity].obj, progress.hooks[key]):
            await self._cluster.remove(identity, started["metadata"]["uid"])
        if progress.hooks[key] == SUCCEEDED:
            return None
        problem = health_problem(started) if started else None
        why = problem.why if problem and problem.has_failed else "the hook ended with an error"
        return SyncObstacle(step, identity, Unhealthy(why, has_failed=True))

    async def _record(self) -> None:
        if self._progress:
            await self._report.progressed(msgspec.to_builtins(list(self._progress.values())))


def _key(step: StepName, identity: Identity) -> str:
    return f"{SyncPhase(step.phase).name}/{identity[2]}"


def _worst(obstacles: Sequence[SyncObstacle | None]) -> SyncObstacle | None:
    return max(filter(None, obstacles), key=lambda obstacle: obstacle.problem.has_failed, default=None)
