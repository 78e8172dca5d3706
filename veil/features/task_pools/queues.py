"""Queues the Pods and Jobs of a TaskPool in the order of their arrival, and gives each the lowest slot that has room."""

import logging
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field

from veil.base.types import Clock, Figures, Obj, Random
from veil.errors import InvalidInput
from veil.features.task_pools.matching import Shape, obstacle
from veil.features.task_pools.records import TaskRecords, name_of, task_of
from veil.features.task_pools.runs import as_assigned, as_waiting
from veil.host.agent.status import OBJECT_MISSING
from veil.model.manifest.kubernetes.task_pools import POOL, SLOTS_MAX, bounds_of, broken, is_pool
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.kubernetes.volume_claims import ONE_POD
from veil.model.manifest.references import missing_references
from veil.model.manifest.withheld import withheld_from
from veil.model.rollout.instance import desired_of, observed_of
from veil.model.store.groups import Name
from veil.model.store.names import object_of
from veil.model.wire.peers.tasks import TASKS_PER_SLOT_MAX
from veil.node.instances.location import leaf_of
from veil.node.instances.replicas import instances_of
from veil.node.instances.slot_rules import exceeded_resource

log = logging.getLogger(__name__)

NO_SLOT = "NoSlot"


@dataclass(slots=True)
class PoolQueue:
    """Holds the runs (Instances of tasks) of one pool that have not ended, each with what it reserves."""

    waiting: OrderedDict[Name, Figures] = field(default_factory=OrderedDict)
    held: dict[Name, Figures] = field(default_factory=dict)
    """The runs that wait for something other than room, and let later ones pass."""
    running: dict[Name, tuple[int, str, Figures]] = field(default_factory=dict)
    """The runs in slots, each with its slot's number and leaf."""
    used: set[int] = field(default_factory=set)
    """The slots that have had a run since the pool's size was last judged."""
    ceiling: int = SLOTS_MAX
    """Slots from this number on are being given back."""


