"""Founds a cluster by the manual, and plays chapters on it under a steady load."""

import asyncio
import itertools
import shutil
import time
import traceback
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from tests.organisations.founders import Founders
from tests.organisations.organisations import Organisations
from tests.storms.cluster import machines
from tests.storms.meanwhile import meanwhile
from tests.waiting import until
from tests.year.load import Load, Tally
from tests.year.sites import Site
from veil.errors import VeilError

ORGANISATIONS = ("clinic", "lab", "city")
REPLICAS = 2
PATIENCE_S = 300.0
HEALED_S = 60.0
"""The promise: by then lost replicas run elsewhere, and the other organisations write again."""

HEADING = "chapter         seconds  writes  failed  lost  longest pause  requests  failed  replicas moved"


@dataclass(frozen=True)
class Chapter:
    """Describes one event. If it ``is_planned``, no write and no request may fail. Otherwise one request of each client may."""

    play: Callable[[Year], Awaitable[None]]
    is_planned: bool = False


class Year:
    """Holds the cluster. ``programs`` is the folder with this checkout's `veil`, and ``sites`` are the present machines."""

    def __init__(self, founders: Founders, programs: Path) -> None:
        self.founders = founders
        self.programs = programs
        self.sites: list[Site] = []
        self.load = Load(self.sites)
        self.rows = [HEADING]
        self.misses: list[str] = []
        self._unused = iter(founders.organisations.operators)
        self._days = itertools.count(1)

    def say(self, text: str) -> None:
        print(time.strftime("%X"), text, flush=True)

    async def new_site(self, organisation: str, programs: Path | None = None) -> Site:
        site = Site(self.founders, next(self._unused), organisation)
        await site.set_up(programs or self.programs)
        return site

    async def found(self, programs: Path) -> None:
        """Founds with the release in ``programs``, and accepts what `veil join` proposes."""
        self.sites += [await self.new_site(name, programs) for name in ORGANISATIONS]
        founders, operators = self.founders, [site.operator for site in self.sites]
        await founders.found(has_tunnel=False)
        for number, name in enumerate(ORGANISATIONS[1:], start=1):
            joining = founders.joins(operators[number], await founders.invites(operators[0], name))
            await founders.admit(joining, name, *operators[:number])
            await joining.ends()

    async def add_machine(self, first: Site, name: str) -> Site:
        """Lets a further machine of the organisation of ``first`` join."""
        site, founders = await self.new_site(first.organisation), self.founders
        joining = founders.joins(site.operator, await founders.invites(first.operator, name, "Add a"))
        await founders.admit(joining, name, first.operator)
        await joining.ends()
        self.sites.append(site)
        return site

    async def open_shops(self) -> None:
        await self.until_ready(*self.sites)
        for site in self.sites:
            await site.run(f"sed s/ORGANISATION/{site.organisation}/ {Path(__file__).with_name('shop.yaml')} | veil apply -f -")
        await self.recover()

    @asynccontextmanager
    async def under_load(self) -> AsyncIterator[None]:
        async with meanwhile(self.load.watch_clients(), *map(self.load.write, ORGANISATIONS)):
            yield

    async def play(self, name: str, chapter: Chapter) -> None:
        """Adds the chapter's row and misses. Also after a failure, it brings all machines back."""
        self.say(f"--- {name}")
        tally, began_s, misses = Tally(), time.monotonic(), []
        self.load.tally = tally
        for step in (chapter.play, Year.recover, Year.compare):
            try:
                await step(self)
            except Exception as error:  # noqa: BLE001 - it is a miss, and the next chapter is still played
                traceback.print_exc(limit=-4)
                misses.append(f"{type(error).__name__}: {error}")
        misses += _misses(tally, is_planned=chapter.is_planned)
        moved = "-" if tally.moved_s is None else f"{tally.moved_s:.0f} s"
        self.rows.append(
            f"{name:15} {time.monotonic() - began_s:7.0f} {tally.writes:7} {tally.writes_failed:7} {len(tally.lost):5} "
            f"{tally.pause_s:12.0f} s {tally.requests:9} {tally.requests_failed:7} {moved:>15}{'  MISSED' if misses else ''}"
        )
        self.misses += [f"{name}: {miss}" for miss in misses]
        print(HEADING, self.rows[-1], *misses, sep="\n", flush=True)

    async def until(self, what: str, check: Callable[[], object], within_s: float = PATIENCE_S, every_s: float = 5.0) -> None:
        await until(check, within_s, what=what, every_s=every_s, despite=(AssertionError, VeilError), state=self.running)
        self.say(what)

    async def until_ready(self, *sites: Site, within_s: float = PATIENCE_S) -> None:
        for site in sites:
            probe = "curl -sS --fail-with-body --unix-socket $VEIL_DIR/api.sock http://node/readyz; echo ready"
            await self.until(f"{site.organisation} is ready", partial(site.run, probe), within_s, every_s=2)

    def running(self) -> Counter[str]:
        return Counter(role for site in self.sites if site.is_serving for role, _ in site.containers().values())

    def _has_all(self, counted: Counter[str], *workloads: str) -> bool:
        return all(counted[f"{site.organisation}/{workload}"] == REPLICAS for site in self.sites for workload in workloads)

    async def heal(self, lost_s: float | None = None) -> None:
        """Waits until exactly the wanted replicas run and serve. ``lost_s``: when a machine was lost."""
        await self.until("all replicas run", lambda: self._has_all(self.running(), "web", "client"), every_s=1)
        if lost_s is not None:
            self.load.tally.moved_s = time.monotonic() - lost_s
        await self.until("all clients get answers", lambda: self._has_all(self.load.answered(), "client"), every_s=1)

    async def recover(self) -> None:
        """Switches all machines on, and waits until the cluster is whole."""

        async def all_validate() -> bool:
            chain = (await self.sites[0].status())["chain"]
            assert chain, "the chain's service does not answer"
            signing = {validator["name"] for validator in chain["validators"] if validator["signs"]}
            return not chain["stopped"] and signing == {site.organisation for site in self.sites}

        away = [site for site in self.sites if not site.is_serving]
        await asyncio.gather(*(site.switch_on() for site in away))
        await self.until_ready(*away)
        await self.until("all organisations validate", all_validate)
        self.load.answered()
        for site in away:
            site.is_serving = True
        await self.heal()

    async def compare(self) -> None:
        until_s = time.monotonic() + HEALED_S
        while (differences := await self.load.differences()) and time.monotonic() < until_s:
            self.say(f"{len(differences)} differences, such as: {differences[0]}")
        self.load.tally.lost += differences

    async def work(self, *sites: Site) -> str:
        """Has each site apply, scale, roll out, sync from Git, run a task and a CronJob, and delete. Returns the day's name."""
        day = f"day-{next(self._days)}"
        script = f"DAY={day} bash -eu -o pipefail {Path(__file__).with_name('work.sh')}"
        for site, output in zip(sites, await asyncio.gather(*(site.run(script, 900) for site in sites)), strict=True):
            self.say(f"{site.organisation}: {', '.join(line for line in output.splitlines() if ' after ' in line)}")
        return day


@contextmanager
def bare_machines(names: str, programs: Path, logs: Path) -> Iterator[Year]:
    """Makes a machine for each letter of ``names``, of which the last has a tiny disk. Their logs are kept in ``logs``."""
    with machines(names) as cluster, closing(Founders(Organisations(cluster, programs))) as founders:
        try:
            yield Year(founders, programs)
        finally:
            logs.mkdir(parents=True, exist_ok=True)
            for log in cluster.directory.glob("*/node/*.log"):
                shutil.copy(log, logs / f"{log.parents[1].name}-{log.name}")


def _misses(tally: Tally, *, is_planned: bool) -> list[str]:
    limits = {
        f"writes were lost: {tally.lost[:5]}": not tally.lost,
        "there was no load": tally.writes and tally.requests,
        "writes failed": not (is_planned and tally.writes_failed),
        "writes paused for too long": tally.pause_s <= HEALED_S,
        "requests failed": tally.requests_failed <= (0 if is_planned else REPLICAS * len(ORGANISATIONS)),
        "replicas moved too late": (tally.moved_s or 0) <= HEALED_S,
    }
    return [miss for miss, is_kept in limits.items() if not is_kept]
