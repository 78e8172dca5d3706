"""Objects of one moment are few transactions, and each has its own outcome."""

import asyncio
from collections.abc import Callable
from typing import Any

import pytest
from eth_abi.abi import decode as abi_decode
from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak

from veil.base.types import Generation
from veil.cluster.chain.contract import calldata
from veil.cluster.chain.endpoints.rpc import RpcRefused
from veil.cluster.chain.events.logs import RawLog, topic_of
from veil.cluster.chain.reverts import from_refusal
from veil.cluster.chain.transactions.batching import ClientClosed
from veil.cluster.chain.transactions.object_batches import OBJECTS_MAX, Application, Applying
from veil.cluster.chain.transactions.receipts import SentReceipt
from veil.errors import Conflict, LimitExceeded
from veil.model.wire.objects import object_id

pytestmark = pytest.mark.unit
OBJECT = "(uint8,bytes32,uint48,bytes,uint16)"
MANY = calldata("applyObjects", [])[:4]
STALE = bytes(keccak(b"StaleGeneration(bytes32,uint48,uint48)")[:4])


class Registry:
    """Refuses the names in ``known`` when it is asked, and those in ``faster`` only in the transaction."""

    def __init__(self) -> None:
        self.known: set[bytes] = set()
        self.faster: set[bytes] = set()
        self.transactions: list[int] = []
        """How many objects each had."""
        self.free = asyncio.Event()
        self.free.set()

    async def ask(self, call: bytes) -> bytes:
        answers = [STALE + abi_encode(["bytes32", "uint48", "uint48"], [one[1], 0, 1]) for one in _objects(call)]
        refused = [answer if one[1] in self.known else b"" for one, answer in zip(_objects(call), answers, strict=True)]
        return abi_encode(["bytes[]"], [refused])

    async def send(self, call: bytes, left: Callable[[], None]) -> SentReceipt:
        objects = _objects(call)
        self.transactions.append(len(objects))
        left()
        await self.free.wait()
        self.known |= self.faster
        logs = [_event(kind, where, expected + 1) for kind, where, expected, _, _ in objects if where not in self.known]
        return SentReceipt(b"t" * 32, 1, 1, None, tuple(logs))


def _objects(call: bytes) -> list[Any]:
    if call[:4] == MANY:
        return list(abi_decode([OBJECT + "[]"], call[4:])[0])
    return [abi_decode(OBJECT[1:-1].split(","), call[4:])]


def _event(kind: int, where: bytes, generation: int) -> RawLog:
    data = abi_encode(["uint48", "address", "bytes"], [generation, "0x" + "11" * 20, b"x"])
    return RawLog(1, bytes(32), None, (topic_of("ObjectApplied"), bytes(32), where, kind.to_bytes(32, "big")), data)


def _wanted(name: str, expected: int = 0) -> Application:
    return Application(2, object_id("default", name), Generation(expected), b"x", 0)


@pytest.fixture
def registry() -> Registry:
    return Registry()


@pytest.fixture
def applying(registry: Registry) -> Applying:
    made = Applying(ask=registry.ask, send=registry.send)
    made.takes_many = True
    return made


async def test_fifty_at_once_are_one_transaction(registry: Registry, applying: Applying) -> None:
    assert await asyncio.gather(*(applying(_wanted(f"w{index}", index)) for index in range(50))) == list(range(1, 51))
    assert registry.transactions == [50]


async def test_one_transaction_has_a_limit_and_the_next_does_not_wait_for_its_block(
    registry: Registry, applying: Applying
) -> None:
    registry.free.clear()
    sending = [asyncio.create_task(applying(_wanted(f"w{index}"))) for index in range(OBJECTS_MAX + 2)]
    async with asyncio.timeout(10):
        while len(registry.transactions) < 2:
            await asyncio.sleep(0)
    registry.free.set()
    assert set(await asyncio.gather(*sending)) == {1}
    assert registry.transactions == [OBJECTS_MAX, 2]


