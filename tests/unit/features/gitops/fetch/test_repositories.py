"""How many commits are read at a time."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from veil.base.outbound.hosts import Hosts
from veil.base.types import Obj
from veil.client.kinds import NAMESPACES, Resource
from veil.features.gitops.fetch import repositories
from veil.features.gitops.fetch.address import Remote
from veil.features.gitops.fetch.fetchd import FetchAnswer
from veil.features.gitops.fetch.refs import ResolvedRef
from veil.features.gitops.fetch.repositories import AT_ONCE, PATIENCE_S, Repositories
from veil.features.gitops.sync.cluster import owned_by

pytestmark = pytest.mark.looptime

SOURCE = {
    "metadata": {"namespace": "default", "name": "shop"},
    "spec": {"url": "https://git.example.org/shop.git", "ref": {"branch": "main"}},
}


@pytest.mark.parametrize(("takes_s", "most", "until_s"), [(1.0, AT_ONCE, 10.0), (10_000.0, 10 * AT_ONCE, PATIENCE_S)])
async def test_reading_many_commits(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, takes_s: float, most: int, until_s: float
) -> None:
    """Each is a process that may take much memory. Servers that hang keep nobody waiting for good."""
    under_way = seen = begun = 0

    async def checkout(*_: Any, **__: Any) -> FetchAnswer:
        nonlocal under_way, seen, begun
        under_way, begun = under_way + 1, begun + 1
        seen = max(seen, under_way)
        try:
            await asyncio.sleep(takes_s)
        finally:
            under_way -= 1
        return FetchAnswer()

    monkeypatch.setattr(repositories, "checkout", checkout)
    all_of_them = Repositories(tmp_path)
    tasks = [asyncio.create_task(all_of_them.read(SOURCE, ResolvedRef("a" * 40))) for _ in range(10 * AT_ONCE)]
    await asyncio.sleep(until_s + 0.5)
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
    assert (seen, begun) == (most, 10 * AT_ONCE)


async def test_an_operators_own_namespaces_may_name_the_private_network(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Each with connections of its own: one that is kept would let the others in."""
    asked = []

    async def resolve(remote: Remote, *_: Any, session: object, **__: Any) -> ResolvedRef:
        asked.append((remote.hosts, session))
        return ResolvedRef("a" * 40)

    monkeypatch.setattr(repositories, "resolve", resolve)
    api = FakeApi({"default": "0xAb", "theirs": "0xcd"})
    both = Repositories(tmp_path, hosts=["git.example.org"], owns=owned_by("0xaB", api))
    for namespace in ("default", "theirs", "gone", "default"):
        await both.resolve({**SOURCE, "metadata": {"namespace": namespace}})
    await both.close()
    assert [hosts for hosts, _ in asked] == [Hosts(("git.example.org",), private) for private in (True, False, False, True)]
    assert asked[0][1] is asked[3][1] is not asked[1][1]
    assert await owned_by("", api)("theirs"), "controllers without a node"


class FakeApi:
    """Knows who owns which namespace."""

    def __init__(self, owners: dict[str, str]) -> None:
        self._owners = owners

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        assert (resource, namespace) == (NAMESPACES, "")
        return {"status": {"owner": "0xRole", "ownerAccounts": [self._owners[name]]}} if name in self._owners else None
