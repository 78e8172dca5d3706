"""Whole nodes of three organisations, with real agents and journals. The test stands for the chain and for the rounds."""

import asyncio
import dataclasses
from functools import partial
from unittest.mock import AsyncMock, patch

from msgspec.structs import replace

from tests.doubles.clocks import LoopClock
from tests.doubles.holders import admitted, any_bound
from tests.doubles.runtime import Behaviour, FakeMachine, FakeRuntime
from tests.unit.node.world import World
from tests.unit.secrecy.access.whole_node import NOBODY, OPERATOR_KEY
from tests.unit.secrecy.placement.simulator.doubles import identity_of
from veil.api.ports import Caller
from veil.base.identity import Identity
from veil.base.settings.node import NodeSettings
from veil.cli.nodes.features import features_for
from veil.features.usage.capability import UsageCapability
from veil.model.store.journal import Binding
from veil.model.store.rows import NodeRow, OrganisationRow
from veil.model.wire.codec import encode
from veil.model.wire.needs import ContainerResources
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.objects import Body, Envelope, Resources, object_id
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.sealed import make_part, new_content_key
from veil.node.duties import Duties
from veil.node.parts import cluster_state
from veil.node.parts.assembly import close_parts, make_parts
from veil.node.parts.forward_references import Duty
from veil.node.parts.local_resources import make_local_resources
from veil.node.waking import wake_on_changes

NAMES = ("lab-1", "lab-2", "clinic-1", "clinic-2", "city-1")
OPERATOR = Caller(name="users", sees_guests=True)
TEMPLATE = {"fencing": "none", "restartPolicy": "Never", "containers": [{"name": "fit", "image": "app:1", "command": ["train"]}]}


def resources(cores):
    """Each core comes with 2 GiB of memory and 3 GiB of disk."""
    size = ContainerResources(cpu_milli=1000 * cores, memory_bytes=2 * cores << 30, disk_bytes=cores << 30)
    return Resources(containers={"fit": size}, data_bytes=2 * cores << 30)


class PartnerNode:
    """Its directory and its containers outlive its process."""

    def __init__(self, world, name, directory):
        self.world, self.name, self.directory, self.organisation = world, name, directory, name[:-2]
        self.identity, self.account = identity_of(NAMES.index(name), Identity), "0x" + str(2 + NAMES.index(name)) * 40
        self.peer, self.machine, self.parts = self.identity.peer_id, FakeMachine(LoopClock()), None
        self.machine.behaviours["train",] = Behaviour(stdout=b"epoch 1\n")
        self.mesh, self.reader = world.network.mesh(self.peer), World()
        directory.mkdir()
        self.identity.save(directory / "peer.key")
        (directory / "operator.key").touch(mode=0o600)
        (directory / "operator.key").write_text(OPERATOR_KEY)

    async def start(self):
        where = {"directory": self.directory, "name": self.name, "rpc_urls": ("http://chain.invalid",), "contract": NOBODY}
        local = make_local_resources(NodeSettings(runtime="process", **where))
        local = dataclasses.replace(local, clock=LoopClock(), runtime=FakeRuntime(self.machine))
        local.chain.cluster = self.world.chain.cluster
        with patch.object(cluster_state, "LibP2PMesh", lambda *_, **__: self.mesh):
            parts = self.parts = make_parts(local, features_for(local.settings))
        self.reader.projection, parts.state.follower.caught_up = parts.state.projection, True
        self.read_chain()
        self.world.network.revive(self.peer)
        await self.mesh.start()
        parts.writers.membership._publish = AsyncMock()
        await parts.writers.membership.sync()
        duties, by_type = Duties(parts), {type(capability): capability for capability in parts.capabilities}
        self.usage, parts.forward.loops = by_type[UsageCapability], duties.loops()
        self.verbs = parts.listeners.api._backend(Caller(name="you")).verbs
        wake_on_changes(parts.state.projection, parts.state.store, parts.state.reports, parts.forward.wake, duties.table)
        parts.replicas.placement.subscribe_bindings(partial(parts.forward.wake, Duty.AGENT))
        await parts.replicas.hosting.agent.start()
        names = [Duty.AGENT, Duty.OBJECTS, *(loop.name for loop in by_type[self.world.capability].loops())]
        self._loops = [asyncio.create_task(parts.forward.loops[name].run()) for name in names]

    async def stop(self, *, is_killed=False):
        for task in self._loops:
            task.cancel()
        await asyncio.gather(*self._loops, return_exceptions=True)
        if is_killed:
            self.usage.close = AsyncMock()
        self.world.network.kill(self.peer)
        parts, self.parts = self.parts, None
        await close_parts(parts)

    def read_chain(self):
        for change in self.world.blocks[self.reader.block :]:
            self.reader.write(change)

    def win(self, order, replica=0):
        """Binds a replica as a round would, and returns its key."""
        proof = any_bound(self.peer)
        proof = replace(proof, leaf=replace(proof.leaf, object_id=order.object_id, generation=order.generation, replica=replica))
        binding = dataclasses.replace(order, replica=replica, bound=encode(proof), leaf=encode(proof.leaf))
        holdings = self.parts.replicas.placement._core.holdings
        holdings._put(binding.key, binding)
        holdings._adopt(binding.key, binding)
        for home in self.world.running(order.namespace):
            home.parts.state.reports.report_held(admitted(proof), InstanceStatus(phase="Running"))
        return binding.key

    def end(self, key):
        self.parts.replicas.placement.evict(key, at_once=True)

    def finish(self, key):
        self.machine.finish(f"{key.text}-fit", 0)

    async def core_seconds(self, since="30d", until="0s"):
        """Returns the organisation's report, by side and partner."""
        report = await self.usage.report(since, until)
        sides = ("lent", "borrowed", "disputed")
        return {(side, row["organisation"]): row["cpuHours"] * 3600 for side in sides for row in report[side]}

    async def missing(self, since="30d", until="0s"):
        return [machine["node"] for machine in (await self.usage.report(since, until))["missing"]]


