"""Hardhat's node does what every Chain must: a client that shares nothing with anvil (``make test-interop``)."""

import asyncio
import contextlib
import os
import socket
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from tests.integration.chain.conformance import CASES
from tests.integration.chain.deployed import Deployed, deployed_on
from tests.integration.chain.liar import Answer, liar
from veil.base.types import Address
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.errors import ChainUnavailable

HERE = Path(__file__).parent
HARDHAT = HERE / "node_modules/hardhat/dist/src/cli.js"
START_DEADLINE_S = 60.0

pytestmark = [
    pytest.mark.chain,
    pytest.mark.skipif(not HARDHAT.exists(), reason="`make test-interop` installs Hardhat"),
]


class Hardhat:
    """Its node as a child process. It wants a configuration file, however empty."""

    def __init__(self, directory: Path) -> None:
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            port = probe.getsockname()[1]
        self.rpc_url = f"http://127.0.0.1:{port}"
        command = ["node", str(HARDHAT), "node", "--hostname", "127.0.0.1", "--port", str(port)]
        environment = {**os.environ, "HARDHAT_DISABLE_TELEMETRY": "true"}
        self._log = directory / "hardhat.log"
        with self._log.open("wb") as log:
            self._process = subprocess.Popen(
                command, cwd=HERE, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT
            )

    async def start(self) -> None:
        rpc = Rpc(self.rpc_url)
        async with asyncio.timeout(START_DEADLINE_S):
            while True:
                assert self._process.poll() is None, self._log.read_text()
                with contextlib.suppress(ChainUnavailable):
                    await rpc.call(str, "eth_chainId")
                    break
                await asyncio.sleep(0.1)
        await rpc.close()

    async def fund(self, address: Address) -> None:
        rpc = Rpc(self.rpc_url)
        await rpc.find(bool, "hardhat_setBalance", address, hex(1000 * 10**18))
        await rpc.close()

    def stop(self) -> None:
        self._process.terminate()
        self._process.wait()


@dataclass
class OnHardhat(Deployed):
    """Hardhat has no call for a reorg: it goes back to what it was after an earlier block, and makes others."""

    snapshots: dict[int, str] = field(default_factory=dict)

    async def remember(self, method: str, _params: list[Any], answer: Answer) -> Answer:
        """What a proxy before it does with each answer: a transaction is a block."""
        if method == "eth_sendRawTransaction":
            self.snapshots[await self._newest()] = await self.rpc.call(str, "evm_snapshot")
        return answer

    async def _newest(self) -> int:
        return int(await self.rpc.call(str, "eth_blockNumber"), 16)

    async def reorg(self, depth: int) -> None:
        newest = await self._newest()
        assert await self.rpc.call(bool, "evm_revert", self.snapshots[newest - depth])
        assert await self._newest() == newest - depth
        await self.mine(depth)


@pytest.fixture(scope="module")
def hardhat(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Hardhat]:
    chain = Hardhat(tmp_path_factory.mktemp("hardhat"))
    asyncio.run(chain.start())
    yield chain
    chain.stop()


@pytest.fixture
async def deployed(hardhat: Hardhat) -> AsyncIterator[Deployed]:
    async with deployed_on(hardhat, OnHardhat) as found, liar(hardhat.rpc_url, found.remember) as url:
        found.answers_at = url
        yield found


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.__name__)
async def test_registry(case: Callable[[Any], Awaitable[None]], deployed: Deployed) -> None:
    await case(deployed)
