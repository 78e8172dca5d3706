"""The GitSource controller follows repositories, so that what the newest commit describes is what runs.

:mod:`veil.features.gitops.sync` does the syncing, and this module decides when: at once for a source that is new or was changed,
then at its interval, and with growing pauses after failures. Each source is followed by itself, so that a slow server holds up no
other. A sync can be cut off anywhere, by a change of its source as well as by the end of the process: the next one finds what is
left to do.

Against any Kubernetes API that has Veil's kinds, with the kubeconfig that ``KUBECONFIG`` names:

    kopf run --standalone --all-namespaces controllers/gitsource.py

Repositories of this machine (file://) are read below the folders that ``VEIL_GIT_PATHS`` names, others from the servers that
``VEIL_GIT_HOSTS`` allows.
"""

import logging
import os
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple

import kopf

from veil.base.concurrency.loops import Backoff, jittered
from veil.base.concurrency.work_queue import WorkQueue
from veil.base.settings.values import hosts, paths
from veil.base.types import Random, SystemRandom, metadata_of, rfc3339
from veil.client import kubeconfig
from veil.client.api import ApiClient
from veil.client.kinds import GITSOURCES, GROUP, VERSION, Obj
from veil.errors import InvalidInput
from veil.features.gitops.sync.cluster import Cluster, SyncApi, owned_by
from veil.features.gitops.sync.deletion import SourceDeletion
from veil.features.gitops.sync.syncer import Syncer
from veil.features.gitops.unforeseen import as_veil_error
from veil.model.kube_rules.duration import parse_duration
from veil.model.manifest.withheld import withheld_from

log = logging.getLogger(__name__)

INTERVAL_DEFAULT_S = 60.0
SPREAD = (0.9, 1.0)
"""A sync comes up to a tenth earlier and never later, so that many sources do not ask one server at once."""

RETRY_FIRST_S = 2.0
RETRY_MAX_S = 300.0
"""These pauses follow failures that may be over soon. An interval that is longer than RETRY_MAX_S takes its place."""


class GitSourceName(NamedTuple):
    """Names a GitSource."""

    namespace: str
    name: str


class Followed(NamedTuple):
    """Holds the state of one followed source. Following restarts when its ``facts`` change."""

    facts: object
    backoff: Backoff


class GitSourceController:
    """Syncs each source that is not suspended. ``sources`` shows the GitSources that this node acts for."""

    def __init__(self, sources: SyncApi, syncer: Syncer[Any], deletion: SourceDeletion, *, random: Random | None = None) -> None:
        self.queue = WorkQueue("GitSource", self._look, parallel=sys.maxsize)
        self._sources = sources
        self._syncer = syncer
        self._deletion = deletion
        self._random = random or SystemRandom()
        self._followed: dict[GitSourceName, Followed] = {}

    def on_changed(self, source: Obj) -> None:
        """Handles the event that a source exists, and may have changed. A sync that is under way for another spec is cancelled.

        Metadata counts too: it raises the generation, which the conditions have to follow.
        """
        key = _key_of(source)
        metadata = metadata_of(source)
        counted_fields = ("uid", "deletionTimestamp", "labels", "annotations", "finalizers", "ownerReferences")
        facts = (*(metadata.get(name) or None for name in counted_fields), source.get("spec"))
        if key in self._followed and self._followed[key].facts == facts:
            return
        self._end(key)
        if not _is_at_rest(source):
            backoff = Backoff(RETRY_FIRST_S, max(_interval_s(source), RETRY_MAX_S), spread=SPREAD, random=self._random)
            self._followed[key] = Followed(facts, backoff)
            self.queue.add(key)

    def on_gone(self, source: Obj) -> None:
        """Handles the event that nothing is left of a source, or that another node acts for it from now on."""
        self._end(_key_of(source))
        self._syncer.forget(source["metadata"]["uid"])

    def _end(self, key: GitSourceName) -> None:
        self._followed.pop(key, None)
        self.queue.cancel(key)

    async def _look(self, key: GitSourceName) -> float | None:
        """Returns when to look again. Errors are not left to the queue, whose log could show credentials."""
        followed = self._followed[key]
        pause_s = None
        try:
            pause_s = await self._sync(key, followed.backoff)
        except Exception as error:  # noqa: BLE001 - logged; the source is followed on
            failure = as_veil_error(error)
            log.warning("GitSource %s/%s: %s: %s", key.namespace, key.name, failure.reason, failure.message)
            pause_s = followed.backoff.failed()
        finally:
            if pause_s is None and self._followed.get(key) is followed:
                del self._followed[key]  # its next event starts following it again
        return pause_s

    async def _sync(self, key: GitSourceName, backoff: Backoff) -> float | None:
        """Syncs the source once, or ends it when it is being deleted. Returns None when nothing is left to do for it here."""
        source = await self._sources.find(GITSOURCES, key.name, key.namespace)
        if source is None or _is_at_rest(source):
            return None
        if source["metadata"].get("deletionTimestamp"):
            return None if await self._deletion.finish(source) else backoff.failed()
        await self._deletion.prepare(source)
        outcome = await self._syncer.sync(source)
        if outcome.retry_soon:
            return backoff.failed()
        backoff.reset()
        return outcome.again_s or jittered(_interval_s(source), SPREAD, self._random)


