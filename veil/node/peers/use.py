"""Home nodes ask the winners how many resources the Instances of their namespaces use.

No answer contains a node's size or its free room.
"""

import asyncio
import logging
from collections.abc import Collection, Iterable, Sequence

from veil.base.identity import Identity, peer_id_text
from veil.base.types import Generation, Obj, ObjectId, PeerId, ReplicaKey, namespace_of
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import NotFound, VeilError
from veil.host.agent.machine.disk_scans import DiskScans
from veil.host.agent.machine.use import Used
from veil.host.agent.ports import UseMeter
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import namespace_id
from veil.model.wire.peers.use import (
    CONTAINERS_MAX,
    OBJECTS_MAX,
    ContainerFigures,
    InstancesUse,
    InstanceUse,
    UseQuestion,
)
from veil.node.instances.location import locate_instance  # noqa: TID251 - asking gives that node nothing, and viewers ask too
from veil.secrecy.access.access import Access

log = logging.getLogger(__name__)

USE = "use/2"
DEADLINE_S = 5.0


class MeshUse:
    """Implements the API's UseSource, and answers other nodes."""

    def __init__(self, *, identity: Identity, mesh: Mesh, access: Access, measuring: UseMeter, disk: DiskScans) -> None:
        self._identity = identity
        self._mesh = mesh
        self._access = access
        self._meter = measuring
        self._disk = disk
        mesh.serve(USE, CheckedHandler(self._readable_workloads, self._serve))

    def is_own(self, instance: Obj) -> bool:
        """True if the Instance's namespace belongs to this node's operator."""
        return self._access.is_own(self._identity.peer_id, namespace_id(instance["metadata"]["namespace"]))

    async def used(self, instances: Sequence[Obj]) -> dict[tuple[str, str], InstanceUse]:
        """Returns what the Instances use, by namespace and name.

        An Instance is left out if it does not run, or if its node does not answer in time.
        """
        keys: dict[PeerId, dict[ReplicaKey, tuple[str, str]]] = {}
        for instance in instances:
            try:
                peer, key = locate_instance(instance)
            except NotFound:
                continue
            keys.setdefault(peer, {})[key] = (instance["metadata"]["namespace"], instance["metadata"]["name"])
        answers = await asyncio.gather(*(self._ask(peer, {key.object_id for key in names}) for peer, names in keys.items()))
        uses = {}
        for names, answer in zip(keys.values(), answers, strict=True):
            for use in answer:
                key = ReplicaKey(ObjectId(use.object_id), Generation(use.generation), use.replica)
                if key in names:
                    uses[names[key]] = use
        return uses

    async def _ask(self, peer: PeerId, objects: set[ObjectId]) -> Sequence[InstanceUse]:
        wanted = sorted(objects)[:OBJECTS_MAX]
        question = encode(UseQuestion(objects=tuple(wanted)))
        try:
            if peer == self._identity.peer_id:
                return await self._measure(wanted)
            return decode(await self._mesh.request(peer, USE, question, deadline_s=DEADLINE_S), InstancesUse).instances
        except VeilError as error:
            log.info("%s does not report the resource use of its instances: %s", peer_id_text(peer)[-8:], error.message)
            return ()

    async def _serve(self, readable: frozenset[ObjectId]) -> bytes:
        return encode(InstancesUse(instances=tuple(await self._measure(readable))))

    async def _readable_workloads(self, peer: PeerId, payload: bytes) -> frozenset[ObjectId]:
        asked = map(ObjectId, decode(payload, UseQuestion).objects)
        if self._access.are_siblings(self._identity.peer_id, peer):
            return frozenset(asked)
        return frozenset(
            workload_id for workload_id in asked if self._access.readable_contents(USE, peer, namespace_of(workload_id))
        )

    async def _measure(self, objects: Collection[ObjectId]) -> list[InstanceUse]:
        by_key: dict[ReplicaKey, list[Used]] = {}
        for use in (await self._meter.used(frozenset(objects)))[:CONTAINERS_MAX]:
            by_key.setdefault(use.key, []).append(use)
        disk_bytes = await self._disk.held_bytes(by_key)
        return [_instance(key, map(_figures, containers), disk_bytes.get(key)) for key, containers in by_key.items()]


def _instance(key: ReplicaKey, containers: Iterable[ContainerFigures], disk_bytes: int | None) -> InstanceUse:
    return InstanceUse(
        object_id=key.object_id,
        generation=key.generation,
        replica=key.replica,
        disk_bytes=disk_bytes,
        containers=tuple(sorted(containers, key=lambda container: container.name)),
    )


def _figures(use: Used) -> ContainerFigures:
    return ContainerFigures(name=use.container, cpu_milli=use.cpu_milli, cpu_ms=use.cpu_ms, memory_bytes=use.memory_bytes)
