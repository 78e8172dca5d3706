"""GitSource → objects: follows repositories, so that what the newest commit describes is what runs.

What a sync does is in :mod:`veil.gitops.sync`; here is when: at once for a source that is new or was changed, then at its
interval, later after failures. Each source is followed by itself, so that a slow server holds up no other. A sync can be cut off
anywhere, by a change of its source as well as by the end of the process: the next one finds what is left to do.

Against any Kubernetes API that has Veil's kinds, with the kubeconfig that ``KUBECONFIG`` names:

    kopf run --standalone --all-namespaces controllers/gitsource.py

Repositories of this machine (file://) are read below the folders that ``VEIL_GIT_PATHS`` names, others from the servers that
``VEIL_GIT_HOSTS`` allows.
"""

import asyncio
import logging
import os
import random
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import kopf

from veil.client import kubeconfig
from veil.client.api import ApiClient
from veil.client.kinds import GITSOURCES, GROUP, VERSION, Obj
from veil.errors import InvalidInput
from veil.gitops.cluster import Cluster, SyncApi, owned_by
from veil.gitops.deletion import SourceDeletion
from veil.gitops.sync import Syncer
from veil.gitops.unforeseen import foreseen
from veil.manifest.values.duration import parse_duration
from veil.manifest.withheld import withheld_from
from veil.setting_values import hosts, paths
from veil.types import rfc3339

log = logging.getLogger(__name__)

INTERVAL_DEFAULT_S = 60.0
EARLIER_MAX = 0.1
"""The part of an interval by which a sync may come earlier, so that many sources do not ask one server at once."""

RETRY_FIRST_S = 2.0
RETRY_MAX_S = 300.0
"""After failures that may be over soon; with a longer interval that is the longest."""


class GitSourceName(NamedTuple):
    """A GitSource by name."""

    namespace: str
    name: str


class Followed(NamedTuple):
    """``facts``: what of the source makes it another one to follow."""

    facts: object
    task: asyncio.Task[None]


class Turn(NamedTuple):
    """What decides when a source is looked at next."""

    interval_s: float
    retry_soon: bool


class Followers:
    """One task for each source that is not suspended. ``sources`` is the API's door for those that this node acts for."""

    def __init__(
        self, sources: SyncApi, syncer: Syncer[Any], ending: SourceDeletion, *, chance: Callable[[], float] = random.random
    ) -> None:
        self._sources = sources
        self._syncer = syncer
        self._ending = ending
        self._chance = chance
        self._followed: dict[GitSourceName, Followed] = {}

    def seen(self, source: Obj) -> None:
        """The source is there, maybe changed: what is under way for another spec ends."""
        key, metadata = _key_of(source), source["metadata"]
        facts = (metadata.get("uid"), metadata.get("deletionTimestamp"), source.get("spec"))
        known = self._followed.get(key)
        if known is not None and known.facts == facts and not known.task.done():
            return
        ended = self._end(key)
        if _is_at_rest(source):
            return
        self._start(key, facts, ended)

    def gone(self, source: Obj) -> None:
        """There is nothing left of the source, or another node acts for it from now on."""
        self._end(_key_of(source))
        self._syncer.forget(source["metadata"]["uid"])

    async def close(self) -> None:
        """Whatever is under way is cut off."""
        tasks = [one.task for one in self._followed.values()]
        self._followed.clear()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _start(self, key: GitSourceName, facts: object, ended: asyncio.Task[None] | None) -> None:
        task = asyncio.create_task(self._follow(key, ended), name=f"follow {key.namespace}/{key.name}")
        self._followed[key] = Followed(facts, task)

    def _end(self, key: GitSourceName) -> asyncio.Task[None] | None:
        known = self._followed.pop(key, None)
        if known is None:
            return None
        known.task.cancel()
        return known.task

    async def _follow(self, key: GitSourceName, ended: asyncio.Task[None] | None) -> None:
        """Sync, wait, and so on, until the source is not this node's any more."""
        if ended is not None:
            await asyncio.wait([ended])
        failures = 0
        while (turn := await self._turn(key)) is not None:
            failures = failures + 1 if turn.retry_soon else 0
            await asyncio.sleep(self._pause_s(turn.interval_s, failures))

    async def _turn(self, key: GitSourceName) -> Turn | None:
        """Sync the source once, or end it when it is being deleted; None when nothing is left to do for it here."""
        interval_s = INTERVAL_DEFAULT_S
        try:
            source = await self._sources.find(GITSOURCES, key.name, key.namespace)
            if source is None or _is_at_rest(source):
                return None
            interval_s = _interval_s(source)
            if source["metadata"].get("deletionTimestamp"):
                return None if await self._ending.finish(source) else Turn(interval_s, retry_soon=True)
            await self._ending.prepare(source)
            outcome = await self._syncer.sync(source)
            return Turn(interval_s, outcome.retry_soon)
        except Exception as error:  # noqa: BLE001 - told and logged; the source is followed on
            known = foreseen(error)
            log.warning("GitSource %s/%s: %s: %s", key.namespace, key.name, known.reason, known.message)
        return Turn(interval_s, retry_soon=True)

    def _pause_s(self, interval_s: float, failures: int) -> float:
        pause_s = interval_s
        if failures:
            pause_s = min(RETRY_FIRST_S * 2 ** min(failures - 1, 16), max(interval_s, RETRY_MAX_S))
        return pause_s * (1 - EARLIER_MAX * self._chance())


