"""What a node answers to `veil gitops diff`: a real repository, a real API, and nothing written."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.api import FakeNode, a_gitsource, a_workload
from tests.integration.gitops.git_servers import Work
from veil.base.types import LABEL_GITSOURCE, Address
from veil.client.kinds import WORKLOADS
from veil.errors import FetchTimeout, Forbidden, RefNotFound
from veil.features.gitops.node import previews as module
from veil.features.gitops.node.previews import AT_ONCE, Previews
from veil.features.gitops.owner import mark
from veil.features.gitops.status import inventory_entries
from veil.model.manifest.schemas import identity_of
from veil.model.manifest.withheld import WITHHELD


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[FakeNode]:
    served = FakeNode(tmp_path)
    await served.start()
    yield served
    await served.close()


def previews_of(node: FakeNode, folder: Path) -> Previews:
    return Previews(node.store, node.socket, folder / "previews", operator=Address("0x1"), git_paths=[folder])


async def test_a_preview_has_what_would_be_made_changed_and_removed(node: FakeNode, work: Work, tmp_path: Path) -> None:
    commit = work.push(a="new", b="changed")
    source = node.store.put(a_gitsource(url=f"file://{work.bare}"))
    applied = {}
    async with node.client() as client:
        for name in ("changed", "old"):
            obj = a_workload(name)
            obj["metadata"]["labels"] = {LABEL_GITSOURCE: mark(source["metadata"]["uid"], identity_of(obj))}
            made = await client.create(WORKLOADS, obj, "default")
            applied[identity_of(obj)] = made["metadata"]["uid"]
    node.store.put({**source, "status": {"inventory": inventory_entries(applied)}})
    written = len(node.writer.applied)
    found = await previews_of(node, tmp_path).preview("default", "shop")
    changes = {item["name"]: (item["before"] is not None, item["after"] is not None) for item in found["items"]}
    assert (found["commit"], found["needsConfirmation"]) == (commit, False)
    assert changes == {"new": (False, True), "changed": (True, True), "old": (True, False)}
    assert len(node.writer.applied) == written
    assert list((tmp_path / "previews").iterdir()) == []


async def test_what_keeps_a_sync_back_is_the_answer(node: FakeNode, work: Work, tmp_path: Path) -> None:
    work.push(a="new")
    previews = previews_of(node, tmp_path)
    node.store.put(a_gitsource(url=f"file://{work.bare}", ref={"branch": "gone"}))
    with pytest.raises(RefNotFound):
        await previews.preview("default", "shop")
    far = a_gitsource("far")
    node.store.put({**far, "metadata": {**far["metadata"], "annotations": {WITHHELD: "spec"}}, "spec": {}})
    with pytest.raises(Forbidden, match="cannot read GitSource far"):
        await previews.preview("default", "far")


async def test_servers_that_hang_keep_no_place(
    node: FakeNode, work: Work, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """However long their sources let them take."""
    work.push(a="new")
    node.store.put(a_gitsource(url=f"file://{work.bare}", timeout="10m"))
    previews = previews_of(node, tmp_path)

    async def hang(*_: Any, **__: Any) -> None:
        await asyncio.sleep(1000)

    with monkeypatch.context() as slow:
        slow.setattr("veil.features.gitops.fetch.repositories.resolve", hang)
        slow.setattr(module, "PREVIEW_MAX_S", 0.3)
        asked = [previews.preview("default", "shop") for _ in range(2 * AT_ONCE)]
        async with asyncio.timeout(20):
            answers = await asyncio.gather(*asked, return_exceptions=True)
    assert [type(answer) for answer in answers] == [FetchTimeout] * len(asked)
    assert (await previews.preview("default", "shop"))["items"]
