"""Describes devices that a container gets, with the files and hooks of their driver. The operator provides all of it."""

import stat
from dataclasses import dataclass

NODE_TYPES = {"c": stat.S_IFCHR, "b": stat.S_IFBLK, "p": stat.S_IFIFO}


@dataclass(frozen=True, slots=True, kw_only=True)
class DeviceNode:
    """Describes a device node at ``path`` in the container.

    ``source`` is its path on the machine, and ``type`` one of NODE_TYPES.
    """

    path: str
    source: str
    type: str = "c"
    major: int
    minor: int
    mode: int = 0o666
    uid: int | None = None
    gid: int | None = None
    """Its owners inside the container; None for the container's user."""
    access: str = "rwm"
    """What the cgroup permits: read, write, mknod."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DriverMount:
    """A mount as the OCI runtime specification has it."""

    source: str
    destination: str
    type: str = "bind"
    options: tuple[str, ...] = ("rbind",)


@dataclass(frozen=True, slots=True, kw_only=True)
class DriverHook:
    """A program that runc runs at ``stage``, such as ``createContainer``."""

    stage: str
    path: str
    args: tuple[str, ...] = ()
    env: tuple[str, ...] = ()
    timeout_s: int | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Devices:
    """All that a runtime adds to a container for its devices."""

    names: tuple[str, ...] = ()
    """What CDI files call them, such as ``nvidia.com/gpu=0``, for a runtime that reads these files itself."""
    nodes: tuple[DeviceNode, ...] = ()
    mounts: tuple[DriverMount, ...] = ()
    hooks: tuple[DriverHook, ...] = ()
