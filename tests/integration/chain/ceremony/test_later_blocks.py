"""A later block's hash comes when the block is confirmed, also from a chain that mines only for transactions."""

from collections.abc import Awaitable, Callable
from functools import partial

import pytest

from tests.doubles.clocks import HandClock
from tests.integration.chain.deployed import Deployed
from veil.cluster.chain import later_blocks
from veil.cluster.chain.endpoints import finality
from veil.cluster.chain.endpoints.rpc import Header
from veil.cluster.chain.later_blocks import AT_ONCE_S, STILL_S, LaterBlocks
from veil.cluster.chain.ports import Finality
from veil.errors import ConfigInvalid, Refused

pytestmark = pytest.mark.chain


class Dealer:
    """Reads the blocks by a clock that the test moves."""

    async def begin(self, deployed: Deployed, level: Finality, **instead: Callable[[], Awaitable[object]] | None) -> Dealer:
        chain = await deployed.client()
        self.clock, self.notes = HandClock(), list[str]()
        send = instead.get("send_empty", partial(chain.sender.send, chain.operator, b""))
        self.blocks = LaterBlocks(chain.endpoints, level, send_empty=send, note=self.notes.append, clock=self.clock)
        await self.blocks.check()
        self.named = await self.blocks.head() + 1
        return self

    async def after(self, waited_s: float) -> bytes | None:
        self.clock.time_s += waited_s
        return await self.blocks.confirmed_hash(self.named)


async def hash_of(deployed: Deployed, number: int) -> bytes:
    return bytes.fromhex((await deployed.rpc.call(Header, "eth_getBlockByNumber", hex(number), False)).hash[2:])


@pytest.mark.parametrize(("level", "depth"), [(Finality.LATEST, 0), (Finality.SAFE, 1)])
async def test_a_chain_that_moves_is_only_read(deployed: Deployed, level: Finality, depth: int) -> None:
    dealer = await Dealer().begin(deployed, level)
    assert await dealer.after(STILL_S - 1) is None
    if depth:
        await deployed.mine(depth)
        assert await dealer.after(STILL_S) is None
    await deployed.mine()
    assert await dealer.after(STILL_S) == await hash_of(deployed, dealer.named)
    assert (await dealer.blocks.head(), dealer.notes) == (dealer.named + depth, [])


@pytest.mark.parametrize(("level", "depth"), [(Finality.LATEST, 0), (Finality.FINALIZED, 2)])
async def test_a_chain_that_stands_still_gets_as_many_transactions_as_it_needs(
    deployed: Deployed, level: Finality, depth: int
) -> None:
    dealer = await Dealer().begin(deployed, level)
    assert await dealer.after(STILL_S) == await hash_of(deployed, dealer.named)
    assert await dealer.blocks.head() == dealer.named + depth
    assert ["sending empty transactions" in note for note in dealer.notes] == [True]


async def test_the_transactions_have_a_limit(deployed: Deployed, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(later_blocks, "TRANSACTIONS_MAX", 2)
    dealer = await Dealer().begin(deployed, Finality.FINALIZED)
    assert [await dealer.after(STILL_S) for _ in range(2)] == [None, None]
    assert (await dealer.blocks.head(), "send transactions to it" in dealer.notes[-1]) == (dealer.named + 1, True)


async def test_a_chain_that_is_slow_to_mine_gets_one_transaction_at_a_time(deployed: Deployed) -> None:
    async def slowly() -> None:
        await deployed.mine()
        dealer.clock.time_s += AT_ONCE_S

    dealer = await Dealer().begin(deployed, Finality.FINALIZED, send_empty=slowly)
    assert [await dealer.after(waited_s) for waited_s in (STILL_S, STILL_S - 1)] == [None, None]
    assert await dealer.blocks.head() == dealer.named


async def test_without_an_account_that_pays_the_operator_is_informed(deployed: Deployed) -> None:
    async def poor() -> None:
        raise Refused("the account cannot pay")

    for send, words in ((None, "send transactions to it"), (poor, "cannot pay")):
        dealer = await Dealer().begin(deployed, Finality.LATEST, send_empty=send)
        assert await dealer.after(STILL_S) is None
        assert words in dealer.notes[-1]


async def test_a_chain_without_the_level_is_refused(deployed: Deployed, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(finality, "ask", lambda _: ("eth_getBlockByNumber", ["unheard-of", False]))
    with pytest.raises(ConfigInvalid, match="reports no finalized blocks"):
        await Dealer().begin(deployed, Finality.FINALIZED)
