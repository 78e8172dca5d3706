"""Gives the real writer a namespace of the clinic, and two partners that are enough to open what their committee shares."""

from contextlib import asynccontextmanager, suppress

from msgspec import structs

from tests.doubles.api import a_workload
from tests.doubles.chain.registry import FAKE_PARTS
from tests.doubles.fhe import FakeEncryptor, bits_of
from tests.unit.secrecy.objects.world import HELLO, World, introduce, namespace, valid
from veil.base.identity import peer_id_text
from veil.base.types import Digest
from veil.errors import WireInvalid
from veil.model.store.envelopes import envelope_of
from veil.model.wire.codec import decode
from veil.model.wire.compatibility import WORK_AT_HOME
from veil.model.wire.objects import KINDS, Demand, SealedPart
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader
from veil.secrecy.objects.sealing import EpochKeys

CLINIC, LAB, CITY = ("0x" + digit * 40 for digit in "123")
SPACE = HELLO[:16]
OLDER = (0, 9, 0)


def listing(*organisations, image="busybox", **spec):
    """Returns the confidential workload ``hello`` with a list of its own, if any organisation is given."""
    placement = {"organisations": list(organisations)} if organisations else {}
    workload = a_workload(confidential=True, placement=placement, **spec)
    workload["spec"]["template"]["containers"][0]["image"] = image
    return workload


class ClinicWorld(World):
    """Nodes 1 and 2 are the lab's and the city's. All others are the clinic's, and node 0 is the home node."""

    next_keys = None

    async def set_least_version(self, version):
        await self.first.chain.set_policy(write_policy(structs.replace(NEW_CLUSTER, least_version=version)))
        await self.settle()

    async def read(self, kind="Workload", namespace="default", name="hello"):
        node = self.first
        await self.settle()
        await ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh).sync()
        return node.store.find(kind, namespace, name)

    async def apply(self, obj):
        """Writes the object, and lets the home node complete its demands."""
        live = await self.read(obj["kind"], obj["metadata"].get("namespace", ""), obj["metadata"]["name"])
        await self.first.writer.apply(valid(obj), live)
        await self.complete()

    async def set_namespace(self, *organisations, homes=(0,)):
        spec = {"homePeers": [peer_id_text(self.nodes[number].identity.peer_id) for number in homes]}
        await self.apply(namespace() | {"spec": spec | ({"organisations": list(organisations)} if organisations else {})})

    async def complete(self):
        await self.settle()
        made = await self.first.writer.demands.complete([keys for keys in (self.keys, self.next_keys) if keys])
        await self.settle()
        return made

    async def publish_epoch(self):
        """The first epoch is active at once, and a later one is prepared."""
        epoch = len(self.first.projection.epochs()) + 1
        committee = tuple(node.identity.peer_id for node in self.nodes)
        keys = EpochKeys(epoch=epoch, committee=committee, threshold=2, encryptor=FakeEncryptor(epoch))
        await self.first.chain.publish_epoch(epoch, Digest(bytes([epoch]) * 32), FAKE_PARTS)
        self.keys, self.next_keys = (self.keys, keys) if self.keys else (keys, None)
        await self.settle()

    def row(self, workload=HELLO):
        return self.first.projection.object(KINDS["Workload"], workload)

    def envelope(self, workload=HELLO):
        return envelope_of(self.row(workload))

    def demands(self, workload=HELLO):
        found = (self.first.writer.demands.find(workload, row.epoch) for row in self.first.projection.epochs())
        return [demand for demand in found if demand is not None]

    def blob(self, digest):
        return next(node.mesh.blobs[digest] for node in self.nodes if digest in node.mesh.blobs)

    def parts_with_shares(self):
        """Returns the pieces with shares among all contents of all nodes, whether the chain names them or not."""
        parts = []
        for content in {content for node in self.nodes for content in node.mesh.blobs.values()}:
            with suppress(WireInvalid):
                parts.append(decode(content, SealedPart))
        return sorted(part.piece for part in parts if part.shares)

    def shared_pieces(self, workload=HELLO):
        """Returns the epoch and piece of each part with shares that the workload's envelope or its present demands name."""
        envelope = self.envelope(workload)
        digests = [envelope.resources, envelope.template]
        for demand in self.demands(workload):
            if demand.resources == envelope.resources:
                digests += [demand.shared_resources, demand.shared_template]
        parts = [decode(self.blob(digest), SealedPart) for digest in digests if digest]
        return {(part.epoch, part.piece) for part in parts if part.shares}


def both_pieces(*epochs):
    return {(epoch, piece) for epoch in epochs for piece in ("resources", "template")}


@asynccontextmanager
async def clinic(*, machines=1, has_keys=True, least_version=WORK_AT_HOME.since):
    world = ClinicWorld(count=2 + machines, epoch=has_keys, operator=CLINIC, operators={1: LAB, 2: CITY})
    try:
        await world.start()
        await world.set_least_version(least_version)
        for number, node in enumerate(world.nodes):
            await introduce(node, f"node-{number}")
        await world.set_namespace()
        yield world
    finally:
        await world.close()


def slots_in(demand):
    """Returns what a committee that decrypts the demand reads."""
    return bits_of(decode(demand, Demand).vector)
