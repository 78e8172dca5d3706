"""Adds GitOps to the node. The controllers' process applies the commits, so the node only shows statuses and previews."""

from collections.abc import Mapping

from veil.api.extension import ApiExtension
from veil.cluster.mesh.serving import CheckedHandler
from veil.features.gitops.api import gitops_api
from veil.features.gitops.node.events import SOURCE_EVENTS
from veil.features.gitops.node.previews import Previews
from veil.features.gitops.node.sources import SOURCES, SOURCES_S, Sources
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability


class GitOpsCapability(Capability):
    """Shows the statuses of GitSources on all home nodes, and what their next commits would change."""

    def __init__(self, node: CoreParts) -> None:
        local = node.local
        state = node.state
        settings = node.local.settings
        self._sources = Sources(mesh=state.mesh, access=state.view.access, store=state.store, acting=state.acting)
        previews = Previews(
            state.store,
            local.endpoint.socket,
            settings.directory / "previews",
            operator=local.chain.operator,
            git_paths=settings.git_paths,
            git_hosts=settings.git_hosts,
        )
        self._api = gitops_api(state.store, previews.preview)

    def loops(self) -> list[Periodic]:
        return [Periodic("GitSources", self._sources.sync, SOURCES_S, needs_chain=True, woken_by_mesh=True)]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {SOURCES: self._sources.serve, SOURCE_EVENTS: self._sources.events.serve}

    def api(self) -> ApiExtension:
        return self._api
