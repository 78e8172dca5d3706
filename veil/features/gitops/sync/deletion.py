"""Deletes a GitSource: with ``deletionPolicy: Delete`` its finalizer keeps it until what was applied from it is gone.

The node that acts for the namespace at that time does the work, also when another node began it: the source itself records what
is left to do. The objects of a suspended source are not removed.
"""

from collections.abc import Callable
from typing import Protocol

from veil.base.types import Obj, metadata_of
from veil.client.kinds import GITSOURCES
from veil.features.gitops.sync.cluster import SyncApi
from veil.features.gitops.sync.reports import SyncReport
from veil.model.manifest.finalizers.git_sources import FINALIZER, with_finalizer


class Remover(Protocol):
    """Removes what a source has applied (:class:`veil.features.gitops.sync.syncer.Syncer`)."""

    async def remove_all(self, source: Obj) -> None: ...


class SourceDeletion:
    """Sets and completes the finalizers of GitSources, which it reads and writes through ``sources``."""

    def __init__(self, sources: SyncApi, remover: Remover, now: Callable[[], str]) -> None:
        self._sources = sources
        self._remover = remover
        self._now = now

    async def prepare(self, source: Obj) -> None:
        """Puts the finalizer on a source whose spec asks for it, or takes it off. A node's API has done so itself."""
        wanted = with_finalizer(source)
        if wanted is not source:
            await self._set(source, wanted["metadata"].get("finalizers"))

    async def finish(self, source: Obj) -> bool:
        """Does the work for a source that is being deleted, and returns whether none is left.

        If the work fails, the source's status says why.
        """
        finalizers = source["metadata"].get("finalizers") or []
        if FINALIZER not in finalizers:
            return True
        try:
            if not (source.get("spec") or {}).get("suspend"):
                await self._remover.remove_all(source)
            await self._set(source, [finalizer for finalizer in finalizers if finalizer != FINALIZER])
        except Exception as error:  # noqa: BLE001 - reported and logged; the source is followed on
            await SyncReport(self._sources, source, self._now).failed(error)
            return False
        return True

    async def _set(self, source: Obj, finalizers: list[str] | None) -> None:
        metadata = metadata_of(source)
        change: Obj = {"metadata": {"finalizers": finalizers or None}}
        await self._sources.patch(GITSOURCES, metadata["name"], change, metadata["namespace"])
