"""Takes a walk's steps on a cluster, and compares what the programs find with the model."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, field
from subprocess import TimeoutExpired
from typing import Protocol

from tests.e2e.data.steps.model import App, Outcome, Step
from tests.e2e.data.steps.walks import Turn, Walk
from tests.slowness import SLOWDOWN
from veil.base.types import Obj
from veil.errors import VeilError

STEP_S = 60 * SLOWDOWN
"""How long a step may take to have its effect."""

POLL_S = 0.3


@dataclass(frozen=True, slots=True, kw_only=True)
class Sight:
    """Is what a cluster shows of one application."""

    claims: dict[str, bool]
    """All that exist, and whether each is terminating."""
    waiting: frozenset[str] = frozenset()
    """The claims with the condition DataHeld."""
    markers: dict[str, str] = field(default_factory=dict)
    """What each program with the expected word finds, by its claim."""
    unsettled: tuple[str, ...] = ()
    """What is still changing, such as a pod with another word."""


def sight_of(claims: Iterable[Obj], markers: dict[str, str], unsettled: Iterable[str] = ()) -> Sight:
    named = {one["metadata"]["name"]: one for one in claims}
    conditions = {name: [said["type"] for said in one["status"].get("conditions", ())] for name, one in named.items()}
    return Sight(
        claims={name: "deletionTimestamp" in one["metadata"] for name, one in named.items()},
        waiting=frozenset(name for name in named if "DataHeld" in conditions[name]),
        markers=markers,
        unsettled=tuple(unsettled),
    )


class Driver(Protocol):
    """Takes one application's steps on a cluster. Methods raise AssertionError if the cluster refuses."""

    holds_data: bool
    """False for Kubernetes."""

    async def take(self, step: Step) -> None: ...

    async def look(self, outcome: Outcome) -> Sight: ...

    async def answer(self, claim: str, *, takes_back: bool) -> None: ...

    async def write(self, claim: str, marker: str) -> bool:
        """False if the claim's program has ended meanwhile."""


async def play(
    seed: int, walks: Sequence[Walk], driver_of: Callable[[App], Driver], restart: Callable[[], Awaitable[None]] | None = None
) -> None:
    """Takes the walks side by side. Raises AssertionError with the seed, and the steps of each walk up to its failure."""
    players = [_Player(walk, driver_of(walk.app)) for walk in walks]
    for leg in range(len(walks[0].legs)):
        if leg and restart is not None:
            await restart()
        await asyncio.gather(*(one.take_leg(leg) for one in players if not one.failure))
    if failures := [one.failure for one in players if one.failure]:
        raise AssertionError("\n\n".join([f"SEED={seed}", *failures]))


class _Player:
    def __init__(self, walk: Walk, driver: Driver) -> None:
        self._walk, self._driver = walk, driver
        self._written: dict[str, str] = {}
        self.failure = ""

    async def take_leg(self, leg: int) -> None:
        for step, outcome in self._walk.legs[leg]:
            try:
                await self._driver.take(step)
                await self._settle(step, outcome)
            except (AssertionError, TimeoutError, TimeoutExpired, VeilError) as error:
                steps = map(_line, self._walk.turns[: step.number])
                self.failure = "\n".join([f"{self._walk.app.name}: {type(error).__name__}: {error}", *steps])
                return

    async def _settle(self, step: Step, outcome: Outcome) -> None:
        """Where Veil would take data back, Kubernetes starts empty. Its program then gets the marker, and the walk goes on."""
        driver, clock = self._driver, asyncio.get_running_loop().time
        unanswered = set(outcome.awaited if driver.holds_data else ())
        emptied = {} if driver.holds_data else dict.fromkeys(outcome.awaited, "")
        expected = Sight(claims=outcome.claims, markers=outcome.markers | emptied)
        end_s = clock() + STEP_S
        while (seen := await driver.look(outcome)) != expected or unanswered:
            for claim, marker in seen.markers.items():
                allowed = {self._written.get(claim), None if claim in unanswered else expected.markers.get(claim)}
                assert marker in allowed, f"the program on {claim} finds {marker or 'nothing'}"
            # A sync from Git reverts the label of a discard, if that comes before the pod has a node.
            for claim in sorted(seen.waiting & (unanswered if step.takes_back else outcome.awaited)):
                await driver.answer(claim, takes_back=step.takes_back)
                unanswered.discard(claim)
            assert clock() < end_s, f"the cluster stays at\n  {seen}, and not at\n  {expected}"
            await asyncio.sleep(POLL_S)
        writes = {claim: outcome.markers[claim] for claim in emptied} | outcome.writes
        for claim, marker in writes.items():
            while not await driver.write(claim, marker):
                assert clock() < end_s, f"no program writes into {claim}"
                await asyncio.sleep(POLL_S)
                await driver.look(outcome)
        self._written |= outcome.markers | writes


def _line(turn: Turn) -> str:
    step, outcome = turn
    answer = f", {'undelete' if step.takes_back else 'discard'} {' '.join(sorted(outcome.awaited))}" if outcome.awaited else ""
    return f"{step.number:4} {step.kind} {step.manifest or step.claim}{answer} -> {outcome.markers}"
