"""Lets home nodes ask a replica's node for the state of each of its containers.

This is not part of an InstanceStatus, because that also goes to coordinators. They must learn neither the containers' names
nor that one lacks memory.
"""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.names import DOTTED, NAME_MAX_CHARS
from veil.model.wire.placement.rounds import Index
from veil.model.wire.scalars import Bytes32, UInt

REPLICAS_MAX = 128
"""How many replicas one question may name. The largest answer then fits into one message."""

CONTAINERS_MAX = 32
"""A template has no more containers."""

LAST_WORDS_MAX_BYTES = 4096
REPLICA_LAST_WORDS_MAX_BYTES = 3 * LAST_WORDS_MAX_BYTES
"""How much is shown of a container's termination message, and of those of one replica together, as in Kubernetes."""

OOM_KILLED = "OOMKilled"

_Moment = Annotated[int, Meta(ge=0, lt=2**36)]
"""Holds Unix seconds, in a range that can be shown as a date; 0 means unknown."""

_Replica = tuple[Bytes32, UInt, Index]
"""Names a replica by its workload, generation and number."""


class ContainerEnd(Message, frozen=True, tag="veil/container-end.1"):
    """Says how one run of a container ended."""

    reason: Annotated[str, Meta(max_length=NAME_MAX_CHARS, pattern=r"^[-A-Za-z0-9]+\Z")]
    exit_code: Annotated[int, Meta(ge=-(2**31), lt=2**31)]
    started_s: _Moment
    finished_s: _Moment
    last_words: Annotated[bytes, Meta(max_length=LAST_WORDS_MAX_BYTES)] = b""
    """Its termination message."""


class ContainerReport(Message, frozen=True, tag="veil/container-report.1"):
    """Describes the state of one container."""

    name: Annotated[str, Meta(max_length=NAME_MAX_CHARS, pattern=DOTTED)]
    restarts: UInt = 0
    started_s: _Moment = 0
    """When its present run began; 0 while it does not run."""
    is_over: bool = False
    """True if it is not started again."""
    last_end: ContainerEnd | None = None
    has_started: bool = False
    """True once its startup probe has succeeded."""
    is_ready: bool = False
    address: Annotated[int, Meta(ge=0, lt=2**32)] = 0
    """The IPv4 address that its programs have; 0 if the node has given it none."""


_Reports = Annotated[tuple[ContainerReport, ...], Meta(max_length=CONTAINERS_MAX)]


class ContainersQuestion(Message, frozen=True, tag="veil/containers-question.1"):
    """Asks for the containers of these replicas."""

    replicas: Annotated[tuple[_Replica, ...], Meta(max_length=REPLICAS_MAX)]


class ContainersAnswer(Message, frozen=True, tag="veil/containers-answer.1"):
    """Lists the containers in the order of the question; none for a replica whose logs the asker may not read."""

    replicas: Annotated[tuple[_Reports, ...], Meta(max_length=REPLICAS_MAX)]
