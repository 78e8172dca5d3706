"""Home nodes ask the winners what Instances use, wherever they run, and only of what they may read.

What a node has in all, and what is left of it, is in no answer. Nodes of earlier releases tell of processors and memory alone.
"""

import asyncio
import logging
from collections.abc import Collection, Iterable, Sequence

from veil.access.access import Access
from veil.agent.machine.disk_scans import DiskScans
from veil.agent.machine.use import Used
from veil.agent.ports import UseMeter
from veil.errors import MeshUnavailable, NotFound, VeilError
from veil.identity import Identity, peer_id_text
from veil.mesh.ports import Mesh
from veil.node.instances.location import placed  # noqa: TID251 - a question gives that node nothing, and viewers ask too
from veil.types import Generation, Obj, ObjectId, PeerId, ReplicaKey, namespace_of
from veil.wire.codec import decode, encode
from veil.wire.objects import object_id
from veil.wire.peers.use import (
    CONTAINERS_MAX,
    OBJECTS_MAX,
    ContainerFigures,
    ContainerUse,
    InstancesUse,
    InstanceUse,
    UseAnswer,
    UseQuestion,
)

log = logging.getLogger(__name__)

USE = "use/2"
EARLIER_USE = "use/1"
DEADLINE_S = 5.0


class MeshUse:
    """Implements the API's UseSource, and answers other nodes."""

    def __init__(self, *, identity: Identity, mesh: Mesh, access: Access, measuring: UseMeter, disk: DiskScans) -> None:
        self._identity = identity
        self._mesh = mesh
        self._access = access
        self._measuring = measuring
        self._disk = disk
        mesh.serve(USE, self._serve)
        mesh.serve(EARLIER_USE, self._serve_earlier)

    def is_own(self, instance: Obj) -> bool:
        """True if the Instance's namespace belongs to this node's operator."""
        of = object_id(instance["metadata"]["namespace"], str(instance["spec"].get("workload", "")))
        return self._access.is_own(self._identity.peer_id, namespace_of(of))

    async def used(self, instances: Sequence[Obj]) -> dict[tuple[str, str], InstanceUse]:
        """Returns what the Instances use, by namespace and name.

        One whose node does not answer in time is left out, as one that does not run.
        """
        keys: dict[PeerId, dict[ReplicaKey, tuple[str, str]]] = {}
        for instance in instances:
            try:
                peer, key = placed(instance)
            except NotFound:
                continue
            keys.setdefault(peer, {})[key] = (instance["metadata"]["namespace"], instance["metadata"]["name"])
        answers = await asyncio.gather(*(self._ask(peer, {key.object_id for key in of}) for peer, of in keys.items()))
        return {
            name: one
            for of, found in zip(keys.values(), answers, strict=True)
            for one in found
            if (name := of.get(ReplicaKey(ObjectId(one.object_id), Generation(one.generation), one.replica)))
        }

    async def _ask(self, peer: PeerId, objects: set[ObjectId]) -> Sequence[InstanceUse]:
        wanted = sorted(objects)[:OBJECTS_MAX]
        question = encode(UseQuestion(objects=tuple(wanted)))
        try:
            if peer == self._identity.peer_id:
                return await self._look(wanted)
            try:
                return decode(await self._mesh.request(peer, USE, question, deadline_s=DEADLINE_S), InstancesUse).instances
            except MeshUnavailable:
                answer = await self._mesh.request(peer, EARLIER_USE, question, deadline_s=DEADLINE_S)
                return _by_instance(decode(answer, UseAnswer).containers)
        except VeilError as error:
            log.info("%s does not report the resource use of its instances: %s", peer_id_text(peer)[-8:], error.message)
            return ()

    async def _serve(self, peer: PeerId, payload: bytes) -> bytes:
        return encode(InstancesUse(instances=tuple(await self._look(self._readable(USE, peer, payload)))))

    async def _serve_earlier(self, peer: PeerId, payload: bytes) -> bytes:
        found = await self._measuring.used(self._readable(EARLIER_USE, peer, payload))
        return encode(UseAnswer(containers=tuple(map(_as_before, found[:CONTAINERS_MAX]))))

    def _readable(self, request: str, peer: PeerId, payload: bytes) -> frozenset[ObjectId]:
        asked = map(ObjectId, decode(payload, UseQuestion).objects)
        if self._access.are_siblings(self._identity.peer_id, peer):
            return frozenset(asked)
        return frozenset(one for one in asked if self._access.told(request, peer, namespace_of(one)))

    async def _look(self, objects: Collection[ObjectId]) -> list[InstanceUse]:
        by_key: dict[ReplicaKey, list[Used]] = {}
        for one in (await self._measuring.used(frozenset(objects)))[:CONTAINERS_MAX]:
            by_key.setdefault(one.key, []).append(one)
        held = await self._disk.held(by_key)
        return [_instance(key, map(_figures, containers), held.get(key)) for key, containers in by_key.items()]


def _instance(key: ReplicaKey, containers: Iterable[ContainerFigures], disk_bytes: int | None) -> InstanceUse:
    return InstanceUse(
        object_id=key.object_id,
        generation=key.generation,
        replica=key.replica,
        disk_bytes=disk_bytes,
        containers=tuple(sorted(containers, key=lambda one: one.name)),
    )


def _figures(one: Used) -> ContainerFigures:
    return ContainerFigures(name=one.container, cpu_milli=one.cpu_milli, cpu_ms=one.cpu_ms, memory_bytes=one.memory_bytes)


def _as_before(one: Used) -> ContainerUse:
    return ContainerUse(
        object_id=one.key.object_id,
        generation=one.key.generation,
        replica=one.key.replica,
        container=one.container,
        cpu_milli=one.cpu_milli,
        memory_bytes=one.memory_bytes,
    )


def _by_instance(told: Iterable[ContainerUse]) -> list[InstanceUse]:
    by_key: dict[ReplicaKey, list[ContainerFigures]] = {}
    for one in told:
        key = ReplicaKey(ObjectId(one.object_id), Generation(one.generation), one.replica)
        figures = ContainerFigures(name=one.container, cpu_milli=one.cpu_milli, cpu_ms=0, memory_bytes=one.memory_bytes)
        by_key.setdefault(key, []).append(figures)
    return [_instance(key, containers, None) for key, containers in by_key.items()]
