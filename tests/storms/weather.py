"""Which fault comes when and where: drawn from a seed, several at a time, and all of them undone at the end of each storm."""

import asyncio
import contextlib
from collections import Counter
from random import Random

from tests.storms.cluster import Cluster
from tests.storms.faults import CHAIN, FAULTS, Fault, Scene
from tests.storms.figures import Figures
from tests.storms.judge import Possible
from tests.storms.machine import Machine
from tests.storms.watch import Watch
from veil.errors import VeilError


class Weather:
    """Every fault comes once before any comes again. One has to wait where its machine has another, or too many are silent."""

    def __init__(self, cluster: Cluster, watch: Watch, figures: Figures, random: Random, possible: Possible) -> None:
        self.over = asyncio.Event()
        """Set between two storms."""
        self.struck = Counter[str]()
        """How often each fault came, by its name."""
        self._cluster = cluster
        self._watch = watch
        self._figures = figures
        self._random = random
        self._possible = possible
        self._bag: list[Fault] = []
        self._busy: set[str] = set()
        self._silent = 0

    async def pause(self, seconds: float) -> None:
        """Shorter when the storm is over."""
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self.over.wait(), seconds)

    async def rage(self) -> None:
        """One storm. Returns when its last fault is undone."""
        self.over.clear()
        end_s = self._watch.now_s() + self._figures.storm_s
        async with asyncio.TaskGroup() as going:
            first = [self._strike(going, fault) for fault in FAULTS if fault.name in self._figures.first]
            while self._watch.now_s() < end_s or not all(task is None or task.done() for task in first):
                self._bag = self._bag or self._random.sample(FAULTS, len(FAULTS))
                for fault in self._bag:
                    if self._strike(going, fault) is not None:
                        self._bag.remove(fault)
                        break
                await self.pause(self._random.uniform(0.3, 1.7) * self._figures.gap_s)
            self.over.set()

    def _strike(self, going: asyncio.TaskGroup, fault: Fault) -> asyncio.Task[None] | None:
        """None if it has to wait."""
        machines = self._random.sample(self._cluster.machines, len(self._cluster.machines))
        places = {"any": [machine.name for machine in machines], "small": [self._cluster.small.name], CHAIN: [CHAIN]}[fault.at]
        place = next((place for place in places if place not in self._busy), None)
        if place is None or (fault.silences and self._silent >= self._figures.silent_at_once):
            return None
        self._busy.add(place)
        self._silent += fault.silences
        machine = next((machine for machine in machines if machine.name == place), machines[0])
        return going.create_task(self._last(fault, place, machine, Random(self._random.random())))

    async def _last(self, fault: Fault, place: str, machine: Machine, random: Random) -> None:
        scene = Scene(self._cluster, machine, self._watch, random, self._figures, self._possible, self.pause)
        self._watch.say(f"fault: {fault.name} at {place}")
        self.struck[fault.name] += 1
        with self._watch.disturbing(machine.name) if fault.silences else contextlib.nullcontext():
            try:
                said = await fault.act(scene)
            except VeilError as error:
                said = f"could not be: {error.message}"
            if place != CHAIN:
                await machine.until_up()
        self._watch.say(f"undone: {fault.name} at {place}: {said}")
        self._busy.discard(place)
        self._silent -= fault.silences
