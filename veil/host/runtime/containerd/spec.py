"""Writes a container's OCI runtime specification: isolated as far as namespaces, capabilities, seccomp and cgroups go.

Pure. Limits are only lowered, and the score of the kernel's memory killer is only raised: the opposite needs CAP_SYS_RESOURCE,
which sandboxes often lack. :mod:`veil.host.runtime.containerd.isolation.user_namespace` makes the changes for a user namespace.
Source: OCI runtime specification 1.0.2.
"""

import posixpath
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any

from veil.errors import ContainerFailed
from veil.host.runtime.containerd.devices import with_devices
from veil.host.runtime.containerd.isolation.apparmor import apparmor_profile
from veil.host.runtime.containerd.isolation.proc_files import processors
from veil.host.runtime.containerd.isolation.seccomp import default_profile
from veil.host.runtime.isolation import (
    CAPABILITIES,
    CPU_PERIOD_US,
    MAX_HOSTNAME_CHARS,
    NET_RAW,
    OPEN_TO_ALL_USERS,
    PIDS_DEFAULT,
    cpu_quota_us,
    cpu_shares,
    oom_score,
)
from veil.host.runtime.machine.cgroups import UNLIMITED, CgroupLimits
from veil.host.runtime.ports import ContainerSpec, Mount
from veil.model.kube_rules.pod_names import KERNEL_NAME_MAX_CHARS

_MASKED = (
    "acpi",
    "asound",
    "interrupts",
    "kcore",
    "keys",
    "latency_stats",
    "pressure",
    "sched_debug",
    "scsi",
    "timer_list",
    "timer_stats",
)
_FIGURES = ("interrupts", "pressure")
"""These masked files tell how busy the machine is."""
_READ_ONLY = ("bus", "fs", "irq", "sys", "sysrq-trigger")
_DEFAULT_PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_THREADS = "OMP_NUM_THREADS"
"""`nproc` and numerical libraries read this variable before they count the machine's processors."""
_DEVICES = ((1, 3), (1, 5), (1, 7), (1, 8), (1, 9), (5, 0), (5, 1), (5, 2))
"""These are null, zero, full, random, urandom, tty, console, ptmx."""
_PTY_MAJOR = 136
_INODE_BYTES = 1024
"""About how much memory an empty file in a tmpfs costs its container."""

_OWN_MOUNTS = ("/", "/dev", "/proc", "/run", "/sys")


@dataclass(frozen=True, slots=True)
class User:
    """The user and the groups that a container's process runs as."""

    uid: int = 0
    gid: int = 0
    additional_gids: tuple[int, ...] = ()


def runtime_spec(
    spec: ContainerSpec, image: Mapping[str, Any], user: User, cgroup: str, room: CgroupLimits = UNLIMITED
) -> dict[str, Any]:
    """Returns ``config.json`` for runc, without the CPU quota.

    ``image`` is the image config's ``config``, ``cgroup`` an absolute path, ``room`` the size of the container's group.

    Raises ContainerFailed when there is nothing to run or the network is of an unknown kind.
    """
    host = spec.network == "host"
    shared = {"pid": spec.host_pid, "ipc": spec.host_ipc}
    namespaces = [{"type": kind} for kind in ("pid", "ipc", "mount", "uts", "cgroup") if not shared.get(kind)] + _network(spec)
    masked = [name for name in _MASKED if not (spec.host_pid and name in _FIGURES)]
    mounts = [
        *(_MACHINES_SHM if spec.host_ipc and mount["destination"] == SHM else mount for mount in _MOUNTS),
        *((_RUN,) if spec.read_only_root else ()),
        *(NAME_FILES if host else ()),
        *_image_volumes(image, spec, user.uid, user.gid),
        *map(_bind, spec.all_mounts),
    ]
    if spec.guest and (memory_bytes := spec.memory_bytes or room.memory_bytes):
        mounts = [_sized(mount, memory_bytes) if mount["type"] == "tmpfs" else mount for mount in mounts]
    plain = {
        "ociVersion": "1.0.2",
        "process": _process(spec, image, user, room),
        "root": {"path": "rootfs", "readonly": spec.read_only_root},
        "hostname": spec.hostname[:KERNEL_NAME_MAX_CHARS] or spec.id[:MAX_HOSTNAME_CHARS],
        "mounts": mounts,
        "linux": {
            "cgroupsPath": cgroup,
            "namespaces": namespaces,
            "devices": [],
            "resources": {
                "devices": _device_rules(),
                **resources(0, spec.memory_bytes, spec.pids or PIDS_DEFAULT),
            },
            "sysctl": {**(OPEN_TO_ALL_USERS if spec.network == "none" else {}), **spec.sysctls},
            "seccomp": default_profile(),
            "maskedPaths": [*(f"/proc/{name}" for name in masked), "/sys/firmware", "/sys/devices/virtual/powercap"],
            "readonlyPaths": [f"/proc/{name}" for name in _READ_ONLY],
        },
    }
    return plain if spec.devices is None else with_devices(plain, spec.devices)


