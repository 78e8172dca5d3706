"""A small member believes what a majority of the seats say, and nothing that fewer of them can make up."""

import asyncio
import zlib
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, field

import pytest

from tests.doubles.mesh.network import FakeNetwork
from tests.doubles.mesh.serving import unchecked
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import PeerId
from veil.cluster.light_client.calls import (
    OUTCOMES_MAX_BYTES,
    SEND,
    Outcome,
    RpcCall,
    pack_outcomes,
    refusal,
    unpack_calls,
    unpack_outcomes,
)
from veil.cluster.light_client.majority import DISAGREEMENT, TIP_DEADLINE_S, ConfirmedTip, SeatMajority
from veil.errors import ChainUnavailable, WireInvalid
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.light_client import CALLS_PROTOCOL, TIP_PROTOCOL, ChainCalls, ChainTip

pytestmark = pytest.mark.looptime

SMALL, *SEATS = (PeerId(bytes([number]) * 32) for number in range(4))
BALANCE = RpcCall("eth_getBalance", ["0xabc", "latest"])


@dataclass
class ScriptedSeat:
    """Answers each call with its parameters, unless it is told to ``answer`` otherwise."""

    tip: ChainTip = field(default_factory=lambda: ChainTip(block=7))
    answer: Callable[[RpcCall], Outcome] = lambda call: {"result": call.params}
    delay_s: float = 0.1
    calls: int = 0

    async def serve_tip(self, _: PeerId, payload: bytes) -> bytes:
        await asyncio.sleep(1 if decode(payload, ChainTip) == self.tip else 0)
        return encode(self.tip)

    async def serve_calls(self, _: PeerId, payload: bytes) -> bytes:
        self.calls += 1
        await asyncio.sleep(self.delay_s)
        return pack_outcomes([self.answer(call) for call in unpack_calls(payload)])


@dataclass
class Scene:
    network: FakeNetwork
    seats: list[ScriptedSeat]
    majority: SeatMajority


@pytest.fixture
async def scene() -> AsyncIterator[Scene]:
    network, seats = FakeNetwork(), [ScriptedSeat() for _ in SEATS]
    for peer in (SMALL, *SEATS):
        network.mesh(peer).allow(dict.fromkeys((SMALL, *SEATS), ()))
        await network.mesh(peer).start()
    for peer, seat in zip(SEATS, seats, strict=True):
        network.mesh(peer).serve(TIP_PROTOCOL, unchecked(seat.serve_tip))
        network.mesh(peer).serve(CALLS_PROTOCOL, unchecked(seat.serve_calls))
    majority = SeatMajority(network.mesh(SMALL), SEATS, lambda block: None)
    following = asyncio.create_task(majority.follow())
    yield Scene(network, seats, majority)
    await cancel_and_wait(following)
    for peer in SEATS:
        await network.mesh(peer).close()


async def test_the_quickest_seat_cannot_make_up_a_block_a_standstill_or_an_answer(scene: Scene) -> None:
    liar = scene.seats[0]
    liar.tip, liar.answer, liar.delay_s = ChainTip(block=99, stands=True), lambda call: {"result": "0xbad"}, 0
    await asyncio.sleep(2)
    assert scene.majority.tip == ConfirmedTip(7, stands=False)
    assert await scene.majority.call([BALANCE]) == [{"result": ["0xabc", "0x7"]}]


async def test_a_liar_and_an_honest_seat_make_no_majority(scene: Scene) -> None:
    scene.seats[0].answer = lambda call: {"result": "0xbad"}
    scene.network.kill(SEATS[2])
    await asyncio.sleep(2)
    assert await scene.majority.call([BALANCE]) == [refusal(DISAGREEMENT)]


async def test_a_seat_that_lags_or_dawdles_holds_nothing_back(scene: Scene) -> None:
    scene.seats[0].tip, scene.seats[0].delay_s = ChainTip(block=1), 100
    await asyncio.sleep(2)
    async with asyncio.timeout(1):
        assert await scene.majority.call(
            [RpcCall("eth_blockNumber", []), RpcCall("eth_getLogs", [{"toBlock": "finalized"}])]
        ) == [
            {"result": "0x7"},
            {"result": [{"toBlock": "0x7"}]},
        ]


async def test_without_a_majority_nothing_is_answered_not_even_from_memory(scene: Scene) -> None:
    newest = RpcCall("eth_getBlockByNumber", ["latest", False])
    await asyncio.sleep(2)
    assert await scene.majority.call([newest]) == await scene.majority.call([newest])
    assert [seat.calls for seat in scene.seats] == [1, 1, 1]
    scene.network.partition([SMALL, SEATS[0]], SEATS[1:])
    await asyncio.sleep(TIP_DEADLINE_S + 2)
    with pytest.raises(ChainUnavailable, match="needs 2 of 3 seats for the chain, and hears 1"):
        await scene.majority.call([newest])


async def test_the_confirmed_block_never_goes_back_and_a_majority_reports_a_standstill(scene: Scene) -> None:
    await asyncio.sleep(2)
    scene.seats[0].tip = scene.seats[1].tip = ChainTip(block=7, stands=True)
    await asyncio.sleep(2)
    assert scene.majority.tip == ConfirmedTip(7, stands=True)
    scene.seats[0].tip = scene.seats[1].tip = ChainTip(block=3)
    await asyncio.sleep(2)
    assert scene.majority.tip is None


async def test_one_seat_is_enough_to_take_a_transaction(scene: Scene) -> None:
    scene.seats[0].answer, scene.seats[0].delay_s = lambda call: {"result": "0x1234"}, 0
    scene.seats[1].answer = scene.seats[2].answer = lambda call: refusal("already known")
    await asyncio.sleep(2)
    assert await scene.majority.call([RpcCall(SEND, ["0x02"])]) == [{"result": "0x1234"}]


@pytest.mark.parametrize("text", [b"[", b"[{}, {}]", b"[1]", b'[{"a": "\xff"}]', b"[" * 10_000, b"bomb"], ids=range(6))
def test_outcomes_of_another_form_are_refused(text: bytes) -> None:
    text = b"[{}" + b" " * OUTCOMES_MAX_BYTES + b"]" if text == b"bomb" else text
    with pytest.raises(WireInvalid):
        unpack_outcomes(encode(ChainCalls(content=zlib.compress(text, 1))), 1)


def test_the_order_of_keys_makes_no_disagreement() -> None:
    first, second = ({"result": fields} for fields in ({"a": 1, "b": 2}, {"b": 2, "a": 1}))
    assert unpack_outcomes(pack_outcomes([first]), 1) == unpack_outcomes(pack_outcomes([second]), 1)
