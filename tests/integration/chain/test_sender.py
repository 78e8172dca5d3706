"""Transactions that get stuck: too cheap, forgotten, behind a nonce that nobody uses. On a real pool that mines when told to."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.clocks import HandClock
from tests.waiting import ENOUGH_S, until
from veil.base.types import Address
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.cluster.chain.transactions.fees import FEE_STEP
from veil.cluster.chain.transactions.replacements import REPLACEMENTS_MAX
from veil.cluster.chain.transactions.sender import Sender
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import DeadlineExceeded, Refused

pytestmark = pytest.mark.chain
NOBODY = Address("0x" + "22" * 20)


@dataclass
class Pool:
    """An anvil that mines only when it is told to, and one account."""

    chain: DevChain
    rpc: Rpc
    signer: LocalSigner
    endpoints: Endpoints
    senders: list[Sender] = field(default_factory=list)

    def sender(self, **settings: Any) -> Sender:
        self.senders.append(Sender(self.endpoints, self.signer, **settings))
        return self.senders[-1]

    async def mine(self, *, base_fee: int = 0) -> None:
        if base_fee:
            await self.rpc.find(object, "anvil_setNextBlockBaseFeePerGas", hex(base_fee))
        await self.rpc.find(object, "anvil_mine", "0x1")

    async def base_fee(self) -> int:
        block = await self.rpc.call(dict[str, Any], "eth_getBlockByNumber", "latest", False)
        return int(block["baseFeePerGas"], 16)

    async def nonce(self, block: str = "latest") -> int:
        return int(await self.rpc.call(str, "eth_getTransactionCount", self.signer.address, block), 16)

    async def waiting(self) -> list[dict[str, Any]]:
        """The pool's transactions, executable or not, by nonce."""
        content = await self.rpc.call(dict[str, Any], "txpool_content")
        found = [tx for part in content.values() for by_nonce in part.values() for tx in by_nonce.values()]
        return sorted(found, key=lambda tx: int(tx["nonce"], 16))

    async def until_waiting(self, count: int) -> list[dict[str, Any]]:
        async def enough() -> object:
            transactions = await self.waiting()
            return transactions if len(transactions) >= count else None

        return await until(enough, every_s=0.02)


@pytest.fixture
async def pool(tmp_path: Path) -> AsyncIterator[Pool]:
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    signer = LocalSigner.generate()
    await chain.fund(signer.address)
    rpc, endpoints = Rpc(chain.rpc_url), Endpoints([chain.rpc_url], NOBODY)
    await rpc.find(object, "evm_setIntervalMining", 0)
    await rpc.find(object, "evm_setAutomine", False)
    pool = Pool(chain, rpc, signer, endpoints)
    yield pool
    for sender in pool.senders:
        await sender.close()
    await endpoints.close()
    await rpc.close()
    await chain.stop()


async def test_a_stuck_transaction_is_replaced_with_higher_fees(pool: Pool) -> None:
    sending = asyncio.create_task(pool.sender(replace_after_s=0.3).send(NOBODY, b""))
    (first,) = await pool.until_waiting(1)
    async with asyncio.timeout(10):
        while (now := (await pool.until_waiting(1))[0])["hash"] == first["hash"]:
            await asyncio.sleep(0.02)
    for fee in ("maxFeePerGas", "maxPriorityFeePerGas"):
        assert int(now[fee], 16) >= FEE_STEP * int(first[fee], 16)
    assert int(now["nonce"], 16) == int(first["nonce"], 16) == 0
    await pool.mine()
    receipt = await sending
    mined = await pool.rpc.call(dict[str, Any], "eth_getTransactionByHash", "0x" + receipt.tx_hash.hex())
    assert int(mined["maxFeePerGas"], 16) >= int(now["maxFeePerGas"], 16)
    assert await pool.nonce() == 1, "one of the versions was mined, and only one"


async def test_one_that_became_too_cheap_while_it_was_forgotten_is_replaced(pool: Pool) -> None:
    sending = asyncio.create_task(pool.sender(check_every_s=0.2).send(NOBODY, b""))
    (first,) = await pool.until_waiting(1)
    base = await pool.base_fee()
    await pool.rpc.find(object, "anvil_dropTransaction", first["hash"])
    await pool.mine(base_fee=3 * base)
    async with asyncio.timeout(10):
        while int((now := (await pool.until_waiting(1))[0])["maxFeePerGas"], 16) < 3 * base:
            await pool.rpc.find(object, "anvil_dropTransaction", now["hash"])
    await pool.mine()
    assert "0x" + (await sending).tx_hash.hex() == now["hash"]


async def test_an_older_version_may_be_the_one_that_is_mined(pool: Pool) -> None:
    """By a miner who never heard of the replacement."""
    clock = HandClock(0.0)
    sending = asyncio.create_task(pool.sender(replace_after_s=1.0, check_every_s=60, clock=clock).send(NOBODY, b""))
    (first,) = await pool.until_waiting(1)
    raw = await pool.rpc.call(str, "eth_getRawTransactionByHash", first["hash"])
    clock.time_s = 2.0  # once only: a second replacement would take the place of the first version again
    async with asyncio.timeout(ENOUGH_S):
        while (second := (await pool.until_waiting(1))[0])["hash"] == first["hash"]:
            await asyncio.sleep(0.02)
    await pool.rpc.find(object, "anvil_dropTransaction", second["hash"])
    await pool.rpc.find(object, "eth_sendRawTransaction", raw)
    await pool.mine()
    assert "0x" + (await sending).tx_hash.hex() == first["hash"]


