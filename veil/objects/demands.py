"""A Demand object holds the encrypted figures of a workload for one key epoch, anchored beside it and outside its generation.

A demand that is missing (a transaction that failed after the workload's, an epoch that came later) is made by a home node,
which can read the figures: :meth:`Demands.complete`, level-triggered. For a later epoch it also names the workload's sealed
parts, shared anew to that epoch's committee: the workload's own generation stays as it is.
"""

import asyncio
import contextlib
import logging
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from tenacity import AsyncRetrying, retry_if_exception_type, stop_after_attempt, wait_random_exponential

from veil.chain.ports import Objects
from veil.chain.transactions.object_batches import OBJECTS_MAX
from veil.errors import Conflict, Refused, Unavailable, VeilError
from veil.homes.acting import ActingHome
from veil.identity import Identity
from veil.mesh.ports import Mesh
from veil.objects.copies import Copies
from veil.objects.resharing import SealedParts, by_home, by_winner
from veil.objects.sealing import EpochKeys
from veil.store.envelopes import demand_in, envelope_of
from veil.store.journal import Binding
from veil.store.projection import Projection
from veil.store.rows import ObjectRow
from veil.types import Digest, Epoch, Generation, ObjectId, namespace_of
from veil.wire.codec import decode, sha256
from veil.wire.objects import KINDS, DemandEnvelope, Envelope, SealedPart, demand_id, encode_envelope
from veil.wire.sealed import part_of

log = logging.getLogger(__name__)

TRIES = 4
BACKOFF_MAX_S = 1.0
AT_ONCE = 16
"""How many demands are made at a time: parts that no member has hold up no more workloads than these."""

COMPANY_S = 1.0
"""How long a demand that is made waits for the next one, to share its transaction."""

DEMAND, WORKLOAD = KINDS["Demand"], KINDS["Workload"]


