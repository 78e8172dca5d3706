"""Writes an object by a transaction after the state channel has changed it.

The registry counts generations one by one, and the higher one counts. So a transaction first fills the generations that the
channel used, with nothing in them, and the object's template comes back under the number that it has: replicas that run are
left alone.

It pays about 6,000 gas for each generation that it skips. When an object is 256 generations ahead, its next change goes to the
chain.
"""

import asyncio
from weakref import WeakValueDictionary

from tenacity import retry, retry_if_exception, stop_after_attempt, wait_random

from veil.base.types import Generation, NamespaceId, ObjectId, namespace_of
from veil.cluster.chain.ports import ObjectChain
from veil.cluster.channel.drafting import is_recorded
from veil.cluster.channel.generations import in_channel, on_chain, to_fill
from veil.cluster.channel.ledger import Key
from veil.errors import Conflict, NotFound
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.channel import EVERY_BLOCK, Row
from veil.model.wire.objects import KINDS, same_template

NAMESPACE = KINDS["Namespace"]

SETTLED_AT_ONCE = 16
"""How many objects are written to the chain at a time."""

RECORDING_TRIES = 8
"""Two nodes can record one object at once. The slower one goes on from where the faster one got."""


def next_envelopes(last: int, seen: ObjectRow | None, envelope: bytes, *, to: int) -> list[bytes]:
    """Returns the envelopes to apply after the registry's generation ``last``, so that generation ``to`` has ``envelope``.

    ``seen`` is the object as it counts now. The envelopes are empty before the generation in which the template last changed,
    because readers go by that generation.
    """
    is_same_template = seen is not None and same_template(seen.envelope, envelope)
    since = seen.template_generation if seen is not None and is_same_template else to
    return [envelope if number >= since else b"" for number in to_fill(last, to)]


def _was_overtaken(error: BaseException) -> bool:
    return isinstance(error, NotFound) or (isinstance(error, Conflict) and error.is_overtaken)


def _missing(row: Row, last: int) -> list[bytes]:
    """Returns the envelopes that the registry lacks after generation ``last``.

    A deleted object gets its generations too, so that the next object of that name begins where the deletion does not hide it.
    """
    if not row.envelope:
        return [b""] * len(to_fill(last, row.generation - 1)) if row.template_block == EVERY_BLOCK else []
    return [row.envelope if number >= row.template_generation else b"" for number in to_fill(last, row.generation)]


class Settling:
    """Writes objects to the chain that may be ahead of it in the channel.

    Implements :class:`veil.cluster.chain.ports.Objects`.
    """

    def __init__(self, chain: ObjectChain, projection: Projection) -> None:
        self._chain = chain
        self._projection = projection
        self._recording = WeakValueDictionary[Key, asyncio.Lock]()

    @retry(
        retry=retry_if_exception(_was_overtaken),
        stop=stop_after_attempt(RECORDING_TRIES),
        wait=wait_random(0.2, 2.0),
        reraise=True,
    )
    async def record(self, row: Row) -> None:
        """Writes a standby channel's ``row`` to the chain, under the same generation.

        No transaction goes beyond that generation. So if the next standstill delays one, it overtakes no later write.
        """
        key = (row.kind, ObjectId(row.object_id))
        async with self._recording.setdefault(key, asyncio.Lock()):
            if is_recorded(row, self._projection):
                return
            state = await self._chain.object_state(*key)
            anchored = self._projection.anchored_object(*key)
            finalizers = state.finalizers if row.envelope else 0
            is_read = anchored is not None and state.exists and state.generation == anchored.generation
            if anchored is not None and is_read and anchored.deleting and anchored.generation < row.generation:
                # A late transaction began this deletion, which was never acknowledged.
                await self._chain.remove_finalizer(*key, state.finalizers)
                state = await self._chain.object_state(*key)
                is_read = False
            if envelopes := _missing(row, state.generation):
                generation = await self._chain.apply_in_order(*key, state, envelopes, finalizers=finalizers)
                if not row.envelope:
                    await self._chain.delete_object(*key, generation)
                return
            seen = self._projection.object(*key)
            is_left_over = is_read and (seen is None or not seen.envelope)  # another node's late recording creates an empty one
            if is_left_over or (state.exists and row.template_block == EVERY_BLOCK and state.generation < row.generation):
                await self._chain.delete_object(*key, Generation(state.generation))

    async def apply_object(
        self, kind: int, object_id: ObjectId, expected: Generation, envelope: bytes, *, finalizers: int = 0
    ) -> Generation:
        return await self.apply(kind, object_id, expected, envelope, finalizers=finalizers, tried=False)

    async def apply(
        self, kind: int, object_id: ObjectId, expected: Generation, envelope: bytes, *, finalizers: int | None = None, tried: bool
    ) -> Generation:
        """Applies an object by a transaction, and returns its new generation.

        ``tried`` says that home nodes were asked first, so some may have signed for the channel's next generation. If
        ``finalizers`` is None, the object keeps those that it has.
        """
        seen = self._projection.object(kind, object_id)
        _require_generation(object_id, seen, expected)
        state = await self._chain.object_state(kind, object_id)
        last = max(state.generation, self._projection.last_generation(kind, object_id))
        envelopes = next_envelopes(state.generation, seen, envelope, to=on_chain(in_channel(last) if tried else last))
        new_finalizers = state.finalizers if finalizers is None else finalizers
        return await self._chain.apply_in_order(kind, object_id, state, envelopes, finalizers=new_finalizers)

    async def settle(self, row: ObjectRow) -> Generation:
        """Writes an object to the chain as it already counts through the channel."""
        return await self.apply(row.kind, row.object_id, row.generation, row.envelope, tried=True)

    async def delete_object(self, kind: int, object_id: ObjectId, expected: Generation) -> None:
        """Deletes an object on the chain, which first has to know all of its generations."""
        seen = self._projection.object(kind, object_id)
        anchored = self._projection.anchored_object(kind, object_id)
        if kind == NAMESPACE:
            await self._empty(namespace_of(object_id))
        elif seen is not None and seen != anchored:
            _require_generation(object_id, seen, expected)
            expected = await self.settle(seen)
        await self._chain.delete_object(kind, object_id, expected)

    async def _empty(self, namespace: NamespaceId) -> None:
        """Prepares a namespace for deletion: deletes on the chain the objects that the channel has deleted.

        Raises Conflict if objects remain. The registry cannot check that, because it counts only the objects that it knows.
        """
        inside = [row for row in self._projection.objects() if namespace_of(row.object_id) == namespace and row.kind != NAMESPACE]
        if inside:
            raise Conflict(f"namespace 0x{namespace.hex()} has {len(inside)} objects", hint="delete its objects first")
        for row in self._projection.objects_behind():
            if namespace_of(row.object_id) == namespace:
                await self.delete_hidden(row)

    async def delete_hidden(self, row: ObjectRow) -> None:
        """Deletes an object that the chain still has, as ``row``, and that the channel has deleted."""
        await self._chain.delete_object(row.kind, row.object_id, row.generation)


def _require_generation(object_id: ObjectId, seen: ObjectRow | None, expected: Generation) -> None:
    if (generation := seen.generation if seen else 0) != expected:
        raise Conflict.overtaken(
            f"object 0x{object_id.hex()} is at generation {generation}, not {expected}",
            hint="another writer changed it first: read it again, then repeat your change",
        )
