"""Shows each container a machine of its own size, because programs size themselves by what they read.

Every container finds its own memory, load and processors in five files, which are rewritten as often as the kernel counts the
load, and more often while it reads them. A guest also finds them in sysinfo(2), and loses the rest of /proc and /sys; the owner's
monitors keep it.
All the files lie on a ramfs, for which statfs(2) has no figures.
"""

import asyncio
import hashlib
import logging
import os
import shutil
import threading
import time
from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.concurrency.loops import on_beat
from veil.errors import ContainerFailed, PreparationFailed
from veil.host.runtime.containerd.isolation import proc_files
from veil.host.runtime.containerd.isolation.answerer import CALLS, CONTAINERS
from veil.host.runtime.containerd.isolation.answers import GUESTS_READ, Answers, is_kernel_too_old, why_unanswered
from veil.host.runtime.containerd.isolation.covers import cover
from veil.host.runtime.containerd.isolation.groups import ContainerGroups
from veil.host.runtime.containerd.isolation.guest_files import write
from veil.host.runtime.containerd.isolation.guest_view import GuestView
from veil.host.runtime.containerd.isolation.proc_files import OPTIONS, PLACES, Load, Memory, is_own, processors
from veil.host.runtime.containerd.isolation.readers import Readers
from veil.host.runtime.containerd.isolation.seccomp import guest_profile
from veil.host.runtime.containerd.spec import NAME_FILES
from veil.host.runtime.machine.cgroups import roots
from veil.host.runtime.machine.mounts import bind_read_only, make_private, mount, unmount
from veil.host.runtime.ports import ContainerSpec

log = logging.getLogger(__name__)

PERIOD_S = 5.0

READ_PERIOD_S = 0.1
READ_FOR_S = 3 * PERIOD_S
"""After a container has read its use, its files are rewritten at that shorter period for this long."""

READERS_MAX = 16
"""How many guests' files are rewritten so often, and how many of the owner's. Neither side learns the other's number."""

_COVERED = "veil.dev/covered"
_WITH_GPUS = "gpus"
"""A guest's specification has this annotation, with this value if it was given devices."""

_UNTRAPPED = "untrapped"
"""A guest has this file if the trial of the trap failed at its last start."""


