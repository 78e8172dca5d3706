"""Makes the missing copies of the contents that envelopes name: bodies, annexes, sealed parts and demands.

The writer makes the first copies. If members were absent then, or have left since, the acting home node makes more. While there
are not enough members for them, the workload's condition ``UnderReplicated`` says so.
"""

from collections.abc import Collection, Iterable
from functools import cache

from veil.base.types import Clock, Digest, Epoch, ObjectId, PeerId, namespace_of, rfc3339
from veil.cluster.mesh.ports import Mesh
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.manifest.values.conditions import conditions_of, find_condition, new_condition
from veil.model.store.envelopes import demand_in, envelope_of
from veil.model.store.names import find_stored
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.objects import KINDS, Envelope, demand_id
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.copies import Copies

CONDITION = "UnderReplicated"
MISSING = "CopiesMissing"
KEPT = "CopiesKept"


class Replication:
    """Makes missing copies where this node is the acting home node, and reports if it cannot."""

    def __init__(
        self,
        *,
        mesh: Mesh,
        projection: Projection,
        store: ObjectStore,
        copies: Copies,
        acting: ActingHome,
        clock: Clock,
    ) -> None:
        self._mesh = mesh
        self._projection = projection
        self._store = store
        self._copies = copies
        self._acting = acting
        self._clock = clock

    async def sync(self, among: Collection[ObjectId] | None = None) -> set[ObjectId]:
        """Checks the copies of these objects (None: all) where this node acts. Returns those that still lack a copy."""
        epochs = [row.epoch for row in self._projection.epochs()]
        rows = [row for kind in ANCHORED_KINDS for row in self._projection.objects_among(KINDS[kind], among)]
        own_objects: list[tuple[Envelope, tuple[PeerId, ...], set[Digest]]] = []
        acting_among = cache(self._acting.among)
        for row in rows:
            envelope = envelope_of(row)
            homes = self._projection.namespace(namespace_of(row.object_id)).homes
            if envelope is not None and acting_among(homes) == self._mesh.peer_id:
                own_objects.append((envelope, homes, self._digests(row, envelope, epochs)))
        all_digests = {digest for _, _, digests in own_objects for digest in digests}
        await self._copies.find_holders(all_digests)
        under_replicated = self._copies.under_replicated(all_digests)
        unfinished = set()
        for envelope, homes, digests in own_objects:
            complete = under_replicated.isdisjoint(digests) or await self._copies.complete(digests, homes)
            if not complete:
                unfinished.add(envelope.object_id)
            if envelope.kind == "Workload":
                self._set_condition(envelope, complete)
        if among is None:
            self._copies.forget(but=all_digests)
        lacking = self._copies.under_replicated(under_replicated)
        return unfinished | {envelope.object_id for envelope, _, digests in own_objects if not lacking.isdisjoint(digests)}

    def _digests(self, row: ObjectRow, envelope: Envelope, epochs: Iterable[Epoch]) -> set[Digest]:
        digests = [
            envelope.annex,
            *envelope.steering.sealed_parts,
            *((envelope.body, envelope.resources, envelope.template) if envelope.kind != "Namespace" else ()),
        ]
        for epoch in epochs:
            demand_row = self._projection.object(KINDS["Demand"], demand_id(row.object_id, epoch))
            if (demand := demand_in(demand_row)) is not None:
                digests += [demand.demand, demand.shared_resources, demand.shared_template]
        return {Digest(digest) for digest in digests if digest}

    def _set_condition(self, envelope: Envelope, complete: bool) -> None:
        """Sets the condition UnderReplicated. A workload has none until copies are missing for the first time."""
        live = find_stored(self._store, envelope)
        if live is None:
            return
        if (find_condition(live, CONDITION).get("status", "False") == "False") == complete:
            return
        message = "" if complete else "too few members keep copies of its parts: more copies are made when members return"
        status = live.get("status") or {}
        conditions = conditions_of(live)
        now = rfc3339(self._clock.now_s())
        condition = new_condition(CONDITION, not complete, KEPT if complete else MISSING, message, before=conditions, now=now)
        others = [other for other in conditions if other["type"] != CONDITION]
        self._store.put({**live, "status": {**status, "conditions": [*others, condition]}})