async def test_fees_grow_within_bounds(pool: Pool) -> None:
    """Also when nothing is ever mined."""
    clock = HandClock(0.0)
    sending = asyncio.create_task(pool.sender(replace_after_s=0.05, deadline_s=1.5, clock=clock).send(NOBODY, b""))
    (first,) = await pool.until_waiting(1)
    clock.step_s = 0.06  # not before: the first version would be replaced before it is seen
    with pytest.raises(DeadlineExceeded, match="not mined"):
        await sending
    (last,) = await pool.waiting()
    growth = int(last["maxFeePerGas"], 16) / int(first["maxFeePerGas"], 16)
    assert growth * 1.001 >= FEE_STEP**REPLACEMENTS_MAX
    assert growth <= FEE_STEP**REPLACEMENTS_MAX * 1.001


async def test_a_transaction_costs_no_more_than_its_ceiling(pool: Pool) -> None:
    price = int(await pool.rpc.call(str, "eth_gasPrice"), 16)
    with pytest.raises(Refused, match="VEIL_CHAIN_FEE_MAX"):
        await pool.sender(fee_max_wei=21_000 * price // 4).send(NOBODY, b"", gas=21_000)
    assert await pool.waiting() == []
    sending = asyncio.create_task(pool.sender(fee_max_wei=21_000 * (price + 1)).send(NOBODY, b"", gas=21_000))
    (sent,) = await pool.until_waiting(1)
    assert int(sent["maxFeePerGas"], 16) == price + 1
    await pool.mine()
    await sending


async def test_a_forgotten_transaction_is_sent_again(pool: Pool) -> None:
    sending = asyncio.create_task(pool.sender(check_every_s=0.2).send(NOBODY, b""))
    (first,) = await pool.until_waiting(1)
    await pool.rpc.find(object, "anvil_dropTransaction", first["hash"])
    assert (await pool.until_waiting(1))[0]["hash"] == first["hash"]
    await pool.mine()
    await sending


async def test_a_nonce_that_nobody_uses_is_filled(pool: Pool) -> None:
    """Another program with the same key sent a transaction, ours came after it, then the pool lost the other's."""
    other = asyncio.create_task(pool.sender(check_every_s=60, replace_after_s=60).send(NOBODY, b"\1"))
    (lost,) = await pool.until_waiting(1)
    sending = asyncio.create_task(pool.sender(check_every_s=0.2).send(NOBODY, b"\2"))
    await pool.until_waiting(2)
    other.cancel()
    await pool.rpc.find(object, "anvil_dropTransaction", lost["hash"])
    filler, ours = await pool.until_waiting(2)
    assert (filler["to"], int(filler["value"], 16)) == (pool.signer.address.lower(), 0)
    assert ours["input"] == "0x02"
    await pool.mine()
    await sending
    assert await pool.nonce() == 2


async def test_a_nonce_of_our_own_is_not_filled_when_the_pool_overlooks_its_transaction(
    pool: Pool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """anvil does that if a transaction arrives while the one before it is mined: it goes on waiting for that nonce."""
    sign = pool.signer.sign_transaction

    async def sign_while_nonce_0_is_free(transaction: dict[str, Any]) -> bytes:
        await pool.rpc.find(object, "anvil_setNonce", pool.signer.address, "0x0")
        return await sign(transaction)

    clock = HandClock(0.0)
    sender = pool.sender(check_every_s=0.01, replace_after_s=1.0, clock=clock)
    await pool.rpc.find(object, "anvil_setNonce", pool.signer.address, "0x1")
    with monkeypatch.context() as patch:
        patch.setattr(pool.signer, "sign_transaction", sign_while_nonce_0_is_free)
        sending = asyncio.gather(sender.send(NOBODY, b"\1"), sender.send(NOBODY, b"\2"))
        await pool.until_waiting(2)
    await pool.rpc.find(object, "anvil_setNonce", pool.signer.address, "0x1")
    await pool.rpc.find(object, "evm_setAutomine", True)
    assert await pool.nonce("pending") == 1, "the pool has both, and counts neither"
    clock.step_s = 0.02
    async with asyncio.timeout(30):
        await sending
    assert await pool.nonce() == 3, "both were mined, and nothing else"


async def test_a_used_nonce_is_not_waited_for(pool: Pool) -> None:
    """Another program replaced ours: it is sent again with the next nonce."""
    sending = asyncio.create_task(pool.sender(check_every_s=0.2).send(NOBODY, b"\1"))
    (ours,) = await pool.until_waiting(1)
    fees = {name: 3 * int(ours[name], 16) for name in ("maxFeePerGas", "maxPriorityFeePerGas")}
    theirs = {"to": NOBODY, "value": 0, "data": b"\2", "gas": 50_000, "nonce": 0, "chainId": int(ours["chainId"], 16), "type": 2}
    raw = await pool.signer.sign_transaction(theirs | fees)
    await pool.rpc.find(object, "eth_sendRawTransaction", "0x" + raw.hex())
    await pool.mine()
    (again,) = await pool.until_waiting(1)
    assert (again["input"], int(again["nonce"], 16)) == ("0x01", 1)
    await pool.mine()
    await sending
