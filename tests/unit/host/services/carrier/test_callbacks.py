"""A meeting place that accepts no connection is tried less often, and that holds up no node that comes meanwhile."""

import asyncio
import ssl
from collections.abc import AsyncIterator

import pytest

from veil.host.services.carrier import callbacks
from veil.host.services.carrier.callbacks import READY_LEAST, RETRY_PAUSE_S, WaitingConnections
from veil.host.services.state import Meeting

pytestmark = pytest.mark.looptime

MEETING = Meeting(peer=b"p" * 32, hosts=("place",), port=1, token=b"token")
MOMENT_S = 0.01


class MeetingPlace:
    """Stands in for the network. Each connection is a future: the test lets it fail, or lets another node come on it."""

    def __init__(self) -> None:
        self.dialled: list[asyncio.Future[str]] = []
        self.served: list[str] = []

    async def dial(self, *_: object) -> asyncio.Future[str]:
        self.dialled.append(asyncio.get_running_loop().create_future())
        return self.dialled[-1]

    async def greet(self, *_: object) -> None:
        pass

    async def accept(self, connection: asyncio.Future[str], *_: object) -> str:
        return await connection

    async def serve(self, stream: str) -> None:
        self.served.append(stream)

    async def refuse(self, *numbers: int) -> None:
        """Lets these connections fail one after the other."""
        for number in numbers:
            self.dialled[number].set_exception(ConnectionResetError())
            await asyncio.sleep(MOMENT_S)


@pytest.fixture
async def place(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[MeetingPlace]:
    made = MeetingPlace()
    monkeypatch.setattr(callbacks, "dial_any", made.dial)
    monkeypatch.setattr(callbacks, "accepted", made.accept)
    monkeypatch.setattr(callbacks.random, "uniform", max)
    monkeypatch.setattr(asyncio.get_running_loop(), "sock_sendall", made.greet)
    waiting = WaitingConnections(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), made.serve)  # type: ignore[arg-type]
    waiting.sync((MEETING,))
    yield made
    waiting.close()


async def test_a_node_that_comes_during_a_pause_is_served_at_once(place: MeetingPlace) -> None:
    await asyncio.sleep(MOMENT_S)
    await place.refuse(0)
    place.dialled[1].set_result("a node")
    await asyncio.sleep(MOMENT_S)
    assert place.served == ["a node"]
    assert len(place.dialled[2:]) == READY_LEAST + 1, "the place works, so the pause is over"


async def test_connections_that_fail_together_double_the_pause_once(place: MeetingPlace) -> None:
    await asyncio.sleep(MOMENT_S)
    for pause_s in (1, 2, 4, 8, 16, RETRY_PAUSE_S[1], RETRY_PAUSE_S[1]):
        before = len(place.dialled)
        await place.refuse(*range(-READY_LEAST, 0))
        await asyncio.sleep(pause_s - 10 * MOMENT_S)
        assert len(place.dialled) == before
        await asyncio.sleep(10 * MOMENT_S)
        assert len(place.dialled) == before + READY_LEAST
