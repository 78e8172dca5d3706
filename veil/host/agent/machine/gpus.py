"""Gives containers whole GPUs, and knows which container has which.

The containers' labels record that, so a later agent finds it there. A GPU that a process outside of Veil uses is not offered.
"""

import asyncio
import hashlib
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence, Set
from dataclasses import replace
from typing import NamedTuple

import psutil

from veil.base.types import Figures, ReplicaKey
from veil.errors import Conflict
from veil.host.agent.machine.gpu_choice import assign, free_for
from veil.host.agent.machine.gpu_inventory import Edits, Gpu, Inventory
from veil.host.agent.plan.keys import LABEL_NODE, GpuRequest, owner_of
from veil.host.runtime.devices import Devices
from veil.host.runtime.isolation import VISIBLE_GPUS
from veil.host.runtime.ports import Container, ContainerSpec, ContainerState, Runtime

PERIOD_S = 10.0

LABEL_GPUS = "veil.dev/gpus"
"""This label of a container lists the ids of its GPUs, with commas."""

_LABEL_HOLDER = "veil.dev/gpus-of"
_LABEL_EDITS = "veil.dev/gpu-edits"
"""These labels have the replica to which the GPUs were promised, and a digest of what came with them."""

_OPEN_TO_ALL = 0o006


class _Use(NamedTuple):
    """One container's GPUs, and the text of their holder's key."""

    container: str
    holder: str
    ids: frozenset[str]


class Gpus:
    """Decides on the GPUs that ``find`` returned at the last :meth:`sync`, which is level-triggered.

    ``promised`` returns the requests of all replicas that the node has accepted, and ``share`` what it lends.
    """

    def __init__(
        self,
        runtime: Runtime,
        find: Callable[[], Inventory] = Inventory,
        *,
        promised: Callable[[], Sequence[GpuRequest]] = tuple,
        share: Callable[[], Figures | None] = lambda: None,
    ) -> None:
        self._runtime = runtime
        self._find = find
        self._promised = promised
        self._share = share
        self._uses: list[_Use] = []
        self._starting: dict[str, float] = {}
        """Each container that is about to start, with the time of its last end. It keeps its GPUs until it ends again."""
        self._lock = asyncio.Lock()
        self.inventory = Inventory()

    async def sync(self) -> None:
        """Looks at the GPUs, and at which of them containers have. Raises VeilError when the runtime does not answer."""
        async with self._lock:
            await self._refresh()

    async def _refresh(self) -> None:
        self.inventory = await asyncio.to_thread(self._find)
        if self.inventory.gpus:
            containers = [container for container in await self._runtime.list() if LABEL_GPUS in container.labels]
            promised = {request.holder for request in self._promised()}
            self._starting = dict(self._starting.items() & {(container.id, container.finished_s) for container in containers})
            self._uses = [_use_of(container) for container in containers if self._keeps_gpus(container, promised)]

    def _keeps_gpus(self, container: Container, promised: Set[ReplicaKey]) -> bool:
        """True unless the container has ended and its Instance has no promise. Finished Jobs and tasks stay for their logs."""
        has_ended = container.state in (ContainerState.EXITED, ContainerState.UNKNOWN)
        return not has_ended or container.id in self._starting or _instance_of(container) in promised

    @property
    def usable_count(self) -> int:
        """How many GPUs this node may give to containers, including those that are in use by them."""
        return len(self._usable())

    def can_promise(self, request: GpuRequest) -> bool:
        """True if one more replica would get its GPUs. Those of replicas that have ended count as free."""
        others = [other for other in self._promised() if other.holder != request.holder]
        requests = self._unmet([*others, request])
        return len(assign(requests, self._free([*others, request]))[-1]) == requests[-1].gpu_count

    async def give(self, spec: ContainerSpec, request: GpuRequest, create: Callable[[ContainerSpec], Awaitable[None]]) -> None:
        """Calls ``create`` for the container with GPUs of its own.

        Raises Conflict if too few are free, and what ``create`` raises.
        """
        async with self._lock:
            await self._refresh()
            promised = self._promised()
            others = [other for other in self._unmet(promised) if other.holder != request.holder]
            free = {guest: [gpu for gpu in gpus if not self._holder_of(gpu)] for guest, gpus in self._free(promised).items()}
            chosen = assign([request, *others], free)[0]
            if len(chosen) < request.gpu_count:  # its tenant reads this, so it says nothing of the machine
                raise Conflict(
                    "this node has fewer free GPUs than the Pod asks for", hint="its operator sees them with `veil doctor`"
                )
            chosen.sort(key=self.inventory.gpus.index)
            ids = frozenset(id for gpu in chosen for id in gpu.ids)
            labels = {LABEL_GPUS: ",".join(sorted(ids)), _LABEL_HOLDER: request.holder.text, _LABEL_EDITS: _digest(chosen)}
            await create(replace(with_gpus(spec, chosen), labels={**spec.labels, **labels}))
            self._uses.append(_Use(spec.id, request.holder.text, ids))

    async def may_start(self, id: str) -> bool:
        """Keeps a container's GPUs for its start. False if it has to be made again, because they or their driver have changed."""
        async with self._lock:
            await self._refresh()
            container = await self._runtime.state(id)
            own = _use_of(container)
            digest = _digest([gpu for gpu in self.inventory.gpus if gpu.ids & own.ids])
            is_taken = any(use.ids & own.ids for use in self._uses if use.container != id)
            if is_taken or container.labels.get(_LABEL_EDITS, digest) != digest:
                return False
            self._starting[id] = container.finished_s
            return True

    def _holder_of(self, gpu: Gpu) -> str:
        return next((use.holder for use in self._uses if use.ids & gpu.ids), "")

    def _usable(self) -> list[Gpu]:
        return [gpu for gpu in self.inventory.gpus if self._holder_of(gpu) or not any(map(psutil.pid_exists, gpu.pids))]

    def _unmet(self, promised: Sequence[GpuRequest]) -> list[GpuRequest]:
        """Returns the requests without the GPUs that their containers already have."""
        held = Counter(map(self._holder_of, self.inventory.gpus))
        return [request._replace(gpu_count=max(0, request.gpu_count - held[request.holder.text])) for request in promised]

    def _free(self, promised: Sequence[GpuRequest]) -> dict[bool, list[Gpu]]:
        """Returns the GPUs that none of these replicas has, for guests and for the owner."""
        gpus = self._usable()
        is_guest = {request.holder.text: request.guest for request in promised}
        share = self._share()
        held = {gpu.name: is_guest[holder] for gpu in gpus if (holder := self._holder_of(gpu)) in is_guest}
        return {guest: free_for(gpus, held, None if share is None else share.gpu_count, guest=guest) for guest in (True, False)}


