"""Runs go-ethereum's `geth --dev` with a block every second, for the tests that otherwise have anvil.

geth takes few orders: an account gets its ether by a transfer, and a test waits for the blocks that it needs.
"""

import asyncio
import os
import subprocess
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

import pytest

from tests.waiting import until
from veil.cluster.chain.devchain import WEI_PER_ETHER, free_port
from veil.cluster.chain.endpoints.rpc import Rpc

PROGRAM = Path(__file__).parents[3] / ".setup" / "geth" / "bin" / "geth"

CHOSEN = bool(os.environ.get("VEIL_TEST_GETH"))
"""True in `make test-geth`: all conformance cases run, and geth is the chain of the upgrade and of the organisations."""

needs_geth = pytest.mark.skipif(
    not CHOSEN and not PROGRAM.is_file(), reason="no geth in .setup/geth: `make test-geth` builds it with Go"
)

EPOCH_BLOCKS = 32
"""Each block whose number is a multiple of this is final at once, and no other one."""

GAS_LIMIT = 60_000_000
"""`geth --dev` has the prices of the Amsterdam fork, under which its default does not hold the registry's code."""

PATIENCE_S = 90.0
POLL_S = 0.1

OWN_ADDRESS = str(IPv4Address("127.128.0.0") + os.getpid())
"""A loopback address for this process alone: while geth restarts, a test in another process may draw the same port."""

_MINED = "Chain head was updated"
_LATE_BLOCK = """
var newest = eth.getBlock("latest");
var next = {
    timestamp: web3.toHex(newest.timestamp + %d), prevRandao: newest.hash, suggestedFeeRecipient: newest.miner,
    parentBeaconBlockRoot: newest.hash, withdrawals: [], slotNumber: "0x0",
};
web3.currentProvider.send({jsonrpc: "2.0", id: 1, method: "testing_commitBlockV1", params: [next, [], null]});
"""


class Geth:
    """Keeps its chain and ``geth.log`` in ``directory``.

    It listens on ``host``, in the network that ``inside`` enters.
    """

    def __init__(
        self,
        directory: Path,
        *,
        host: str = OWN_ADDRESS,
        inside: Callable[[], AbstractContextManager[None]] = nullcontext,
    ) -> None:
        self.address = host
        self._port = free_port()
        self.url = self.rpc_url = f"http://{host}:{self._port}"
        self._log = directory / "geth.log"
        self._command = [str(PROGRAM), "--dev", "--datadir", str(directory), "--cache", "64", "--ipcdisable"]
        self._command += ["--dev.gaslimit", str(GAS_LIMIT)]
        self._inside = inside
        self._process: subprocess.Popen[bytes] | None = None
        self._transfers: set[int] = set()
        """The nonces of unfinished transfers. geth counts one a moment after it has accepted it, and may hand it out twice."""

    @property
    def pid(self) -> int:
        assert self._process is not None
        return self._process.pid

    def start(self) -> None:
        self._log.parent.mkdir(parents=True, exist_ok=True)
        command = [*self._command, "--dev.period", "1", "--http", "--http.api", "eth,net,web3,debug"]
        command += ["--http.addr", self.address, "--http.port", str(self._port)]
        with self._log.open("wb") as log, self._inside():
            self._process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    async def until_it_answers(self) -> None:
        """Returns once it has mined: it answers earlier, but then has no receipts, and loses blocks if it is stopped."""

        def has_mined() -> bool:
            log = self._log.read_text()
            assert self._process is not None
            assert self._process.poll() is None, f"geth has ended: {log[-2000:]}"
            return _MINED in log

        await until(has_mined, PATIENCE_S, every_s=POLL_S)

    def stop(self) -> None:
        """It is gone when this returns, its state written."""
        if self._process is None:
            return
        self._process.terminate()
        try:
            self._process.wait(PATIENCE_S)
        finally:
            self._process.kill()
            self._process.wait()

    async def ask(self, method: str, *params: Any) -> Any:
        rpc = Rpc(self.url)
        try:
            return await rpc.find(object, method, *params)
        finally:
            await rpc.close()

    async def newest(self) -> int:
        return int(await self.ask("eth_blockNumber"), 16)

    async def until_block(self, number: int) -> None:
        async def has_it() -> object:
            return await self.newest() >= number

        await until(has_it, PATIENCE_S, every_s=POLL_S)

    async def fund(self, address: str, ether: int = 1000) -> None:
        (rich,) = await self.ask("eth_accounts")
        before = await self.ask("eth_getBalance", address, "latest")
        nonce = int(await self.ask("eth_getTransactionCount", rich, "pending"), 16)
        self._transfers.add(nonce := max(nonce, max(self._transfers, default=-1) + 1))
        transfer = {"from": rich, "to": address, "value": hex(ether * WEI_PER_ETHER), "nonce": hex(nonce)}
        await self.ask("eth_sendTransaction", transfer)
        async with asyncio.timeout(PATIENCE_S):
            while await self.ask("eth_getBalance", address, "latest") == before:
                await asyncio.sleep(POLL_S)
        await self.until_its_pool_knows()
        self._transfers.remove(nonce)

    async def until_its_pool_knows(self) -> None:
        """The pool learns of a block a moment after `latest` does, and at the latest before geth mines the next one."""
        await self.until_block(await self.newest() + 1)

    async def pass_s(self, seconds: int) -> None:
        """So much time passes on the chain, and nowhere else. The chain is away for some seconds.

        geth has no call that moves its clock, but it goes on from the time of the newest block that it finds at its start. So its
        console adds one late block while it is stopped.
        """
        then_s = await self._time_s() + seconds
        await asyncio.to_thread(self.stop)
        command = [*self._command, "console", "--exec", _LATE_BLOCK % seconds]
        done = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True, timeout=PATIENCE_S)
        self.start()
        await self.until_it_answers()
        assert await self._time_s() >= then_s, f"geth has not kept the late block: {done.stdout}\n{done.stderr[-2000:]}"

    async def _time_s(self) -> int:
        return int((await self.ask("eth_getBlockByNumber", "latest", False))["timestamp"], 16)


@asynccontextmanager
async def running(geth: Geth) -> AsyncIterator[Geth]:
    geth.start()
    try:
        await geth.until_it_answers()
        yield geth
    finally:
        await asyncio.to_thread(geth.stop)
