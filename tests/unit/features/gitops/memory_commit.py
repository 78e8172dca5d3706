"""A commit in memory, and manifests as their authors write them."""

import json
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from dulwich.index import commit_tree
from dulwich.object_store import MemoryObjectStore
from dulwich.objects import Blob

from veil.base.outbound.hosts import Hosts
from veil.errors import FieldError
from veil.features.gitops.build.tree import Tree
from veil.features.gitops.fetch.commits import CommitTree
from veil.features.gitops.fetch.downloads import Downloads
from veil.features.gitops.fetch.rendering import BuildScope, RenderedFolder, render
from veil.features.gitops.render.programs import RenderPrograms
from veil.model.manifest.validation.validate import GivenObject


class Link(str):
    """Where a link leads, as it is written."""

    __slots__ = ()


SUBMODULE = None

Content = str | bytes | Link | None


class MemoryCommit(CommitTree):
    """Files by path. ``reads`` has what was read."""

    def __init__(self, files: Mapping[str, Content]) -> None:
        store, entries = MemoryObjectStore(), []
        for path, content in files.items():
            blob = Blob.from_string(content.encode() if isinstance(content, str) else content or b"")
            store.add_object(blob)
            mode = 0o160000 if content is SUBMODULE else 0o120000 if isinstance(content, Link) else 0o100644
            entries.append((path.encode(), blob.id, mode))
        super().__init__(store, commit_tree(store, entries))
        self.reads: list[str] = []

    def read(self, path: str) -> bytes:
        self.reads.append(path)
        return super().read(path)


def rendered(tree: Tree, path: str, **scope: Any) -> RenderedFolder:
    """Renders as a node without kustomize, helm and sops does."""
    return render(tree, BuildScope(path, **scope), Downloads(Hosts(), Path("/nonexistent")), RenderPrograms(search_path=""))


def build(tree: Tree, path: str, *, needless: Callable[[FieldError], None] = lambda _: None, **scope: Any) -> list[GivenObject]:
    folder = rendered(tree, path, **scope)
    for remark in folder.needless:
        needless(remark)
    return folder.objects


def left_out(tree: Tree, path: str, **scope: Any) -> list[str]:
    return rendered(tree, path, **scope).unread


def workload(name: str, *, metadata: str = "") -> str:
    """One valid Workload, in four lines."""
    return (
        f"apiVersion: veil.dev/v1alpha1\nkind: Workload\nmetadata: {{name: {name}{metadata}}}\n"
        'spec: {template: {containers: [{name: main, image: "veil.dev/busybox:1", command: [sleep, "999"]}]}}\n'
    )


def config(name: str, **data: str) -> str:
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: '{name}'}}\ndata: {json.dumps(data)}\n"


def flux(kind: str, name: str, **spec: Any) -> str:
    """One of Flux's objects, in one line."""
    group = {"Kustomization": "kustomize", "HelmRelease": "helm"}.get(kind, "source")
    return json.dumps({"apiVersion": f"{group}.toolkit.fluxcd.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec})
