"""A Demand object holds the encrypted figures of a workload for one key epoch, anchored beside it and outside its generation.

A demand is missing if its transaction failed after the workload's, or if its epoch came later. A home node, which can read the
figures, then makes it (:meth:`Demands.complete`, level-triggered). For a later epoch the demand also names the workload's sealed
parts, shared again to that epoch's committee, so the workload's own generation stays as it is.

An unshared workload gets its first shares in the same way, once another organisation may run it. Until then its demand is blank,
and is needed only where its owner has several nodes to choose among. One whose replicas run at most once gets no shares
after one of them has had a node: the committee may never have heard of that run.
"""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass

from tenacity import AsyncRetrying, retry_if_exception_type, stop_after_attempt, wait_random_exponential

from veil.base.identity import Identity
from veil.base.types import Digest, Epoch, Generation, ObjectId, namespace_of
from veil.cluster.chain.ports import Objects
from veil.cluster.chain.transactions.object_batches import OBJECTS_MAX
from veil.cluster.mesh.ports import Mesh
from veil.errors import Conflict, DeadlineExceeded, NotFound, Refused, Unavailable, VeilError
from veil.model.store.envelopes import demand_in, envelope_of
from veil.model.store.journal import Binding
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.codec import decode, sha256
from veil.model.wire.objects import KINDS, DemandEnvelope, Envelope, SealedPart, demand_id, encode_envelope
from veil.model.wire.sealed import part_of
from veil.secrecy.access.access import Access
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.copies import Copies
from veil.secrecy.objects.resharing import SealedParts, reseal_as_winner, reshare_as_home
from veil.secrecy.objects.sealing import EpochKeys, blank_demand

log = logging.getLogger(__name__)

TRIES = 4
BACKOFF_MAX_S = 1.0
AT_ONCE = 16
"""How many demands are made at a time. Parts that no member has can delay at most this many workloads."""

BATCH_WAIT_S = 1.0
"""How long a finished demand waits for the next one, so that they share a transaction."""

DEMAND = KINDS["Demand"]
WORKLOAD = KINDS["Workload"]