class Demands:
    """Writes, completes and removes Demand objects."""

    def __init__(
        self,
        *,
        identity: Identity,
        objects: Objects,
        mesh: Mesh,
        projection: Projection,
        copies: Copies,
        acting: ActingHome,
    ) -> None:
        self._identity = identity
        self._objects = objects
        self._mesh = mesh
        self._projection = projection
        self._copies = copies
        self._acting = acting
        self._left_over: set[tuple[ObjectId, Generation]] = set()
        """The demands without an object that the last look found."""

    def anchored(self, of: ObjectId, epoch: Epoch) -> DemandEnvelope | None:
        """Returns what the chain holds for ``epoch``."""
        return demand_in(self._projection.object(DEMAND, demand_id(of, epoch)))

    async def anchor(self, envelope: DemandEnvelope, *, replace: bool = True) -> None:
        """Makes the chain's demand this one; unless ``replace``, only while the chain has none of the same resources.

        Raises Conflict when another one keeps taking its place, Unavailable.
        """
        where = demand_id(ObjectId(envelope.object_id), envelope.epoch)
        data = encode_envelope(envelope)
        async for attempt in AsyncRetrying(
            stop=stop_after_attempt(TRIES),
            wait=wait_random_exponential(multiplier=0.1, max=BACKOFF_MAX_S),
            retry=retry_if_exception_type((Unavailable, Conflict)),
            reraise=True,
        ):
            with attempt:
                row = self._projection.object(DEMAND, where)
                stands = (found := demand_in(row)) is not None and found.resources == envelope.resources
                if row is None or (row.envelope != data and (replace or not stands)):
                    await self._objects.apply_object(DEMAND, where, row.generation if row else Generation(0), data)

    async def create(self, envelope: DemandEnvelope) -> Generation:
        """Sends the demand of an object that is on its way itself, once; returns its generation, for :meth:`take_back`.

        Raises Refused (also when there is any other, which may belong to a faster node), Unavailable: then it is a matter
        of :meth:`anchor`, once the object is there.
        """
        where = demand_id(ObjectId(envelope.object_id), envelope.epoch)
        return await self._objects.apply_object(DEMAND, where, Generation(0), encode_envelope(envelope))

    async def take_back(self, envelope: DemandEnvelope, generation: Generation) -> None:
        """Removes what :meth:`create` made, unless another one has taken its place. What stays is swept later."""
        where = demand_id(ObjectId(envelope.object_id), envelope.epoch)
        try:
            await self._objects.delete_object(DEMAND, where, generation)
        except (Refused, Unavailable) as error:
            log.info("the demand of the refused object %s stays on the chain: %s", envelope.object_id.hex(), error.message)

    async def remove(self, of: ObjectId) -> None:
        """Removes the demands of a deleted workload. One that cannot be removed stays, is of no use and is logged."""
        for epoch in self._projection.epochs():
            where = demand_id(of, epoch.epoch)
            row = self._projection.object(DEMAND, where)
            if row is None:
                continue
            try:
                await self._objects.delete_object(DEMAND, where, row.generation)
            except (Refused, Unavailable) as error:
                log.warning("the demand of %s stays on the chain: %s", of.hex(), error.message)

    async def sweep(self) -> int:
        """Removes demands whose object is not there, and returns how many.

        The object was refused or deleted, and the node that sent both transactions ended in between.

        Otherwise their namespace could never be deleted. One counts as left over when two looks in a row find it so, and is
        removed by the namespace's acting home node.
        """
        rows = [row for row in self._projection.objects(DEMAND) if not row.deleting and self._is_left_over(row)]
        before, self._left_over = self._left_over, {(row.object_id, row.generation) for row in rows}
        swept = 0
        for row in rows:
            if (row.object_id, row.generation) in before:
                try:
                    await self._objects.delete_object(DEMAND, row.object_id, row.generation)
                    swept += 1
                except (Refused, Unavailable) as error:
                    log.warning(
                        "the demand %s belongs to no workload, but stays on the chain: %s", row.object_id.hex(), error.message
                    )
        return swept

    def _is_left_over(self, row: ObjectRow) -> bool:
        """True if the row is the demand of no workload, and this node acts for its namespace."""
        if (demand := demand_in(row)) is None:
            return False
        of = ObjectId(demand.object_id)
        return (
            self._projection.object(WORKLOAD, of) is None
            and self._acting.of(namespace_of(row.object_id)) == self._identity.peer_id
        )

    async def complete(self, epochs: Sequence[EpochKeys], held: Iterable[Binding] = ()) -> int:
        """Makes the demands that ``epochs`` (the active and the next) lack, where this node acts; returns how many.

        The acting home node makes them. With no home node alive, the node that runs a replica (``held``) does, if its
        operator may write in the namespace. What cannot be made for one workload keeps no other one from being completed.
        """
        await self.sweep()
        running = {(one.object_id, one.generation): one for one in held if one.state == "bound" and one.template}
        wanted = [(row, keys) for keys in epochs for row in self._projection.objects(WORKLOAD) if not self._has(row, keys)]
        at_once, made = asyncio.Semaphore(AT_ONCE), asyncio.Queue[_Made | None]()  # noqa: TID251 - only this call fills it

        async def make(row: ObjectRow, keys: EpochKeys) -> None:
            found = None
            try:
                async with at_once:
                    found = await self._make(row, keys, running.get((row.object_id, row.template_generation)))
            except VeilError as error:
                _log_missing(row.object_id, keys.epoch, error)
            finally:
                made.put_nowait(found)

        async with asyncio.TaskGroup() as group:
            for row, keys in wanted:
                group.create_task(make(row, keys))
            return await self._anchor_together(made, len(wanted), group)

    def _has(self, row: ObjectRow, keys: EpochKeys) -> bool:
        """True if the chain has the demand of the workload's present resources."""
        envelope, found = envelope_of(row), self.anchored(row.object_id, keys.epoch)
        return envelope is not None and found is not None and found.resources == envelope.resources

    async def _anchor_together(self, made: "asyncio.Queue[_Made | None]", left: int, group: asyncio.TaskGroup) -> int:
        """Anchors demands as they are made, and returns how many.

        What is sent in one moment shares a transaction, so demands wait for those that are nearly made.
        """
        anchoring, ready = [], list[_Made]()
        while left:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(COMPANY_S if ready else None):
                    found = await made.get()
                left -= 1
                ready += [found] if found is not None else []
                if left and len(ready) < OBJECTS_MAX:
                    continue
            anchoring += [group.create_task(self._anchor_made(one)) for one in ready]
            ready = []
        return sum([await one for one in anchoring])

    async def _anchor_made(self, made: "_Made") -> bool:
        try:
            await self.anchor(made.demand, replace=made.replaces)
        except VeilError as error:
            _log_missing(ObjectId(made.demand.object_id), Epoch(made.demand.epoch), error)
            return False
        return True

    async def _make(self, row: ObjectRow, keys: EpochKeys, binding: Binding | None) -> "_Made | None":
        """Makes one demand; returns None where nothing is missing, or another node acts."""
        envelope = decode(row.envelope, Envelope)
        found = self.anchored(row.object_id, keys.epoch)
        if row.deleting or not envelope.resources or (found is not None and found.resources == envelope.resources):
            return None
        parts = SealedParts(
            object_id=row.object_id,
            envelope=envelope,
            resources=await self._part(envelope, envelope.resources),
            template=await self._part(envelope, envelope.template) if envelope.template else None,
            life=self._projection.life(row.object_id).name,
        )
        acting = self._acting.among(parts.homes)
        if acting == self._identity.peer_id:
            made = await by_home(parts, keys, self._identity)
        elif acting is None and binding is not None:
            made = await by_winner(parts, keys, binding)
        else:
            return None
        await self._copies.keep(made.contents, parts.homes)
        demand = DemandEnvelope(
            object_id=row.object_id,
            epoch=keys.epoch,
            resources=envelope.resources,
            demand=sha256(made.demand),
            shared_resources=made.digest_of("resources"),
            shared_template=made.digest_of("template"),
        )
        return _Made(demand, replaces=acting is not None)

    async def _part(self, envelope: Envelope, digest: bytes) -> SealedPart:
        return part_of(await self._mesh.get(Digest(digest)), envelope.object_id)


@dataclass(frozen=True, slots=True)
class _Made:
    """Holds a new demand; with ``replaces`` it also replaces what the chain has of the same resources."""

    demand: DemandEnvelope
    replaces: bool


def _log_missing(of: ObjectId, epoch: int, error: VeilError) -> None:
    log.warning("no demand of %s for epoch %d: %s", of.hex()[:16], epoch, error.message)
