"""What the commands that ask a node's API print with ``-o json``.

The objects are made by the parts of a node that make them in earnest, from a chain in memory; the API that serves them is real.
"""

import asyncio
import json
import tempfile
from collections.abc import Sequence
from contextlib import closing
from itertools import count, cycle
from pathlib import Path
from unittest.mock import AsyncMock, Mock, patch
from uuid import UUID

from msgspec import inspect

from tests.doubles.api import FakeNode, a_gitsource, a_workload
from tests.doubles.disk_key import DISK_KEY
from tests.doubles.lending import SampleUsage
from tests.unit.model.wire.examples import example
from tests.unit.node.placed import FakePlaced, binding, guests_in
from tests.unit.node.world import HELLO, OPERATOR, World
from tests.unit.surface.entries import Entries
from tests.unit.surface.lending import TERMS, reports
from tests.unit.surface.outputs import fields, merged, printed
from veil.api.signin.sign_ins import SignIns
from veil.base.identity import Identity
from veil.base.settings.groups import OidcSettings
from veil.base.types import Generation, Obj, SystemClock, SystemRandom
from veil.client.blocking import BlockingClient, unix_config
from veil.client.command_line.output import without_notes
from veil.client.kinds import CORE_NAMESPACES, CORE_NODES, NODES, RESOURCES, Resource
from veil.client.kubeconfig import write
from veil.features.gitops.node.previews import Previews
from veil.model.manifest.ending import WorkOutcome
from veil.model.manifest.kubernetes import task_pools
from veil.model.rollout.status import workload_status
from veil.model.store.journal import Journal
from veil.model.store.journal.usage import BORROWED, LENT
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import encode
from veil.model.wire.nodes import KeyEpoch, NodeInfo, labels_digest
from veil.model.wire.peers.use import ContainerFigures, InstanceUse
from veil.model.wire.placement.rounds import Bound, InstanceStatus, LeafBatch, Transcript
from veil.model.wire.policy import ClusterPolicy
from veil.node.conditions.health import Condition, ConditionVerdict, NodeHealth
from veil.node.draining import Draining
from veil.node.epochs.facts import epoch_facts
from veil.node.free_room.exposure import Exposure
from veil.node.peers.auditing import Auditing
from veil.secrecy.objects.agreed import key_epoch
from veil.secrecy.placement.audit import CheckState, Evidence, Report, Result
from veil.secrecy.released.directories import adopting_claims

NOW = "2026-01-01T00:00:00Z"
STATUSES = (
    InstanceStatus(phase="Running", ready=True, restarts=1, started_s=1_700_000_000, observed_s=1_700_000_005),
    InstanceStatus(phase="Failed", reason="Error", message="ended with 3", exit_code=3),
    InstanceStatus(phase="Pending", reason="NoCandidates"),
    InstanceStatus(phase="Creating", reason="ImagePullBackOff", message="the registry does not answer"),
)
PLACEMENT = "3-7-0"
COMMIT = "4f" * 20
GITSOURCE_STATUS = {
    "conditions": [{"type": "Ready", "status": "True", "reason": "Applied", "message": "", "lastTransitionTime": NOW}],
    "lastAttemptedCommit": COMMIT,
    "lastAppliedCommit": COMMIT,
    "lastSyncTime": NOW,
    "handledRequest": NOW,
    "applied": 1,
    "skipped": 0,
    "removed": 0,
    "inventory": [{"kind": "Workload", "namespace": "default", "name": "hello", "uid": "1"}],
}


def serving() -> Entries:
    with tempfile.TemporaryDirectory() as directory:
        return asyncio.run(_served(Path(directory)))