def _sized(tmpfs: Mapping[str, Any], memory_bytes: int) -> dict[str, Any]:
    """Gives a tmpfs a size and a limit on files. The kernel would derive both from half of the machine's memory."""
    options = [*tmpfs["options"], f"nr_inodes={memory_bytes // _INODE_BYTES}"]
    has_size = any(option.startswith("size=") for option in options)
    return {**tmpfs, "options": options if has_size else [*options, f"size={memory_bytes}"]}


def _network(spec: ContainerSpec) -> list[dict[str, str]]:
    if spec.network == "host":
        return []
    if spec.network == "none":
        return [{"type": "network"}]
    if not spec.network.startswith("/"):
        raise ContainerFailed(f"container {spec.id}: no network {spec.network!r}", hint="use none, host or a namespace's path")
    return [{"type": "network", "path": spec.network}]


def resources(cpu_milli: int, memory_bytes: int, pids: int) -> dict[str, Any]:
    """Returns ``LinuxResources`` for limits; 0 leaves a limit out."""
    limits: dict[str, Any] = {}
    if cpu_milli:
        limits["cpu"] = {"shares": cpu_shares(cpu_milli), "quota": cpu_quota_us(cpu_milli), "period": CPU_PERIOD_US}
    if memory_bytes:
        limits["memory"] = {"limit": memory_bytes}
    if pids:
        limits["pids"] = {"limit": pids}
    return limits


def _process(spec: ContainerSpec, image: Mapping[str, Any], user: User, room: CgroupLimits) -> dict[str, Any]:
    entrypoint = list(spec.command or image.get("Entrypoint") or [])
    # a new command makes the image's arguments meaningless (as in Kubernetes)
    arguments = list(spec.args or ([] if spec.command else image.get("Cmd") or []))
    if not entrypoint + arguments:
        raise ContainerFailed(f"container {spec.id}: neither the container nor its image names a command", hint="set command")
    capabilities = list(CAPABILITIES if spec.capabilities is None else spec.capabilities)
    return {
        "terminal": spec.tty,
        "user": {"uid": user.uid, "gid": user.gid, "additionalGids": list(user.additional_gids)},
        "args": entrypoint + arguments,
        "env": _environment([_DEFAULT_PATH, *_threads(spec.cpu_milli or room.cpu_milli), *(image.get("Env") or [])], spec.env),
        "cwd": spec.workdir or image.get("WorkingDir") or "/",
        "noNewPrivileges": True,
        "apparmorProfile": apparmor_profile(),
        "oomScoreAdj": oom_score(spec.memory_bytes, spec.memory_request_bytes, room.memory_bytes),
        "rlimits": [{"type": "RLIMIT_CORE", "hard": 0, "soft": 0}],
        "capabilities": {
            "bounding": capabilities if spec.drops_net_raw else [*capabilities, NET_RAW],
            "effective": capabilities,
            "permitted": capabilities,
        },
    }


