"""A commit in memory, and manifests as their authors write them."""

from collections.abc import Mapping

from dulwich.index import commit_tree
from dulwich.object_store import MemoryObjectStore
from dulwich.objects import Blob

from veil.gitops.fetch.commits import CommitTree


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


def workload(name: str, *, metadata: str = "") -> str:
    """One valid Workload, in four lines."""
    return (
        f"apiVersion: veil.dev/v1alpha1\nkind: Workload\nmetadata: {{name: {name}{metadata}}}\n"
        'spec: {template: {containers: [{name: main, image: "veil.dev/busybox:1", command: [sleep, "999"]}]}}\n'
    )