@pytest.mark.parametrize(
    "refusal",
    [LimitExceeded("the gas ran out at object 20 of one transaction"), from_refusal(RpcRefused("", 3, "execution reverted"))],
    ids=["in an object", "between two"],
)
async def test_objects_that_need_more_gas_than_a_block_has_go_in_halves(registry: Registry, refusal: Exception) -> None:
    async def send(call: bytes, left: Callable[[], None]) -> SentReceipt:
        if len(_objects(call)) > 20:
            raise refusal
        return await registry.send(call, left)

    applying = Applying(ask=registry.ask, send=send)
    applying.takes_many = True
    assert await asyncio.gather(*(applying(_wanted(f"w{index}", index)) for index in range(50))) == list(range(1, 51))
    assert registry.transactions == [12, 13, 12, 13]


async def test_a_registry_without_the_function_gets_single_ones(registry: Registry, applying: Applying) -> None:
    applying.takes_many = False
    await asyncio.gather(*(applying(_wanted(f"w{index}")) for index in range(5)))
    assert registry.transactions == [1] * 5


async def test_what_is_refused_is_not_sent_and_what_is_refused_late_is_told(registry: Registry, applying: Applying) -> None:
    registry.known, registry.faster = {object_id("default", "known")}, {object_id("default", "faster")}
    names = ("a", "known", "b", "faster")
    found = await asyncio.gather(*(applying(_wanted(name)) for name in names), return_exceptions=True)
    assert registry.transactions == [3]
    assert (found[0], found[2]) == (1, 1)
    for refused in (found[1], found[3]):
        assert isinstance(refused, Conflict)
        assert refused.field == "expectedGeneration"


async def test_nothing_is_sent_when_all_are_refused(registry: Registry, applying: Applying) -> None:
    registry.known = {object_id("default", name) for name in "ab"}
    found = await asyncio.gather(*(applying(_wanted(name)) for name in "ab"), return_exceptions=True)
    assert ([type(one) for one in found], registry.transactions) == ([Conflict, Conflict], [])


async def test_an_object_is_once_in_a_transaction(registry: Registry, applying: Applying) -> None:
    wanted = [_wanted("a", 1), _wanted("b", 1), _wanted("a", 2), _wanted("b", 2), _wanted("a", 3)]
    assert await asyncio.gather(*map(applying, wanted)) == [2, 2, 3, 3, 4]
    assert registry.transactions == [2, 2, 1]


async def test_who_stops_waiting_takes_nobody_along(registry: Registry, applying: Applying) -> None:
    registry.free.clear()
    first, second = (asyncio.create_task(applying(_wanted(name))) for name in "ab")
    while not registry.transactions:
        await asyncio.sleep(0)
    first.cancel()
    await asyncio.gather(first, return_exceptions=True)
    registry.free.set()
    assert await second == 1


async def test_who_waits_when_it_is_closed_is_told_so(registry: Registry, applying: Applying) -> None:
    registry.free.clear()
    waiting = [asyncio.create_task(applying(_wanted(name))) for name in "ab"]
    while not registry.transactions:
        await asyncio.sleep(0)
    await applying.close()
    found = await asyncio.gather(*waiting, applying(_wanted("c")), return_exceptions=True)
    assert [type(one) for one in found] == [ClientClosed] * 3


async def test_what_fits_no_type_fails_alone(registry: Registry, applying: Applying) -> None:
    wrong = Application(300, object_id("default", "a"), Generation(0), b"x", 0)
    found = await asyncio.gather(applying(wrong), applying(_wanted("b")), return_exceptions=True)
    assert isinstance(found[0], Exception)
    assert (found[1], registry.transactions) == (1, [1])


async def test_the_second_half_is_not_sent_after_it_is_closed(registry: Registry) -> None:
    async def send(call: bytes, left: Callable[[], None]) -> SentReceipt:
        if len(_objects(call)) > 2:
            left()
            raise LimitExceeded("the gas ran out at object 3 of one transaction")
        return await registry.send(call, left)

    applying = Applying(ask=registry.ask, send=send)
    applying.takes_many = True
    registry.free.clear()
    waiting = [asyncio.create_task(applying(_wanted(name))) for name in "abcd"]
    while not registry.transactions:
        await asyncio.sleep(0)
    closing = asyncio.create_task(applying.close())
    for _ in range(100):
        await asyncio.sleep(0)
    registry.free.set()
    await closing
    found = await asyncio.gather(*waiting, return_exceptions=True)
    assert ([type(one) for one in found], registry.transactions) == ([ClientClosed] * 4, [2])