def _key_of(source: Obj) -> GitSourceName:
    return GitSourceName(source["metadata"]["namespace"], source["metadata"]["name"])


def _is_at_rest(source: Obj) -> bool:
    """True if nothing is to be done for it: also as long as this node has not got the keys to read it."""
    suspended = (source.get("spec") or {}).get("suspend") and not source["metadata"].get("deletionTimestamp")
    return bool(suspended or "spec" in withheld_from(source))


def _interval_s(source: Obj) -> float:
    """Returns the source's interval, or the default for one that cannot be read: its status says so."""
    try:
        return parse_duration((source.get("spec") or {}).get("interval", "1m"))
    except InvalidInput:
        return INTERVAL_DEFAULT_S


def _now() -> str:
    return rfc3339(time.time())


def _own_client() -> ApiClient:
    """Returns a client for use without ``connection.py``, by the kubeconfig that kopf reads as well."""
    path = os.environ.get("KUBECONFIG")
    return ApiClient(kubeconfig.load(Path(path) if path else None))


def _controller(memo: kopf.Memo) -> GitSourceController:
    """Returns the controller, which is made with the first source: reading repositories takes memory, and many nodes have none.

    ``memo.client``, ``memo.everybody`` and ``memo.folder`` come from ``connection.py`` where a node has started the controllers.
    """
    if "gitsources" not in memo:
        from veil.features.gitops.fetch.repositories import Repositories

        sources = memo.get("client") or _own_client()
        everybody = memo.get("everybody") or sources
        folder = memo.get("folder") or Path(tempfile.gettempdir()) / f"veil-git-{os.getuid()}"
        local = paths(os.environ.get("VEIL_GIT_PATHS", ""))
        servers = hosts(os.environ.get("VEIL_GIT_HOSTS", ""))
        owns = owned_by(os.environ.get("VEIL_CONTROLLERS_OPERATOR", ""), everybody)
        memo.git_repositories = Repositories(folder, local=local, hosts=servers, owns=owns)
        syncer = Syncer(sources, Cluster(everybody), memo.git_repositories, _now)
        memo.gitsources = GitSourceController(sources, syncer, SourceDeletion(sources, syncer, _now))
        memo.gitsources.queue.start()
    controller: GitSourceController = memo.gitsources
    return controller


@kopf.on.cleanup()
async def end(memo: kopf.Memo, **_: Any) -> None:
    if "gitsources" in memo:
        await memo.gitsources.queue.close()
        await memo.git_repositories.close()


@kopf.on.event(GROUP, VERSION, GITSOURCES.plural)
async def source_event(event: kopf.RawEvent, memo: kopf.Memo, **_: Any) -> None:
    source: Any = event["object"]
    if event["type"] == "DELETED":
        _controller(memo).on_gone(source)
        if "folder" not in memo:  # a node removes its own: there this event also comes when another node acts
            await memo.git_repositories.forget(source)
    else:
        _controller(memo).on_changed(source)
