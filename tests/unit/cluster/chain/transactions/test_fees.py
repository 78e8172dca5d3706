"""What transactions offer when gas gets expensive or an endpoint lies, and what becomes of those in the way. In virtual time."""

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Any
from unittest.mock import Mock

import pytest

from tests.doubles.clocks import LoopClock
from tests.unit.cluster.chain.transactions.pool import BLOCK_S, GWEI, GethPool, PoolRefuses
from veil.base.types import Address
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.transactions.fees import INSISTED_TIP_MAX_WEI, FeeCeiling, Fees, GasPrice
from veil.cluster.chain.transactions.sender import DEADLINE_S, Sender
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import ChainUnavailable, DeadlineExceeded, Refused

pytestmark = pytest.mark.looptime

NOBODY = Address("0x" + "22" * 20)
ETHER = 10**18
FILLER = b""

Start = Callable[..., Sender]


@pytest.fixture
def pool() -> GethPool:
    return GethPool()


@pytest.fixture
async def start(pool: GethPool, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Start]:
    """Starts one more process with the account's key."""
    endpoints, signer, senders = Endpoints(["http://pool.invalid"], NOBODY), LocalSigner.generate(), list[Sender]()
    monkeypatch.setattr(endpoints.current(), "_exchange", pool.exchange)
    blocks = list[asyncio.Task[None]]()

    def started(**settings: Any) -> Sender:
        if not blocks:
            blocks.append(asyncio.create_task(pool.make_blocks()))
        senders.append(Sender(endpoints, signer, clock=LoopClock(), **settings))
        return senders[-1]

    yield started
    for task in blocks:
        task.cancel()
    for sender in senders:
        await sender.close()


async def sent(sender: Sender, data: bytes, gas: int | None = None) -> asyncio.Task[Any]:
    """Returns once the pool has the transaction."""
    left = asyncio.Event()
    sending = asyncio.create_task(sender.send(NOBODY, data, gas=gas, left=left.set))
    await left.wait()
    return sending


async def abandon(sender: Sender, data: bytes, gas: int | None = None) -> None:
    sending = await sent(sender, data, gas)
    sending.cancel()
    await asyncio.wait([sending])


def mined(pool: GethPool) -> list[bytes]:
    return [one.data for one in pool.mined]


async def test_a_transaction_counts_as_mined_once_the_next_one_can_build_on_it(pool: GethPool, start: Start) -> None:
    sending = await sent(start(), b"a")
    await asyncio.sleep(BLOCK_S - 1)
    pool.head_lag = 1
    await asyncio.sleep(BLOCK_S)
    assert (mined(pool), sending.done()) == ([b"a"], False)
    await sending
    assert {one.nonce for one in pool.offered} == {0}, "it must not run twice"


async def test_an_endpoint_does_not_set_the_price(pool: GethPool, start: Start) -> None:
    pool.tip = 10**6 * GWEI
    with pytest.raises(Refused, match=r"could cost 27\.3 ether .* VEIL_CHAIN_FEE_MAX allows 0\.273"):
        await start().send(NOBODY, b"a")
    assert pool.offered == []


async def test_an_endpoint_does_not_set_the_price_of_a_replacement(pool: GethPool, start: Start) -> None:
    sending = await sent(start(), b"a")
    pool.tip, pool.halted = 10**6 * GWEI, True
    with pytest.raises(DeadlineExceeded, match=r"not raised.*VEIL_CHAIN_FEE_MAX"):
        await sending
    assert len(set(pool.offered)) == 1


async def test_a_full_pool_does_not_set_the_price(pool: GethPool, start: Start) -> None:
    pool.full_for = 14
    await start().send(NOBODY, b"a")
    assert max(one.tip for one in pool.offered) == INSISTED_TIP_MAX_WEI
    assert pool.spent_wei < ETHER / 100


