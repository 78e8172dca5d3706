"""Lets home nodes ask the winners what running replicas use, as they ask for logs."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.objects import Name
from veil.model.wire.placement.rounds import Index
from veil.model.wire.scalars import Bytes32, UInt

OBJECTS_MAX = 1024
"""How many workloads one question may name."""

CONTAINERS_MAX = 4096
"""How many containers one answer may have: what one node runs."""


class UseQuestion(Message, frozen=True, tag="veil/use-question.1"):
    """Asks how much the receiver's replicas of these workloads use."""

    objects: Annotated[tuple[Bytes32, ...], Meta(max_length=OBJECTS_MAX)]


class ContainerFigures(Message, frozen=True, tag="veil/container-figures.1"):
    name: Name
    cpu_milli: UInt
    """The container's use of CPU over about a second before the answer."""
    cpu_ms: UInt
    """The container's CPU time since it was started."""
    memory_bytes: UInt


class InstanceUse(Message, frozen=True, tag="veil/instance-use.1"):
    object_id: Bytes32
    generation: UInt
    replica: Index
    disk_bytes: UInt | None
    """How many bytes its containers and volumes hold; None while that is not known."""
    containers: Annotated[tuple[ContainerFigures, ...], Meta(max_length=CONTAINERS_MAX)]


class InstancesUse(Message, frozen=True, tag="veil/use-answer.2"):
    """Lists what replicas use, only for workloads that the asker may read."""

    instances: Annotated[tuple[InstanceUse, ...], Meta(max_length=CONTAINERS_MAX)]
