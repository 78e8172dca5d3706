"""How long clients wait: as long as the node gives signs of life, and not for one that gives none."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from tests.doubles.api import FakeNode, a_workload
from tests.unit.client.signs_of_life import wait_long_for_signs_of_life
from veil.api.access.authentication import ensure_token
from veil.api.access.tls import ensure_certificates, server_context
from veil.api.server import bind_private
from veil.base.types import Obj, SystemClock
from veil.client import api, blocking
from veil.client.api import ApiClient
from veil.client.blocking import BlockingClient, token_config, unix_config
from veil.client.kinds import WORKLOADS
from veil.client.kubeconfig import KubeConfig
from veil.errors import NodeUnavailable

SILENCE_S = 0.2
CREATED = "hello"


async def _by_blocking(config: KubeConfig) -> Obj:
    def create() -> Obj:
        with BlockingClient(config, answer_timeout_s=SILENCE_S) as client:
            return client.create(WORKLOADS, a_workload(CREATED), "default")

    return await asyncio.to_thread(create)


async def _by_asyncio(config: KubeConfig) -> Obj:
    async with ApiClient(config) as client:
        return await client.create(WORKLOADS, a_workload(CREATED), "default")


CREATORS = (_by_blocking, _by_asyncio)


@pytest.fixture(autouse=True)
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (api, blocking):
        monkeypatch.setattr(module, "REQUEST_TIMEOUT_S", SILENCE_S)


@pytest.fixture(params=["unix", "tls"])
async def config(served: FakeNode, tmp_path: Path, request: pytest.FixtureRequest) -> KubeConfig:
    if request.param == "unix":
        return unix_config(served.socket)
    files, token = ensure_certificates(tmp_path / "tls", [], SystemClock()), ensure_token(tmp_path / "token")
    port = await served.server.listen_tls("127.0.0.1", 0, server_context(files), token)
    return token_config(f"https://127.0.0.1:{port}", files.ca_pem, token.reveal().decode())


@pytest.mark.parametrize("create", CREATORS)
async def test_an_answer_may_take_long_while_the_node_lives(
    served: FakeNode, config: KubeConfig, create: Callable[[KubeConfig], Awaitable[Obj]], monkeypatch: pytest.MonkeyPatch
) -> None:
    wait_long_for_signs_of_life(monkeypatch)
    served.writer.hold.clear()
    asyncio.get_running_loop().call_later(5 * SILENCE_S, served.writer.hold.set)
    assert (await create(config))["metadata"]["name"] == CREATED
    assert len(served.writer.applied) == 1


@pytest.mark.parametrize("create", CREATORS)
async def test_of_a_node_that_falls_silent_it_is_said_what_is_not_known(
    tmp_path: Path, create: Callable[[KubeConfig], Awaitable[Obj]]
) -> None:
    """It takes connections, as the kernel does for a process that stands still, and says nothing on any."""
    path = tmp_path / "silent"
    with bind_private(path) as silent:
        silent.listen(8)
        with pytest.raises(NodeUnavailable, match="whether it did what it was asked is not known") as caught:
            await create(unix_config(path))
    assert "repeat it when the node answers" in caught.value.hint


@pytest.mark.parametrize("create", CREATORS)
async def test_of_a_node_that_is_away_it_is_known_that_it_did_nothing(
    tmp_path: Path, create: Callable[[KubeConfig], Awaitable[Obj]]
) -> None:
    with pytest.raises(NodeUnavailable, match=r"does not answer: .*No such file") as caught:
        await create(unix_config(tmp_path / "away"))
    assert "not known" not in caught.value.message