def _threads(cpu_milli: int) -> list[str]:
    """Returns the variable with the number of threads; nothing for a container that may keep all processors busy."""
    count = processors(cpu_milli)
    return [f"{_THREADS}={count}"] if count < processors(0) else []


def _environment(image: list[str], own: Mapping[str, str]) -> list[str]:
    merged = dict(line.partition("=")[::2] for line in image)
    return [f"{key}={value}" for key, value in {**merged, **own}.items()]


def _device_rules() -> list[dict[str, Any]]:
    allowed: list[dict[str, Any]] = [{"major": major, "minor": minor} for major, minor in _DEVICES]
    rules = [{"allow": True, "type": "c", "access": "rwm", **device} for device in (*allowed, {"major": _PTY_MAJOR})]
    return [{"allow": False, "access": "rwm"}, *rules]


def _bind(mount: Mount) -> dict[str, Any]:
    access = "ro" if mount.read_only else "rw"
    return _mount(
        mount.destination,
        "bind",
        str(mount.source),
        "rbind",
        "rslave" if mount.follows else "rprivate",
        "nosuid",
        "nodev",
        access,
    )


def _mount(destination: str, kind: str, source: str, *options: str) -> dict[str, Any]:
    return {"destination": destination, "type": kind, "source": source, "options": list(options)}


SHM = "/dev/shm"  # noqa: S108 - where programs look for it
_MOUNTS = (
    _mount("/proc", "proc", "proc", "nosuid", "noexec", "nodev"),
    _mount("/dev", "tmpfs", "tmpfs", "nosuid", "strictatime", "mode=755", "size=65536k"),
    _mount("/dev/pts", "devpts", "devpts", "nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"),
    _mount(SHM, "tmpfs", "shm", "nosuid", "noexec", "nodev", "mode=1777", "size=65536k"),
    _mount("/dev/mqueue", "mqueue", "mqueue", "nosuid", "noexec", "nodev"),
    _mount("/sys", "sysfs", "sysfs", "nosuid", "noexec", "nodev", "ro"),
    _mount("/sys/fs/cgroup", "cgroup", "cgroup", "nosuid", "noexec", "nodev", "relatime", "ro"),
)
"""Java, Node and others read their own limits below /sys/fs/cgroup."""
_MACHINES_SHM = _mount(SHM, "bind", SHM, "rbind", "rprivate", "nosuid", "noexec", "nodev")
_RUN = _mount("/run", "tmpfs", "tmpfs", "nosuid", "strictatime", "mode=755", "size=65536k")
"""This is mounted only if the root is read-only, because it hides what the image has in /run."""
NAME_FILES = tuple(_mount(path, "bind", path, "rbind", "ro") for path in ("/etc/resolv.conf", "/etc/hosts"))
"""With the host's network a container resolves names as the host does."""


def _image_volumes(image: Mapping[str, Any], spec: ContainerSpec, uid: int, gid: int) -> list[dict[str, Any]]:
    """Returns mounts for the image's ``Volumes`` where the root is read-only: in memory, with what the image has there.

    A writable root needs none, because what is written there goes with the container. Nor does a path below another mount.

    runc copies a directory's content, but not its owner. So the mount belongs to the process's user, and is open to all as /tmp
    is: some programs begin as root and go on as another user.
    """
    if not spec.read_only_root:
        return []
    taken = set(map(PurePosixPath, (*_OWN_MOUNTS, *(mount.destination for mount in spec.mounts))))
    mounts: list[dict[str, Any]] = []
    for path in sorted(PurePosixPath(posixpath.normpath(f"/{path.lstrip('/')}")) for path in image.get("Volumes") or ()):
        if taken.isdisjoint((path, *path.parents[:-1])):
            taken.add(path)
            options = ["nosuid", "nodev", "tmpcopyup", "mode=1777", f"uid={uid}", f"gid={gid}"]
            mounts.append({"destination": str(path), "type": "tmpfs", "source": "tmpfs", "options": options})
    return mounts