def _key_of(source: Obj) -> GitSourceName:
    return GitSourceName(source["metadata"]["namespace"], source["metadata"]["name"])


def _is_at_rest(source: Obj) -> bool:
    """Whether nothing is to be done for it: also as long as this node has not got the keys to read it."""
    suspended = (source.get("spec") or {}).get("suspend") and not source["metadata"].get("deletionTimestamp")
    return bool(suspended or "spec" in withheld_from(source))


def _interval_s(source: Obj) -> float:
    """Of a source whose interval cannot be read the status says so; it is looked at again all the same."""
    try:
        return parse_duration((source.get("spec") or {}).get("interval", "1m"))
    except InvalidInput:
        return INTERVAL_DEFAULT_S


def _now() -> str:
    return rfc3339(time.time())


def _own_client() -> ApiClient:
    """Without ``connection.py``: by the kubeconfig that kopf reads as well."""
    path = os.environ.get("KUBECONFIG")
    return ApiClient(kubeconfig.load(Path(path) if path else None))


def _followers(memo: kopf.Memo) -> Followers:
    """Made with the first source: what reads repositories takes memory, and many nodes have no source.

    ``memo.client``, ``memo.everybody`` and ``memo.folder`` come from ``connection.py`` where a node has started the controllers.
    """
    if "git_followers" not in memo:
        from veil.gitops.fetch.repositories import Repositories

        sources = memo.get("client") or _own_client()
        everybody = memo.get("everybody") or sources
        folder = memo.get("folder") or Path(tempfile.gettempdir()) / f"veil-git-{os.getuid()}"
        local, servers = paths(os.environ.get("VEIL_GIT_PATHS", "")), hosts(os.environ.get("VEIL_GIT_HOSTS", ""))
        owns = owned_by(os.environ.get("VEIL_CONTROLLERS_OPERATOR", ""), everybody)
        memo.git_repositories = Repositories(folder, local=local, hosts=servers, owns=owns)
        syncer = Syncer(sources, Cluster(everybody), memo.git_repositories, _now)
        memo.git_followers = Followers(sources, syncer, SourceDeletion(sources, syncer, _now))
    followers: Followers = memo.git_followers
    return followers


@kopf.on.cleanup()
async def end(memo: kopf.Memo, **_: Any) -> None:
    if "git_followers" in memo:
        await memo.git_followers.close()
        await memo.git_repositories.close()


@kopf.on.event(GROUP, VERSION, GITSOURCES.plural)
async def source_event(event: kopf.RawEvent, memo: kopf.Memo, **_: Any) -> None:
    source: Any = event["object"]
    if event["type"] == "DELETED":
        _followers(memo).gone(source)
    else:
        _followers(memo).seen(source)
