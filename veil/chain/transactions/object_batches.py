"""Applies in one transaction the objects that an account writes in the same moment, if the registry accepts many.

The registry is asked first which of them it refuses, so that these cost no gas. One that is refused after all (another writer was
faster) has no event in the receipt, and takes no other with it.

Up to 64 objects share a transaction, and each succeeds or fails alone. A conflict on one object then delays no other.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import cached_property

from eth_abi.abi import decode as abi_decode

from veil.chain import ports, reverts
from veil.chain.contract import calldata, routine_calldata
from veil.chain.events import logs
from veil.chain.transactions.batching import Batcher, closed
from veil.chain.transactions.receipts import SentReceipt
from veil.concurrency.task_set import TaskSet
from veil.errors import Conflict, HeadMismatch, LimitExceeded, VeilError
from veil.types import Generation, ObjectId

OBJECTS_MAX = 64
"""How many objects one transaction carries at most.

New ones with the longest envelopes take 4.5 million gas and 50 kilobytes: blocks have room for 15 million and more, pools take
128 kilobytes. Where blocks are smaller or storage costs more (three times as much with EIP-8037), they go in halves.
"""

log = logging.getLogger(__name__)

Key = tuple[int, ObjectId]


@dataclass(frozen=True)
class Application:
    """Holds what ``applyObject`` takes, in its order."""

    kind: int
    object_id: ObjectId
    expected: Generation
    envelope: bytes
    finalizers: int

    @property
    def key(self) -> Key:
        return self.kind, self.object_id

    @property
    def arguments(self) -> tuple[int, ObjectId, Generation, bytes, int]:
        return self.kind, self.object_id, self.expected, self.envelope, self.finalizers

    @cached_property
    def call(self) -> bytes:
        """Returns the calldata that applies this object alone."""
        return calldata("applyObject", *self.arguments)


@dataclass(frozen=True, slots=True)
class _Place:
    """Says where the outcome of one object will be."""

    transaction: "asyncio.Task[list[Generation | VeilError]]"
    index: int


class Applying:
    """Applies one account's objects in batches.

    What comes while a transaction leaves is in the next one; no caller waits for another's to be mined.

    ``ask`` gives what a call of the registry would give back now, ``send`` sends one
    (:meth:`veil.chain.transactions.sender.Sender.send`).
    """

    def __init__(
        self, *, ask: Callable[[bytes], Awaitable[bytes]], send: Callable[[bytes, Callable[[], None]], Awaitable[SentReceipt]]
    ) -> None:
        self._ask = ask
        self._send = send
        self._batcher = Batcher(self._leave, most=OBJECTS_MAX, name="apply objects")
        self._under_way = TaskSet()
        self.takes_many = False
        """True if the registry has ``applyObjects``."""

    async def close(self) -> None:
        """Stops applying. What was sent may still be mined; callers that wait for it get ChainUnavailable."""
        await self._batcher.close()
        await self._under_way.close()

    async def __call__(self, wanted: Application) -> Generation:
        """Applies the object, and returns its new generation.

        Raises what the registry says of this object, or what became of the transaction.
        """
        alone = wanted.call  # arguments that do not fit their types fail here, with nobody else
        if not self.takes_many:
            return _generation(await self._send(alone, lambda: None), wanted)
        place = await self._batcher(wanted)
        outcome = (await asyncio.shield(place.transaction))[place.index]
        if isinstance(outcome, VeilError):
            raise outcome
        return outcome

    async def in_order(self, wanted: Sequence[Application]) -> Generation:
        """Applies one object's generations, each made of the one before, and returns the last.

        A transaction carries OBJECTS_MAX: readers see the last of each. Raises what the registry says of the first that it
        refuses.
        """
        generation = Generation(0)
        for first in range(0, len(wanted), OBJECTS_MAX):
            chunk = wanted[first : first + OBJECTS_MAX]
            (answers,) = abi_decode(["bytes[]"], await self._ask(_call(chunk)))
            for one, data in zip(chunk, answers, strict=True):
                if data:
                    raise reverts.from_data(data, one.call)
            receipt = await self._send(_call(chunk), lambda: None)
            applied = _events(receipt)
            if len(applied) != len(chunk):
                raise _overtaken(chunk[0], receipt)
            generation = applied[-1].generation
        return generation

    async def _leave(self, wanted: Sequence[Application]) -> list[_Place]:
        """Begins the objects' transactions, and returns when these are on their way."""
        places: dict[int, _Place] = {}
        for indices in _each_once(wanted):
            left = asyncio.Event()
            carried = [wanted[index] for index in indices]
            transaction = self._under_way.start(self._carry(carried, left), name=f"apply {len(carried)} objects")
            await left.wait()
            places |= {index: _Place(transaction, place) for place, index in enumerate(indices)}
        return [places[index] for index in range(len(wanted))]

    async def _carry(self, wanted: Sequence[Application], left: asyncio.Event) -> list[Generation | VeilError]:
        """Sends one transaction, and returns what became of each object."""
        try:
            if len(wanted) == 1:
                return [_generation(await self._send(wanted[0].call, left.set), wanted[0])]
            return await self._carry_many(wanted, left)
        except VeilError as error:
            return [error] * len(wanted)
        except asyncio.CancelledError:  # by close() alone
            return [closed()] * len(wanted)
        finally:
            left.set()

    async def _carry_many(self, wanted: Sequence[Application], left: asyncio.Event) -> list[Generation | VeilError]:
        try:
            return await self._carry_together(wanted, left)
        except VeilError as error:  # of the transaction; an object's own is among its refusals
            if not _is_out_of_gas(error):
                raise
            half = len(wanted) // 2
            first = await self._carry(wanted[:half], asyncio.Event())
            if (task := asyncio.current_task()) is not None and task.cancelling():  # close() came during the first half
                return [*first, *(closed() for _ in wanted[half:])]
            return [*first, *await self._carry(wanted[half:], left)]

    async def _carry_together(self, wanted: Sequence[Application], left: asyncio.Event) -> list[Generation | VeilError]:
        refused = await self._refusals(wanted)
        sent = [one for one in wanted if one.key not in refused]
        applied: dict[Key, Generation] = {}
        if sent:
            receipt = await self._send(_call(sent), left.set)
            applied = _applied(receipt)
            refused |= await self._late_refusals([one for one in sent if one.key not in applied], receipt)
        return [refused.get(one.key) or applied[one.key] for one in wanted]

    async def _refusals(self, wanted: Sequence[Application]) -> dict[Key, VeilError]:
        """Returns why the registry would not apply some of them now."""
        (answers,) = abi_decode(["bytes[]"], await self._ask(_call(wanted)))
        return {one.key: reverts.from_data(data, one.call) for one, data in zip(wanted, answers, strict=True) if data}

    async def _late_refusals(self, missing: Sequence[Application], receipt: SentReceipt) -> dict[Key, VeilError]:
        """Returns why some were refused in a transaction that was to apply them."""
        refused: dict[Key, VeilError] = {}
        try:
            refused = await self._refusals(missing) if missing else {}
        except VeilError as error:
            log.warning("the registry refused %d objects, and cannot be asked why: %s", len(missing), error.message)
        return {one.key: refused.get(one.key) or _overtaken(one, receipt) for one in missing}


