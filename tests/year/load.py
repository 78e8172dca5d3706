"""The steady writer and the steady clients, and their account of one chapter."""

import asyncio
import itertools
import time
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from tests.e2e.cluster.aliases import name_on_chain
from tests.year.sites import Site
from veil.client.kinds import CORE_CONFIGMAPS
from veil.errors import DeadlineExceeded, NotFound, Unanswered, VeilError
from veil.model.wire.objects import object_id

WRITE_S = 4.0
RECENT = 5
"""A writer deletes a ConfigMap when it has this many later ones. Every fifth stays."""


@dataclass
class Tally:
    """Counts what serving machines did in one chapter. ``lost`` covers all machines."""

    writes: int = 0
    writes_failed: int = 0
    pause_s: float = 0.0
    """The longest time for which a writer tried in vain."""
    lost: list[str] = field(default_factory=list)
    requests: int = 0
    requests_failed: int = 0
    moved_s: float | None = None


class Load:
    """Writes at each organisation, also through a machine that is in trouble, and reads what the clients have noted."""

    def __init__(self, sites: Sequence[Site]) -> None:
        self.tally = Tally()
        self._sites = sites
        self._on_chain: dict[tuple[str, str], str] = {}
        self._expected: dict[tuple[str, str], bool] = {}
        """Whether each ConfigMap has to exist, by namespace and name. One with an unknown outcome is left out."""
        self._trying_since_s: dict[str, float] = {}
        self._numbers: dict[str, Iterator[int]] = defaultdict(itertools.count)
        self._read: dict[int, int] = {}

    async def write(self, organisation: str) -> None:
        for number in self._numbers[organisation]:
            await self._change(organisation, f"note-{number}", exists=True)
            if number % RECENT and self._expected.get((organisation, old := f"note-{number - RECENT}")):
                await self._change(organisation, old, exists=False)

    async def _change(self, organisation: str, name: str, *, exists: bool) -> None:
        await asyncio.sleep(WRITE_S)
        own = [site for site in self._sites if site.organisation == organisation]
        if not own:
            return
        site, key = max(own, key=lambda site: site.is_serving), (organisation, name)
        was_serving, since_s = site.is_serving, self._trying_since_s.pop(organisation, time.monotonic())
        self._expected.pop(key, None)
        failure = await _send(site, name, exists=exists)
        if isinstance(failure, NotFound) and not exists:
            self.tally.lost.append(f"{organisation}/{name} was gone before its deletion")
        elif not isinstance(failure, DeadlineExceeded | Unanswered):
            self._expected[key] = exists if failure is None else not exists
        if was_serving and site.is_serving:
            self.tally.writes += 1
            self.tally.pause_s = max(self.tally.pause_s, time.monotonic() - since_s)
            if failure is not None:
                print(f"{time.strftime('%X')} {organisation}: {failure.reason}: {failure.message}", flush=True)
                self.tally.writes_failed += 1
                self._trying_since_s[organisation] = since_s

    async def differences(self) -> list[str]:
        """Returns where a node or the chain differs from what the writers were told: lost, returned, or failed and yet done."""
        differences, organisations = [], {site.organisation: site for site in reversed(self._sites)}
        before = dict(self._expected)
        for namespace, name in before.keys() - self._on_chain.keys():
            if namespace in organisations:
                self._on_chain[namespace, name] = name_on_chain(organisations[namespace].directory, "ConfigMap", namespace, name)
        await asyncio.sleep(WRITE_S)
        for site in self._sites:
            async with site.api() as api:
                items = (await api.list(CORE_CONFIGMAPS))["items"]
            shown = {(item["metadata"]["namespace"], item["metadata"]["name"]): item.get("data") for item in items}
            for (namespace, name), exists in before.items() & self._expected.items():
                is_garbled = exists and namespace == site.organisation and shown.get((namespace, name)) != {"text": name}
                called = name if namespace == site.organisation else self._on_chain.get((namespace, name))
                if namespace in organisations and (is_garbled or ((namespace, called) in shown) != exists):
                    differences.append(f"{namespace}/{name} is {'missing' if exists else 'there'} at {site.organisation}")
        anchored = await self._sites[0].anchored("ConfigMap")
        for (namespace, name), exists in before.items() & self._expected.items():
            if (called := self._on_chain.get((namespace, name))) and (object_id(namespace, called) in anchored) != exists:
                differences.append(f"{namespace}/{name} is {'missing' if exists else 'there'} on the chain")
        return differences

    async def watch_clients(self) -> None:
        while True:
            self.answered()
            await asyncio.sleep(2)

    def answered(self) -> Counter[str]:
        """Counts the new requests of each client from its first answer on. Returns the clients whose last one succeeded."""
        answered = Counter[str]()
        for site in self._sites:
            for pid, (role, root) in site.containers().items():
                with suppress(OSError):
                    results = (root / "tmp/results").read_text().lstrip("-")
                    news, self._read[pid] = results[self._read.get(pid, 0) :], len(results)
                    if site.is_serving and any(role.startswith(f"{member.organisation}/") for member in self._sites):
                        self.tally.requests += len(news)
                        self.tally.requests_failed += news.count("-")
                        answered[role] += results.endswith("+")
                        if "-" in news:
                            print(f"{time.strftime('%X')} {role} at {site.organisation}: a request failed", flush=True)
        return answered


async def _send(site: Site, name: str, *, exists: bool) -> VeilError | None:
    note = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"text": name}}
    try:
        async with site.api() as api:
            if exists:
                await api.create(CORE_CONFIGMAPS, note, site.organisation)
            else:
                await api.delete(CORE_CONFIGMAPS, name, site.organisation)
    except VeilError as error:
        return error
    return None