class TaskQueues:
    """Keeps a queue for each pool. ``is_usable`` says whether a slot that is ready can get a run now."""

    def __init__(self, records: TaskRecords, clock: Clock, random: Random, is_usable: Callable[[Obj], bool]) -> None:
        self._records = records
        self._store = records.store
        self._clock = clock
        self._random = random
        self._is_usable = is_usable
        self.queues: dict[Name, PoolQueue] = {}

    def pools(self, namespace: str | None = None) -> list[Obj]:
        """Returns the valid pools that this node can read, by name."""
        pools = self._store.grouped("Workload", _is_valid_pool).of(True)
        return [pool for pool in pools if namespace in (None, pool["metadata"]["namespace"])]

    def slots(self, pool: Obj) -> dict[int, Obj]:
        """Returns the slots of the pool's present template that are on their nodes, by their numbers."""
        generation = desired_of(pool).generation
        slots = {}
        for instance in filter(leaf_of, instances_of(self._store, object_of(pool))):
            observed = observed_of(instance)
            if observed.generation == generation and observed.phase == "Running":
                slots[observed.replica] = instance
        return slots

    def note(self, run: Obj, *, exists: bool) -> None:
        """Follows a run that was written or removed."""
        name = name_of(run)
        task = self._records.find(task_of(run))
        queue = self.queues.setdefault((name[0], run["status"][POOL]["name"]), PoolQueue())
        is_unfinished = exists and not observed_of(run).has_ended
        if is_unfinished and not leaf_of(run) and (name in queue.waiting or name in queue.held):
            return
        size = (
            queue.running.pop(name)[2] if name in queue.running else queue.waiting.pop(name, None) or queue.held.pop(name, None)
        )
        if is_unfinished and task is not None:
            size = size or Shape.from_spec(task["spec"]).size
            if leaf := leaf_of(run):
                number = int(run["status"][POOL]["slot"].rpartition("-")[2])
                queue.running[name] = number, leaf, size
                queue.used.add(number)
            else:
                queue.waiting[name] = size

    def review(self, namespace: str) -> None:
        """Has the held runs judged again, because a pool or an object that they may name has changed."""
        queues = [queue for name, queue in self.queues.items() if name[0] == namespace and queue.held]
        for queue in queues:
            queue.waiting = OrderedDict(queue.held | queue.waiting)
            queue.held = {}

    def assign(self) -> None:
        """Fills the slots. Raises StorageUnavailable."""
        pools = {name_of(pool): pool for pool in self.pools()}
        for name, queue in list(self.queues.items()):
            if queue.waiting:
                self._fill(queue, pools.get(name))
            elif name not in pools and not (queue.held or queue.running):
                del self.queues[name]

    def _fill(self, queue: PoolQueue, pool: Obj | None) -> None:
        shape = Shape.from_spec(pool["spec"]) if pool else None
        slots = self._open_slots(queue, pool)
        now_s = self._clock.now_s()
        sizes_by_slot: dict[str, list[Figures]] = {leaf: [] for leaf in slots}
        for _, leaf, size in queue.running.values():
            sizes_by_slot.get(leaf, []).append(size)
        placed = []
        held = []
        for name, size in queue.waiting.items():
            run = self._store.get("Instance", *name)
            if (hindrance := self._hindrance(run, size, shape)) is not None:
                held.append(as_waiting(run, now_s, *hindrance))
                continue
            assert shape is not None
            free = (
                slot
                for slot, sizes in sizes_by_slot.items()
                if len(sizes) < TASKS_PER_SLOT_MAX and not exceeded_resource(shape.size, [size, *sizes])
            )
            if not (leaf := next(free, "")):
                break
            sizes_by_slot[leaf].append(size)
            placed.append(as_assigned(run, slots[leaf], self._random.bytes(16), now_s))
        self._records.write([*placed, *held])
        queue.held |= {name: queue.waiting.pop(name) for name in map(name_of, held)}

    def _open_slots(self, queue: PoolQueue, pool: Obj | None) -> dict[str, Obj]:
        if pool is None:
            return {}
        ready = {number: slot for number, slot in self.slots(pool).items() if slot["status"]["ready"]}
        count = min(desired_of(pool).replicas, bounds_of(pool).most, queue.ceiling)
        return {
            leaf_of(ready[number]): ready[number] for number in range(count) if number in ready and self._is_usable(ready[number])
        }

    def namespace(self, name: str) -> Obj | None:
        return self._store.find("Namespace", "", name)

    def _hindrance(self, run: Obj, size: Figures, pool: Shape | None) -> tuple[str, str] | None:
        """Returns reason and message if room alone would not let the run start."""
        task = self._store.get("Workload", *task_of(run))
        pool_title = f"the TaskPool {run['status'][POOL]['name']}"
        if pool is None:
            return NO_SLOT, f"{pool_title} is gone: apply it again, or delete this task"
        if why := obstacle(pool, Shape(task["spec"], size), self.namespace(task["metadata"]["namespace"])):
            return NO_SLOT, f"{pool_title} has changed, and {why}"
        contents = self._records.contents_for(task)
        if absent := missing_references(task["spec"]["template"], contents):
            return OBJECT_MISSING, f"its namespace has no {absent[0]}"
        if any(claim.get(ONE_POD) for claim in contents.get(CLAIM, {}).values()):
            return NO_SLOT, f"tasks share the claims of {pool_title}, and one is ReadWriteOncePod: use ReadWriteMany"
        return None


def _is_valid_pool(workload: Obj) -> bool | None:
    """True for a pool that can be used, else None. Any account that may write in the namespace can have sealed any spec."""
    if not is_pool(workload) or withheld_from(workload):
        return None
    try:
        shape = Shape.from_spec(workload["spec"])
        obstacle(shape, shape, None)
        return not any(broken(workload)) or None
    except (InvalidInput, LookupError, TypeError, ValueError, AttributeError) as error:
        log.warning("the TaskPool %s/%s cannot be read: %s", *name_of(workload), type(error).__name__)
        return None
