"""Lists what a guest may read below /proc and /sys, and makes up the files that it finds in place of the rest.

A file is allowed if it describes the container's own namespaces, or if no load changes it. Every function blocks.
Source: proc(5); the kernel's ABI/testing/sysfs-devices-system-cpu.
"""

import logging
import os
import re
import stat
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from veil.base import presence
from veil.host.runtime.containerd.isolation.proc_files import PLACES, cpu_list

log = logging.getLogger(__name__)

PROC = Path("/proc")
SYS = Path("/sys")
NODE_MEMINFO_PLACE = "/sys/devices/system/node/node0/meminfo"

_PROC_ALLOWED = {"self", "thread-self", "mounts", "sys", "sysvipc", "filesystems", "version", *PLACES}
PROC_OF_GPUS = ("/proc/devices", "/proc/driver", "/proc/modules")
"""NVIDIA's libraries look for their driver there."""

_CONSTANTS = re.compile(r"crypto/.*|kernel/(arch|cap_last_cap|ngroups_max|osrelease|ostype|version|random/.*|seccomp/.*)")
"""Below /proc/sys a guest reads the settings, its network's files, and these. Any other read-only file may be a counter."""

_NET_ALLOWED = re.compile(
    r"anycast6|arp|dev(_mcast|_snmp6)?|fib_trie|if_inet6|ipv6_route|netlink|netstat|packet|psched|route|unix"
    r"|(icmp|igmp|mcfilter|raw|snmp|tcp|udp|udplite)6?"
)
_NET_ZEROED = ("sockstat", "sockstat6")

_SYS_COPIED = (
    "devices/system/cpu/kernel_max",
    "devices/system/cpu/possible",
    "devices/system/cpu/present",
    "kernel/mm/transparent_hugepage/defrag",
    "kernel/mm/transparent_hugepage/enabled",
    "kernel/mm/transparent_hugepage/hpage_pmd_size",
    "kernel/mm/transparent_hugepage/khugepaged/max_ptes_none",
    "kernel/mm/transparent_hugepage/shmem_enabled",
)
"""The possible processors are the machine's: allocators index arrays of that size by the one that a thread runs on."""
_CACHE = ("coherency_line_size", "level", "number_of_sets", "physical_line_partition", "size", "type", "ways_of_associativity")

_SYS_OF_GPUS = (
    "module/amdgpu/initstate",
    "module/nvidia*/initstate",
    "module/nvidia*/version",
    "devices/system/memory/block_size_bytes",
)
_PCI = ("class", "device", "vendor", "subsystem_device", "subsystem_vendor", "revision", "max_link_speed", "max_link_width")
_NVIDIA = "0x10de"

_DEVICES = ("full", "null", "random", "tty", "urandom", "zero")


def proc_entries() -> frozenset[str]:
    """Returns the names in /proc that a guest must not read. A module that is loaded can add one."""
    return frozenset(name for name in os.listdir(PROC) if not name.isdecimal()) - _PROC_ALLOWED


def make_proc(home: Path, entries: Iterable[str]) -> list[str]:
    """Makes ``home``/proc with stand-ins for ``entries`` and for the counters below /proc/sys, and returns their places."""
    names = sorted([*entries, *_counters()])
    for name in names:
        if name == "net":
            _make_net(home / "proc")
        elif presence.is_dir(PROC / name):
            make_directory(home / "proc" / name)
        else:
            write(home / "proc" / name, _stand_in(name))
    return [f"/proc/{name}" for name in names]


def _counters() -> Iterator[str]:
    for directory, below, files in os.walk(PROC / "sys"):
        below[:] = [name for name in below if name not in ("net", "binfmt_misc")]
        for path in (Path(directory, name) for name in files):
            if not path.stat().st_mode & stat.S_IWUSR and not _CONSTANTS.fullmatch(str(path.relative_to(PROC / "sys"))):
                yield str(path.relative_to(PROC))


def _stand_in(name: str) -> str:
    """Returns the made-up content of a file of /proc.

    Most are empty. But the JVM finds no limits without /proc/cgroups, and `vmstat` fails without its counters.
    """
    if name == "cgroups":
        return re.sub(r"\d+(\t\d+\n)", r"1\1", _read(PROC / name))
    if name == "swaps":
        return _read(PROC / name).partition("\n")[0] + "\n"
    if name == "sys/fs/file-nr":
        return f"0\t0\t{_read(PROC / 'sys/fs/file-max')}"
    return _zeroed(PROC / name) if name == "vmstat" or name.startswith("sys/") else ""


