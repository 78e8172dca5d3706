"""Lets a home node run tasks in the slots that another node holds for its namespace. No message has a figure of that node."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.names import LABEL, NAME_MAX_CHARS
from veil.model.wire.objects import BODY_MAX_BYTES
from veil.model.wire.peers.containers import CONTAINERS_MAX, ContainerReport
from veil.model.wire.placement.rounds import Index, InstanceStatus
from veil.model.wire.scalars import Bytes16, Bytes32, UInt
from veil.model.wire.steering import DELETION_GRACE_MAX_S

TASKS = "tasks/1"
TASK_NEWS = "task-news/1"
"""A host sends this, without content, to be asked soon."""

ORDERS_MAX = 12
REPORTS_MAX = 64
"""This many of the largest orders, or of the largest reports, fit into one message."""

TICKETS_MAX = 8192

TASKS_PER_SLOT_MAX = 32
"""How many tasks run in one slot at a time, however little they ask for."""

GENERATIONS = range(10**8, 10**9)
"""A task's template generation is drawn from these, so its containers are not those of an earlier task of its name."""

SLOT_LOST = "SlotLost"

_Label = Annotated[str, Meta(max_length=NAME_MAX_CHARS, pattern=LABEL)]
_GraceSeconds = Annotated[int, Meta(ge=0, le=DELETION_GRACE_MAX_S)]
_Tickets = Annotated[tuple[Bytes16, ...], Meta(max_length=TICKETS_MAX)]


class TaskOrder(Message, frozen=True, tag="veil/task-order.1"):
    """Asks for one run of one replica of a task, in the namespace of its slot."""

    ticket: Bytes16
    """Names this run."""
    slot: Bytes32
    """The hash of the slot's leaf."""
    workload: _Label
    generation: Annotated[int, Meta(ge=GENERATIONS.start, lt=GENERATIONS.stop)]
    replica: Index
    template: Annotated[bytes, Meta(max_length=BODY_MAX_BYTES)]
    resources: Annotated[bytes, Meta(max_length=32 * 1024)]
    """The encoded Body and Resources, as a binding has them."""


class TaskReport(Message, frozen=True, tag="veil/task-report.1"):
    """Reports the state of one run."""

    ticket: Bytes16
    status: InstanceStatus
    containers: Annotated[tuple[ContainerReport, ...], Meta(max_length=CONTAINERS_MAX)] = ()


class TasksQuestion(Message, frozen=True, tag="veil/tasks-question.1"):
    """Starts and drops runs, and asks for news."""

    turn: Annotated[bytes, Meta(max_length=16)] = b""
    """Repeats the ``turn`` of the last answer, whose reports the asker has recorded.

    With any other value the host ignores this question's orders, so a question that arrives late starts nothing again.
    """
    start: Annotated[tuple[TaskOrder, ...], Meta(max_length=ORDERS_MAX)] = ()
    drop: _Tickets = ()
    expected: _Tickets = ()
    """The runs that the host has accepted, and that have not ended."""
    stop: Annotated[tuple[tuple[Bytes16, _GraceSeconds], ...], Meta(max_length=TICKETS_MAX)] = ()
    """The runs of deleted Pods with ``once``, each with its grace period. The host reports on them until they end."""


class TasksAnswer(Message, frozen=True, tag="veil/tasks-answer.1"):
    """Reports what has changed. An order that is in none of its lists has to wait until others have left its slot."""

    turn: Bytes16
    is_obeyed: bool
    accepted: _Tickets = ()
    refused: _Tickets = ()
    """The runs that the host has never had, and will not start: it is cordoned, or outside its hours."""
    unknown: _Tickets = ()
    """The runs that the host neither has nor can have, because it lacks their slot."""
    reports: Annotated[tuple[TaskReport, ...], Meta(max_length=REPORTS_MAX)] = ()


class HostedTask(Message, frozen=True, tag="veil/hosted-task.1"):
    """Holds a host's record of a run. Once the run has ended, its order is kept without template and figures."""

    order: TaskOrder
    home: Bytes32
    namespace: _Label
    life: bytes
    containers: tuple[str, ...]
    datasets: tuple[str, ...]
    end: TaskReport | None = None
    log_bytes: UInt = 0
