"""Probes the containers of this node, and remembers the result for each run.

Each run of a container that has probes or a postStart hook gets one task, which ends with the run. A run is known by its start
time. So a restarted container begins with a new health, and a new agent, which knows nothing, probes again.
"""

import asyncio
import logging
import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from veil.base.concurrency.loops import restart_on_error
from veil.base.concurrency.slots import NamespaceSlots
from veil.base.types import Clock, ReplicaKey
from veil.errors import VeilError
from veil.host.agent.plan.lifecycle import Hook
from veil.host.agent.plan.probes import Check, ContainerHealth, Probe, ProbeTally
from veil.host.agent.plan.spec import Planned
from veil.host.agent.probing.after_start import AfterStart
from veil.host.agent.probing.probe_calls import ProbeCaller
from veil.host.runtime.ports import Container, ContainerState

log = logging.getLogger(__name__)

BEGINNING = ContainerHealth(begun=False, started=False, ready=False)

EARLY_FIRST_S = 0.2
"""The first pause between early probes; it doubles each time.

Until a container has been up once, it is also probed between two periods. Programs take a moment to open their ports. Without
early probes their clients would wait one more period, and a StatefulSet one period for each replica.
"""

PROBES_AT_ONCE = 48
"""How many probes run at a time: after a restart of the agent all are due at once, and slow answers would look like failures."""

RUNTIME_MAX_S = 600.0
"""How long a probe may hold its slot beyond its own timeout, for the calls of the runtime around it."""


@dataclass(slots=True)
class _Run:
    key: ReplicaKey
    container: Container
    planned: Planned
    health: ContainerHealth
    task: asyncio.Task[None] | None = None


class ContainerProber:
    """Runs the probes. ``wake`` is called with the Instance whenever the health of one of its containers changed."""

    def __init__(self, caller: ProbeCaller, after_start: AfterStart, clock: Clock, wake: Callable[[ReplicaKey], None]) -> None:
        self._caller = caller
        self._after_start = after_start
        self._clock = clock
        self._wake = wake
        self._runs: dict[ReplicaKey, dict[str, _Run]] = {}
        self._slots = NamespaceSlots(PROBES_AT_ONCE, "the probe")

    def watch(self, key: ReplicaKey, planned: Iterable[Planned], actual: Iterable[Container]) -> dict[str, ContainerHealth]:
        """Probes the containers that run, and stops probing the others.

        Returns the health of each container's present or last run, by name.
        """
        by_id = {container.id: container for container in actual}
        runs = self._runs.setdefault(key, {})
        healths: dict[str, ContainerHealth] = {}
        for wanted in planned:
            container = by_id.get(wanted.spec.id)
            run = runs.get(wanted.name)
            if run is not None and (container is None or container.started_s != run.container.started_s):
                self._end(runs.pop(wanted.name))
                run = None
            if container is None:
                continue
            if container.state is not ContainerState.RUNNING:
                if run is not None:
                    self._end(run)
            elif run is None and (wanted.probes or wanted.post_start):
                is_due = wanted.post_start is not None and self._after_start.is_due(key, wanted.name, container)
                run = _Run(key, container, wanted, BEGINNING if is_due else wanted.probes.at_start())
                runs[wanted.name] = run
                run.task = asyncio.get_running_loop().create_task(self._keep_asking(run), name=f"probes of {container.id}")
            healths[wanted.name] = run.health if run is not None else wanted.probes.at_start()
        if not runs:
            del self._runs[key]
        return healths

    def forget(self, key: ReplicaKey) -> None:
        """Stops probing an Instance's containers."""
        for run in self._runs.pop(key, {}).values():
            self._end(run)

    async def close(self) -> None:
        tasks = [run.task for runs in self._runs.values() for run in runs.values() if run.task is not None]
        for key in list(self._runs):
            self.forget(key)
        await asyncio.gather(*tasks, return_exceptions=True)

    def _end(self, run: _Run) -> None:
        if run.task is not None:
            run.task.cancel()

    async def _keep_asking(self, run: _Run) -> None:
        await restart_on_error(f"probes of {run.container.id}", lambda: self._ask(run))

    async def _ask(self, run: _Run) -> None:
        """Runs the postStart hook, then the startup probe until it has succeeded, then the other two probes.

        It ends when one of them wants the run to be stopped.
        """
        if not run.health.begun and not await self._begin(run):
            return
        probes = run.planned.probes.by_check
        if Check.STARTUP in probes:
            await self._repeat(run, Check.STARTUP, probes[Check.STARTUP])
        async with asyncio.TaskGroup() as group:
            for check in (Check.READINESS, Check.LIVENESS):
                if check in probes:
                    group.create_task(self._repeat(run, check, probes[check]))

    async def _begin(self, run: _Run) -> bool:
        """Runs the postStart hook. True if the run goes on."""
        assert run.planned.post_start is not None
        succeeded = await self._after_start.run(run.key, run.planned.name, run.container, run.planned.post_start)
        if succeeded is not None:
            run.health = run.planned.probes.at_start() if succeeded else replace(run.health, failed=Hook.POST_START)
            self._wake(run.key)
        return bool(succeeded)

    async def _repeat(self, run: _Run, check: Check, probe: Probe) -> None:
        """Returns once a startup probe has succeeded, or when the run is to be stopped.

        An early probe counts only if it succeeds: failures are counted once a period.
        """
        tally = ProbeTally(probe)
        is_early = False
        early_s = EARLY_FIRST_S if check is not Check.LIVENESS and probe.successes == 1 else math.inf
        left_s = run.container.started_s + probe.initial_delay_s - self._clock.now_s()
        await asyncio.sleep(min(max(0.0, left_s), probe.initial_delay_s))  # the clock may have been set back
        due_s = 0.0
        while run.health.failed is None:
            if not is_early:
                due_s = self._clock.monotonic_s() + probe.period_s
            answer = await self._answer(run, check, probe)
            verdict = tally.add(answer) if answer or (answer is False and not is_early) else None
            if verdict is not None:
                self._conclude(run, check, verdict, probe)
            if verdict:
                if check is Check.STARTUP:
                    return
                early_s = math.inf
            left_s = due_s - self._clock.monotonic_s()
            is_early = early_s < left_s
            await asyncio.sleep(early_s if is_early else max(0.0, left_s))
            early_s *= 2 if is_early else 1

    async def _answer(self, run: _Run, check: Check, probe: Probe) -> bool | None:
        """Returns one probe's result; None if it cannot run. An absent runtime or a full disk is no fault of the container."""
        try:
            async with self._slots.hold(run.key.namespace_id, at_most_s=probe.timeout_s + RUNTIME_MAX_S):
                return await self._caller.ask(run.container.id, probe.action, probe.timeout_s)
        except (VeilError, OSError) as error:
            detail = error.message if isinstance(error, VeilError) else error.strerror or ""
            log.warning("%s: the %s cannot run: %s", run.container.id, check.words, detail)
            return None

    def _conclude(self, run: _Run, check: Check, success: bool, probe: Probe) -> None:
        before = run.health
        if check is Check.READINESS:
            run.health = replace(before, ready=success)
        elif success:
            run.health = replace(before, started=True, ready=before.ready or Check.READINESS not in run.planned.probes.by_check)
        else:
            run.health = replace(before, ready=False, failed=check, grace_s=probe.grace_s)
        if run.health != before:
            self._wake(run.key)
