"""Storms, from the first workload to the verdict. A seed draws the same faults and wishes again; what they meet is real."""

import asyncio
import time
from collections.abc import Callable
from pathlib import Path
from random import Random

from tests.storms.cluster import Cluster, found
from tests.storms.figures import Figures
from tests.storms.judge import differences, stints, taken_back, twins, unfenced, unlike
from tests.storms.logs import evaluation_s, read_logs
from tests.storms.machine import Machine
from tests.storms.meanwhile import meanwhile
from tests.storms.report import Report, held_by
from tests.storms.user import User, forms_in, running_in, without_template
from tests.storms.watch import LOOK_S, Watch
from tests.storms.weather import Weather

REST_HOLD_S = 5.0
"""At rest is what stays so for a while."""

WAIT_S = 60


class Storms:
    """One after the other over ``cluster``. What is found wrong is with their watch."""

    def __init__(self, cluster: Cluster, figures: Figures, seed: int) -> None:
        self.watch = Watch(cluster.machines, cluster.directory / "diary")
        self.report = Report()
        self._cluster = cluster
        self._figures = figures
        self._user = User(cluster.machines, self.watch, figures, Random(seed + 1))
        self._weather = Weather(cluster, self.watch, figures, Random(seed), self._user.possible)
        self._forgotten = set[str]()
        """Workloads that the last answer did not show as they are wanted."""

    async def run(self) -> list[str]:
        """All findings."""
        await found(self._cluster, preset=self._figures.preset)
        self.watch.say("the cluster is up")
        try:
            async with meanwhile(self.watch.look_on(), *(machine.keep_up() for machine in self._cluster.machines)):
                await self._user.want([f"w{number:02}" for number in range(self._figures.workloads)])
                if await self._is_at_rest("after the burst"):
                    self.report.begin = held_by(self._cluster.machines)
                    await self._rage()
                    self.report.end = held_by(self._cluster.machines)
        finally:
            self._judge()
            self.watch.say("\n  ".join(["report:", *self.report.lines()]))
        return self.watch.findings

    async def _rage(self) -> None:
        """Ends early when the cluster does not come to rest: what follows would be judged by what it has not done yet."""
        end_s, in_order = self.watch.now_s() + self._figures.lasts_s, True
        while in_order and self.watch.now_s() < end_s:
            await asyncio.gather(self._weather.rage(), self._user.go_on(self._weather))
            self.report.storms += 1
            self.report.faults = self._weather.struck
            self.watch.say(f"storm {self.report.storms} is over")
            in_order = await self._is_at_rest("after the storm")
            if in_order:
                await self._ask_everybody()
                in_order = await self._takes_new()

    async def _takes_new(self) -> bool:
        """After a storm new workloads are stored, run on time, and are gone once they are deleted."""
        names = [f"new{self.report.storms}-{number:02}" for number in range(self._figures.new_workloads)]
        await self._user.want(names)
        began_s, began_at_s = self.watch.now_s(), time.time()
        if not await self._is_at_rest("with new workloads"):
            return False
        took_s, each_s = self.watch.now_s() - REST_HOLD_S - began_s, evaluation_s(self._logs(), began_at_s)
        if took_s > self._figures.take_s(each_s):
            self.watch.wrong(f"{len(names)} new workloads took {took_s:.0f} s to run, though evaluations took {each_s:.1f} s")
        self.report.taken += len(names)
        self.report.taken_s.append(took_s)
        for machine in self._cluster.machines:
            await self._knows_what_is_wanted(machine)
        await self._user.want_no_more(names)
        if not await self._is_at_rest("without them"):
            return False
        self._user.forget(names)
        return True

    async def _is_at_rest(self, when: str) -> bool:
        """Waits until exactly what is wanted runs, and goes on running."""
        began_s = right_since_s = self.watch.now_s()
        while True:
            wrong, now_s = differences(self._user.possible, self.watch.looks[-1]), self.watch.now_s()
            if wrong:
                right_since_s = now_s
            elif now_s - right_since_s >= REST_HOLD_S:
                self.watch.say(f"at rest {when}, {right_since_s - began_s:.0f} s")
                return True
            if now_s - began_s > self._figures.rest_s:
                self.watch.say("\n  ".join(["still different:", *wrong]))
                self.watch.wrong(
                    f"not at rest {when}, {self._figures.rest_s:.0f} s: {'; '.join(wrong[:5])} ({len(wrong)} in all)"
                )
                self.report.lost |= unlike(self._user.possible, self.watch.looks[-1]).keys()
                return False
            await asyncio.sleep(LOOK_S)

    # what Veil says at rest

    async def _ask_everybody(self) -> None:
        """Every node knows what is wanted, and soon shows what runs; `wait` and `rollout status` agree."""
        for machine in self._cluster.machines:
            await self._knows_what_is_wanted(machine)
            await self._agrees(machine, "instances", self._shows_what_runs)
        names = [f"workload/{name}" for name, forms in sorted(self._user.possible.items()) if forms != (None,)]
        machine = self._cluster.machines[0]
        for command in (("wait", "--for=condition=Available"), ("rollout", "status")):
            answer = await machine.veil(*command, *names, "--timeout", f"{WAIT_S}s", timeout_s=2 * WAIT_S)
            if answer.code != 0:
                self.watch.wrong(f"{machine.name}: {' '.join(command)} ends with {answer}, though everything runs")

    async def _knows_what_is_wanted(self, machine: Machine) -> None:
        if not await self._agrees(machine, "workloads", self._shows_what_is_wanted):
            self.report.lost |= self._forgotten

    async def _agrees(self, machine: Machine, kind: str, differs: Callable[[str], str]) -> bool:
        deadline_s = self.watch.now_s() + self._figures.stale_s
        while True:
            answer = await machine.veil("get", kind, "-o", "json")
            wrong = differs(answer.out) if answer.code == 0 else str(answer)
            if not wrong:
                return True
            if self.watch.now_s() > deadline_s:
                self.watch.wrong(f"{machine.name}: get {kind} at rest: {wrong}")
                return False
            await asyncio.sleep(1.0)

    def _shows_what_is_wanted(self, answer: str) -> str:
        """Of several possible wishes the one that the first node shows is that of all."""
        if unfetched := without_template(answer):
            self._forgotten = set(unfetched)
            return f"the templates of {unfetched} are missing"
        shown = forms_in(answer)
        lost = {name: shown.get(name) for name, forms in self._user.possible.items() if shown.get(name) not in forms}
        self._forgotten = set(lost)
        if lost:
            return f"desired state is lost: {lost}, wanted was {[self._user.possible[name] for name in lost]}"
        self._user.possible |= {name: (shown.get(name),) for name in self._user.possible}
        return ""

    def _shows_what_runs(self, answer: str) -> str:
        shown, runs = {*running_in(answer)}, {replica.instance for replica in self.watch.running()}
        return f"says Running of {sorted(shown - runs)}, and not of {sorted(runs - shown)}" if shown != runs else ""

    # what ran

    def _judge(self) -> None:
        figures, ran = self._figures, stints(self.watch.looks)
        found = self.report.twins = twins(ran)
        for twin in found:
            self.watch.say(f"twin: {twin}")
        for finding in unfenced(found, figures.fence_s):
            self.watch.wrong(finding)
        for finding in taken_back(found, ran, self.watch.disturbances, figures.lease_s + figures.settle_s):
            self.watch.wrong(finding)
        logs = read_logs(self._logs())
        self.watch.say(f"{logs.evaluated} evaluations, {logs.in_vain} in vain")
        for finding in logs.findings():
            self.watch.wrong(finding)

    def _logs(self) -> list[Path]:
        return [machine.log_file for machine in self._cluster.machines]