async def test_refusals_raise_no_offer_above_the_ceiling(pool: GethPool, start: Start) -> None:
    pool.full_for = 14
    await start(fee_max_wei=ETHER // 10_000).send(NOBODY, b"a")
    assert max(one.gas * one.most for one in pool.offered) <= ETHER // 10_000


async def test_the_default_allows_a_deployment_where_the_coin_is_cheap(pool: GethPool, start: Start) -> None:
    pool.base_fee, pool.tip = 5000 * GWEI, 500 * GWEI
    await start().send(None, b"code", gas=7_150_000)
    assert mined(pool) == [b"code"]


@pytest.mark.parametrize("times", [4, 6, 20, 1000])
async def test_a_jump_of_the_base_fee_does_not_stop_an_account(pool: GethPool, start: Start, times: int) -> None:
    sending = await sent(start(), b"a")
    pool.base_fee *= times
    await sending
    assert mined(pool) == [b"a"]


async def test_a_replacement_offers_what_the_ceiling_allows(pool: GethPool, start: Start) -> None:
    """Blocks cost 7 gwei, 13 would be usual, and 12 are allowed."""
    sending = await sent(start(fee_max_wei=21_000 * 12 * GWEI), b"a", 21_000)
    pool.base_fee = 6 * GWEI
    await sending
    assert pool.mined[0].most == 12 * GWEI


async def test_a_replacement_offers_a_higher_tip_than_nothing(pool: GethPool, start: Start) -> None:
    pool.tip = 0
    sending = await sent(start(), b"a")
    pool.base_fee *= 3
    await sending
    assert pool.mined[0].tip == 1


def test_a_chain_without_a_base_fee_has_the_same_ceiling() -> None:
    ceiling = FeeCeiling(gas=1000, fee_max_wei=120_000)
    assert ceiling.first(GasPrice(None, 100, insisted=400)) == Fees(120, None)
    assert ceiling.after(Fees(100, None), GasPrice(None, 100)) == Fees(120, None)
    with pytest.raises(Refused, match="VEIL_CHAIN_FEE_MAX"):
        ceiling.after(Fees(120, None), GasPrice(None, 100))
    with pytest.raises(Refused, match="VEIL_CHAIN_FEE_MAX"):
        ceiling.first(GasPrice(None, 121))


@pytest.mark.parametrize("delegated", [False, True])
async def test_one_that_timed_out_is_raised_while_another_waits_behind_it(pool: GethPool, start: Start, delegated: bool) -> None:
    pool.halted, pool.delegated, sender = True, delegated, start()
    with pytest.raises(DeadlineExceeded):
        await sender.send(NOBODY, b"a")
    pool.halted, pool.base_fee = False, 20 * GWEI
    await sender.send(NOBODY, b"b")
    assert mined(pool) == [b"a", b"b"]


async def test_one_that_the_ceiling_holds_back_gives_way_to_a_smaller_one(pool: GethPool, start: Start) -> None:
    sender = start(fee_max_wei=ETHER // 100)
    await abandon(sender, b"large", 3_000_000)
    pool.base_fee = 20 * GWEI
    await asyncio.sleep(DEADLINE_S)
    await sender.send(NOBODY, b"small")
    assert mined(pool) == [FILLER, b"small"]


@pytest.mark.parametrize("delegated", [False, True])
@pytest.mark.parametrize("tip", [0, GWEI // 1000, GWEI])
async def test_a_stuck_one_from_before_a_restart_is_cancelled(pool: GethPool, start: Start, tip: int, delegated: bool) -> None:
    pool.delegated = delegated
    await abandon(start(), b"a")
    pool.base_fee, pool.tip = 20 * GWEI, tip
    await start().send(NOBODY, b"b")
    assert mined(pool) == [FILLER, b"b"]


async def test_a_transaction_outlasts_many_stuck_ones_before_it(pool: GethPool, start: Start) -> None:
    before = start()
    for _ in range(4):
        await abandon(before, b"a")
    pool.base_fee = 20 * GWEI
    await start().send(NOBODY, b"b")
    assert mined(pool) == [*[FILLER] * 4, b"b"]


async def test_another_program_gets_the_time_to_replace_its_own(pool: GethPool, start: Start) -> None:
    theirs = await sent(start(), b"a")
    pool.base_fee = 20 * GWEI
    await asyncio.gather(theirs, start().send(NOBODY, b"b"))
    assert mined(pool) == [b"a", b"b"]


async def test_one_that_the_pool_dropped_does_not_take_another_program_s_place(pool: GethPool, start: Start) -> None:
    sender = start()
    await abandon(sender, b"given up")
    pool.kept.clear()
    await asyncio.sleep(5 * BLOCK_S + 1)
    theirs = await sent(start(), b"a")
    await asyncio.gather(theirs, sender.send(NOBODY, b"b"))
    assert mined(pool) == [b"a", b"b"]


async def test_nothing_is_cancelled_while_the_chain_makes_no_blocks(pool: GethPool, start: Start) -> None:
    pool.halted = True
    await abandon(start(), b"a")
    with pytest.raises(DeadlineExceeded):
        await start().send(NOBODY, b"b")
    assert FILLER not in [one.data for one in pool.offered]


@pytest.mark.parametrize("count", [1, 4, 12])
async def test_an_account_with_delegated_code_sends_one_after_the_other(pool: GethPool, start: Start, count: int) -> None:
    pool.delegated, sender, wanted = True, start(), [bytes([index]) for index in range(count)]
    await asyncio.gather(*(sender.send(NOBODY, data) for data in wanted))
    assert mined(pool) == wanted
    assert pool.block == count, "no block is left out"


async def test_a_pool_that_drops_a_delegated_account_s_transactions_silently_gets_each_again(
    pool: GethPool, start: Start
) -> None:
    pool.delegated, pool.quiet, sender, wanted = True, True, start(), [bytes([index]) for index in range(6)]
    sending = []
    for data in wanted:
        sending.append(await sent(sender, data))
        await asyncio.sleep(BLOCK_S / 3)
    await asyncio.gather(*sending)
    assert mined(pool) == wanted


@pytest.mark.parametrize(("estimate", "limit"), [(10_000_000, 13_000_000), (14_000_000, 2**24), (20_000_000, 26_000_000)])
async def test_the_margin_keeps_a_gas_limit_that_chains_accept(pool: GethPool, start: Start, estimate: int, limit: int) -> None:
    pool.estimate = estimate
    await start().send(NOBODY, b"a")
    assert pool.mined[0].gas == limit


async def test_those_that_wait_for_their_turn_give_up_together(pool: GethPool, start: Start) -> None:
    pool.delegated, pool.halted, sender = True, True, start()
    async with asyncio.timeout(DEADLINE_S + BLOCK_S):
        first, *others = await asyncio.gather(*(sender.send(NOBODY, b"a") for _ in range(4)), return_exceptions=True)
    assert isinstance(first, DeadlineExceeded)
    assert all(isinstance(one, ChainUnavailable) and "delegated code" in one.message for one in others)


@pytest.mark.parametrize("refusal", ["nonce too low", "insufficient funds", "transaction underpriced"])
async def test_a_refusal_after_a_lost_answer_neither_fails_a_transaction_nor_sends_it_twice(
    pool: GethPool, start: Start, monkeypatch: pytest.MonkeyPatch, refusal: str
) -> None:
    """The first server takes it and breaks off. For a second, requests then reach a server that has not heard of it."""
    sender = start()
    other = GethPool()
    monkeypatch.setattr(other, "_add", Mock(side_effect=PoolRefuses(refusal)))
    now = asyncio.get_running_loop().time
    broke_s: list[float] = []

    async def exchange(data: bytes) -> Any:
        if broke_s and now() < broke_s[0] + 1:
            return await other.exchange(data)
        answer = await pool.exchange(data)
        if pool.offered and not broke_s:
            broke_s.append(now())
            raise ChainUnavailable("the connection broke")
        return answer

    monkeypatch.setattr(sender.endpoints.current(), "_exchange", exchange)
    receipt = await sender.send(NOBODY, b"a")
    await asyncio.sleep(2 * BLOCK_S)
    assert [(one.data, one.hash) for one in pool.mined] == [(b"a", "0x" + receipt.tx_hash.hex())]