class Partners(World):
    """Each organisation has a namespace of its name, whose homes are all of its nodes."""

    def __init__(self, directory):
        super().__init__()
        self.directory = directory

    def write(self, change):
        super().write(change)
        self.blocks.append(change)
        for node in self.running():
            node.read_chain()

    def running(self, organisation=""):
        return [node for node in self.nodes.values() if node.parts and organisation in ("", node.organisation)]

    async def found(self, capability):
        """Runs that capability's loops, and those that feed agents and stores. Only a test's own body has virtual time."""
        self.blocks, self.capability, directory = [], capability, self.directory
        self.nodes = {name: PartnerNode(self, name, directory / name) for name in NAMES}
        self.write(self._register)
        for node in self.nodes.values():
            await node.start()
        for name in ("lab", "clinic", "city"):
            await self.namespace(*(node.peer for node in self.running(name)), name=name, at=self.nodes[f"{name}-1"].mesh)
            self.transfer("0x" + name.encode().hex().ljust(40, "0"), name)

    def _register(self, writer):
        writer.put_council(NOBODY)
        for number, node in enumerate(self.nodes.values(), 1):
            first, role = self.nodes[f"{node.organisation}-1"], node.organisation.encode().ljust(32, b"\0")
            record = OrganisationRow(id=first.account, name=node.organisation, key=first.account, seat=first.peer, joined=number)
            info = NodeInfo(peer=node.peer, sequence=1, name=node.name, addresses=())
            writer.put_organisation(node.account, first.account)
            writer.put_organisation_record(record)
            writer.put_owner_role("0x" + role[:20].hex(), role)
            writer.put_role(role, node.account, held=True)
            writer.put_node(NodeRow(peer=node.peer, operator=node.account, status="Active", proven=True, info=info))

    async def apply(self, namespace, name, cores, *, replicas=1, generation=1, labels=None, **template):
        """Writes a confidential workload, and returns a binding of it that is on no node yet."""
        workload, homes = (
            object_id(namespace, name),
            [node.peer for node in self.nodes.values() if node.organisation == namespace],
        )
        pieces = {"resources": encode(resources(cores)), "template": encode(Body(spec={"template": TEMPLATE | template}))}
        digests = {}
        for piece, content in pieces.items():
            part = make_part(
                content, new_content_key(), piece=piece, object_id=workload, epoch=1, threshold=1, shares=(), homes=homes
            )
            for node in self.running():
                digests[piece] = await node.mesh.put(encode(part))
        names = {"namespace": namespace, "name": name, "labels": labels or {}}
        envelope = Envelope(kind="Workload", uid=workload[16:], replicas=replicas, policy="BinPack", **names, **digests)
        self.anchor("Workload", workload, encode(envelope), generation=generation)
        await asyncio.sleep(0.3)
        key = {"object_id": workload, "generation": generation, "replica": 0}
        return Binding(state="bound", expires_s=0, workload=name, namespace=namespace, **key, **pieces)
