"""Stands between placement and the agent: placement sees slots and no task, and the agent sees tasks and no slot.

The journal records a task before the agent gets it, and its end before the agent forgets it. So a task starts at most once.
"""

import asyncio
import logging
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Literal

from msgspec import structs

from veil.base.types import Clock, ObjectId, PeerId, ReplicaKey
from veil.errors import StorageUnavailable, WireInvalid
from veil.host.agent.agent import Agent
from veil.host.agent.grace import Grace
from veil.host.agent.logs.kept import KeptLog
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.references import MISSING
from veil.host.agent.plan.runtime_classes import RuntimeClasses
from veil.host.agent.status import (
    IMAGE_REFUSED_BY_NODE,
    invalid_template,
    object_missing,
    same,
    terminating,
    waiting_for_claim,
    waiting_for_coordinator,
)
from veil.model.manifest.datasets import datasets_of
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.manifest.runtime_class import selecting
from veil.model.store.journal.tasks import HostedTasks
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import Resources
from veil.model.wire.peers.tasks import SLOT_LOST, TASKS_PER_SLOT_MAX, HostedTask, TaskOrder, TaskReport
from veil.model.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus
from veil.node.instances.slot_rules import SlotTask, binding_of, exceeded_resource, without_secrets

log = logging.getLogger(__name__)

Admission = Literal["accepted", "later", "closed", "no slot"]


@dataclass(frozen=True, slots=True, kw_only=True)
class SlotNode:
    """Holds what slots use of their node. ``on_status`` and ``on_gone`` hear of every Instance that is no task."""

    table: HostedTasks
    clock: Clock
    classes: RuntimeClasses
    leaf: Callable[[ReplicaKey], bytes]
    """Returns the hash of a bound replica's leaf."""
    life: Callable[[ObjectId], bytes]
    is_home: Callable[[PeerId, ReplicaKey], bool]
    """True for a home node of the replica's namespace whose operator may write workloads there."""
    is_closed: Callable[[ReplicaKey], bool]
    """True while the operator wants no new work in a slot. It never depends on the node's room."""
    on_status: Callable[[ReplicaKey, InstanceStatus], None]
    on_gone: Callable[[ReplicaKey], None]


@dataclass(slots=True)
class _PresentTask:
    """Holds a task for which the agent may still have containers."""

    slot: ReplicaKey
    task: SlotTask
    status: InstanceStatus | None = None
    has_ended: bool = False
    """True once its programs have ended, so that its room is free."""
    is_confirmed: bool = False
    """True once its home node has asked this process for it. A Pod with ``once`` may have failed while the node was away."""
    stop_s: int | None = None


