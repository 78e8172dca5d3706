"""A node with slots answers the home nodes that run tasks in them, and keeps the newest logs of finished tasks."""

import logging
from collections import Counter
from dataclasses import dataclass, field
from itertools import islice
from typing import NamedTuple

from veil.base.concurrency.work_queue import WorkQueue
from veil.base.types import PeerId, Random, ReplicaKey
from veil.cluster.mesh.ports import Handler
from veil.errors import NodeUnavailable, VeilError
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.tasks import REPORTS_MAX, TaskOrder, TaskReport, TasksAnswer, TasksQuestion
from veil.node.instances.slots import Admission, Slots

log = logging.getLogger(__name__)

LOGS_MAX = 1000
LOGS_MAX_BYTES = 256 << 20
LOGS_KEPT_S = 86400.0
"""A node keeps the logs of so many finished tasks of one namespace, of this size together, for so long."""

UNHEARD_MAX = 1000
"""With this many unfetched reports, a home node may start no further task: this node has to keep them all."""

UNHEARD_KEPT_S = 7 * 86400.0
"""How long a node keeps the end of a task for a home node that is away. While it has the slot, the order could come again."""


@dataclass(slots=True)
class _HomeState:
    """Holds one home node's tasks on this node, and which of their reports it has received."""

    turn: bytes | None = None
    keys: dict[bytes, ReplicaKey] = field(default_factory=dict)
    news: dict[ReplicaKey, None] = field(default_factory=dict)
    sent: dict[ReplicaKey, TaskReport] = field(default_factory=dict)
    unconfirmed: list[ReplicaKey] = field(default_factory=list)
    """The tasks in the last answer."""
    is_called: bool = False
    waits_for_room: bool = False


class AskedTasks(NamedTuple):
    peer: PeerId
    question: TasksQuestion
    home: _HomeState


class TaskDesk:
    """Serves TASKS. ``call`` sends TASK_NEWS to a home node."""

    def __init__(self, slots: Slots, random: Random, call: Handler) -> None:
        self._slots = slots
        self._node = slots.node
        self._random = random
        self._call = call
        self._homes: dict[PeerId, _HomeState] = {}
        self.calls = WorkQueue("news of tasks", self._call_home)
        self.calls.start()
        slots.on_news = self._on_task_change
        for key in slots.records:
            self._on_task_change(key)

    async def check(self, peer: PeerId, payload: bytes) -> AskedTasks:
        """Returns the question with the sender's own tasks, the only ones that it learns of. Raises WireInvalid, Unavailable."""
        if not self._slots.is_known:
            raise NodeUnavailable("this node is starting")
        question = decode(payload, TasksQuestion)
        return AskedTasks(peer, question, self._homes.setdefault(peer, _HomeState()))

    async def answer(self, request: AskedTasks) -> bytes:
        """Carries out a TasksQuestion. The slots check for each new task that the sender may start it there."""
        peer, question, home = request
        is_in_turn = question.turn == home.turn
        turn = self._random.bytes(16)
        home.turn = turn
        home.is_called = False
        if not is_in_turn:
            home.news = dict.fromkeys(home.keys.values())
            home.sent = {}
            return encode(TasksAnswer(turn=turn, is_obeyed=False))
        self._forget({home.keys[ticket] for ticket in question.drop if ticket in home.keys})
        admissions = {order.ticket: self._admit(peer, order) for order in question.start}
        stops = dict(question.stop)
        wanted = (*question.expected, *admissions)
        self._slots.confirm({home.keys[ticket]: stops.get(ticket) for ticket in wanted if ticket in home.keys})
        home.waits_for_room = "later" in admissions.values()
        for key in (home.keys[ticket] for ticket in question.expected if ticket in home.keys):
            if self._slots.report(key) != home.sent.get(key):  # containers change without a new status
                home.news[key] = None
        unknown = [ticket for ticket in question.expected if ticket not in home.keys]
        unknown += [ticket for ticket, admission in admissions.items() if admission == "no slot"]
        accepted = tuple(ticket for ticket, admission in admissions.items() if admission == "accepted")
        refused = tuple(ticket for ticket, admission in admissions.items() if admission == "closed")
        return encode(
            TasksAnswer(
                turn=turn,
                is_obeyed=True,
                accepted=accepted,
                refused=refused,
                unknown=tuple(unknown),
                reports=self._take_reports(home),
            )
        )

    def _admit(self, peer: PeerId, order: TaskOrder) -> Admission:
        home = self._homes[peer]
        if order.ticket in home.keys:
            return "accepted"
        return "later" if len(home.news) >= UNHEARD_MAX else self._slots.admit(peer, order)

    def _take_reports(self, home: _HomeState) -> tuple[TaskReport, ...]:
        reports = ((key, report) for key in home.news if (report := self._slots.report(key)) is not None)
        taken = dict(islice(reports, REPORTS_MAX))
        for key in taken:
            del home.news[key]
        home.sent |= taken
        home.unconfirmed = list(taken)
        return tuple(taken.values())

    def _on_task_change(self, key: ReplicaKey) -> None:
        to_call = {peer for peer, home in self._homes.items() if home.waits_for_room}
        if (record := self._slots.records.get(key)) is not None:
            home = self._homes.setdefault(PeerId(record.home), _HomeState())
            home.keys[record.order.ticket] = key
            if self._slots.report(key) != home.sent.get(key):
                home.news[key] = None
                to_call.add(PeerId(record.home))
        for peer in to_call:
            if not self._homes[peer].is_called:
                self._homes[peer].is_called = True
                self.calls.add(peer)

    async def _call_home(self, peer: PeerId) -> None:
        try:
            await self._call(peer, b"")
        except VeilError as error:
            log.debug("a home node asks for its tasks later: %s", error.message)

    def _forget(self, keys: set[ReplicaKey]) -> None:
        records = {key: self._slots.records[key] for key in keys}
        self._slots.forget(keys)
        for key, record in records.items():
            home = self._homes[PeerId(record.home)]
            del home.keys[record.order.ticket]
            home.news.pop(key, None)
            home.sent.pop(key, None)

    async def tend(self) -> None:
        """Ends the tasks of former home nodes, and forgets finished ones beyond the limits. The chain must have been read."""
        count = Counter[str]()
        size_bytes = Counter[str]()
        to_forget = set[ReplicaKey]()
        by_end = sorted(self._slots.records.items(), key=lambda entry: entry[1].end.status.observed_s if entry[1].end else 0)
        for key, record in reversed(by_end):
            home = self._homes[PeerId(record.home)]
            if record.life != self._node.life(key.object_id):
                to_forget.add(key)
            elif record.end is not None:
                count[record.namespace] += 1
                size_bytes[record.namespace] += record.log_bytes
                age_s = self._node.clock.now_s() - record.end.status.observed_s
                is_due = (
                    count[record.namespace] > LOGS_MAX or size_bytes[record.namespace] > LOGS_MAX_BYTES or age_s > LOGS_KEPT_S
                )
                is_heard = key not in home.news and key not in home.unconfirmed
                if (is_due and is_heard) or (age_s > UNHEARD_KEPT_S and not self._slots.holds(record.order.slot)):
                    to_forget.add(key)
                elif is_due:
                    self._slots.remove_log(key)
            elif not self._node.is_home(PeerId(record.home), key):
                self._slots.stop(key, "the node that it was created on has lost its right to run tasks")
        self._forget(to_forget)
        self._node.table.wipe()