class Views:
    """Keeps the views of the containers in one namespace of the containerd at ``socket``. Its synchronous methods block."""

    def __init__(self, socket: Path, namespace: str, groups: ContainerGroups) -> None:
        self._home = _home_of(socket, namespace)
        self._containers = self._home / CONTAINERS
        self._homes = (self._containers, socket.parent / "veil-own" / namespace)
        """The containers that 0.8.0 made have their files in the second."""
        self._groups = groups
        address = socket.with_name(f"veil-{hashlib.sha256(namespace.encode()).hexdigest()[:8]}.sock")
        self._answers = Answers(self._home, address, f"{groups.parent}/answers/{namespace}")
        self._is_answered = False
        self._guest_view: GuestView | None = None
        self._lock = threading.Lock()
        self._loads: dict[str, Load] = {}
        self._resized: set[str] = set()
        self._unborn: set[str] = set()
        """The containers that runc is still making. Their cgroups have no limits yet, so no renewal reads them."""
        self._renewing = threading.Lock()
        self._group_bytes: dict[str, int] = {}
        self._readers = Readers()
        self._counts: dict[Path, int] = {}
        """How many processors each container is shown. Reading that from its files would count as the container's read."""

    def open(self) -> None:
        """Finds out what this machine can do, and joins the answerer of the containers that run."""
        if reason := why_unanswered():
            log.warning("%s: %s", GUESTS_READ, reason)
        self._is_answered = not reason
        self._readers.open()
        try:
            if presence.exists(self._containers):
                self._prepare()
        except (OSError, ContainerFailed) as error:  # each start of a container tries again
            log.warning("%s", error)

    async def keep_up(self) -> None:
        """Renews the files again and again; never ends by itself."""
        loop = asyncio.get_running_loop()
        until_s: dict[str, float] = {}
        while True:
            await asyncio.to_thread(self.renew)
            next_s = loop.time() + on_beat(PERIOD_S)
            while (left_s := next_s - loop.time()) > 0:
                if not until_s:
                    await self._readers.wait(left_s)
                await asyncio.sleep(READ_PERIOD_S - loop.time() % READ_PERIOD_S)  # a guest sees this beat, so it is fixed
                until_s |= dict.fromkeys(self._readers.take(), loop.time() + READ_FOR_S)
                until_s = {id: end_s for id, end_s in until_s.items() if end_s > loop.time()}
                if until_s:
                    await asyncio.to_thread(self._renew_readers, list(until_s))

    def close(self) -> None:
        """Leaves processes and files to the containers, or removes them if there is none."""
        self._readers.close()
        with self._lock:
            self._answers.leave()
            if presence.exists(self._containers) and not any(self._containers.iterdir()):
                self._answers.end()
                unmount(self._home)

    def end_answers(self) -> None:
        """Ends the answerers, whichever node has started them."""
        self._answers.end()

    def add_to(self, runtime: Mapping[str, Any], spec: ContainerSpec) -> dict[str, Any]:
        """Returns the specification ``runtime`` with the container's view."""
        places = [place for place in PLACES.values() if os.path.exists(place)]
        mounts = [
            self._mount(spec.id, old["destination"]) if spec.guest and old in NAME_FILES else old for old in runtime["mounts"]
        ]
        linux = dict(runtime["linux"])
        annotations = {}
        if spec.guest and not is_kernel_too_old():
            annotations[_COVERED] = _WITH_GPUS if spec.devices else "yes"
            linux |= {"maskedPaths": [], "readonlyPaths": ["/proc/sys"]}  # the covers include the others
            linux["seccomp"] = guest_profile()
        mounts += [self._mount(spec.id, place) for place in places]
        return {**runtime, "mounts": mounts, "linux": linux, "annotations": annotations}

    def trap_command(self, id: str) -> list[str]:
        """Returns the command that traps a guest's sysinfo(2) and starts its shim. Raises OSError, ContainerFailed.

        A trial that has failed is repeated. If it fails again, the command is empty and the guest is marked.
        """
        mark = self._containers / id / _UNTRAPPED
        if self._is_answered or not why_unanswered():
            self._is_answered = True
            mark.unlink(missing_ok=True)
            return self._answers.trap_command(id)
        self._prepare()
        write(mark, b"")
        return []

    def _mount(self, id: str, place: str) -> dict[str, Any]:
        source = self._containers / id / os.path.basename(place)
        return {"destination": place, "type": "bind", "source": str(source), "options": list(OPTIONS)}

    def write_files(self, spec: Mapping[str, Any], cpu_milli: int) -> None:
        """Writes a container's files before it is made from ``spec``, if it has any. Raises OSError, ContainerFailed.

        They stay as they are until :meth:`note_made`.
        """
        sources = {mount["destination"]: Path(mount["source"]) for mount in spec["mounts"] if is_own(mount)}
        if not sources:
            return
        self._prepare()
        directory = sources[PLACES["meminfo"]].parent
        with self._renewing:
            self._unborn.add(directory.name)
        group = os.path.dirname(spec["linux"]["cgroupsPath"])
        for place in sources.keys() - PLACES.values():
            write(sources[place], Path(place).read_bytes())
        limit = spec["linux"]["resources"].get("memory", {}).get("limit") or proc_files.memory_limit(roots(), group)
        count = processors(cpu_milli or self._groups.cpu_milli_of(group))
        files = proc_files.of_processors(count) | proc_files.of_use(Memory(limit=limit), Load(cpu_s=0.0, at_s=0.0), 1, count)
        for name, content in files.items():
            write(directory / name, content)
        self._counts[directory] = count
        self._readers.watch(directory)

    def note_made(self, id: str) -> None:
        """Has the renewals follow a container whose cgroup now has its limits."""
        self._unborn.discard(id)

    def cover(self, id: str, spec: Mapping[str, Any], pid: int) -> None:
        """Hides the machine from a guest's container that runc has made. Raises ContainerFailed."""
        directory = self._containers / id
        try:
            with self._lock:
                view = self._guest_view or GuestView(self._home, self._home / "read-only")
                self._guest_view = view
            cover(
                pid,
                *view.covers(directory, spec, self._count_in(directory), has_gpus=spec["annotations"][_COVERED] == _WITH_GPUS),
            )
        except OSError as error:
            raise PreparationFailed(
                f"its /proc and /sys cannot be made: {error}", hint="run `veil doctor` on the node"
            ) from error

    def _prepare(self) -> None:
        with self._lock:
            if not presence.exists(self._containers):
                self._guest_view = None
                self._home.mkdir(parents=True, exist_ok=True)
                mount(self._home, "ramfs", "mode=0755")
                make_private(self._home)  # or what is mounted in one guest's /sys would appear in all
                (self._home / "read-only").mkdir()
                bind_read_only(self._home, self._home / "read-only")
                self._containers.mkdir()
            self._answers.start()

    def set_processors(self, id: str, cpu_milli: int) -> None:
        """Changes the number of processors that a running container sees. Raises OSError."""
        for directory in filter(presence.exists, (home / id for home in self._homes)):
            count = processors(cpu_milli)
            self._counts[directory] = count
            _rewrite(directory, proc_files.of_processors(count) | {"stat": proc_files.stat(Load(cpu_s=0.0, at_s=0.0), 1, count)})

    def note_new_limits(self, id: str) -> None:
        """Has the next renewal write a container's files, even if it is idle."""
        self._resized.add(id)

    def follow_groups(self) -> None:
        """Has the next renewal write the files of the containers in each group whose memory has changed.

        Other containers' files are left alone, so that their times do not reveal the change.
        """
        before = self._group_bytes
        self._group_bytes = self._groups.memory_limits()
        if changed := {group for group, size in self._group_bytes.items() if size != before.get(group)}:
            self._resized.update([id for id in list(self._loads) if os.path.dirname(self._groups.find(id)) in changed])

    def renew(self) -> None:
        """Rewrites the files of all running containers, except those that have stayed idle and have kept their limits."""
        directories = {directory.name: directory for home in self._homes for directory in presence.glob(home, "*")}
        self._loads = {id: load for id, load in self._loads.copy().items() if id in directories}
        for id, directory in directories.items():
            self._renew(id, directory)
            self._readers.watch(directory)

    def _renew_readers(self, ids: Iterable[str]) -> None:
        """Rewrites the files of the first READERS_MAX containers of each group. Guests do not wait for the owner's."""
        renewed: Counter[str] = Counter()
        groups = {id: os.path.dirname(self._groups.find(id)) for id in ids}
        for id, group in sorted(groups.items(), key=lambda entry: entry[1] != self._groups.guests):
            renewed[group] += 1
            if renewed[group] <= READERS_MAX:
                self._renew(id, self._containers / id, also_idle=True)

    def _renew(self, id: str, directory: Path, *, also_idle: bool = False) -> None:
        try:
            with self._renewing:
                if id not in self._unborn:
                    self._write_use(id, directory, also_idle=also_idle)
        except OSError as error:  # its cgroup or its files are being removed, mostly
            log.debug("%s: %s", id, error)

    def _write_use(self, id: str, directory: Path, *, also_idle: bool) -> None:
        cgroup = self._groups.find(id)
        now_s = time.monotonic()
        if (used := proc_files.used_cpu_s(roots(), cgroup)) is None:
            self._loads.pop(id, None)
            return
        before = self._loads.get(id)
        (cpu_s, kernel_s) = used
        load = (before or Load(cpu_s=cpu_s, at_s=now_s)).later(cpu_s, now_s, kernel_s)
        self._loads[id] = load
        if also_idle or before is None or not before.is_idle or before.cpu_s != cpu_s or id in self._resized:
            self._resized.discard(id)
            memory = proc_files.memory_of(roots(), cgroup)
            tasks = proc_files.tasks_of(roots(), cgroup)
            _rewrite(directory, proc_files.of_use(memory, load, tasks, self._count_in(directory)))

    def _count_in(self, directory: Path) -> int:
        """Returns how many processors a container is shown. Containers of the first releases lack the file."""
        if directory not in self._counts:
            with suppress(FileNotFoundError):
                self._counts[directory] = (directory / "stat").read_text().count("\ncpu")
        return self._counts.get(directory, 1)

    def forget(self, id: str) -> None:
        """Removes a container's files, if it has any."""
        self._resized.discard(id)
        self._unborn.discard(id)
        for home in self._homes:
            shutil.rmtree(home / id, ignore_errors=True)
            self._counts.pop(home / id, None)


