"""Describes what a replica needs of its node: the figures of each container, and parts of the machine."""

from enum import StrEnum
from typing import Annotated, Literal, get_args

from msgspec import Meta, field

from veil.model.wire.codec import ExtensibleMessage, Message
from veil.model.wire.names import Label
from veil.model.wire.scalars import UInt

HostPort = tuple[UInt, Literal["TCP", "UDP"]]

Shared = Literal["hostNetwork", "hostPID", "hostIPC"]
"""Names what a replica can share with the machine, by the fields of a template that ask for it."""

SHARED: tuple[Shared, ...] = get_args(Shared)

FROM_HOME = "#home"
"""This suffix follows a template's image digest if the image comes from the namespace's home nodes.

A holder puts its scope there.
"""


class Feature(StrEnum):
    """Names something that every machine does for a template, and that a Kubernetes cluster may be unable to do."""

    CLAIMS = "claims"
    IMAGE_FILES = "image-files"
    """A claim begins with the files of an image."""
    NO_PULL = "no-pull"
    """An image of a registry is used without asking that registry."""
    LOOPBACK_CALLS = "loopback-calls"
    """A probe or hook connects to an Instance that has only its loopback."""
    SERVER_DEADLINE = "server-deadline"
    """An Instance that always restarts has a deadline."""
    COUNTED_RESTARTS = "counted-restarts"
    """One container is restarted while others run, under a limit or by its exit code."""
    MANY_FAILURE_RULES = "many-failure-rules"
    LONG_START_SLEEP = "long-start-sleep"
    """A postStart hook sleeps for longer than the grace period."""
    LOOSE_NAMES = "loose-names"
    """One of its hosts, headers, files or containers has a name that a Kubernetes pod cannot have."""
    LONG_SEARCH_LIST = "long-search-list"
    TASK_SLOTS = "task-slots"
    UPLINK = "uplink"
    """Among machines, only those with containerd support an uplink."""
    HOME_IMAGES = "home-images"
    """An image comes from a home node. Among machines, only those with containerd fetch it."""
    ONCE = "once"
    SHARED_PROCESSES = "shared-processes"
    """Every Kubernetes cluster supports it. Among machines, only those with containerd and catatonit do."""


class ContainerResources(Message, frozen=True, tag="veil/container-resources.1"):
    """Holds what a node reserves for one container: its limit, or else its request."""

    cpu_milli: UInt = 0
    memory_bytes: UInt = 0
    disk_bytes: UInt = 0
    gpu_count: UInt = 0


NVIDIA = "nvidia.com"

_Words = Annotated[str, Meta(max_length=64)]


class GpuWish(ExtensibleMessage, frozen=True):
    """Describes the GPUs that a replica accepts, in its author's words. The default is all that nodes before 0.9.0 know."""

    vendor: _Words = NVIDIA
    model: _Words = ""
    """Lists the accepted models, with commas between them; empty for any."""
    memory: _Words = ""
    """How much memory each GPU needs at least, as a quantity; empty for any."""


class MachineNeeds(ExtensibleMessage, frozen=True):
    """Describes what a replica asks of the machine.

    A node that is offered the replica and lacks one of these leaves it to the next.
    """

    ports: tuple[HostPort, ...] = ()
    """The host ports. On one node, only one replica can have each."""
    directories: tuple[str, ...] = ()
    nfs: tuple[str, ...] = ()
    """The NFS exports, as ``SERVER:/DIRECTORY``."""
    shared: tuple[Shared, ...] = ()
    features: tuple[str, ...] = ()
    """Has values of :class:`Feature`. They are plain text, so that a node reads those of later versions, too."""
    registries: tuple[str, ...] = ()
    """The registries of its images, except Docker Hub."""
    datasets: tuple[str, ...] = field(default=(), name="!datasets")
    """The names of the datasets that it mounts, sorted."""
    images: tuple[str, ...] = ()
    """The images of its containers and then of its init containers, each once, as the template writes them.

    It is empty without datasets: only their sites need it, and a node that declines an offer reads it, too.
    A tag is followed by ``@`` and its digest where the node that admitted the template found that out.
    """
    workload: Label | None = None
    """The workload's hidden name, which the sites of its datasets see when they approve it."""
