"""Writes an object by a transaction after the state channel has changed it.

The registry counts generations one by one, and the higher one counts. So a transaction first fills the generations that the
channel used, with nothing in them, and the object's template comes back under the number that it has: replicas that run are
left alone.

It pays about 6,000 gas for each generation that it skips. When an object is 256 generations ahead, its next change goes to the
chain.
"""

from veil.chain.ports import ObjectChain
from veil.channel.generations import in_channel, on_chain
from veil.errors import Conflict
from veil.store.projection import Projection
from veil.store.rows import ObjectRow
from veil.types import Generation, NamespaceId, ObjectId, namespace_of
from veil.wire.objects import KINDS, same_template

NAMESPACE = KINDS["Namespace"]


def next_envelopes(last: int, seen: ObjectRow | None, envelope: bytes, *, to: int) -> list[bytes]:
    """What to apply after generation ``last`` of the registry, so that the object has ``envelope`` in generation ``to``.

    ``seen``: as it counts now. Between, its template is there from the generation on in which it last changed: readers go by
    that one.
    """
    kept = seen is not None and same_template(seen.envelope, envelope)
    since = seen.template_generation if seen is not None and kept else to
    return [envelope if number >= since else b"" for number in range(last + 1, to + 1)]


class Settling:
    """Writes on the chain what may be ahead of it. Implements :class:`veil.chain.ports.Objects`."""

    def __init__(self, chain: ObjectChain, projection: Projection) -> None:
        self._chain = chain
        self._projection = projection

    async def apply_object(
        self, kind: int, object_id: ObjectId, expected: Generation, envelope: bytes, *, finalizers: int = 0
    ) -> Generation:
        return await self.apply(kind, object_id, expected, envelope, finalizers=finalizers, tried=False)

    async def apply(
        self, kind: int, object_id: ObjectId, expected: Generation, envelope: bytes, *, finalizers: int | None = None, tried: bool
    ) -> Generation:
        """The new generation. ``tried``: home nodes were asked first, and some may have signed for the next one of the channel.

        ``finalizers`` None: those that it has.
        """
        seen = self._projection.object(kind, object_id)
        if (seen.generation if seen else 0) != expected:
            raise Conflict.overtaken(
                f"object 0x{object_id.hex()} is at generation {seen.generation if seen else 0}, not {expected}",
                hint="another writer changed it first: read it again, then repeat your change",
            )
        state = await self._chain.object_state(kind, object_id)
        last = max(state.generation, self._projection.last_generation(kind, object_id))
        envelopes = next_envelopes(state.generation, seen, envelope, to=on_chain(in_channel(last) if tried else last))
        kept = state.finalizers if finalizers is None else finalizers
        return await self._chain.apply_in_order(kind, object_id, state, envelopes, finalizers=kept)

    async def settle(self, row: ObjectRow) -> Generation:
        """Have the chain say what counts of an object anyway."""
        return await self.apply(row.kind, row.object_id, row.generation, row.envelope, tried=True)

    async def delete_object(self, kind: int, object_id: ObjectId, expected: Generation) -> None:
        """Delete an object on the chain, which first has to know all of its generations."""
        seen, anchored = self._projection.object(kind, object_id), self._projection.anchored_object(kind, object_id)
        if kind == NAMESPACE:
            await self._empty(namespace_of(object_id))
        elif seen is not None and seen != anchored:
            expected = await self.settle(seen)
        await self._chain.delete_object(kind, object_id, expected)

    async def _empty(self, namespace: NamespaceId) -> None:
        """The registry counts the objects that it knows. Raises Conflict when there are others."""
        inside = [row for row in self._projection.objects() if namespace_of(row.object_id) == namespace and row.kind != NAMESPACE]
        if inside:
            raise Conflict(f"namespace 0x{namespace.hex()} has {len(inside)} objects", hint="delete its objects first")
        for row in self._projection.objects_behind():
            if namespace_of(row.object_id) == namespace:
                await self.delete_hidden(row)

    async def delete_hidden(self, row: ObjectRow) -> None:
        """An object that the chain still has, as ``row``, and that the channel has deleted."""
        await self._chain.delete_object(row.kind, row.object_id, row.generation)