async def _served(directory: Path) -> Entries:
    world = await _world(_exposure(directory))
    node = FakeNode(directory)
    node.give(use=_Use(), sign_ins=SignIns(OidcSettings(), directory, SystemClock(), SystemRandom()))
    node.give(
        usage=SampleUsage((LENT, "lab"), (BORROWED, "lab")),
        lending=Mock(show=AsyncMock(side_effect=cycle(await reports(directory)))),
    )
    await node.start()
    try:
        for kind in ("Namespace", "Node", "Workload", "Instance", "Placement", "Event", "ClusterPolicy"):
            for obj in world.store.list(kind):
                node.store.put(obj)
        node.store.put(key_epoch(1, "Active", example(inspect.type_info(KeyEpoch), count(1))))
        node.store.put({**a_gitsource(), "status": GITSOURCE_STATUS})
        node.store.put(_ended_job())
        node.store.put(_everywhere())
        for claim in adopting_claims(node.store.put(_numbered()), node.store):
            stored = node.store.put({**claim, "metadata": claim["metadata"] | {"uid": str(UUID(int=5)), "generation": 1}})
        node.writer.undelete = AsyncMock(return_value=stored)
        cron = {"schedule": "0 3 * * *", "workload": {"spec": _ended_job()["spec"]}}
        for kind, spec in (
            ("CronJob", cron),
            ("ConfigMap", {"data": {"a": "b"}}),
            ("Secret", {"type": "Opaque", "data": {"a": "Yg=="}}),
            ("Service", {"selector": {"a": "b"}, "ports": [{"port": 80}]}),
            ("Ingress", {"defaultBackend": {"service": {"name": "a", "port": {"number": 80}}}}),
            ("NetworkPolicy", {"podSelector": {"matchLabels": {"a": "b"}}, "ingress": [{"ports": [{"port": 80}]}]}),
            ("PodDisruptionBudget", {"selector": {"matchLabels": {"a": "b"}}, "minAvailable": 1}),
            ("HorizontalPodAutoscaler", {"scaleTargetRef": {"kind": "Workload", "name": "hello"}, "maxReplicas": 2}),
        ):
            node.store.put({**a_gitsource(), "kind": kind, "spec": spec})
        route = {"parentRefs": [{"name": "veil"}], "rules": [{"backendRefs": [{"name": "a", "port": 80}]}]}
        named = a_gitsource()["metadata"] | {"name": "route"}
        node.store.put({**a_gitsource(), "kind": "Ingress", "metadata": named, "spec": {"route": route}})
        pool = {**a_gitsource(), "metadata": named | {"name": "tasks"}, "spec": {"slot": {"cpu": "1", "memory": "1Gi"}}}
        node.store.put(task_pools.workload_of(pool))
        await _audited(node, world)
        await _previewed(node, directory)
        write(directory / "config", {"test": unix_config(node.socket)}, "test")
        return await asyncio.to_thread(_asked, directory, node.socket)
    finally:
        await node.close()


def _ended_job() -> Obj:
    """As the node has it."""
    job = a_workload("migrate", replicas=1, parallelism=1)
    job["spec"]["template"]["restartPolicy"] = "Never"
    job["metadata"] |= {"uid": "2", "generation": 1}
    job["status"] = {"ended": WorkOutcome(1, 1, "AllSucceeded", 1_700_000_000).to_status()}
    return {**job, "status": workload_status(job, [], NOW)}


def _everywhere() -> Obj:
    """As the node has it."""
    agent = a_workload("agent", replicas=1, everyNode=True)
    agent["metadata"] |= {"uid": "3", "generation": 1}
    return {**agent, "status": workload_status(agent, [], NOW)}


def _numbered() -> Obj:
    """As the node has it."""
    db = a_workload("db", replicas=1, ordered=True)
    db["spec"]["template"] |= {"identity": "Number", "volumes": [{"name": "data", "claim": {"size": "1Gi"}}]}
    db["metadata"] |= {"uid": str(UUID(int=4)), "generation": 1}
    return {**db, "status": workload_status({**db, "status": {"data": ["0a1b2c3d"]}}, [], NOW)}


def _exposure(directory: Path) -> Obj:
    with closing(Journal(directory / "journal.db", DISK_KEY)) as journal:
        exposure = Exposure(journal.counters, SystemClock(), 10, lambda _: {OPERATOR})
        exposure.count_round(HELLO, with_reserve=True)
        return exposure.facts()


async def _world(exposure: Obj) -> World:
    """A replica that runs, one that ended and one that waits; a node that says how it is, and one that takes nothing new."""
    world = await World().start()
    _register(world, world.identity, "node-1", "Active")
    _register(world, world.other, "node-2", "Cordoned")
    await world.namespace(world.identity.peer_id)
    await world.workload(replicas=len(STATUSES))
    batch = LeafBatch(shard=3, sequence=7, leaves=(bytes(32),))
    world.append(3, 7, await world.mesh.put(encode(batch)))
    await world.reader.sync()
    await world.reader.sync_placements()
    for replica, status in enumerate(STATUSES):
        world.reports.report(HELLO, Generation(1), replica, status, None if status.phase == "Pending" else _bound(world))
    world.reports.refresh_workloads()
    parts = Mock(key_epoch=example(inspect.type_info(KeyEpoch), count(1)), decryptor=None)
    state = Condition("Registered", "Active", "NotActive", _unwell)
    await NodeHealth(
        world.store,
        lambda: "node-1",
        [state],
        lambda: NOW,
        lambda: epoch_facts(parts, world.projection, ClusterPolicy()) | exposure,
    ).sync()
    return world


def _register(world: World, identity: Identity, name: str, status: str) -> None:
    """With taints, and labels for which an administrator vouches."""
    peer, labels = identity.peer_id, {"zone": "eu"}
    info = NodeInfo(
        peer=peer, sequence=1, name=name, addresses=("/ip4/192.0.2.1/tcp/1",), labels=labels, taints={"dedicated": "db"}
    )
    vouched = {"vouched": labels_digest(labels), "vouched_by": OPERATOR}
    row = NodeRow(peer=peer, operator=OPERATOR, status=status, proven=True, info=info, registered_rv=1, **vouched)
    world.write(lambda writer: writer.put_node(row))


async def _unwell() -> ConditionVerdict:
    return ConditionVerdict(False, "MarkedDown", "others marked this node down")


