"""Applies in one transaction the objects that an account writes in the same moment, if the registry accepts many.

The registry is first asked which of them it would refuse, so that those cost no gas. An object that is refused after all (another
writer was faster) has no event in the receipt, and does not make the others fail.

Up to 64 objects share a transaction, and each succeeds or fails alone. A conflict on one object then delays no other.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import cached_property

from eth_abi.abi import decode as abi_decode

from veil.base.concurrency.task_set import TaskSet
from veil.base.types import Generation, ObjectId
from veil.cluster.chain import ports, reverts
from veil.cluster.chain.contract import calldata, routine_calldata
from veil.cluster.chain.events import logs
from veil.cluster.chain.transactions.batching import Batcher, closed
from veil.cluster.chain.transactions.receipts import SentReceipt
from veil.errors import Conflict, HeadMismatch, LimitExceeded, VeilError

OBJECTS_MAX = 64
"""How many objects one transaction carries at most.

New ones with the longest envelopes take 4.5 million gas and 50 kilobytes: blocks have room for 15 million and more, and pools
accept 128 kilobytes. Where blocks are smaller or storage costs more (three times as much with EIP-8037), a batch is split in
halves.
"""

log = logging.getLogger(__name__)

Key = tuple[int, ObjectId]


@dataclass(frozen=True)
class Application:
    """Holds the arguments of ``applyObject``, in their order."""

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
    """Says where one object's outcome will be: at ``index`` in the result of ``transaction``."""

    transaction: asyncio.Task[list[Generation | VeilError]]
    index: int


class Applying:
    """Applies one account's objects in batches.

    Objects that arrive while a transaction is being sent go into the next one. No caller waits for another's to be mined.

    ``ask`` returns what a call of the registry would return now, and ``send`` sends a call
    (:meth:`veil.cluster.chain.transactions.sender.Sender.send`).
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

        Raises the registry's error for this object, or the error of the whole transaction.
        """
        single_call = wanted.call  # arguments that do not fit their types fail here, before they can spoil a batch
        if not self.takes_many:
            return _generation(await self._send(single_call, lambda: None), wanted)
        place = await self._batcher(wanted)
        outcome = (await asyncio.shield(place.transaction))[place.index]
        if isinstance(outcome, VeilError):
            raise outcome
        return outcome

    async def in_order(self, wanted: Sequence[Application]) -> Generation:
        """Applies successive generations of one object, and returns the last.

        One transaction carries up to OBJECTS_MAX of them, and readers see the last of each. Raises the registry's error for the
        first generation that it refuses.
        """
        generation = Generation(0)
        for first in range(0, len(wanted), OBJECTS_MAX):
            chunk = wanted[first : first + OBJECTS_MAX]
            (answers,) = abi_decode(["bytes[]"], await self._ask(_call(chunk)))
            for application, data in zip(chunk, answers, strict=True):
                if data:
                    raise reverts.from_data(data, application.call)
            receipt = await self._send(_call(chunk), lambda: None)
            applied = _events(receipt)
            if len(applied) != len(chunk):
                raise _overtaken_error(chunk[0], receipt)
            generation = applied[-1].generation
        return generation

    async def _leave(self, wanted: Sequence[Application]) -> list[_Place]:
        """Starts the objects' transactions, and returns once they are sent."""
        places: dict[int, _Place] = {}
        for indices in _group_without_repeats(wanted):
            handed_over = asyncio.Event()
            batch = [wanted[index] for index in indices]
            transaction = self._under_way.start(self._carry(batch, handed_over), name=f"apply {len(batch)} objects")
            await handed_over.wait()
            places |= {index: _Place(transaction, place) for place, index in enumerate(indices)}
        return [places[index] for index in range(len(wanted))]

    async def _carry(self, wanted: Sequence[Application], handed_over: asyncio.Event) -> list[Generation | VeilError]:
        """Sends one transaction, and returns what became of each object."""
        try:
            if len(wanted) == 1:
                return [_generation(await self._send(wanted[0].call, handed_over.set), wanted[0])]
            return await self._apply_or_split(wanted, handed_over)
        except VeilError as error:
            return [error] * len(wanted)
        except asyncio.CancelledError:  # only close() cancels
            return [closed()] * len(wanted)
        finally:
            handed_over.set()

    async def _apply_or_split(self, wanted: Sequence[Application], handed_over: asyncio.Event) -> list[Generation | VeilError]:
        try:
            return await self._apply_together(wanted, handed_over)
        except VeilError as error:  # an error of the whole transaction; an object's own error is returned, not raised
            if not _is_out_of_gas(error):
                raise
            half = len(wanted) // 2
            first = await self._carry(wanted[:half], asyncio.Event())
            if (task := asyncio.current_task()) is not None and task.cancelling():  # close() came during the first half
                return [*first, *(closed() for _ in wanted[half:])]
            return [*first, *await self._carry(wanted[half:], handed_over)]

    async def _apply_together(self, wanted: Sequence[Application], handed_over: asyncio.Event) -> list[Generation | VeilError]:
        refused = await self._refusals(wanted)
        accepted = [application for application in wanted if application.key not in refused]
        applied: dict[Key, Generation] = {}
        if accepted:
            receipt = await self._send(_call(accepted), handed_over.set)
            applied = _applied(receipt)
            refused |= await self._late_refusals(
                [application for application in accepted if application.key not in applied], receipt
            )
        return [refused.get(application.key) or applied[application.key] for application in wanted]

    async def _refusals(self, wanted: Sequence[Application]) -> dict[Key, VeilError]:
        """Returns the error for each object that the registry would refuse now."""
        (answers,) = abi_decode(["bytes[]"], await self._ask(_call(wanted)))
        return {
            application.key: reverts.from_data(data, application.call)
            for application, data in zip(wanted, answers, strict=True)
            if data
        }

    async def _late_refusals(self, missing: Sequence[Application], receipt: SentReceipt) -> dict[Key, VeilError]:
        """Returns the error for each object that a mined transaction was to apply and did not."""
        refused: dict[Key, VeilError] = {}
        try:
            refused = await self._refusals(missing) if missing else {}
        except VeilError as error:
            log.warning("the registry refused %d objects, and cannot be asked why: %s", len(missing), error.message)
        return {
            application.key: refused.get(application.key) or _overtaken_error(application, receipt) for application in missing
        }


def _is_out_of_gas(error: VeilError) -> bool:
    """True if ``applyObjects`` lacks gas. It reverts without a reason where too little is left to give one."""
    return isinstance(error, LimitExceeded | reverts.BareRevert)


def _overtaken_error(wanted: Application, receipt: SentReceipt) -> Conflict:
    return Conflict.overtaken(
        f"object {wanted.object_id.hex()} was refused in transaction 0x{receipt.tx_hash.hex()}",
        hint="another transaction came first: read the current state, then try again",
    )


def _group_without_repeats(wanted: Sequence[Application]) -> list[list[int]]:
    """Groups the indices of ``wanted`` into transactions.

    No transaction has an object twice, because its events would not tell which of the two was applied.
    """
    transactions: list[list[int]] = []
    times = Counter[Key]()
    for index, application in enumerate(wanted):
        if times[application.key] == len(transactions):
            transactions.append([])
        transactions[times[application.key]].append(index)
        times[application.key] += 1
    return transactions


def no_objects() -> bytes:
    """Returns a call that only a registry with ``applyObjects`` answers. Every node makes it when it starts."""
    return routine_calldata("applyObjects", [])


def _call(wanted: Sequence[Application]) -> bytes:
    return calldata("applyObjects", [application.arguments for application in wanted])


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
