"""Removes all that a run has on this machine, once its process is gone. What belongs to a run: see the package."""

import asyncio
import contextlib
import os
import re
import subprocess
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

from bench.mesh.wires import NAMESPACES, prefix_of
from tests.guardian.runs import Run
from veil.errors import VeilError
from veil.host.agent.network.networks import bridge_name, networks_in
from veil.host.runtime.daemon import PrivateContainerd, cgroup_of
from veil.host.runtime.machine.cni import ADDRESSES
from veil.host.runtime.machine.detached import ProcessId, identify, read_record
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.leftovers import cgroup_members, cgroup_roots, kill_all, remove_cgroups
from veil.host.runtime.machine.mounts import unmount_below

ROUNDS_MAX = 20
"""Of killing: what is killed may have started something in that moment."""

PLACES = (b"TMPDIR", b"HOME")
"""Variables of a process that say where its files are. The working directory is none: you may look at a run's files."""

RECORDS = re.compile(r"main|process|shim|.+\.(pid|process)")
"""Files by which detached processes are known again."""

PLUGINS = Path("/usr/lib/cni")
NOWHERE = IPv4Network("192.0.2.0/24")
"""For documentation (RFC 5737): no rule has it."""

_TABLE = re.compile(r"table inet (?P<table>(?P<bridge>veil[0-9a-f]{8})_[0-9a-f]+)")
_PASSED = re.compile(r"-A FORWARD -s (\S+) -j ACCEPT")
_GATEWAY = re.compile(r"ip daddr (\S+) .*dport 53 redirect")


@dataclass(slots=True)
class Found:
    """What the folders of a run say of the rest of the machine."""

    daemons: list[Path] = field(default_factory=list)
    """Directories of private containerds."""
    processes: list[ProcessId] = field(default_factory=list)
    """Those of which there is a record."""
    cgroups: set[str] = field(default_factory=set)
    """Names that control groups of any directory here would have; and so on."""
    networks: dict[str, Path] = field(default_factory=dict)
    """By the names that bridges and tables of nftables would have."""
    namespaces: set[str] = field(default_factory=set)
    """How names of network namespaces would begin."""


def remove(run: Run) -> None:
    """Files of pytest's own folder stay when the run ended by itself."""
    folders = run.folders()
    found = look_into(folders)
    for _ in range(ROUNDS_MAX):
        if not (processes := processes_of(run, found.processes)):
            break
        kill_all(processes)
    for daemon in found.daemons:
        asyncio.run(PrivateContainerd(daemon, daemon / "containerd.log").stop())
    for cgroup in found.cgroups & {f"/{path.name}" for root in cgroup_roots() for path in root.glob("veil-*")}:
        kill_all(cgroup_members(cgroup))
        remove_cgroups(cgroup)
    asyncio.run(_remove_networks(found.networks))
    for folder in folders:
        unmount_below(folder)
    for path in NAMESPACES.glob("veil-*"):
        if any(path.name.startswith(prefix) for prefix in found.namespaces):
            subprocess.run(["ip", "netns", "delete", path.name], check=False, capture_output=True)
    for folder in folders[:1] if run.ended else reversed(folders):
        remove_tree(folder)


def look_into(folders: Iterable[Path]) -> Found:
    found = Found()
    for folder in folders:
        for name, below, files in os.walk(folder):
            directory = Path(name)
            found.cgroups.add(cgroup_of(directory))
            found.networks |= {bridge_name(root): root for root in (directory, directory / "networks")}
            found.namespaces.add(prefix_of(name))
            found.processes += [
                record for one in files if RECORDS.fullmatch(one) and (record := read_record(directory / one)) is not None
            ]
            if "snapshotter" in files:
                found.daemons.append(directory)
                below.clear()  # images and containers have no directories of ours
    return found


# processes


def processes_of(run: Run, recorded: Collection[ProcessId]) -> list[ProcessId]:
    """Those whose files are in its folders, and those that are ``recorded``; with their sessions and descendants.

    What is older than the run is not its own, whatever a test has written down.
    """
    folders = run.folders()
    everybody = {process.pid: process for process in _everybody() if process.start_ticks >= run.process.start_ticks}
    mine = {pid for pid, process in everybody.items() if process in recorded or _has_files_in(folders, pid)}
    relatives = {pid: _relatives(pid) for pid in everybody}
    while more := {pid for pid, those in relatives.items() if those & mine} - mine:
        mine |= more
    return [everybody[pid] for pid in mine - {os.getpid()}]


def _everybody() -> Iterator[ProcessId]:
    for entry in Path("/proc").glob("[0-9]*"):
        if (process := identify(int(entry.name))) is not None:
            yield process


def _has_files_in(folders: Iterable[Path], pid: int) -> bool:
    try:
        environment = Path(f"/proc/{pid}/environ").read_bytes()
    except OSError:  # it has ended, or is another user's
        return False
    variables = (entry.partition(b"=") for entry in environment.split(b"\0"))
    places = [Path(os.fsdecode(value)) for name, _, value in variables if name in PLACES]
    return any(place.is_relative_to(folder) for place in places for folder in folders)


def _relatives(pid: int) -> set[int]:
    """Its parent, and the leader of its session; none when it has ended."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text(errors="replace").rpartition(") ")[2].split()
    except OSError:
        return set()
    return {int(fields[1]), int(fields[3])}


# networks


async def _remove_networks(known: Mapping[str, Path]) -> None:
    """What tables of nftables, iptables and links there are of them. Chains that plugins make once for everybody stay."""
    tables = {match["bridge"]: match["table"] for match in _TABLE.finditer(_said("nft", "list", "tables", "inet"))}
    links = {line.split()[1].rstrip(":") for line in _said("ip", "-o", "link", "show", "type", "bridge").splitlines()}
    passed = [IPv4Network(match[1]) for match in _PASSED.finditer(_said("iptables", "-S", "FORWARD"))]
    for name, root in known.items():
        addresses = [IPv4Address(path.name) for path in (root / ADDRESSES / name).glob("*.*.*.*")]
        if name not in tables.keys() | links and not addresses:
            continue
        if gateway := _GATEWAY.search(_said("nft", "list", "table", "inet", tables.get(name, ""))):
            addresses = [IPv4Address(gateway[1])]
        own = [subnet for subnet in passed if any(address in subnet for address in addresses)]
        subnet = (own or [NOWHERE])[0]
        with contextlib.suppress(VeilError):  # a plugin that cannot: the rest is tried
            await networks_in(root, subnet=subnet, plugins=PLUGINS).clear()


def _said(*command: str) -> str:
    """Nothing where there is no such program, or it may not look."""
    try:
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout
    except FileNotFoundError:
        return ""
