"""Writing through what each client answers: a transaction that is mined is never called failed, and each refusal is its own."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web
from eth_account.typed_transactions.typed_transaction import TypedTransaction
from hexbytes import HexBytes

from tests.integration.chain.clients import PROFILES, Profile, Refusal, answering
from tests.integration.chain.liar import Answer, liar
from tests.waiting import until
from veil.base.types import Address
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.cluster.chain.transactions import sending
from veil.cluster.chain.transactions.sender import Sender
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import ChainUnavailable, Refused

pytestmark = pytest.mark.chain
NOBODY = Address("0x" + "22" * 20)
every_client = pytest.mark.parametrize("profile", PROFILES, ids=lambda profile: profile.name)


class Pool:
    """An anvil that mines only when it is told to."""

    def __init__(self, chain: DevChain) -> None:
        self.chain, self.rpc = chain, Rpc(chain.rpc_url)

    async def account(self, ether: int = 1) -> LocalSigner:
        signer = LocalSigner.generate()
        await self.chain.fund(signer.address, ether)
        return signer

    async def mine(self, after_s: float = 0) -> None:
        await asyncio.sleep(after_s)
        await self.rpc.find(object, "anvil_mine", "0x1")

    async def nonce(self, signer: LocalSigner) -> int:
        return int(await self.rpc.call(str, "eth_getTransactionCount", signer.address, "latest"), 16)

    async def waits(self, signer: LocalSigner, count: int = 1) -> None:
        """Until the pool has so many of the account's transactions."""

        async def has_them() -> object:
            return int(await self.rpc.call(str, "eth_getTransactionCount", signer.address, "pending"), 16) >= count

        await until(has_them, every_s=0.02)


@pytest.fixture
async def pool(tmp_path: Path) -> AsyncIterator[Pool]:
    chain = DevChain(tmp_path / "chain", block_time_s=0, persist=False)
    await chain.start()
    found = Pool(chain)
    await found.rpc.find(object, "evm_setAutomine", False)
    yield found
    await found.rpc.close()
    await chain.stop()


async def send(url: str, signer: LocalSigner, data: bytes = b"", **settings: Any) -> Any:
    endpoints = Endpoints([url], NOBODY)
    sender = Sender(endpoints, signer, check_every_s=0.2, **settings)
    try:
        return await sender.send(NOBODY, data)
    finally:
        await sender.close()
        await endpoints.close()


@every_client
async def test_what_waits_long_is_mined_once_and_said_to_be(pool: Pool, profile: Profile) -> None:
    """It is sent again all the time, and refused as known in each client's words."""
    signer = await pool.account()
    async with answering(profile, pool.chain.rpc_url) as endpoint:
        task = asyncio.create_task(send(endpoint.url, signer))
        await until(lambda: endpoint.calls["eth_sendRawTransaction"] > 3, every_s=0.02)
        await pool.mine()
        await task
    assert await pool.nonce(signer) == 1


@every_client
async def test_no_ether_is_said(pool: Pool, profile: Profile) -> None:
    async with answering(profile, pool.chain.rpc_url) as endpoint:
        with pytest.raises(Refused, match="cannot pay for the gas: it has 0 ether"):
            await send(endpoint.url, LocalSigner.generate())


@asynccontextmanager
async def floor(upstream: str, text: str, least_wei: int, offered: list[int]) -> AsyncIterator[str]:
    """An endpoint that takes no transaction with a lower tip, and says ``text`` to those."""

    def whole(calls: list[dict[str, Any]]) -> web.Response | None:
        if calls[0]["method"] != "eth_sendRawTransaction":
            return None
        sent = TypedTransaction.from_bytes(HexBytes(calls[0]["params"][0])).as_dict()
        offered.append(int(sent["maxPriorityFeePerGas"]))  # type: ignore[arg-type]
        return web.json_response([Refusal(-32000, text).to(calls[0])]) if offered[-1] < least_wei else None

    async with liar(upstream, lambda _method, _params, answer: answer, whole=whole) as url:
        yield url


@pytest.mark.parametrize(
    "text",
    [
        "transaction underpriced: gas tip cap 1000000, minimum needed 25000000000",
        "Gas price below configured minimum gas price",
        "FeeTooLow, EffectivePriorityFeePerGas too low 1 < 2",
    ],
)
async def test_a_pool_s_minimum_is_offered(pool: Pool, text: str) -> None:
    """What it asks for shows in no other answer; nobody else has the nonce."""
    signer, least_wei, offered = await pool.account(), 5 * 10**9, []
    async with floor(pool.chain.rpc_url, text, least_wei, offered) as url:
        task = asyncio.create_task(send(url, signer))
        await pool.waits(signer)
        await pool.mine()
        await task
    assert least_wei <= offered[-1] < 2 * least_wei
    assert offered == sorted(offered)


async def test_a_fee_that_no_pool_takes_is_named(pool: Pool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sending, "NONCE_ATTEMPTS", 3)
    async with floor(pool.chain.rpc_url, "transaction underpriced", 10**18, []) as url:
        with pytest.raises(ChainUnavailable, match=r"wants higher fees than .* gwei: transaction underpriced"):
            await send(url, await pool.account())


async def test_servers_that_do_not_know_each_other_s_transactions(pool: Pool) -> None:
    """Two writes at a time, while the pending nonce is that of a server which has heard of neither."""

    async def lag(method: str, params: list[Any], answer: Answer) -> Answer:
        if method == "eth_getTransactionCount":
            return {**answer, "result": await pool.rpc.call(str, method, params[0], "latest")}
        return answer

    signer = await pool.account()
    async with liar(pool.chain.rpc_url, lag) as url:
        endpoints = Endpoints([url], NOBODY)
        sender = Sender(endpoints, signer)
        first = asyncio.create_task(sender.send(NOBODY, b"1"))
        await pool.waits(signer)
        second = asyncio.create_task(sender.send(NOBODY, b"2"))
        await pool.waits(signer, 2)
        await pool.mine()
        assert (await first).block == (await second).block
        await sender.close()
        await endpoints.close()


async def test_an_endpoint_that_is_away_fails_no_transaction(pool: Pool) -> None:
    """It leaves when it has the transaction, before it says so, and comes back later."""
    away = asyncio.Event()
    back = asyncio.Event()

    def leave(method: str, _params: list[Any], answer: Answer) -> Answer | None:
        if method == "eth_sendRawTransaction":
            away.set()
        return None if away.is_set() and not back.is_set() else answer

    signer = await pool.account()
    async with liar(pool.chain.rpc_url, leave) as url:
        task = asyncio.create_task(send(url, signer))
        await pool.waits(signer)
        await pool.mine(after_s=7)
        back.set()
        await task
    assert await pool.nonce(signer) == 1