def _make_net(proc: Path) -> None:
    """Covers /proc/net, which is a link, with another link: nothing else can. Its target lies in the made-up /proc/fs."""
    for name in _NET_ZEROED:
        write(proc / "fs/net" / name, _zeroed(PROC / "net" / name))
    for name in filter(_NET_ALLOWED.fullmatch, os.listdir(PROC / "net")):
        _link(proc / "fs/net" / name, f"/proc/self/net/{name}")
    _link(proc / "net", "fs/net")


def make_devices(home: Path) -> list[str]:
    """Makes ``home``/dev, and returns the devices' places.

    In a user namespace runc binds the machine's own devices, and `df` of those shows the machine's memory.
    """
    make_directory(home / "dev")
    try:
        for name in _DEVICES:
            with suppress(FileExistsError):
                os.mknod(home / "dev" / name, stat.S_IFCHR, os.stat(f"/dev/{name}").st_rdev)
            (home / "dev" / name).chmod(0o666)
    except PermissionError:
        log.warning("`df /dev/null` shows guests half of this machine's memory: install this release's unit file")
        return []
    return [f"/dev/{name}" for name in _DEVICES]


def sys_kept() -> list[str]:
    """Returns the places of the real /sys that a guest keeps: its own network and its own cgroup."""
    cgroups = SYS / "fs/cgroup"
    hierarchies = [cgroups] if presence.exists(cgroups / "cgroup.procs") else sorted(cgroups.iterdir())
    return ["/sys/class/net", "/sys/devices/virtual/net", *(str(path) for path in hierarchies if not presence.is_symlink(path))]


def network_cards() -> list[str]:
    """Returns the places to which /sys/class/net leads in the machine's network, besides virtual links."""
    cards = (str(link.resolve()) for link in (SYS / "class/net").iterdir() if presence.is_symlink(link))
    return [card for card in cards if not card.startswith("/sys/devices/virtual/net/")]


def make_sys(tree: Path, count: int, kept: Iterable[str]) -> None:
    """Makes a /sys of one socket with ``count`` cores, and with mount points for ``kept``."""
    cpus = tree / "devices/system/cpu"
    nodes = tree / "devices/system/node"
    for name in _SYS_COPIED:
        _copy(SYS / name, tree)
    write(cpus / "online", cpu_list(count))
    for path in presence.glob(SYS, "devices/system/cpu/cpu[0-9]*"):
        make_directory(cpus / path.name)
    for number in range(count):
        _make_core(cpus / f"cpu{number}", number, count)
        _link(cpus / f"cpu{number}/node0", "../../node/node0")
        _link(nodes / f"node0/cpu{number}", f"../../cpu/cpu{number}")
    for name in ("online", "possible", "has_cpu", "has_memory"):
        write(nodes / name, "0\n")
    for name, text in {"cpulist": cpu_list(count), "cpumap": _cpu_map((1 << count) - 1), "distance": "10\n"}.items():
        write(nodes / "node0" / name, text)
    write(tree / NODE_MEMINFO_PLACE.removeprefix("/sys/"), "")  # each container's own file covers it
    for name in ("block", "dev/block", "bus/pci/devices"):
        make_directory(tree / name)
    for link in filter(presence.is_symlink, presence.glob(SYS, "fs/cgroup/*")):
        _link(tree / link.relative_to(SYS), os.readlink(link))
    for place in kept:
        point = tree / place.removeprefix("/sys/")
        if not point.resolve().is_relative_to(tree.resolve()):
            continue
        if os.path.isfile(place):
            write(point, "")
        else:
            make_directory(point)


