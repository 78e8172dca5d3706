"""What people do meanwhile: they want workloads, change their minds, and ask how it goes. Their wishes are the model."""

import asyncio
import json
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from random import Random

from tests.storms.figures import GRACE_S, Figures
from tests.storms.judge import Form, never_done, not_running
from tests.storms.kernel import VERSION
from tests.storms.machine import Answer, Machine
from tests.storms.watch import LOOK_S, Watch
from tests.storms.weather import Weather

CHANGE_TIMEOUT_S = 90.0
BURST_TIMEOUT_S = 300.0
ROLLOUT_S = 25
PAUSES_S = (1.0, 4.0)
START_S = 3.0
"""What is said to run is seen to run within this time: looks are apart, and what was started a moment ago is runc yet."""


_STRATEGIES = ({"type": "RollingUpdate"}, {"type": "RollingUpdate", "maxSurge": 0, "maxUnavailable": 1}, {"type": "Recreate"})
_PROGRAM = "trap 'kill $! 2>/dev/null; exit 0' TERM; while true; do sleep 600 & wait $!; done"


class User:
    """Asks any node. A change that is answered with an error may have been made or not: both are possible then."""

    def __init__(self, machines: Sequence[Machine], watch: Watch, figures: Figures, random: Random) -> None:
        self.possible: dict[str, tuple[Form | None, ...]] = defaultdict(lambda: (None,))
        self._machines = machines
        self._watch = watch
        self._random = random
        self._replicas_max = figures.replicas_max
        self._stale_s = figures.stale_s
        self._settle_s = figures.settle_s
        self._versions = 0
        self._files = 0

    async def want(self, names: Sequence[str]) -> None:
        """All of them at once, in one `veil apply`. Nothing excuses an error: this is for calm weather."""
        forms = {name: self._new_form() for name in names}
        answer = await self._apply(self._somebody(), forms, BURST_TIMEOUT_S)
        self._watch.say(
            f"user: {len(forms)} workloads at once, {sum(form.replicas for form in forms.values())} replicas: {answer}"
        )
        for name, form in forms.items():
            self.possible[name] = (form,) if answer.code == 0 else (None, form)
        if answer.code != 0:
            self._watch.wrong(f"{len(forms)} workloads were not taken in calm weather: {answer}")

    async def go_on(self, weather: Weather) -> None:
        """Changes and questions in turn, until the storm is over."""
        while not weather.over.is_set():
            await self._change()
            await weather.pause(self._random.uniform(*PAUSES_S))
            await self._ask_what_runs(self._somebody())
            await weather.pause(self._random.uniform(*PAUSES_S))

    async def want_no_more(self, names: Sequence[str]) -> None:
        """All of them are deleted at once, in calm weather."""
        answer = await self._somebody().veil("delete", *(f"workload/{name}" for name in names), timeout_s=BURST_TIMEOUT_S)
        self._watch.say(f"user: {len(names)} workloads deleted at once: {answer}")
        for name in names:
            self.possible[name] = (None,) if answer.code == 0 else (*self.possible[name], None)
        if answer.code != 0:
            self._watch.wrong(f"{len(names)} workloads were not deleted in calm weather: {answer}")

    def forget(self, names: Sequence[str]) -> None:
        """They are gone, and nobody makes them again."""
        for name in names:
            del self.possible[name]

    # changes

    async def _change(self) -> None:
        name, machine = self._random.choice(sorted(self.possible)), self._somebody()
        verb, form = self._wish(self.possible[name][-1])
        self.possible[name] += (form,)
        if form is None:
            answer = await machine.veil("delete", f"workload/{name}", timeout_s=CHANGE_TIMEOUT_S)
        else:
            answer = await self._apply(machine, {name: form}, CHANGE_TIMEOUT_S)
        if answer.code == 0:
            self.possible[name] = (form,)
        self._watch.say(f"user: {verb} {name} {form or ''} through {machine.name}: {answer}")
        if answer.code == 0 and form is not None and self._random.random() < 0.3:
            await self._follow(machine, name, form)

    def _wish(self, now: Form | None) -> tuple[str, Form | None]:
        if now is None:
            return "create", self._new_form()
        verb = self._random.choices(("scale", "roll", "delete"), (4, 4, 1))[0]
        if verb == "scale":
            return verb, Form(now.replicas % self._replicas_max + 1, now.version)
        return verb, None if verb == "delete" else Form(now.replicas, self._new_version())

    def _new_form(self) -> Form:
        return Form(self._random.randint(1, self._replicas_max), self._new_version())

    def _new_version(self) -> int:
        self._versions += 1
        return self._versions

    def _somebody(self) -> Machine:
        well = [machine for machine in self._machines if self._watch.undisturbed(machine.name)]
        return self._random.choice(well or list(self._machines))

    async def _apply(self, machine: Machine, forms: Mapping[str, Form], timeout_s: float) -> Answer:
        self._files += 1
        file = Path(machine.directory.parent, f"wanted-{self._files}.yaml")
        file.write_text("\n---\n".join(json.dumps(_manifest(name, form)) for name, form in forms.items()))
        return await machine.veil("apply", "-f", str(file), timeout_s=timeout_s)

    # questions

    async def _follow(self, machine: Machine, name: str, form: Form) -> None:
        """A rollout that is called done has had each replica running a moment ago.

        The node that took the change is asked: others may hear of it later.
        """
        answer = await machine.veil("rollout", "status", f"workload/{name}", "--timeout", f"{ROLLOUT_S}s")
        if answer.code != 0:
            return
        since_s = self._watch.now_s() - self._stale_s
        if missing := await self._unseen(lambda: never_done(name, form, self._watch.looks, since_s)):
            self._watch.wrong(f"{machine.name}: rollout status says that {name} is done, but of {form} {missing} do not run")

    async def _ask_what_runs(self, machine: Machine) -> None:
        """A node that was left alone for a moment says Running of nothing that has ended."""
        since_s, settled = self._watch.now_s() - self._stale_s, self._watch.undisturbed(machine.name, self._settle_s)
        answer = await machine.veil("get", "instances", "-o", "json")
        if answer.code != 0 or not settled or not self._watch.undisturbed(machine.name):
            return
        said = running_in(answer.out)
        if ended := await self._unseen(lambda: not_running(said, self._watch.looks, since_s)):
            self._watch.wrong(f"{machine.name}: get instances says Running of what ended over {self._stale_s:.0f} s ago: {ended}")

    async def _unseen[T](self, missing: Callable[[], T]) -> T:
        """What is still missing after the looks of START_S."""
        until_s = self._watch.now_s() + START_S
        while (found := missing()) and self._watch.now_s() < until_s:
            await asyncio.sleep(LOOK_S)
        return found


