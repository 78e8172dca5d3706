"""The node removes what a deleted source has fetched, also if the controllers never saw it go."""

from pathlib import Path

from tests.doubles.api import a_gitsource
from tests.unit.secrecy.access.whole_node import whole_node
from veil.features.gitops.fetch.fetched_files import Answer, FetchedFiles, store_of


async def test_only_the_stores_of_existing_sources_stay_and_no_old_file(tmp_path: Path) -> None:
    async with whole_node(tmp_path) as whole:
        store = whole.node.state.store
        source = a_gitsource()
        source["metadata"] |= {"namespace": "default", "uid": "1"}
        store.put(source)
        gone = {"metadata": source["metadata"] | {"uid": "2"}}
        base = whole.node.local.endpoint.controllers_socket.parent / "git"
        folders = [store_of(base, obj) for obj in (source, gone)]
        for folder in folders:
            FetchedFiles(folder, 0).keep("old", Answer(b"a"))
        [sweep] = [loop for capability in whole.node.capabilities for loop in capability.loops() if loop.name == "fetched files"]
        await sweep.work()
    assert [folder.exists() for folder in folders] == [True, False]
    assert list(folders[0].iterdir()) == []
