"""meshd's supervisor, without a meshd."""

import asyncio

import pytest

from veil.base.types import Secret
from veil.cluster.mesh.child import Child, _Messages
from veil.cluster.mesh.control import Linked, pack
from veil.errors import MeshUnavailable, WireInvalid

pytestmark = pytest.mark.looptime


@pytest.fixture
def child() -> Child:
    return Child(
        setup=lambda: None,  # type: ignore[arg-type,return-value]
        seed=Secret(b""),
        on_message=lambda head, payload: None,
        on_start=lambda: None,
        on_end=lambda: None,
    )


async def test_an_error_nobody_foresaw_is_no_end_of_the_mesh(child: Child, monkeypatch: pytest.MonkeyPatch) -> None:
    starts: list[float] = []

    async def live() -> None:
        starts.append(asyncio.get_running_loop().time())
        if len(starts) == 1:
            child._settle(None)
            await asyncio.sleep(100)
        raise OSError("too many open files")

    monkeypatch.setattr(child, "_live_once", live)
    await child.start()
    await asyncio.sleep(200)
    assert 10 < len(starts) < 30
    await child.stop()


async def test_a_first_start_that_cannot_be_made_is_told(child: Child, monkeypatch: pytest.MonkeyPatch) -> None:
    async def live() -> None:
        raise OSError("no interpreter")

    monkeypatch.setattr(child, "_live_once", live)
    with pytest.raises(MeshUnavailable, match="no interpreter"):
        await child.start()


async def test_messages_are_passed_on_as_they_arrive_until_one_is_invalid() -> None:
    taken = []
    reader = _Messages(lambda head, payload: taken.append(head))
    reader.feed_data(pack(Linked(members=1)) + pack(Linked(members=2)))
    assert taken == [Linked(members=1), Linked(members=2)]
    reader.feed_data(bytes(8))
    reader.feed_data(pack(Linked(members=3)))
    with pytest.raises(WireInvalid):
        await reader.read()
    assert len(taken) == 2
