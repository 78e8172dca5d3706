"""Tells a loop which objects have changed since its last pass, so that its cost follows the changes and not all objects."""

import math
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager

from veil.base.types import Clock, ObjectId
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.store.ahead import Key
from veil.model.store.envelopes import demand_in
from veil.model.store.names import object_of
from veil.model.store.objects import ObjectStore, WatchEvent
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS
from veil.node.view import NodeView

FULL_PASS_S = 300.0
"""How often a loop looks at all workloads, even if nothing seems to have changed."""

Among = Collection[ObjectId] | None
"""Names the workloads to look at; None for all."""


class ChangedWorkloads:
    """Serves one loop. A workload changes with its row of the chain, its object, and each of its Instances.

    All workloads change with the rest of the registry, and with the value of ``grounds``: what else the loop reads.
    """

    def __init__(self, store: ObjectStore, view: NodeView, clock: Clock, grounds: Callable[[], object]) -> None:
        self._clock = clock
        self._read_grounds = grounds
        self._grounds: object = None
        self._take_rows = view.follow_changes()
        self._stored: set[ObjectId] = set()
        self._full_pass_s = -math.inf
        for kind in ("Workload", "Instance"):
            store.subscribe(kind, self._note)

    def _note(self, event: WatchEvent) -> None:
        if not is_task(event.object):
            self._stored.add(object_of(event.object))

    @contextmanager
    def take(self) -> Iterator[Among]:
        """Yields the workloads for one pass. If the pass fails, the next one gets all."""
        rows = self._take_rows()
        grounds = self._read_grounds()
        now_s = self._clock.monotonic_s()
        among = None
        if rows is not None and grounds == self._grounds and now_s < self._full_pass_s:
            among = sorted(self._stored.union(rows))
        next_full_pass_s = now_s + FULL_PASS_S if among is None else self._full_pass_s
        self._grounds = grounds
        self._stored = set()
        self._full_pass_s = -math.inf
        yield among
        self._full_pass_s = next_full_pass_s


class ChangedObjects(ChangedWorkloads):
    """Also yields the ids of the other kinds' changed rows, and of changed claims. A workload also changes with its demands."""

    def __init__(
        self, store: ObjectStore, view: NodeView, projection: Projection, clock: Clock, grounds: Callable[[], object]
    ) -> None:
        super().__init__(store, view, clock, grounds)
        self._projection = projection
        self._demands: set[ObjectId] = set()
        self._workload_of: dict[ObjectId, ObjectId] = {}
        """The workload that each demand named at the last pass. A deleted demand has only its id, which is a hash."""
        projection.subscribe_objects(self._note_row)
        store.subscribe(CLAIM, lambda event: None if event.is_of_status else self._note(event))

    def _note_row(self, key: Key) -> None:
        kind, object_id = key
        self._stored.add(object_id)
        if kind == KINDS["Demand"]:
            self._demands.add(object_id)

    def keep(self, unfinished: Iterable[ObjectId]) -> None:
        """Gives these objects to the next pass too, because their work has failed or waits for something without an event."""
        self._stored.update(unfinished)

    @contextmanager
    def take(self) -> Iterator[Among]:
        while self._demands:
            demand_id = self._demands.pop()
            if demand_id in self._workload_of:
                self._stored.add(self._workload_of.pop(demand_id))
            if (demand := demand_in(self._projection.object(KINDS["Demand"], demand_id))) is not None:
                self._workload_of[demand_id] = ObjectId(demand.object_id)
                self._stored.add(ObjectId(demand.object_id))
        with super().take() as among:
            yield among
