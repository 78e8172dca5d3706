"""Implements each operation of :mod:`veil.host.runtime.ports` with containerd's services.

A container is three things there: a record (labels, specification), a snapshot (its writable root) and a task (its processes).
The record is made first and removed last, so that nothing exists that ``list`` does not show, and every operation can be
repeated after a crash in the middle.

Creating a container also makes its task, because that is three quarters of a start: runc has then done everything except run the
first process. Only the driver that made a task starts it; one that an earlier driver left is made again.
"""

import asyncio
import contextlib
import json
import logging
import os
import signal
import socket
import time
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import psutil
from tenacity import AsyncRetrying, retry_if_exception_type, stop_after_delay, wait_random

from veil.base import presence
from veil.base.concurrency.loops import restart_on_error
from veil.base.concurrency.retries import retrying
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.identity import DiskKey
from veil.errors import (
    AlreadyExists,
    Conflict,
    ContainerFailed,
    ImageUnavailable,
    NotFound,
    PreparationFailed,
    RuntimeUnavailable,
    VeilError,
)
from veil.host.released.listeners import without_listener
from veil.host.released.outside_users import check_outside
from veil.host.runtime.classes import PLAIN, RUNC_SHIM, RuntimeClass
from veil.host.runtime.containerd import events as event_stream
from veil.host.runtime.containerd.connection import BundleLeft, ContainerdConnection, ShimGone, unreachable
from veil.host.runtime.containerd.consoles import TaskConsoles
from veil.host.runtime.containerd.execution import execute
from veil.host.runtime.containerd.images.layers import with_layer_in
from veil.host.runtime.containerd.images.snapshots import IMAGE_MAX_BYTES, Snapshots
from veil.host.runtime.containerd.images.store import ContainerdImages, UnpackedImage
from veil.host.runtime.containerd.images.volume_files import fill, is_new
from veil.host.runtime.containerd.isolation.apparmor import load_profile, with_todays_profile
from veil.host.runtime.containerd.isolation.groups import ContainerGroups
from veil.host.runtime.containerd.isolation.limits import files_limit, limit_cpu
from veil.host.runtime.containerd.isolation.user_namespace import (
    clear,
    root_outside,
    stage_mounts,
    suits,
    with_networks_ids,
    with_user_namespace,
)
from veil.host.runtime.containerd.isolation.user_namespace_trial import remember, why_not
from veil.host.runtime.containerd.isolation.views import Views, needs_covers
from veil.host.runtime.containerd.launches import Launches
from veil.host.runtime.containerd.memory_kills import has_memory_kills
from veil.host.runtime.containerd.records import (
    CHAIN,
    CLASS,
    CPU_MILLI,
    CPU_REQUEST_MILLI,
    EMPTY,
    LAYER,
    MANIFEST,
    MEMORY_REQUEST_BYTES,
    PROCESSES_OF,
    SHARES_IN,
    STARTED,
    STDERR,
    STDIN,
    STDOUT,
    STOP_SIGNAL,
    end_label,
    limits_of,
    record_of,
    runtime_of,
    view,
    with_owner,
)
from veil.host.runtime.containerd.schema import message
from veil.host.runtime.containerd.sessions import open_session
from veil.host.runtime.containerd.sharing import SharedNamespaces
from veil.host.runtime.containerd.shims import remove_bundle, remove_remains
from veil.host.runtime.containerd.spec import User, resources, runtime_spec
from veil.host.runtime.containerd.tasks import Task, Tasks, spec_any
from veil.host.runtime.containerd.user import ImageUsers
from veil.host.runtime.ids import check_id
from veil.host.runtime.images.credentials import RegistryLogin
from veil.host.runtime.images.oci import ImageSource
from veil.host.runtime.images.pull_policy import PullPolicy, not_from_home
from veil.host.runtime.images.reference import ImageReference, parse_reference
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.isolation import cpu_shares
from veil.host.runtime.locks import Locks
from veil.host.runtime.machine.cgroups import CgroupLimits, missing_limits
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.netns import set_up_network_of, tcp_socket_of
from veil.host.runtime.ports import (
    Container,
    ContainerSpec,
    ContainerState,
    DiskSpace,
    ExecResult,
    ExecSession,
    RuntimeEvent,
    Stats,
)
from veil.host.runtime.ports import Image as NamedImage
from veil.host.runtime.signals import stop_signal

