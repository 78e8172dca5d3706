"""What running replicas use: asked by home nodes of the winners, as logs are."""

from typing import Annotated

from msgspec import Meta

from veil.wire.codec import Message
from veil.wire.objects import Name
from veil.wire.placement.rounds import Index
from veil.wire.scalars import Bytes32, UInt

OBJECTS_MAX = 1024
"""Workloads in one question."""

CONTAINERS_MAX = 4096
"""Containers in one answer: what one node runs."""


class UseQuestion(Message, frozen=True, tag="veil/use-question.1"):
    """Of all replicas of these workloads that run at the one who is asked."""

    objects: Annotated[tuple[Bytes32, ...], Meta(max_length=OBJECTS_MAX)]


class ContainerFigures(Message, frozen=True, tag="veil/container-figures.1"):
    name: Name
    cpu_milli: UInt
    """Over about a second before the answer."""
    cpu_ms: UInt
    """Since it was started; 0 where the answer was of an earlier form."""
    memory_bytes: UInt


class InstanceUse(Message, frozen=True, tag="veil/instance-use.1"):
    object_id: Bytes32
    generation: UInt
    replica: Index
    disk_bytes: UInt | None
    """Of what its containers and volumes hold; None while that is not known."""
    containers: Annotated[tuple[ContainerFigures, ...], Meta(max_length=CONTAINERS_MAX)]


class InstancesUse(Message, frozen=True, tag="veil/use-answer.2"):
    """Only of workloads that the asker may read."""

    instances: Annotated[tuple[InstanceUse, ...], Meta(max_length=CONTAINERS_MAX)]


class ContainerUse(Message, frozen=True, tag="veil/container-use.1"):
    """What nodes of earlier releases ask for and tell."""

    object_id: Bytes32
    generation: UInt
    replica: Index
    container: Name
    cpu_milli: UInt
    """Over about a second before the answer."""
    memory_bytes: UInt


class UseAnswer(Message, frozen=True, tag="veil/use-answer.1"):
    """Only of workloads that the asker may read."""

    containers: Annotated[tuple[ContainerUse, ...], Meta(max_length=CONTAINERS_MAX)]