def _make_core(core: Path, number: int, count: int) -> None:
    alone = (_cpu_map(1 << number), f"{number}\n")
    together = (_cpu_map((1 << count) - 1), cpu_list(count))
    files = {"online": "1\n", "topology/core_id": f"{number}\n", "topology/physical_package_id": "0\n"}
    siblings = {"core_cpus": alone, "thread_siblings": alone, "core_siblings": together, "package_cpus": together}
    for name, cpus in siblings.items():
        files[f"topology/{name}"], files[f"topology/{name}_list"] = cpus
    for cache in presence.glob(SYS, "devices/system/cpu/cpu0/cache/index*"):
        own = f"cache/{cache.name}"
        files |= {f"{own}/{name}": text for name in _CACHE if (text := _read(cache / name))}
        sharing = alone if files.get(f"{own}/level") in ("1\n", "2\n") else together
        files[f"{own}/shared_cpu_map"], files[f"{own}/shared_cpu_list"] = sharing
    for name, text in files.items():
        write(core / name, text)


def add_gpus(tree: Path) -> None:
    """Adds the driver's state, and the descriptions of the cards and of the bridges above them.

    The rest of the bus stays hidden, because it has the disks' counters.
    """
    for pattern in _SYS_OF_GPUS:
        for path in presence.glob(SYS, pattern):
            _copy(path, tree)
    devices = {link.resolve(): link for link in presence.glob(SYS, "bus/pci/devices/*")}
    cards = [device for device in devices if _read(device / "vendor").strip() == _NVIDIA]
    for device, link in devices.items():
        if any(card.is_relative_to(device) for card in cards):
            for name in _PCI:
                _copy(device / name, tree)
            write(tree / device.relative_to(SYS) / "numa_node", "0\n")
            _link(tree / link.relative_to(SYS), os.readlink(link))
    for link in presence.glob(SYS, "class/pci_bus/*"):
        if any(card.parent == link.resolve().parents[1] for card in cards):
            make_directory(tree / link.resolve().relative_to(SYS))
            _link(tree / link.relative_to(SYS), os.readlink(link))


def places_of_devices(numbers: Iterable[str]) -> list[str]:
    """Returns the folders of /sys in which drivers' libraries look up these character devices, such as ``226:128``.

    That is the card behind a node of /dev/dri, and the topology of AMD's /dev/kfd, beside which others' processes are listed.
    """
    return sorted({str(place) for number in numbers if (place := _place_of(number))})


def _place_of(number: str) -> Path | None:
    node = (SYS / "dev/char" / number).resolve()
    place = {"drm": node / "device", "kfd": node / "topology"}.get((node / "subsystem").resolve().name)
    return place.resolve() if place is not None and presence.is_dir(place) else None


def add_devices(tree: Path, numbers: Iterable[str]) -> None:
    """Adds the links that lead to :func:`places_of_devices`."""
    for number in filter(_place_of, numbers):
        by_number = SYS / "dev/char" / number
        node = by_number.resolve()
        by_class = (node / "subsystem").resolve() / node.name
        by_bus = SYS / "bus/pci/devices" / (node / "device").resolve().name
        for link in filter(presence.is_symlink, (by_number, by_class, by_bus)):
            _link(tree / link.relative_to(SYS), os.readlink(link))


def _cpu_map(bits: int) -> str:
    return bits.to_bytes(-(-bits.bit_length() // 32) * 4, "big").hex(",", 4) + "\n"


def write(path: Path, content: str | bytes) -> None:
    """Writes a file that every user can read. It writes in place, because containers have the file itself mounted."""
    make_directory(path.parent)
    file = os.open(path, os.O_WRONLY | os.O_CREAT, 0o444)
    try:
        os.fchmod(file, 0o444)
        os.truncate(file, os.write(file, content.encode() if isinstance(content, str) else content))
    finally:
        os.close(file)


def make_directory(path: Path) -> None:
    """Makes a directory that every user can read, whatever the node's umask is."""
    if not presence.is_dir(path):
        make_directory(path.parent)
        path.mkdir(exist_ok=True)
        path.chmod(0o755)


def _link(path: Path, target: str) -> None:
    make_directory(path.parent)
    with suppress(FileExistsError):
        path.symlink_to(target)


def _copy(path: Path, tree: Path) -> None:
    if text := _read(path):
        write(tree / path.relative_to(SYS), text)


def _zeroed(path: Path) -> str:
    return re.sub(r"-?\b\d+\b", "0", _read(path))


def _read(path: Path) -> str:
    """Returns nothing for a file that this kernel lacks or refuses."""
    try:
        return path.read_text()
    except OSError:
        return ""