log = logging.getLogger(__name__)

CONNECT_DEADLINE_S = 15.0
KILL_DEADLINE_S = 15.0
CLEANUP_DEADLINE_S = 15.0
"""containerd gives itself 5 s to remove what a dead shim left (``io.containerd.timeout.shim.cleanup``)."""

_RETRY_S = 0.05


@dataclass(frozen=True, slots=True, kw_only=True)
class Confinement:
    """Says how the driver isolates new containers from the machine, beyond what runc does for each."""

    groups: bool = False
    """True if guests' containers and the owner's live in two cgroups, which :meth:`ContainerdRuntime.limit` divides."""
    user_namespaces: bool = False
    """True if each container gets a user namespace where this machine can give one."""
    own_profile: bool = False
    """True if the driver loads Veil's AppArmor profile when it starts."""
    own_machines: bool = False
    """True if each container sees its own limits and use as the machine's memory, load and processors."""
    classes: Sequence[RuntimeClass] = ()
    """The runtime classes besides runc."""
    key: DiskKey | None = None
    """This key seals the containers' variables and arguments in containerd's records."""


RUNC_DEFAULTS = Confinement()


class ContainerdRuntime:
    """Runs the containers of one namespace of one containerd.

    ``runc_root`` and ``cgroup_parent`` (an absolute cgroup path) must differ between instances on one machine: runc keeps its
    state by container id alone. ``registries`` has the operator's settings for image registries. ``image_max_bytes`` limits the
    unpacked size of one image.
    """

    name = "containerd"

    def __init__(
        self,
        socket: Path,
        *,
        namespace: str = "veil",
        snapshotter: str = "overlayfs",
        runc_root: Path | None = None,
        cgroup_parent: str = "/veil",
        confinement: Confinement = RUNC_DEFAULTS,
        registries: Registries | None = None,
        image_max_bytes: int = IMAGE_MAX_BYTES,
    ) -> None:
        self._image_max_bytes = image_max_bytes
        self.guests_image_bytes: Callable[[], int | None] = lambda: None
        """Returns the size limit for the images of untrusted callers, if there is one. The node sets it."""
        self.home_source: Callable[[ImageReference], ImageSource] | None = None
        """Returns where an image with a scope comes from; the node sets it."""
        self._groups = ContainerGroups(cgroup_parent, apart=confinement.groups)
        self._views = Views(socket, namespace, self._groups) if confinement.own_machines else None
        self._renewing: asyncio.Task[None] | None = None
        self._classes = {"": PLAIN} | {runtime_class.name: runtime_class for runtime_class in confinement.classes}
        self._mounts = socket.parent / "veil-mounts" / namespace
        self._launches = Launches(socket.parent / "veil-launches" / namespace, confinement.key)
        self._user_namespaces = confinement.user_namespaces
        self._own_profile = confinement.own_profile
        self._registries = registries or Registries()
        self._socket = socket
        self._namespace = namespace
        self._snapshotter = snapshotter
        self._runc_root = runc_root
        self._cgroup_parent = cgroup_parent
        self.weight = self._groups.weight
        """The CPU weight of all containers together; the node sets it."""
        self._locks = Locks()
        self._filling = asyncio.Lock()
        self._ready: dict[str, tuple[Any, dict[str, int]]] = {}
        """Holds the containers whose tasks this driver has made but not started yet.

        Each has its record, and the inodes of what the task has open: its log files and its network.
        """

    async def start_driver(self) -> None:
        self._connection = ContainerdConnection(self._socket, self._namespace)
        self._snapshots = Snapshots(self._connection, self._snapshotter, self._image_max_bytes)
        self._images = ContainerdImages(self._connection, self._snapshots, self._registries)
        self._tasks = Tasks(self._connection)
        self._shared = SharedNamespaces(self._connection, self._tasks, self._socket.parent / "veil-joined" / self._namespace)
        self._consoles = TaskConsoles(self._socket.parent / "veil-consoles" / self._namespace)
        self._users = ImageUsers(self._connection, self._snapshots)
        try:
            async with asyncio.timeout(CONNECT_DEADLINE_S):
                await retrying(RuntimeUnavailable, first_s=_RETRY_S, most_s=_RETRY_S)(self.version)
        except TimeoutError:
            await self._connection.close()
            raise unreachable(self._socket) from None
        with contextlib.suppress(AlreadyExists):
            await self._call(
                "namespaces", "Create", namespace=message("containerd.services.namespaces.v1.Namespace")(name=self._namespace)
            )
        self._rlimits = await asyncio.to_thread(files_limit, self._socket)
        if self._own_profile:
            await asyncio.to_thread(load_profile)
        if self._user_namespaces:
            self._user_namespaces = await self._try_user_namespaces()
        if self._views is not None:
            await asyncio.to_thread(self._views.open)
            self._renewing = asyncio.create_task(restart_on_error("updating the containers' /proc files", self._views.keep_up))

    @property
    def has_user_namespaces(self) -> bool:
        """True if the started driver gives containers user namespaces."""
        return self._user_namespaces

    async def _try_user_namespaces(self) -> bool:
        reason = await why_not(
            self._socket, snapshotter=self._snapshotter, runc_root=self._runc_root, cgroup_parent=self._cgroup_parent
        )
        if reason:
            log.warning("root in a container is this machine's root: %s", reason)
        await remember(self._connection, reason)
        return not reason

    async def close(self) -> None:
        self._consoles.close()
        await cancel_and_wait(self._renewing)
        if self._views is not None:
            await asyncio.to_thread(self._views.close)
        await asyncio.to_thread(self._launches.close)
        await self._connection.close()

    async def version(self) -> str:
        return f"containerd {(await self._call('version', 'Version')).version}"

    async def pull(
        self, image: str, login: RegistryLogin | None = None, policy: PullPolicy | None = None, *, trusted: bool = True
    ) -> str:
        most_bytes = None if trusted else self.guests_image_bytes()
        if (reference := parse_reference(image)).scope:
            if self.home_source is None:
                raise not_from_home(reference)
            return await self._images.pull_scoped(reference, self.home_source(reference), policy, most_bytes)
        return await self._images.pull(image, login, policy, trusted=trusted, most_bytes=most_bytes)

    async def import_image(self, name: str, archive: Path) -> str:
        return await self._images.load(name, archive)

    async def images(self) -> list[NamedImage]:
        return await self._images.list()

    async def image_bytes(self, name: str) -> int:
        return await self._images.size_bytes(name)

    async def remove_image(self, name: str) -> None:
        await self._images.remove(name)

    async def disk(self) -> DiskSpace:
        usage = await asyncio.to_thread(psutil.disk_usage, str(await self._snapshots.root()))
        return DiskSpace(total_bytes=usage.used + usage.free, used_bytes=usage.used)

    async def create(self, spec: ContainerSpec) -> Container:
        async with self._locks[check_id(spec.id)]:
            try:
                return await self._make(spec)
            except AlreadyExists, ImageUnavailable:
                with contextlib.suppress(NotFound):
                    return await self.state(spec.id)
                raise

    async def start(self, id: str) -> Container:
        async with self._locks[id]:
            ready_record, inodes = self._ready.pop(id, (None, {}))
            if ready_record is not None and inodes == _inodes(inodes):  # the logs or the network may have been replaced
                try:
                    return await self._start_task(ready_record)
                except VeilError as error:  # its shim may have died; the code below finds the cause
                    if _is_unanswered(error):  # its program may have run and ended, and would run again below
                        raise
            record, task, mounts = await self._look_up(id)
            if task is not None and task.state is ContainerState.RUNNING:
                return view(record, task)
            if task is not None:
                await self._remove_task(id)
            stored = json.loads(record.spec.value)
            spec = without_listener(with_todays_profile(stored) or stored)
            if spec != stored:
                record.spec.CopyFrom(spec_any(spec))  # the launcher's specification comes from this copy
                await self._update_record("spec", id=id, spec=record.spec)
            try:
                await self._create_task(record, mounts)
                return await self._start_task(record)
            except RuntimeUnavailable:
                raise
            except VeilError as error:
                await self._remove_task(id)
                await self._set_labels(record, {STARTED: ""})
                kind = PreparationFailed if isinstance(error, PreparationFailed) else ContainerFailed
                raise kind(f"container {id} did not start: {error.message}", hint=error.hint or "check its command") from error

    async def stop(self, id: str, *, grace_s: float = 30.0) -> Container:
        record = await self._get_record(id)
        await self._end(id, stop_signal(record.labels.get(STOP_SIGNAL, "")), grace_s)
        return self._view(record, await self._tasks.get(id))

    async def release(self, id: str) -> bool:
        async with self._locks[check_id(id)]:
            record, task = await asyncio.gather(self._get_record(id), self._tasks.get(id))
            if task is not None and task.state not in (ContainerState.CREATED, ContainerState.EXITED):
                return False
            container = self._view(record, task)
            if task is not None and container.state is ContainerState.EXITED:
                await self._set_labels(record, end_label(record, container))
            await self._clear_task(id)
            return True

    async def delete(self, id: str) -> None:
        async with self._locks[check_id(id)]:
            await self._clear_task(id)
            await self._snapshots.remove(id)
            with contextlib.suppress(NotFound):
                await self._call("containers", "Delete", id=id)

    async def exec(
        self, id: str, command: Sequence[str], *, timeout_s: float = 60.0, max_output_bytes: int = 1 << 20
    ) -> ExecResult:
        record = await self._get_record(id)
        await self._running(id)
        process = self._launches.process_of(id, json.loads(record.spec.value))
        return await execute(self._tasks, id, process, command, timeout_s=timeout_s, max_output_bytes=max_output_bytes)

    async def open_exec(self, id: str, command: Sequence[str], *, tty: bool = False) -> ExecSession:
        record = await self._get_record(id)
        await self._running(id)
        return await open_session(self._tasks, id, self._launches.process_of(id, json.loads(record.spec.value)), command, tty=tty)

    async def attach(self, id: str) -> ExecSession:
        await self._running(id)
        return self._consoles.attach(self._tasks, id)

    async def open_socket(self, id: str) -> socket.socket:
        await self._get_record(id)
        task = await self._running(id)
        return await asyncio.to_thread(tcp_socket_of, task.pid)

    async def state(self, id: str) -> Container:
        record, task = await asyncio.gather(self._get_record(id), self._tasks.get(id))
        return self._view(record, task)

    async def stats(self, id: str) -> Stats:
        await self._get_record(id)
        await self._running(id)
        return await self._tasks.stats(id)

    async def written_bytes(self, id: str) -> int:
        await self._get_record(id)
        return await self._snapshots.usage(id)

    def events(self) -> AsyncIterator[RuntimeEvent]:
        return event_stream.events(self._connection)

    async def update(self, id: str, *, cpu_milli: int = 0, memory_bytes: int = 0, pids: int = 0) -> None:
        async with self._locks[id]:
            self._ready.pop(id, None)
            record = await self._get_record(id)
            if self._runs(record).is_gvisor:
                raise ContainerFailed(f"gVisor cannot change the limits of container {id}", hint="create the container again")
            changed = resources(cpu_milli, memory_bytes, pids)
            if await self._tasks.get(id) is not None:
                await self._tasks.update(id, changed)
                if self._views is not None:
                    self._views.note_new_limits(id)
            if cpu_milli:
                await self._set_labels(record, {CPU_MILLI: str(cpu_milli)})
                if self._views is not None:
                    await asyncio.to_thread(self._views.set_processors, id, cpu_milli)
            spec = json.loads(record.spec.value)
            limits = {**spec["linux"]["resources"], **changed}
            if cpu_milli:  # the label has it
                del limits["cpu"]
            spec["linux"]["resources"] = limits
            await self._update_record("spec", id=id, spec=spec_any(spec))

    async def limit(self, whole: CgroupLimits, share: CgroupLimits | None, *, notice: bool = False) -> Sequence[str]:
        """Limits all containers and the guests among them, as :meth:`ContainerGroups.limit` says, and shows them their sizes."""
        records = (await self._call("containers", "List")).containers if share is not None else ()
        requests = {record.id: int(record.labels.get(MEMORY_REQUEST_BYTES, "") or 0) for record in records}
        missing = await asyncio.to_thread(self._groups.limit, whole, share, requests, notice=notice)
        if self._views is not None:
            await asyncio.to_thread(self._views.follow_groups)
        return missing

    async def missing_limits(self) -> dict[str, Sequence[str]]:
        """Returns the names of the limits that the kernel does not enforce, by the id of each affected running container."""
        answer, tasks = await asyncio.gather(self._call("containers", "List"), self._tasks.list())
        running = [record for record in answer.containers if view(record, tasks.get(record.id)).state is ContainerState.RUNNING]
        missing_by_id = {}
        for id in await asyncio.to_thread(lambda: [record.id for record in running if self._missing_limits(record)]):
            async with self._locks[id]:  # it may have been resized or ended meanwhile
                with contextlib.suppress(NotFound, ContainerFailed):
                    if missing := await asyncio.to_thread(self._missing_limits, await self._get_record(id)):
                        await self._running(id)
                        missing_by_id[id] = missing
        return missing_by_id

    def _missing_limits(self, record: Any) -> Sequence[str]:
        """Checks only containers of runc's shim, because other shims lay out their cgroups differently. Blocks."""
        return missing_limits(*limits_of(record)) if record.runtime.name == RUNC_SHIM else ()

    async def list(self) -> list[Container]:
        answer, tasks = await asyncio.gather(self._call("containers", "List"), self._tasks.list())
        await self._shared.thaw_left(answer.containers, tasks)
        return [self._view(record, tasks.get(record.id)) for record in answer.containers]

    def _view(self, record: Any, task: Task | None) -> Container:
        container = view(record, task)
        was_killed = container.exit_code and has_memory_kills(self._groups.find(container.id))
        return replace(container, out_of_memory=True) if was_killed else container

    async def _make(self, spec: ContainerSpec) -> Container:
        runtime_class = self._class_of(spec)
        if spec.memory_bytes:
            spec = replace(spec, memory_bytes=spec.memory_bytes + runtime_class.overhead_bytes)
        image = await self._images.get(spec.image)
        user = await self._user(spec, image)
        spec, may_have_user_namespace = await self._shared.joining(
            replace(spec, shares_in=None) if runtime_class.own_kernel else spec
        )
        runtime = runtime_spec(spec, image.config, user, f"{self._groups.group_of(spec)}/{spec.id}", self._groups.room_of(spec))
        runtime = self._shared.add_to(runtime, spec)
        runtime["process"]["rlimits"] += self._rlimits
        if self._views is not None and not runtime_class.own_kernel and not spec.host_pid:
            runtime = self._views.add_to(runtime, spec)
        if (
            self._user_namespaces
            and may_have_user_namespace
            and not runtime_class.own_kernel
            and await asyncio.to_thread(suits, spec, user)
        ):
            runtime = with_user_namespace(runtime, self._mounts / spec.id, spec.devices)
        empty_labels = ",".join(key for key, value in spec.labels.items() if not value)
        own_labels = {
            STDOUT: str(spec.stdout),
            STDERR: str(spec.stderr),
            CHAIN: image.chain,
            MANIFEST: image.digest,
            EMPTY: empty_labels,
        }
        record = record_of(
            id=spec.id,
            image=spec.image,
            labels={
                **spec.labels,
                **own_labels,
                CPU_MILLI: str(spec.cpu_milli),
                CPU_REQUEST_MILLI: str(spec.cpu_request_milli),
                MEMORY_REQUEST_BYTES: str(spec.memory_request_bytes),
                STOP_SIGNAL: str(image.config.get("StopSignal") or ""),
                CLASS: spec.runtime_class,
                LAYER: str(spec.layer or ""),
                SHARES_IN: str(spec.shares_in or ""),
                PROCESSES_OF: spec.processes_of,
                STDIN: "yes" if spec.stdin else "",
            },
            snapshotter=self._snapshotter,
            snapshot_key=spec.id,
            runtime=runtime_of(runtime_class, self._runc_root),
            spec=spec_any(self._launches.sealed(runtime)),
        )
        await self._fill_volumes(spec, image)
        await self._call("containers", "Create", container=record)
        if spec.layer is not None and presence.exists(spec.layer):  # of an earlier container
            await asyncio.to_thread(remove_tree, spec.layer)
        mounts = await self._snapshots.prepare(spec.id, image.chain)
        with contextlib.suppress(VeilError):  # the start tries again, and says what is wrong
            await self._create_task(record, mounts)
            self._ready[spec.id] = record, _opened_by(record)
        return view(record, None)

    async def _fill_volumes(self, spec: ContainerSpec, image: UnpackedImage) -> None:
        """Fills the volumes that begin with the image's files, for the first container that has them. Raises ContainerFailed."""
        wanted = [mount for mount in spec.mounts if mount.image_files]
        key = f"files {spec.id}"
        if not wanted:
            return
        async with self._filling:
            try:
                if new := [mount for mount in wanted if is_new(mount)]:
                    async with self._snapshots.borrowed(key, image.chain) as layers:
                        await asyncio.to_thread(fill, new, layers, self._mounts / f"{spec.id}.image")
            except OSError as error:
                raise ContainerFailed(f"the image's files cannot be copied into a volume: {error.strerror or error}") from error

    async def _start_task(self, record: Any) -> Container:
        """Starts a task that exists. The record is marked first, so that a started container never looks unstarted."""
        try:
            await self._set_labels(record, {STARTED: repr(time.time())})
            cgroup, _ = limits_of(record)
            with self._groups.starting(cgroup):
                await self._limit_cpu(record, cgroup)
                pid = await self._tasks.start(record.id)
        except VeilError as error:
            if _is_unanswered(error):  # the next start uses this task: killing it would look like the end of a run
                self._ready[record.id] = record, _opened_by(record)
            raise
        return view(record, Task(id=record.id, state=ContainerState.RUNNING, pid=pid, exit_code=0, finished_s=0.0))

    async def _limit_cpu(self, record: Any, cgroup: str) -> None:
        """Applies the CPU limit and weight in the record's labels.

        The first releases wrote no such label. Their records have the quota, if any, in the specification.
        """
        if label := record.labels.get(CPU_MILLI, ""):
            cpu_milli = int(label)
            request_milli = int(record.labels.get(CPU_REQUEST_MILLI, "") or 0)
            if not await asyncio.to_thread(limit_cpu, cgroup, cpu_milli, request_milli):
                await self._tasks.update(record.id, resources(cpu_milli, 0, 0) or {"cpu": {"shares": cpu_shares(request_milli)}})

    async def _look_up(self, id: str) -> tuple[Any, Task | None, Any]:
        """Returns the container's record, its task and the mounts of its snapshot. Makes the snapshot if it is missing."""
        record, task, mounts = await asyncio.gather(self._get_record(id), self._tasks.get(id), self._snapshots.mounts(id))
        return record, task, mounts if mounts is not None else await self._snapshots.prepare(id, record.labels[CHAIN])

    def _class_of(self, spec: ContainerSpec) -> RuntimeClass:
        runtime_class = self._classes.get(spec.runtime_class)
        if runtime_class is None:
            raise ContainerFailed(
                f"container {spec.id}: there is no runtime class {spec.runtime_class}", hint="see VEIL_RUNTIMES"
            )
        if runtime_class.own_kernel and spec.devices:
            raise Conflict(
                f"the runtime class {runtime_class.name} gives containers no GPU and no other device",
                hint="choose another runtime class",
            )
        if runtime_class.own_kernel and spec.processes_of:
            raise Conflict(
                f"containers of the runtime class {runtime_class.name} cannot share their processes",
                hint="leave out shareProcessNamespace and --target",
            )
        if runtime_class.own_kernel and (spec.host_pid or spec.host_ipc):
            raise Conflict(
                f"the runtime class {runtime_class.name} cannot share the machine's processes or memory",
                hint="leave out hostPID and hostIPC",
            )
        return runtime_class

    def _runs(self, record: Any) -> RuntimeClass:
        return self._classes.get(record.labels.get(CLASS, ""), PLAIN)

    async def _user(self, spec: ContainerSpec, image: UnpackedImage) -> User:
        """Returns the user that the specification names, else the image's. Raises ContainerFailed."""
        user = await self._users.find(spec.user or str(image.config.get("User") or ""), image.chain)
        if spec.not_root and user.uid == 0:
            raise ContainerFailed(f"{spec.image} would run as root", hint="set runAsUser, or use an image with a USER")
        return replace(user, additional_gids=(*user.additional_gids, *spec.groups))

    async def _end(self, id: str, first_signal: int, grace_s: float) -> None:
        """Signals the task, kills it after ``grace_s``, and returns once it has ended."""
        for number, patience_s in ((first_signal, grace_s), (signal.SIGKILL, KILL_DEADLINE_S)):
            task = await self._tasks.get(id)
            if task is None or task.state is not ContainerState.RUNNING:
                return
            waiting = asyncio.create_task(self._tasks.wait(id, timeout_s=patience_s))
            try:
                async with asyncio.timeout(patience_s):
                    with contextlib.suppress(NotFound):
                        await self._tasks.kill(id, number)
                        await waiting
                    return
            except TimeoutError:
                continue
            finally:
                await cancel_and_wait(waiting)
        raise ContainerFailed(f"container {id} cannot be killed", hint="it hangs in the kernel; look at its processes with ps")

    async def _clear_task(self, id: str) -> None:
        """Removes a task, and all that :meth:`_create_task` has made for it."""
        self._ready.pop(id, None)
        await self._remove_task(id)
        self._shared.forget(id)
        self._consoles.forget(id)
        await asyncio.to_thread(clear, self._mounts / id)
        if self._views is not None:
            await asyncio.to_thread(self._views.forget, id)
        self._launches.forget(id)

    async def _remove_task(self, id: str) -> None:
        async for attempt in _retries_during_cleanup():
            with attempt:
                await self._end(id, signal.SIGKILL, KILL_DEADLINE_S)
                with contextlib.suppress(NotFound):
                    await self._delete_task(id)
        await asyncio.to_thread(remove_remains, self._socket, self._namespace, id, self._groups.find(id))

    async def _create_task(self, record: Any, mounts: Any) -> None:
        """Creates the record's task, and removes what an earlier one has left in its way.

        A task whose shim was killed is not found, and yet it exists until containerd has cleaned up after it.

        Where containerd was killed, too, it can forget the task's directory, which would be in the way for ever.
        """
        id = record.id
        logs = (Path(record.labels[STDOUT]), Path(record.labels[STDERR]))
        async with self._shared.creating(record):
            try:
                await self._create_task_cleanly(record, mounts, logs)
            except BundleLeft as left:
                await asyncio.to_thread(remove_remains, self._socket, self._namespace, id, self._groups.find(id))
                await asyncio.to_thread(remove_bundle, left.bundle, self._namespace, id)
                await self._create_task_cleanly(record, mounts, logs)

    async def _create_task_cleanly(self, record: Any, mounts: Any, logs: tuple[Path, Path]) -> None:
        stored = json.loads(record.spec.value)
        if self._user_namespaces and needs_covers(stored) and not root_outside(stored):
            await asyncio.to_thread(check_outside, await self._shared.joined_specs(record))
        spec = await asyncio.to_thread(with_networks_ids, stored)
        if spec != stored:
            record.spec.CopyFrom(spec_any(spec))
            await self._update_record("spec", id=record.id, spec=record.spec)
        trap = []
        if self._views is not None and needs_covers(spec) and self._runs(record).is_runc:
            trap = await asyncio.to_thread(self._views.trap_command, record.id)
        launcher = await asyncio.to_thread(self._launches.prepare, record.id, spec, record.runtime.name, trap)
        files = self._consoles.files(record.id, logs, stdin=bool(record.labels.get(STDIN)), tty=spec["process"]["terminal"])
        root = await asyncio.to_thread(self._prepare_files, record, spec, mounts, logs)
        try:
            async for attempt in _retries_during_cleanup():
                with attempt, self._groups.starting(spec["linux"]["cgroupsPath"]):
                    pid = await self._tasks.create(
                        record.id, root, files, with_owner(record.runtime, root_outside(spec)), launcher=launcher
                    )
        finally:
            await asyncio.to_thread(clear, self._mounts / record.id)
        if self._views is not None:
            self._views.note_made(record.id)
        if needs_covers(spec):
            assert self._views is not None, "only a driver with views starts a guest that was made with one"
            await asyncio.to_thread(self._views.cover, record.id, spec, pid)
        if self._runs(record).is_gvisor and {"type": "network"} in spec["linux"]["namespaces"]:
            await asyncio.to_thread(set_up_network_of, pid)

    def _prepare_files(self, record: Any, spec: Mapping[str, Any], mounts: Any, logs: Sequence[Path]) -> Sequence[Any]:
        """Makes the files and mounts that a task needs, and returns the mounts of its root. Blocks."""
        _create_logs(record.id, logs)
        if layer := record.labels.get(LAYER, ""):
            mounts = with_layer_in(Path(layer), mounts)
        if self._views is not None:
            self._views.write_files(spec, int(record.labels.get(CPU_MILLI, "") or 0))
        return stage_mounts(spec, mounts)

    async def _delete_task(self, id: str) -> None:
        """Deletes a task, and first kills one that was never started.

        Such a task holds its output open, and containerd 2 would wait 10 s for that.
        """
        if (task := await self._tasks.get(id)) is not None and task.state is ContainerState.CREATED:
            with contextlib.suppress(ContainerFailed, Conflict, NotFound):  # not every runtime can signal such a task
                await self._kill_task(id)
        try:
            await self._tasks.delete(id)
        except Conflict:
            await self._kill_task(id)
            await self._tasks.delete(id)

    async def _kill_task(self, id: str) -> None:
        await self._tasks.kill(id, signal.SIGKILL)
        await self._tasks.wait(id, timeout_s=KILL_DEADLINE_S)

    async def _running(self, id: str) -> Task:
        task = await self._tasks.get(id)
        if task is None or task.state is not ContainerState.RUNNING:
            raise ContainerFailed(f"container {id} is not running", hint="start it first")
        return task

    async def _get_record(self, id: str) -> Any:
        try:
            return (await self._call("containers", "Get", id=check_id(id))).container
        except NotFound as error:
            raise NotFound(f"no container {id}", hint="create it first") from error

    async def _set_labels(self, record: Any, labels: Mapping[str, str]) -> None:
        record.labels.update(labels)
        await self._update_record(*(f"labels.{key}" for key in labels), id=record.id, labels=labels)

    async def _update_record(self, *paths: str, **fields: Any) -> None:
        mask = message("google.protobuf.FieldMask")(paths=paths)
        await self._call("containers", "Update", container=record_of(**fields), update_mask=mask)

    async def _call(self, service: str, name: str, /, **fields: Any) -> Any:
        return await self._connection.call(service, name, **fields)