def _bound(world: World) -> Bound:
    bound: Bound = example(inspect.type_info(Bound), count(1))
    return Bound(leaf=bound.leaf, shard=3, sequence=7, root=bound.root, proof=())


async def _audited(node: FakeNode, world: World) -> None:
    kept = Mock(find=lambda *_: example(inspect.type_info(Transcript), count(1)), find_leaf=lambda _: _bound(world))
    auditing = Auditing(
        local=Mock(view=world.projection, peer=_bound(world).leaf.peer),
        access=world.view.access,
        mesh=world.mesh,
        transcripts=kept,
        bindings=list,
    )
    (row,) = world.projection.log(3)
    found = Report((Result("evaluation", CheckState.LIE, "another result", (world.identity.peer_id,)),))
    node.auditor.reports[PLACEMENT] = auditing._format_report(PLACEMENT, Evidence(row=row, index=0, bound=_bound(world)), found)
    node.auditor.transcripts[PLACEMENT] = await auditing.transcript(PLACEMENT)


async def _previewed(node: FakeNode, directory: Path) -> None:
    """What a commit makes, changes and removes."""
    web, old = a_workload("web"), a_workload("old")
    changes = {"web": (web, a_workload("web", replicas=3)), "old": (old, None), "new": (None, a_workload("new"))}
    found = Mock(
        commit=COMMIT, needs_confirmation=False, changes={("Workload", "default", name): one for name, one in changes.items()}
    )
    previews = Previews(node.store, node.socket, directory, operator=OPERATOR)
    name = a_gitsource()["metadata"]["name"]
    with patch("veil.features.gitops.sync.syncer.Syncer.preview", AsyncMock(return_value=found)):
        node.previewer.previews[name] = await previews.preview("default", name)


class _Use:
    """Implements :class:`veil.api.kubernetes.use.UseSource`. What the last one has on the disk is not known yet."""

    async def used(self, instances: Sequence[Obj]) -> dict[tuple[str, str], InstanceUse]:
        containers = (ContainerFigures(name="main", cpu_milli=1, cpu_ms=1, memory_bytes=1 << 20),)
        found = {}
        for one in instances:
            disk_bytes = None if one is instances[-1] else 1 << 20
            use = InstanceUse(object_id=HELLO, generation=1, replica=0, disk_bytes=disk_bytes, containers=containers)
            found[one["metadata"]["namespace"], one["metadata"]["name"]] = use
        return found

    def is_own(self, _instance: Obj) -> bool:
        return True


def _asked(directory: Path, socket: Path) -> Entries:
    config = ("--kubeconfig", str(directory / "config"))
    found: Entries = {}
    for resource in RESOURCES:
        _, listed = printed(*config, "get", resource.plural, "--all-namespaces", "-o", "json")
        assert listed["items"], resource.plural
        found |= fields(f"veil get {resource.plural}", listed)
    with BlockingClient(unix_config(socket)) as client:
        for resource in (CORE_NODES, CORE_NAMESPACES):
            found |= _listed(client, resource)
    manifest = directory / "workload.json"
    manifest.write_text(json.dumps(a_workload()))
    found |= fields("veil apply", printed(*config, "apply", "-f", str(manifest), "-o", "json")[1])
    found |= fields("veil diff", printed(*config, "diff", "-f", str(manifest), "-o", "json")[1])
    for words in (("gitops", "get"), ("gitops", "diff", a_gitsource()["metadata"]["name"]), ("top",), ("node", "exposure")):
        found |= fields(" ".join(["veil", *words[:2]]), printed(*config, *words, "-o", "json")[1])
    for words in (("why", "workload/hello"), ("doctor",), ("audit", PLACEMENT), ("usage",), *[("lend",)] * len(TERMS)):
        found = merged(found, fields(f"veil {words[0]}", printed(*config, *words, "-o", "json")[1]))
    found |= fields("veil audit --transcript", printed(*config, "audit", PLACEMENT, "--transcript")[1])
    _, token = printed(*config, "token", "create", "--role", "view", "-o", "json")
    found |= fields("veil token create", token)
    for words in (("list",), ("revoke", token["name"])):
        found |= fields(f"veil token {words[0]}", printed(*config, "token", *words, "-o", "json")[1])
    found |= fields("veil undelete", printed(*config, "undelete", "pvc/data-db-0", "-o", "json")[1])
    with patch("veil.model.manifest.claims.starts_empty"):  # as for a claim that was discarded before
        found |= fields("veil discard", printed(*config, "discard", "pvc/data-db-0", "-o", "json")[1])
    guests = guests_in(directory, SystemClock())
    draining = Draining(
        FakePlaced([binding(0)]), name=lambda: "node-1", status=lambda: "Cordoned", clock=guests.clock, guests=guests
    )
    drained = draining.drain({"metadata": {"name": "node-1"}})
    return found | fields(f"POST {NODES.path(name='NAME', subresource='drain')}", drained)


def _listed(client: BlockingClient, resource: Resource) -> Entries:
    items = [without_notes(item) for item in client.list(resource)["items"]]
    assert items, resource.plural
    return fields(f"GET {resource.path()}", {"items": items})