HasRun = Callable[[ObjectId, int], bool]
"""True if this node has recorded a holder of a template whose replicas run at most once, or may have forgotten one."""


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
        has_run: HasRun = lambda *template: False,
    ) -> None:
        self._identity = identity
        self._objects = objects
        self._mesh = mesh
        self._projection = projection
        self._copies = copies
        self._acting = acting
        self._access = Access(projection)
        self._has_run = has_run
        self._orphans: set[tuple[ObjectId, Generation]] = set()
        """The demands that had no workload at the last sweep."""
        self.unfinished: set[ObjectId] = set()
        """The workloads and demands that the next :meth:`complete` has to look at, even if they do not change."""

    def find(self, workload_id: ObjectId, epoch: Epoch) -> DemandEnvelope | None:
        """Returns the workload's demand for ``epoch``, if the chain has one."""
        return demand_in(self._projection.object(DEMAND, demand_id(workload_id, epoch)))

    async def anchor(self, envelope: DemandEnvelope, *, replace: bool = True) -> None:
        """Writes the demand to the chain. Without ``replace``, an existing demand for the same resources stays.

        Raises Unavailable, and Conflict if other writers win every try.
        """
        row_id = demand_id(ObjectId(envelope.object_id), envelope.epoch)
        data = encode_envelope(envelope)
        async for attempt in AsyncRetrying(
            stop=stop_after_attempt(TRIES),
            wait=wait_random_exponential(multiplier=0.1, max=BACKOFF_MAX_S),
            retry=retry_if_exception_type((Unavailable, Conflict)),
            reraise=True,
        ):
            with attempt:
                row = self._projection.object(DEMAND, row_id)
                is_current = (existing := demand_in(row)) is not None and existing.resources == envelope.resources
                if row is None or (row.envelope != data and (replace or not is_current)):
                    await self._objects.apply_object(DEMAND, row_id, row.generation if row else Generation(0), data)

    async def create(self, envelope: DemandEnvelope) -> Generation:
        """Sends the demand of a workload that is being created, without retries. Returns its generation, for :meth:`take_back`.

        Raises Unavailable, and Refused, also if a faster node has written a demand. The caller then uses :meth:`anchor` once the
        workload exists.
        """
        row_id = demand_id(ObjectId(envelope.object_id), envelope.epoch)
        return await self._objects.apply_object(DEMAND, row_id, Generation(0), encode_envelope(envelope))

    async def take_back(self, envelope: DemandEnvelope, generation: Generation) -> None:
        """Deletes the demand that :meth:`create` wrote, unless it was replaced. After a failure, :meth:`sweep` deletes it."""
        row_id = demand_id(ObjectId(envelope.object_id), envelope.epoch)
        try:
            await self._objects.delete_object(DEMAND, row_id, generation)
        except (Refused, Unavailable) as error:
            log.info("the demand of the refused object %s stays on the chain: %s", envelope.object_id.hex(), error.message)

    async def delete_with(self, workload: ObjectRow, generation: Generation) -> None:
        """Deletes a workload and its demands. Raises only if the workload's own deletion fails.

        They are sent together, and so share a block. If the workload stays, its demands are put back. Only the
        demands of an unshared workload record that a committee has got its shares, so those wait until it is deleted.
        """
        envelope = envelope_of(workload)
        must_wait = envelope is None or (envelope.unshared and self._access.was_shared(envelope))
        sent = [] if must_wait else self._rows_of(workload.object_id)
        deletion = self._objects.delete_object(WORKLOAD, workload.object_id, generation)
        outcomes = await asyncio.gather(deletion, *map(self._try_delete, sent), return_exceptions=True)
        if isinstance(outcomes[0], VeilError) and not isinstance(outcomes[0], DeadlineExceeded | NotFound):
            await asyncio.gather(*map(self._put_back, sent))
        for outcome in outcomes:
            if outcome is not None:
                raise outcome
        await asyncio.gather(*(self._try_delete(row) for row in self._rows_of(workload.object_id) if row not in sent))

    def _rows_of(self, workload_id: ObjectId) -> list[ObjectRow]:
        rows = (self._projection.object(DEMAND, demand_id(workload_id, epoch.epoch)) for epoch in self._projection.epochs())
        return [row for row in rows if row is not None]

    async def _try_delete(self, row: ObjectRow) -> None:
        """Deletes a demand. After a failure, :meth:`sweep` deletes it."""
        try:
            await self._objects.delete_object(DEMAND, row.object_id, row.generation)
        except (Refused, Unavailable) as error:
            log.warning("the demand %s stays on the chain for now: %s", row.object_id.hex(), error.message)

    async def _put_back(self, row: ObjectRow) -> None:
        """Writes a demand again, unless the chain has one. After a failure, :meth:`complete` makes it."""
        with contextlib.suppress(Refused, Unavailable):
            await self._objects.apply_object(DEMAND, row.object_id, Generation(0), row.envelope)

    async def sweep(self, among: Collection[ObjectId] | None = None) -> int:
        """Removes demands whose object is not there, and returns how many. ``among`` names demands or their workloads.

        A demand is orphaned when its workload was refused or deleted, and the writing node stopped between the two transactions.
        It would block the deletion of its namespace. The acting home node removes a demand that two sweeps in a row find
        orphaned.
        """
        if among is not None:
            among = {*among, *(row.object_id for workload_id in among for row in self._rows_of(workload_id))}
        rows = [row for row in self._projection.objects_among(DEMAND, among) if not row.deleting and self._is_orphan(row)]
        earlier_orphans = self._orphans
        self._orphans = {(row.object_id, row.generation) for row in rows}
        removed_count = 0
        for row in rows:
            if (row.object_id, row.generation) in earlier_orphans:
                try:
                    await self._objects.delete_object(DEMAND, row.object_id, row.generation)
                    removed_count += 1
                except (Refused, Unavailable) as error:
                    log.warning(
                        "the demand %s belongs to no workload, but stays on the chain: %s", row.object_id.hex(), error.message
                    )
        return removed_count

    def _is_orphan(self, row: ObjectRow) -> bool:
        """True if the row is the demand of no workload, and this node acts for its namespace."""
        if (demand := demand_in(row)) is None:
            return False
        workload_id = ObjectId(demand.object_id)
        return (
            self._projection.object(WORKLOAD, workload_id) is None
            and self._acting.of(namespace_of(row.object_id)) == self._identity.peer_id
        )

    async def complete(
        self, epochs: Sequence[EpochKeys], held: Iterable[Binding] = (), among: Collection[ObjectId] | None = None
    ) -> int:
        """Makes the missing demands for ``epochs`` (the active and the next) that this node is responsible for. Returns how many.

        The acting home node makes them. With no home node alive, the node that runs a replica (``held``) does, if its operator
        may write in the namespace. A failure for one workload does not stop the others. It looks at the objects ``among``, or
        at all for None.
        """
        await self.sweep(among)
        bindings = {
            (binding.object_id, binding.generation): binding for binding in held if binding.state == "bound" and binding.template
        }
        rows = self._projection.objects_among(WORKLOAD, among)
        missing = [(row, keys) for keys in epochs for row in rows if self._lacks_demand(row, keys)]
        self.unfinished = {row.object_id for row, _ in missing} | {row_id for row_id, _ in self._orphans}
        self.unfinished.update(row.object_id for row in rows if self._is_withheld_for_a_run(row))
        slots = asyncio.Semaphore(AT_ONCE)  # noqa: TID251 - only this call fills it
        finished = asyncio.Queue[_NewDemand | None]()

        async def make(row: ObjectRow, keys: EpochKeys) -> None:
            demand = None
            try:
                async with slots:
                    demand = await self._make(row, keys, bindings.get((row.object_id, row.template_generation)))
            except VeilError as error:
                _log_missing(row.object_id, keys.epoch, error)
            finally:
                finished.put_nowait(demand)

        async with asyncio.TaskGroup() as group:
            for row, keys in missing:
                group.create_task(make(row, keys))
            return await self._anchor_together(finished, len(missing), group)

    def _lacks_demand(self, row: ObjectRow, keys: EpochKeys) -> bool:
        """True if the workload needs a demand of its present resources in that epoch, and the chain has none."""
        envelope = envelope_of(row)
        if envelope is None or row.deleting or not envelope.resources:
            return False
        existing = self.find(row.object_id, keys.epoch)
        is_current = existing is not None and existing.resources == envelope.resources
        if self._withholds_shares(row, envelope):
            return not is_current and len(self._access.own_nodes(namespace_of(row.object_id))) > 1
        return existing is None or not is_current or (envelope.unshared and not existing.shared_resources)

    def _withholds_shares(self, row: ObjectRow, envelope: Envelope) -> bool:
        has_run = envelope.steering.once and self._has_run(row.object_id, row.template_generation)
        return self._access.withholds_shares(envelope) or (has_run and not self._access.was_shared(envelope))

    def _is_withheld_for_a_run(self, row: ObjectRow) -> bool:
        """True if only ``has_run``, which changes without an event, keeps the workload's shares from the committee."""
        envelope = envelope_of(row)
        return envelope is not None and self._withholds_shares(row, envelope) and not self._access.withholds_shares(envelope)

    async def _anchor_together(self, finished: asyncio.Queue[_NewDemand | None], remaining: int, group: asyncio.TaskGroup) -> int:
        """Anchors demands as they are made, and returns how many.

        Demands that are sent together share a transaction, so each waits up to BATCH_WAIT_S for the next.
        """
        tasks = []
        ready = list[_NewDemand]()
        while remaining:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(BATCH_WAIT_S if ready else None):
                    demand = await finished.get()
                remaining -= 1
                ready += [demand] if demand is not None else []
                if remaining and len(ready) < OBJECTS_MAX:
                    continue
            tasks += [group.create_task(self._try_anchor(new)) for new in ready]
            ready = []
        return sum([await task for task in tasks])

    async def _try_anchor(self, new: _NewDemand) -> bool:
        try:
            await self.anchor(new.demand, replace=new.replaces)
        except VeilError as error:
            _log_missing(ObjectId(new.demand.object_id), Epoch(new.demand.epoch), error)
            return False
        return True

    async def _make(self, row: ObjectRow, keys: EpochKeys, binding: Binding | None) -> _NewDemand | None:
        """Makes one demand. Returns None if it is not missing, or if another node is responsible for it."""
        envelope = decode(row.envelope, Envelope)
        if not self._lacks_demand(row, keys):
            return None
        if self._withholds_shares(row, envelope):
            return await self._make_blank(envelope, keys)
        parts = SealedParts(
            object_id=row.object_id,
            envelope=envelope,
            resources=await self._fetch_part(envelope, envelope.resources),
            template=await self._fetch_part(envelope, envelope.template) if envelope.template else None,
            life=self._projection.life(row.object_id).name,
        )
        acting_home = self._acting.among(parts.homes)
        if envelope.steering.once and not self._access.was_shared(
            envelope
        ):  # only the first knows whether a replica has had a node
            acting_home = parts.homes[0]
        if acting_home == self._identity.peer_id:
            reshared = await reshare_as_home(parts, keys, self._identity)
        elif acting_home is None and binding is not None:
            reshared = await reseal_as_winner(parts, keys, binding)
        else:
            return None
        may_write = self._access.writes(self._identity.peer_id, namespace_of(row.object_id))
        if envelope.unshared and (not may_write or self._withholds_shares(row, envelope)):
            return None  # the shares would leave this node before the registry refuses them
        await self._copies.keep(reshared.contents, parts.homes)
        demand = DemandEnvelope(
            object_id=row.object_id,
            epoch=keys.epoch,
            resources=envelope.resources,
            demand=sha256(reshared.demand),
            shared_resources=reshared.digest_of("resources"),
            shared_template=reshared.digest_of("template"),
        )
        return _NewDemand(demand, replaces=acting_home is not None or envelope.unshared)

    async def _make_blank(self, envelope: Envelope, keys: EpochKeys) -> _NewDemand | None:
        namespace = namespace_of(envelope.object_id)
        if self._acting.of(namespace) != self._identity.peer_id:
            return None
        content = await blank_demand(envelope.object_id, keys, Digest(envelope.resources))
        await self._copies.keep([content], self._access.homes(namespace))
        demand = DemandEnvelope(
            object_id=envelope.object_id, epoch=keys.epoch, resources=envelope.resources, demand=sha256(content)
        )
        return _NewDemand(demand, replaces=False)

    async def _fetch_part(self, envelope: Envelope, digest: bytes) -> SealedPart:
        return part_of(await self._mesh.get(Digest(digest)), envelope.object_id)


@dataclass(frozen=True, slots=True)
class _NewDemand:
    """Holds a new demand. With ``replaces``, it overwrites a demand for the same resources on the chain."""

    demand: DemandEnvelope
    replaces: bool


def _log_missing(workload_id: ObjectId, epoch: int, error: VeilError) -> None:
    log.warning("no demand of %s for epoch %d: %s", workload_id.hex()[:16], epoch, error.message)