def _retries_during_cleanup() -> AsyncRetrying:
    return AsyncRetrying(
        retry=retry_if_exception_type((ShimGone, AlreadyExists, BundleLeft)),
        wait=wait_random(0.02, 0.1),
        stop=stop_after_delay(CLEANUP_DEADLINE_S),
        reraise=True,
    )


def _is_unanswered(error: VeilError) -> bool:
    """True if containerd may or may not have done what it was asked."""
    return isinstance(error, RuntimeUnavailable) and not isinstance(error, ShimGone)


def _opened_by(record: Any) -> dict[str, int]:
    """Returns the logs and the network that a task of the record has opened, with their inodes."""
    namespaces = json.loads(record.spec.value)["linux"]["namespaces"]
    networks = [namespace.get("path", "") for namespace in namespaces if namespace["type"] == "network"]
    return _inodes(filter(os.path.isabs, (record.labels[STDOUT], record.labels[STDERR], *networks)))


def _inodes(paths: Iterable[str]) -> dict[str, int]:
    """Returns the inode number of each path; 0 for a missing file."""
    inodes = dict.fromkeys(paths, 0)
    for path in inodes:
        with contextlib.suppress(FileNotFoundError):
            inodes[path] = os.stat(path).st_ino
    return inodes


def _create_logs(id: str, logs: Sequence[Path]) -> None:
    """Creates missing log files. containerd appends to a file that exists, but would make a fifo at a missing path."""
    for path in logs:
        try:
            os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o640))
        except OSError as error:
            raise PreparationFailed(f"container {id}: its log file: {error.strerror}", hint="create its directory") from error
