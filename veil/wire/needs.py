"""Describes what a replica needs of its node: the figures of each container, and parts of the machine."""

from typing import Literal, get_args

from veil.wire.codec import ExtensibleMessage, Message
from veil.wire.scalars import UInt

HostPort = tuple[UInt, Literal["TCP", "UDP"]]

Shared = Literal["hostNetwork", "hostPID", "hostIPC"]
"""What a replica can share with the machine, by the fields of a template that ask for it."""

SHARED: tuple[Shared, ...] = get_args(Shared)


class ContainerResources(Message, frozen=True, tag="veil/container-resources.1"):
    """Holds one container's exact request (and limit: they are one thing here)."""

    cpu_milli: UInt = 0
    memory_bytes: UInt = 0
    disk_bytes: UInt = 0
    gpu_count: UInt = 0


class MachineNeeds(ExtensibleMessage, frozen=True):
    """Describes what a replica asks of the machine.

    A node that is offered the replica and lacks one of these leaves it to the next.
    """

    ports: tuple[HostPort, ...] = ()
    """The host ports, each of which is one replica's alone on its node."""
    directories: tuple[str, ...] = ()
    nfs: tuple[str, ...] = ()
    """The NFS exports, as ``SERVER:/DIRECTORY``."""
    shared: tuple[Shared, ...] = ()