def view_warnings(socket: Path, namespace: str) -> list[str]:
    """Returns why guests under runc read the machine's figures, each with the next step. Blocks."""
    warnings = []
    if reason := why_unanswered():
        warnings.append(f"{GUESTS_READ}: {reason}")
    elif untrapped := list(presence.glob(_home_of(socket, namespace), f"{CONTAINERS}/*/{_UNTRAPPED}")):
        warnings.append(f"{GUESTS_READ} if they started while the trap failed; drain the node once ({len(untrapped)} left)")
    old = {file.parent for file in presence.glob(_home_of(socket, namespace), f"{CONTAINERS}/*/{CALLS}+*")}
    if old:
        warnings.append(f"{GUESTS_READ} if 0.9.0 started them; restart the containers that it started ({len(old)} left)")
    return warnings


def _home_of(socket: Path, namespace: str) -> Path:
    return socket.parent / "veil-views" / namespace


def needs_covers(spec: Mapping[str, Any]) -> bool:
    """True if a container of this specification must not start before :meth:`Views.cover`."""
    return _COVERED in spec.get("annotations", {})


def _rewrite(directory: Path, files: Mapping[str, str | bytes]) -> None:
    """Writes in place those of the files that the container has."""
    for name, content in files.items():
        with suppress(FileNotFoundError), (directory / name).open("r+b", buffering=0) as file:
            file.truncate(file.write(content.encode() if isinstance(content, str) else content))
