"""Replicas share one look into their image for its user."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from veil.errors import ContainerFailed
from veil.host.runtime.containerd.spec import User
from veil.host.runtime.containerd.user import USER_KEPT_S, ImageUsers, resolve_user

pytestmark = pytest.mark.looptime


class Daemon:
    """Leases and snapshots of two images, ``one`` and ``two``, in which the user ``app`` has different ids."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self.looks = 0
        self.snapshots: set[str] = set()
        for uid, chain in enumerate(("one", "two"), 1):
            (directory / chain / "etc").mkdir(parents=True)
            (directory / chain / "etc" / "passwd").write_text(f"app:x:{uid}:7::/:/bin/sh\n")

    @asynccontextmanager
    async def lease(self) -> AsyncIterator[str]:
        self.looks += 1
        yield str(self.looks)

    async def prepare(self, key: str, parent: str, *, lease: str) -> list[Any]:
        self.snapshots.add(key)
        return [SimpleNamespace(type="bind", source=self._directory / parent)]

    async def remove(self, key: str) -> None:
        self.snapshots.remove(key)


@pytest.fixture
def daemon(tmp_path: Path) -> Daemon:
    return Daemon(tmp_path)


async def test_each_image_is_looked_into_once(daemon: Any) -> None:
    users = ImageUsers(daemon, daemon)
    found = await asyncio.gather(*(users.find("app", chain) for chain in ("one", "two") * 10))
    assert found == [User(1, 7), User(2, 7)] * 10
    assert await users.find("5:6", "one") == User(5, 6)
    assert (daemon.looks, daemon.snapshots) == (2, set())
    await asyncio.sleep(USER_KEPT_S + 1)
    await users.find("app", "one")
    assert daemon.looks == 3


async def test_an_unknown_user_is_refused_each_time(daemon: Any) -> None:
    users = ImageUsers(daemon, daemon)
    await users.find("app", "one")
    for _ in range(2):
        with pytest.raises(ContainerFailed, match="ghost"):
            await users.find("ghost", "one")
    assert daemon.snapshots == set()


def test_a_further_group_out_of_range_is_refused_by_its_number(tmp_path: Path) -> None:
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/passwd").write_text("app:x:1000:0::/:/bin/sh\n")
    (tmp_path / "etc/group").write_text("wraps:x:4294967296:app\n")
    with pytest.raises(ContainerFailed, match="the ID 4294967296"):
        resolve_user("app", [tmp_path])