def running_in(instances: str) -> list[str]:
    """What `veil get instances -o json` says to run."""
    items = json.loads(instances)["items"]
    return [item["metadata"]["name"] for item in items if item.get("status", {}).get("phase") == "Running"]


def without_template(workloads: str) -> list[str]:
    """Returns the workloads whose template the node has yet to fetch."""
    return [item["metadata"]["name"] for item in json.loads(workloads)["items"] if "template" not in item["spec"]]


def forms_in(workloads: str) -> dict[str, Form]:
    """What `veil get workloads -o json` says is wanted."""
    found = {}
    for item in json.loads(workloads)["items"]:
        variables = item["spec"]["template"]["containers"][0].get("env", [])
        version = next(int(one["value"]) for one in variables if one["name"] == VERSION)
        found[item["metadata"]["name"]] = Form(item["spec"]["replicas"], version)
    return found


def _manifest(name: str, form: Form) -> dict[str, object]:
    """By its name it has one of three strategies and one of two policies.

    All workloads fit on half of the machines: one whose disk was full takes nothing for five minutes.
    """
    kind = sum(map(ord, name))
    container = {
        "name": "main",
        "image": "veil.dev/busybox:1",
        "command": ["/bin/sh", "-c", _PROGRAM],
        "env": [{"name": VERSION, "value": str(form.version)}],
        "resources": {"requests": {"cpu": "1m", "memory": "16Mi"}},
    }
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Workload",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "replicas": form.replicas,
            "strategy": _STRATEGIES[kind % len(_STRATEGIES)],
            "placement": {"policy": ("Spread", "BinPack")[kind % 2]},
            "template": {"terminationGracePeriodSeconds": GRACE_S, "containers": [container]},
        },
    }