def _is_out_of_gas(error: VeilError) -> bool:
    """True if ``applyObjects`` lacks gas. It reverts without a reason where too little is left to give one."""
    return isinstance(error, LimitExceeded | reverts.BareRevert)


def _overtaken(wanted: Application, receipt: SentReceipt) -> Conflict:
    return Conflict.overtaken(
        f"object {wanted.object_id.hex()} was refused in transaction 0x{receipt.tx_hash.hex()}",
        hint="another transaction came first: read the current state, then try again",
    )


def _each_once(wanted: Sequence[Application]) -> list[list[int]]:
    """Returns the indices that go into one transaction each.

    No object is in one twice: its events would not tell which was applied.
    """
    transactions: list[list[int]] = []
    times = Counter[Key]()
    for index, one in enumerate(wanted):
        if times[one.key] == len(transactions):
            transactions.append([])
        transactions[times[one.key]].append(index)
        times[one.key] += 1
    return transactions


def no_objects() -> bytes:
    """Returns a call that only a registry with ``applyObjects`` answers. Every node makes it when it starts."""
    return routine_calldata("applyObjects", [])


def _call(wanted: Sequence[Application]) -> bytes:
    return calldata("applyObjects", [one.arguments for one in wanted])


def _applied(receipt: SentReceipt) -> dict[Key, Generation]:
    return {(event.kind, event.object_id): event.generation for event in _events(receipt)}


def _events(receipt: SentReceipt) -> list[ports.ObjectApplied]:
    events = [logs.decode(entry) for entry in receipt.logs if logs.in_chain(entry)]
    return [event for event in events if isinstance(event, ports.ObjectApplied)]


def _generation(receipt: SentReceipt, wanted: Application) -> Generation:
    """Returns the generation from a transaction with this object alone, which would have failed without applying it."""
    generation = _applied(receipt).get(wanted.key)
    if generation is None:
        raise HeadMismatch(
            f"the receipt of an apply of {wanted.object_id.hex()} has no event of it", hint="ask another RPC endpoint"
        )
    return generation