class Slots:
    """Holds this node's slots, and runs tasks in them. The agent has to call :meth:`status_changed` and :meth:`on_gone`."""

    def __init__(self, node: SlotNode, agent: Agent) -> None:
        self.node = node
        self._agent = agent
        self.records: dict[ReplicaKey, HostedTask] = {}
        self._active: dict[ReplicaKey, None] = {}
        """The tasks whose records have no end."""
        self._present: dict[ReplicaKey, _PresentTask] = {}
        self._ends: dict[ReplicaKey, TaskReport] = {}
        """The ends that the journal does not have yet."""
        self._slots: dict[bytes, DesiredInstance] = {}
        self._slot_statuses: dict[ReplicaKey, InstanceStatus] = {}
        self._others: dict[ReplicaKey, DesiredInstance] = {}
        self._ended: set[ReplicaKey] = set()
        self._grace = Grace()
        self._settle_handle: asyncio.Handle | None = None
        self.is_known = False
        """True once the node has said which slots it holds."""
        self.on_news: Callable[[ReplicaKey], None] = lambda key: None
        """Is called with a task that has changed, or that has left its slot."""
        self.on_figures: Callable[[Iterable[Resources]], None] = lambda resources: None
        """Is called with a task's resources, before the agent can log them."""
        for data in node.table.all():
            self._remember(decode(data, HostedTask))

    def close(self) -> None:
        if self._settle_handle is not None:
            self._settle_handle.cancel()

    # placement's side

    def set_desired(
        self, desired: Mapping[ReplicaKey, DesiredInstance], ended: Iterable[ReplicaKey] = (), *, grace: Grace | None = None
    ) -> None:
        """Does what :meth:`veil.host.agent.agent.Agent.set_desired` does. A slot that is left out ends its tasks."""
        self._others = {key: instance for key, instance in desired.items() if POOL not in instance.spec}
        self._slots = {
            self.node.leaf(key): instance for key, instance in desired.items() if POOL in instance.spec and not instance.reserved
        }
        self._ended = set(ended)
        self._grace = grace or Grace()
        self.is_known = True
        self._settle()

    @property
    def given_up(self) -> frozenset[ReplicaKey]:
        """The slots that another node may take, because they are empty and this one starts no task."""
        closed = frozenset(slot.key for slot in self._slots.values() if self.node.is_closed(slot.key))
        return closed - self.busy

    @property
    def busy(self) -> set[ReplicaKey]:
        """The slots that have a task."""
        return {task.slot for task in self._present.values()}

    def holds(self, leaf: bytes) -> bool:
        return leaf in self._slots

    def name_of(self, task: ObjectId) -> str:
        """Returns ``namespace/name`` of a task; empty for any other object."""
        for key, record in self.records.items():
            if key.object_id == task:
                return f"{record.namespace}/{binding_of(record.order, record.namespace).name}"
        return ""

    # the home nodes' side

    def admit(self, home: PeerId, order: TaskOrder) -> Admission:
        """Accepts a task if its slot has room. One that the slot can never run ends at once. Raises StorageUnavailable."""
        slot = self._slots.get(order.slot)
        if slot is None or not self.node.is_home(home, slot.key):
            return "no slot"
        if self.node.is_closed(slot.key):
            return "closed"
        key = binding_of(order, slot.namespace).key
        task = _parse_order(order, slot)
        if key in self.records or key in self._present or key in self._others or (task and not self._has_room(slot, task)):
            return "later"
        record = HostedTask(
            order=order,
            home=home,
            namespace=slot.namespace,
            life=self.node.life(key.object_id),
            containers=task.containers if task else (),
            datasets=datasets_of(task.template) if task else (),
        )
        self.node.table.write({key.text: encode(record)})
        self._remember(record)
        if task is not None:
            self._add_present(key, slot, task)
        self._settle_soon()
        return "accepted"

    def confirm(self, tasks: Mapping[ReplicaKey, int | None]) -> None:
        """Notes the tasks that their home node still expects, each with its grace period if it is deleted."""
        for key, stop_s in tasks.items():
            if (present := self._present.get(key)) is not None and (present.is_confirmed, present.stop_s) != (True, stop_s):
                present.is_confirmed = True
                present.stop_s = stop_s
                self._settle_soon()

    def _has_room(self, slot: DesiredInstance, task: SlotTask) -> bool:
        """A sandbox takes memory for each container. A task that fits without that runs alone, rather than never."""
        in_slot = [present for present in self._present.values() if present.slot == slot.key]
        asked = [task.asked, *(present.task.asked for present in in_slot if not present.has_ended)]
        if len(asked) > TASKS_PER_SLOT_MAX or len(in_slot) >= 2 * TASKS_PER_SLOT_MAX:
            return False
        extra = self.node.classes.overhead_bytes(selecting(slot.spec))
        room, *sizes = (resources.total(overhead_bytes=extra) for resources in (slot.resources, *asked))
        return len(sizes) == 1 or not exceeded_resource(room, sizes)

    def forget(self, keys: Collection[ReplicaKey]) -> None:
        """Stops tasks, and removes their logs and records. Raises StorageUnavailable."""
        if not keys:
            return
        for key in keys:  # first: only the record says which datasets' rules hold for a log
            self.remove_log(key)
        self.node.table.write({}, [key.text for key in keys])
        for key in keys:
            del self.records[key]
            self._active.pop(key, None)
            self._ends.pop(key, None)
        self._settle_soon()

    def remove_log(self, key: ReplicaKey) -> None:
        """Removes the log of a finished task, and keeps its record."""
        self._agent.kept_logs.remove(key)

    def stop(self, key: ReplicaKey, why: str) -> None:
        """Fails a task that has not ended."""
        now_s = int(self.node.clock.now_s())
        self._end(key, InstanceStatus(phase="Failed", reason=SLOT_LOST, message=why, observed_s=now_s))

    def report(self, key: ReplicaKey) -> TaskReport | None:
        """Returns a task's status; None until the agent has reported one."""
        record = self.records[key]
        present = self._present.get(key)
        if record.end is not None or present is None or present.status is None:
            return record.end
        return TaskReport(ticket=record.order.ticket, status=present.status, containers=self._agent.containers(key))

    # the agent's side

    def status_changed(self, key: ReplicaKey, status: InstanceStatus) -> None:
        if key not in self._present and key not in self.records:
            self.node.on_status(key, status)
        elif status.phase == "Terminating":
            self.stop(key, "its node has stopped it, and a task does not restart")
        elif key in self._active and key in self._present:
            _, message = self._agent.words().get(key, ("", status.message))
            status = structs.replace(status, message=message[:REASON_MAX_CHARS])
            if status.phase in ("Succeeded", "Failed"):
                self._present[key].has_ended = True
                self._end(key, status)
            elif status.reason == IMAGE_REFUSED_BY_NODE:  # a replica would go to another node
                self._end(key, structs.replace(status, phase="Failed"))
            else:
                self._present[key].status = status
                self.on_news(key)

    def on_gone(self, key: ReplicaKey) -> None:
        if key not in self._present and key not in self.records:
            self.node.on_gone(key)
        elif key not in self._active:
            self._present.pop(key, None)
            self.on_news(key)
            self._settle_soon()

    # both

    def _remember(self, record: HostedTask) -> None:
        key = binding_of(record.order, record.namespace).key
        self.records[key] = record
        if record.end is None:
            self._active[key] = None
        else:
            self._active.pop(key, None)
            self._agent.kept_logs.keep(key, KeptLog(record.containers, record.datasets))
        self.on_news(key)

    def _add_present(self, key: ReplicaKey, slot: DesiredInstance, task: SlotTask) -> None:
        self._present[key] = _PresentTask(slot.key, task)
        self.on_figures([task.asked])

    def _end(self, key: ReplicaKey, status: InstanceStatus) -> None:
        if key in self._active and key not in self._ends:
            self._ends[key] = TaskReport(
                ticket=self.records[key].order.ticket, status=status, containers=self._agent.containers(key)
            )
            self._settle_soon()

    def _settle_soon(self) -> None:
        if self.is_known:
            self._settle_handle = self._settle_handle or asyncio.get_running_loop().call_soon(self._settle)

    def _settle(self) -> None:
        tasks = {key: desired for key in self._active if (desired := self._desired_instance(key)) is not None}
        self.close()
        self._settle_handle = None
        self._record_ends()
        tasks = {key: instance for key, instance in tasks.items() if key in self._active}
        used = self.busy
        hurried = {key for key, present in self._present.items() if present.slot in self._grace.at_once}
        grace = Grace(most_s=self._grace.most_s, at_once=self._grace.at_once | hurried)
        # A workload waits while a task has its key: it would get the task's volumes and log, and the task its statuses.
        others = {key: other for key, other in self._others.items() if key not in self.records and key not in self._present}
        self._agent.set_desired(tasks | others, (self._ended - used) | (self._present.keys() - tasks.keys()), grace=grace)
        self._report_slots(used)

    def _desired_instance(self, key: ReplicaKey) -> DesiredInstance | None:
        """Returns what the agent is to run of a task, or ends it."""
        order = self.records[key].order
        if (slot := self._slots.get(order.slot)) is None:
            self.stop(key, "its slot has ended, or has left its node")
            return None
        if key not in self._present:
            if (task := _parse_order(order, slot)) is None:
                self._end(key, invalid_template(self.node.clock.now_s()))
                return None
            self._add_present(key, slot, task)
        present = self._present[key]
        desired = present.task.within(slot)
        if not desired.spec.get("once"):
            return desired
        return replace(desired, starts=desired.starts and present.is_confirmed, stop_s=present.stop_s)

    def _record_ends(self) -> None:
        """Writes the ends of tasks to the journal.

        On a full disk the agent keeps a finished task, and with it the knowledge that it has run.
        """
        ended = {}
        for key, end in self._ends.items():
            order = without_secrets(self.records[key].order)
            ended[key] = structs.replace(self.records[key], order=order, end=end, log_bytes=self._agent.kept_logs.size_bytes(key))
        try:
            if ended:
                self.node.table.write({key.text: encode(record) for key, record in ended.items()})
        except StorageUnavailable as error:
            log.warning("the ends of %d tasks are recorded later: %s", len(ended), error.message)
            return
        self._ends.clear()
        for record in ended.values():
            self._remember(record)

    def _report_slots(self, used: Collection[ReplicaKey]) -> None:
        """Reports each slot's status to placement.

        A slot keeps its room until its last task is gone. Its status says nothing of tasks.
        """
        now_s = self.node.clock.now_s()
        before = self._slot_statuses
        self._slot_statuses = dict.fromkeys(used, terminating(None, now_s))
        self._slot_statuses |= {
            slot.key: _slot_status(slot, now_s, is_used=slot.key in used, is_closed=self.node.is_closed(slot.key))
            for slot in self._slots.values()
        }
        for key, status in self._slot_statuses.items():
            if not same(before.get(key), status):
                self.node.on_status(key, status)
        for key in before.keys() - self._slot_statuses.keys():
            self.node.on_gone(key)


def _parse_order(order: TaskOrder, slot: DesiredInstance) -> SlotTask | None:
    try:
        return SlotTask(order, slot)
    except (WireInvalid, KeyError, TypeError, ValueError, AttributeError) as error:
        log.warning("a task of %s/%s cannot be run: %s", slot.namespace, slot.workload, type(error).__name__)
        return None


def _slot_status(slot: DesiredInstance, now_s: float, *, is_used: bool, is_closed: bool) -> InstanceStatus:
    if slot.spec.get(MISSING):
        return object_missing(now_s)
    if not slot.runs:
        return waiting_for_coordinator(None, now_s)
    if not slot.has_claims and not is_used:
        return waiting_for_claim(now_s)
    return InstanceStatus(phase="Running", ready=slot.has_claims and not is_closed, observed_s=int(now_s))
