"""A home node with its real API, writer, reader and loops for claims, on a chain in memory. Tests place the replicas."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

from msgspec.structs import replace

from tests.doubles.api import verbs_of
from tests.doubles.clocks import LoopClock
from tests.doubles.holders import ShownHolders
from tests.unit.secrecy.objects.world import Node, World, cluster
from veil.api.ports import Caller
from veil.api.targets import Options, RequestTarget, parse_target
from veil.api.verbs.verbs import Verbs
from veil.base.identity import peer_id_text
from veil.base.types import Generation, Obj, SystemRandom, public_name
from veil.client.requests import APPLY, MERGE
from veil.cluster.channel.remarks import remarks_heard
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.status import WAITING_FOR_CLAIM
from veil.host.agent.volumes.directories import volumes_of
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.manifest.references import gather_contents
from veil.model.rollout.instance import desired_of, new_instance
from veil.model.store.journal import Binding
from veil.model.store.names import object_of
from veil.model.wire import compatibility
from veil.model.wire.claims import home_name, opened_size
from veil.model.wire.codec import encode
from veil.model.wire.compatibility import Release
from veil.model.wire.objects import Body, Resources, namespace_id
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.model.wire.presence import Presence
from veil.model.wire.steering import place_of
from veil.node.instances.claims import LocalNode
from veil.node.instances.replicas import desired_instances
from veil.node.records.claim_endings import ClaimEndings
from veil.node.records.claim_places import ClaimPlaces
from veil.secrecy.objects.claims.writer import ClaimWriter
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.names.hiding import aliases_for_hosts
from veil.secrecy.objects.reader import ChainReader

YOU = Caller(name="you")
_PATHS = {"StatefulSet": "/apis/apps/v1", "Deployment": "/apis/apps/v1", KIND: "/api/v1"}
_PATHS |= dict.fromkeys(("Job", "CronJob"), "/apis/batch/v1")


def _pods(name: str, **pod: Any) -> Obj:
    containers = [{"name": "main", "image": "busybox"}]
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": containers, **pod}}
    return {"selector": {"matchLabels": {"app": name}}, "template": template}


def claim(name: str, size: str = "1Gi", **spec: Any) -> Obj:
    asked = {"resources": {"requests": {"storage": size}}, **spec}
    return {"apiVersion": "v1", "kind": KIND, "metadata": {"name": name}, "spec": asked}


def statefulset(name: str = "db", *, size: str = "1Gi", volumes: tuple[str, ...] = ("data",), **spec: Any) -> Obj:
    templates = [{"metadata": {"name": one, "labels": {"tier": "gold"}}, "spec": claim(one, size)["spec"]} for one in volumes]
    whole = {**_pods(name), "volumeClaimTemplates": templates, **spec}
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name}, "spec": whole}


def deployment(name: str, *claims: str, **spec: Any) -> Obj:
    volumes = [{"name": one, "persistentVolumeClaim": {"claimName": one}} for one in claims]
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name},
        "spec": _pods(name, volumes=volumes) | spec,
    }


def target(kind: str, name: str) -> RequestTarget:
    return parse_target(f"{_PATHS[kind]}/namespaces/default/{kind.lower()}s/{name}")


class Home:
    """Is the node ``node``, by default the namespace's only home. ``plain`` writes as a release before 0.8.0 does."""

    def __init__(self, world: World, node: Node | None = None) -> None:
        self.world, self.node, self.down = world, node or world.first, set[str]()
        node, self.store = self.node, self.node.store
        contents, projection = Contents(node.mesh, node.identity, node.projection), node.projection
        self.reader = ChainReader(node.store, projection, contents, node.mesh, LoopClock())
        self.writer = ClaimWriter(node.writer, store=node.store, projection=projection, contents=contents, mesh=node.mesh)
        self.verbs = verbs_of(node.store, self.writer, LoopClock(), SystemRandom())
        self.plain = verbs_of(node.store, node.writer, LoopClock(), SystemRandom())
        self.holders = ShownHolders()
        self.places = ClaimPlaces(
            node.store, projection, self.writer, self.holders, acts=lambda of: True, is_down=self.down.__contains__
        )
        self.complete_view = AsyncMock(return_value=True)
        self.endings = ClaimEndings(node.store, projection, self.writer, acts=lambda of: True, complete_view=self.complete_view)

    async def read(self) -> None:
        await self.world.settle()
        await self.reader.sync()

    async def sync(self) -> None:
        """Runs the loops until they write nothing."""
        for _ in range(6):
            blocks = len(self.world.ledger.blocks)
            await self.read()
            await self.endings.sync()
            await self.places.sync()
            if blocks == len(self.world.ledger.blocks):
                return
        raise AssertionError("the loops never stop writing")

    async def allow(self, least: Release) -> None:
        await self.node.chain.set_policy(write_policy(replace(NEW_CLUSTER, least_version=least)))
        await self.read()

    async def pass_time(self, seconds: int) -> None:
        self.world.ledger.advance(seconds)
        self.world.ledger.mine()
        await self.read()

    def runs_release(self, node: int, version: str) -> None:
        self.world.nodes[node].mesh.set_metadata(encode(Presence(version, "ByPeers")))

    def place(self, node: int) -> str:
        return place_of(self.world.nodes[node].identity.peer_id)

    # what users do; each returns the warnings

    async def apply(self, *objects: Obj, verbs: Verbs | None = None) -> list[str]:
        with remarks_heard() as heard:
            for obj in objects:
                where, options = target(obj["kind"], obj["metadata"]["name"]), Options(manager="test", force=True)
                heard += (await (verbs or self.verbs).patch(YOU, where, APPLY, obj, options)).warnings
        await self.read()
        return heard

    async def patch(self, kind: str, name: str, change: Obj) -> None:
        await self.verbs.patch(YOU, target(kind, name), MERGE, change, Options(manager="test"))
        await self.read()

    async def delete(self, kind: str, name: str, *, orphans: bool = False) -> list[str]:
        with remarks_heard() as heard:
            await self.verbs.delete(YOU, target(kind, name), Options(orphans=orphans), {})
        if kind != KIND:
            self.end(name)
        await self.read()
        return heard

    def get(self, name: str, kind: str = KIND) -> Obj:
        return self.verbs.read(YOU, target(kind, name))

    def claims(self) -> list[str]:
        return [one["metadata"]["name"] for one in self.store.list(KIND)]

    def data(self, kind: str, name: str) -> list[str]:
        found: list[str] = (self.store.get(kind, "default", name).get("status") or {}).get("data", [])
        return found

    # what placement and nodes do

    def put(self, workload: str, replica: int, node: int, phase: str = "Creating", reason: str = "") -> None:
        """Shows an Instance as its node has reported it."""
        live = self.store.get("Workload", "default", workload)
        metadata = {"name": f"{workload}-{replica}", "namespace": "default"}
        spec = new_instance(live, desired_of(live).generation, replica)["spec"]
        status = {"peer": peer_id_text(self.world.nodes[node].identity.peer_id), "phase": phase, "reason": reason}
        self.store.put({"apiVersion": "v", "kind": "Instance", "metadata": metadata, "spec": spec, "status": status})

    def end(self, workload: str, least: int = 0) -> None:
        """Removes the Instances from the number ``least`` on."""
        for one in self.store.list("Instance"):
            if one["spec"]["workload"] == workload and one["spec"]["replica"] >= least:
                self.store.delete("Instance", "default", one["metadata"]["name"])

    def binding(self, workload: str, replica: int = 0) -> Binding:
        """Returns a replica's binding, with the template as it would be sealed now."""
        live = self.store.get("Workload", "default", workload)
        objects = gather_contents(live["spec"]["template"], lambda kind, name: self.store.find(kind, "default", name))
        key = self.node.projection.names.key(namespace_id("default"))
        aliases = aliases_for_hosts(workload, live["spec"]["template"], key) if key else {}
        return Binding(
            object_id=object_of(live),
            generation=Generation(desired_of(live).generation),
            replica=replica,
            state="bound",
            template=encode(Body(spec={"template": live["spec"]["template"], "objects": objects, "aliases": aliases})),
            resources=encode(Resources(containers={})),
            expires_s=0,
            workload=public_name(live),
            namespace="default",
        )

    def desired(self, bound: Binding, node: int) -> DesiredInstance:
        there = self.world.nodes[node]
        local = LocalNode(self.place(node), lambda sealed: opened_size(there.identity, sealed))
        return desired_instances([bound], there.projection, caught_up=True, node=local)[bound.key]

    def mounts(self, bound: Binding, node: int) -> list[str] | None:
        """Returns the directories on which ``node`` starts the replica; None if it waits."""
        desired = self.desired(bound, node)
        home = Path(home_name(bound.object_id, desired.uid, desired.line))
        found = volumes_of(desired.spec, Path(), claims=home, found=desired.claims, replica=bound.replica, namespace="default")
        return [str(one.source) for one in found.values()] if desired.has_claims and desired.runs else None

    async def start(self, workload: str, replica: int = 0, node: int = 1) -> list[str] | None:
        """Places a replica on ``node``, lets the loops work, and returns its :meth:`mounts`."""
        self.put(workload, replica, node, reason=WAITING_FOR_CLAIM)
        await self.sync()
        if (mounts := self.mounts(self.binding(workload, replica), node)) is not None:
            self.put(workload, replica, node, "Running")
        return mounts


@asynccontextmanager
async def a_home(least: Release = compatibility.PLACEMENT_RULES.since, *, hides_names: bool = False) -> AsyncIterator[Home]:
    """All three nodes run this release."""
    async with cluster(hides_names=hides_names) as world:
        home = Home(world)
        for node in range(len(world.nodes)):
            home.runs_release(node, "0.8.0")
        await home.allow(NEW_CLUSTER.least_version if hides_names else least)
        yield home
