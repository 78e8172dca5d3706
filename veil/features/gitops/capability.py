"""Adds GitOps to the node. The controllers' process applies the commits, so the node only shows statuses and previews."""

import asyncio
from collections.abc import Mapping

from veil.api.extension import ApiExtension
from veil.cluster.mesh.serving import CheckedHandler
from veil.features.gitops.api import gitops_api
from veil.features.gitops.fetch.fetched_files import sweep_stores
from veil.features.gitops.node.events import SOURCE_EVENTS
from veil.features.gitops.node.previews import Previews
from veil.features.gitops.node.sources import SOURCES, SOURCES_S, Sources
from veil.node.loop import Periodic
from veil.node.ports.capability import Capability
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import GitSources

SWEEP_S = 600.0
"""How often the node sweeps what sources have fetched, besides after each change of a source."""


class GitOpsCapability(Capability):
    """Shows the statuses of GitSources on all home nodes, and what their next commits would change."""

    def __init__(self, node: FeaturePorts) -> None:
        settings = node.settings
        git_sources = node.granted(GitSources)
        self._sources = Sources(mesh=node.mesh, access=node.view.access, store=git_sources.store, acting=node.acting)
        self._store = git_sources.store
        self._clock = node.clock
        self._folder = settings.directory / "git"
        """The controllers use it too, so a preview has the charts that a sync has."""
        previews = Previews(
            git_sources.store,
            git_sources.api_socket,
            self._folder,
            operator=node.operator,
            git_paths=settings.git_paths,
            git_hosts=settings.git_hosts,
        )
        self._api = gitops_api(node.store, previews.preview)

    def loops(self) -> list[Periodic]:
        return [
            Periodic("GitSources", self._sources.sync, SOURCES_S, needs_chain=True, woken_by_mesh=True),
            Periodic("fetched files", self._sweep, SWEEP_S, needs_chain=True, woken_by_kinds=("GitSource",)),
        ]

    async def _sweep(self) -> None:
        await asyncio.to_thread(sweep_stores, self._folder, self._store.list("GitSource"), self._clock.now_s())

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {SOURCES: self._sources.serve, SOURCE_EVENTS: self._sources.events.serve}

    def api(self) -> ApiExtension:
        return self._api


CAPABILITY = GitOpsCapability
