"""The home node that is asked works out what the newest commit of a GitSource would change, as the one that acts would."""

import asyncio
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from veil.base.concurrency.slots import NamespaceSlots
from veil.base.types import Address, Obj
from veil.client.api import ApiClient
from veil.client.blocking import unix_config
from veil.client.kinds import Resource
from veil.client.kubeconfig import KubeConfig
from veil.errors import FetchTimeout, Forbidden
from veil.model.manifest.validation.credentials import masked_beside
from veil.model.manifest.withheld import withheld_from
from veil.node.ports.store import FeatureStore
from veil.secrecy.objects.assemble import API_VERSION

AT_ONCE = 2
"""How many previews run at a time. Each reads a commit, in a process that may take much memory."""

PREVIEW_MAX_S = 120.0
"""Limits a preview whatever the source's own timeout is: others wait for the slot, and the client has gone by then."""

CLOSE_MAX_S = 30.0
"""How much longer a preview may hold its slot, to close its connections."""


class Previews:
    """Previews commits. ``socket`` is this node's API for people, ``folder`` for what is fetched."""

    def __init__(
        self,
        store: FeatureStore,
        socket: Path,
        folder: Path,
        *,
        operator: Address,
        git_paths: Sequence[Path] = (),
        git_hosts: Sequence[str] = (),
    ) -> None:
        self._store = store
        self._socket = socket
        self._folder = folder
        self._operator = operator
        self._git_paths = git_paths
        self._git_hosts = git_hosts
        self._slots = NamespaceSlots(AT_ONCE, "the preview")

    async def preview(self, namespace: str, name: str) -> Obj:
        """Returns the newest commit, and each object before and after it.

        The modules that read repositories are imported at the first preview.
        """
        from veil.features.gitops.fetch.repositories import Repositories
        from veil.features.gitops.sync.cluster import Cluster, owned_by
        from veil.features.gitops.sync.syncer import Syncer

        source = self._store.get("GitSource", namespace, name)
        if withheld_from(source):
            raise Forbidden(f"this node cannot read GitSource {name}", hint="ask one of the namespace's home nodes")
        config = unix_config(self._socket)
        async with self._slots.hold(namespace, at_most_s=PREVIEW_MAX_S + CLOSE_MAX_S), ApiClient(config) as client:
            owns = owned_by(self._operator, client)
            repositories = Repositories(self._folder, local=self._git_paths, hosts=self._git_hosts, owns=owns)
            try:
                syncer = Syncer(_Sources(config, self._store), Cluster(client), repositories, lambda: "")
                async with asyncio.timeout(PREVIEW_MAX_S):
                    preview = await syncer.preview(source)
            except TimeoutError:
                raise FetchTimeout(
                    f"the newest commit of {name} could not be read in {PREVIEW_MAX_S:g} s",
                    hint=f"`veil gitops get {name}` shows its last sync",
                ) from None
            finally:
                await repositories.close()
        items = []
        for (kind, object_namespace, object_name), change in preview.changes.items():
            before, after = masked_beside(*change)
            if before and after:  # a spec of the same generation differs in what is shown of it, and in nothing else
                after = {**after, "metadata": {**after["metadata"], "generation": before["metadata"].get("generation", 0)}}
            items.append({"kind": kind, "namespace": object_namespace, "name": object_name, "before": before, "after": after})
        return {
            "kind": "Preview",
            "apiVersion": API_VERSION,
            "commit": preview.commit,
            "needsConfirmation": preview.needs_confirmation,
            "items": items,
        }


class _Sources(ApiClient):
    """Lists sources with their credentials, which the API shows to controllers alone."""

    def __init__(self, config: KubeConfig, store: FeatureStore) -> None:
        super().__init__(config)
        self._store = store

    async def list(
        self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "", table: bool = False
    ) -> Obj:
        items: list[Any] = self._store.list(resource.kind, namespace or None)
        return {"items": items}