def _instance_of(container: Container) -> ReplicaKey | None:
    return owner_of(container.labels, container.labels.get(LABEL_NODE, ""))


def _use_of(container: Container) -> _Use:
    """Reads a container's GPUs and holder from its labels. One made by 0.8.0 has only UUIDs, and its Instance is the holder."""
    key = _instance_of(container)
    holder = container.labels.get(_LABEL_HOLDER) or (key.text if key else container.id)
    return _Use(container.id, holder, frozenset(container.labels.get(LABEL_GPUS, "").split(",")))


def _digest(gpus: Sequence[Gpu]) -> str:
    return hashlib.sha256(repr([(gpu.common, gpu.edits) for gpu in gpus]).encode()).hexdigest()[:32]


def with_gpus(spec: ContainerSpec, gpus: Sequence[Gpu]) -> ContainerSpec:
    """Returns the container with all that these GPUs bring. A later edit replaces one of the same path or variable.

    Its user joins the groups of device nodes that are not open to all, because no tenant knows another machine's group
    ``render``.
    """
    edits: list[Edits] = list(dict.fromkeys(edit for gpu in gpus for edit in (gpu.common, gpu.edits)))
    devices = Devices(
        names=tuple(name for edit in edits for name in edit.devices.names),
        nodes=tuple({node.path: node for edit in edits for node in edit.devices.nodes}.values()),
        mounts=tuple({mount.destination: mount for edit in edits for mount in edit.devices.mounts}.values()),
        hooks=tuple(hook for edit in edits for hook in edit.devices.hooks),
    )
    env = dict(line.partition("=")[::2] for edit in edits for line in edit.env)
    if not devices.names:  # an operator without a CDI file may have NVIDIA's runtime, which goes by this variable
        env[VISIBLE_GPUS] = ",".join(gpu.name for gpu in gpus)
    groups = [*spec.groups, *(group for edit in edits for group in edit.groups)]
    groups += [node.gid for node in devices.nodes if node.gid and node.mode & _OPEN_TO_ALL != _OPEN_TO_ALL]
    return replace(spec, devices=devices, env={**spec.env, **env}, groups=tuple(dict.fromkeys(groups)))
