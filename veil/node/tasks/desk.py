"""A node with slots answers the home nodes that run tasks in them, and keeps the newest logs of finished tasks."""

import logging
from collections import Counter
from dataclasses import dataclass, field
from itertools import islice

from veil.concurrency.work_queue import WorkQueue
from veil.errors import NodeUnavailable, VeilError
from veil.mesh.ports import Handler
from veil.node.instances.slots import Admission, Slots
from veil.types import PeerId, Random, ReplicaKey
from veil.wire.codec import decode, encode
from veil.wire.peers.tasks import REPORTS_MAX, TaskOrder, TaskReport, TasksAnswer, TasksQuestion

log = logging.getLogger(__name__)

LOGS_MAX = 1000
LOGS_MAX_BYTES = 256 << 20
LOGS_KEPT_S = 86400.0
"""A node keeps the logs of so many finished tasks of one namespace, of this size together, for so long."""

UNHEARD_MAX = 1000
"""A home node starts nothing while it has not fetched so many reports, which this node cannot forget."""

UNHEARD_KEPT_S = 7 * 86400.0
"""How long a node keeps the end of a task for a home node that is away. While it has the slot, the order could come again."""


@dataclass(slots=True)
class _Home:
    """What one home node has here, and what it knows of that."""

    turn: bytes | None = None
    keys: dict[bytes, ReplicaKey] = field(default_factory=dict)
    news: dict[ReplicaKey, None] = field(default_factory=dict)
    told: dict[ReplicaKey, TaskReport] = field(default_factory=dict)
    unconfirmed: list[ReplicaKey] = field(default_factory=list)
    """The tasks in the last answer."""
    is_called: bool = False
    waits_for_room: bool = False


class TaskDesk:
    """Serves TASKS. ``call`` sends TASK_NEWS to a home node."""

    def __init__(self, slots: Slots, random: Random, call: Handler) -> None:
        self._slots = slots
        self._node = slots.node
        self._random = random
        self._call = call
        self._homes: dict[PeerId, _Home] = {}
        self.calls = WorkQueue("news of tasks", self._call_home)
        self.calls.start()
        slots.on_news = self._changed
        for key in slots.records:
            self._changed(key)

    async def serve(self, peer: PeerId, payload: bytes) -> bytes:
        """Answers a TasksQuestion. A node learns only of its own tasks. Raises WireInvalid, Unavailable."""
        if not self._slots.is_known:
            raise NodeUnavailable("this node is starting")
        question, home = decode(payload, TasksQuestion), self._homes.setdefault(peer, _Home())
        is_in_turn, turn = question.turn == home.turn, self._random.bytes(16)
        home.turn, home.is_called = turn, False
        if not is_in_turn:
            home.news, home.told = dict.fromkeys(home.keys.values()), {}
            return encode(TasksAnswer(turn=turn, is_obeyed=False))
        self._forget({home.keys[ticket] for ticket in question.drop if ticket in home.keys})
        said = {one.ticket: self._admit(peer, one) for one in question.start}
        stops, wanted = dict(question.stop), (*question.expected, *said)
        self._slots.confirm({home.keys[ticket]: stops.get(ticket) for ticket in wanted if ticket in home.keys})
        home.waits_for_room = "later" in said.values()
        for key in (home.keys[ticket] for ticket in question.expected if ticket in home.keys):
            if self._slots.report(key) != home.told.get(key):  # containers change without a new status
                home.news[key] = None
        unknown = [*(one for one in question.expected if one not in home.keys), *(one for one in said if said[one] == "no slot")]
        accepted, refused = (tuple(one for one in said if said[one] == word) for word in ("accepted", "closed"))
        return encode(
            TasksAnswer(
                turn=turn, is_obeyed=True, accepted=accepted, refused=refused, unknown=tuple(unknown), reports=self._take(home)
            )
        )

    def _admit(self, peer: PeerId, order: TaskOrder) -> Admission:
        home = self._homes[peer]
        if order.ticket in home.keys:
            return "accepted"
        return "later" if len(home.news) >= UNHEARD_MAX else self._slots.admit(peer, order)

    def _take(self, home: _Home) -> tuple[TaskReport, ...]:
        known = ((key, report) for key in home.news if (report := self._slots.report(key)) is not None)
        taken = dict(islice(known, REPORTS_MAX))
        for key in taken:
            del home.news[key]
        home.told |= taken
        home.unconfirmed = list(taken)
        return tuple(taken.values())

    def _changed(self, key: ReplicaKey) -> None:
        concerned = {peer for peer, home in self._homes.items() if home.waits_for_room}
        if (record := self._slots.records.get(key)) is not None:
            home = self._homes.setdefault(PeerId(record.home), _Home())
            home.keys[record.order.ticket] = key
            if self._slots.report(key) != home.told.get(key):
                home.news[key] = None
                concerned.add(PeerId(record.home))
        for peer in (one for one in concerned if not self._homes[one].is_called):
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
            home.told.pop(key, None)

    async def tend(self) -> None:
        """Ends the tasks of former home nodes, and forgets finished ones beyond the limits. The chain must have been read."""
        count, size_bytes, over = Counter[str](), Counter[str](), set[ReplicaKey]()
        newest_first = sorted(self._slots.records.items(), key=lambda one: one[1].end.status.observed_s if one[1].end else 0)[
            ::-1
        ]
        for key, record in newest_first:
            home = self._homes[PeerId(record.home)]
            if record.life != self._node.life(key.object_id):
                over.add(key)
            elif record.end is not None:
                count[record.namespace] += 1
                size_bytes[record.namespace] += record.log_bytes
                age_s = self._node.clock.now_s() - record.end.status.observed_s
                is_due = (
                    count[record.namespace] > LOGS_MAX or size_bytes[record.namespace] > LOGS_MAX_BYTES or age_s > LOGS_KEPT_S
                )
                is_heard = key not in home.news and key not in home.unconfirmed
                if (is_due and is_heard) or (age_s > UNHEARD_KEPT_S and not self._slots.holds(record.order.slot)):
                    over.add(key)
                elif is_due:
                    self._slots.remove_log(key)
            elif not self._node.is_home(PeerId(record.home), key):
                self._slots.stop(key, "the node that it was created on has lost its right to run tasks")
        self._forget(over)
        self._node.table.wipe()
