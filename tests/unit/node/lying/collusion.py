"""All other organisations pool their keys, every content of the cluster, and all messages that have reached them."""

import base64
from collections import defaultdict
from contextlib import suppress
from unittest.mock import AsyncMock, Mock

from tests.doubles.api import FakeWriter, verbs_of
from tests.doubles.fhe import FakeEncryptor, bits_of
from tests.doubles.mesh.serving import unchecked
from tests.unit.features.task_pools.pool_world import USER, pod_spec, target
from tests.unit.node.lying.among_liars import HOME
from tests.unit.secrecy.access.questions import signed_by
from veil.api.kinds import WORKLOAD
from veil.api.targets import Options
from veil.base.types import Secret, SystemRandom
from veil.errors import VeilError
from veil.model.store.rows import EpochRow
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import Demand, Envelope, SealedPart, object_id
from veil.model.wire.peers.updates import KEYS_DEPOSIT, KeysDeposit, ObjectKeys
from veil.model.wire.placement.home import HomeKeyRequest
from veil.model.wire.placement.rounds import ContentKeyShare, MessageBundle
from veil.model.wire.sealed import home_key, open_part
from veil.node.homes.shared_box import open_box
from veil.secrecy.access.access import Access
from veil.secrecy.fhe.sharing import SHARE_BYTES, join_secret
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.demands import Demands
from veil.secrecy.objects.enveloping import Enveloping
from veil.secrecy.objects.sealing import EpochKeys, Homes, demand_of
from veil.secrecy.objects.writing.secret_parts import WorkloadSealer
from veil.secrecy.placement.messages import open_any

RECORDS = object_id("default", "records")
COMMAND = "okapi-of-the-records"
FIRST_WORD, CHANGED_WORD = b"okapi-first-word", b"okapi-changed-word"
EVERYTHING = {"template", "resources", "Secret", "changed Secret", "demand"}


def keys_of(world, epoch):
    committee = tuple(world.local.epoch.key_epoch.committee)
    return EpochKeys(epoch=epoch, committee=committee, threshold=2, encryptor=FakeEncryptor(epoch))


async def write_records(world, *accounts, home=HOME.peer_id):
    """Admits a workload with a Secret, has the product seal it, and writes it to the chain."""
    container = pod_spec(COMMAND)["containers"][0] | {"envFrom": [{"secretRef": {"name": "login"}}]}
    container["resources"] = {"requests": {"cpu": "1500m", "memory": "3Gi"}}
    placement = {"organisations": list(accounts)} if accounts else {}
    spec = {"confidential": True, "placement": placement, "template": {"containers": [container]}}
    stores, writer, local = world.world, Mock(wraps=FakeWriter()), world.node.local
    stores.write(lambda chain: chain.put_epoch(EpochRow(epoch=1, digest=b"e" * 32, active=True)))
    verbs = verbs_of(stores.store, writer, local.clock, local.random)
    await verbs.create(USER, target(WORKLOAD), {"metadata": {"name": "records"}, "spec": spec}, Options())
    wanted = writer.apply.call_args.args[0]
    sealer = WorkloadSealer(
        keys=lambda: keys_of(world, 1),
        builds=AsyncMock(return_value={}),
        mesh=stores.mesh,
        store=stores.store,
        enveloping=Enveloping(stores.projection, stores.mesh, SystemRandom()),
        access=Access(stores.projection),
        acting=ActingHome(stores.mesh, stores.projection, local.clock),
    )
    sealed = await sealer.seal(wanted, None, None, Homes((home,), b""))
    for content in sealed.contents:
        await stores.mesh.put(content)
    envelope = Envelope(
        kind="Workload",
        namespace="default",
        name="records",
        uid=RECORDS[16:],
        replicas=1,
        policy="BinPack",
        resources=sealed.resources_digest,
        template=sealed.template_digest,
        organisations=wanted.parts.rules.get("organisations", ()),
        unshared=sealed.is_unshared,
    )
    stores.anchor("Workload", RECORDS, encode(envelope))
    await world.node.state.reader.sync()
    return envelope


async def renew_keys(world):
    """Begins epoch 2, and has the home node make the demands that both epochs lack."""
    world.world.write(lambda chain: chain.put_epoch(EpochRow(epoch=2, digest=b"f" * 32, active=True)))
    await make_demands(world, epochs=(1, 2))


async def make_demands(world, epochs=(1,)):
    """Has the home node make the demands that these epochs lack."""
    stores = world.world

    async def anchor(kind, row_id, generation, data):
        stores.anchor("Demand", row_id, data, generation=generation + 1)

    demands = Demands(
        identity=HOME,
        objects=Mock(apply_object=anchor),
        mesh=stores.mesh,
        projection=stores.projection,
        copies=Mock(keep=lambda contents, homes: _put(stores.mesh, contents)),
        acting=world.node.state.acting,
    )
    await demands.complete([keys_of(world, epoch) for epoch in epochs])


async def _put(mesh, contents):
    for content in contents:
        await mesh.put(content)


async def ask_home_node(world, machine, bound=None):
    """Asks for the key of the resources, or with a leaf for that of the template."""
    asked = {"object_id": RECORDS, "generation": 1, "replicas": (0,), "coordinator": bytes(32), "bound": bound}
    await world.send(machine, "round/1", signed_by(world, machine, HomeKeyRequest(round=b"r" * 16, **asked)))
    await world.turn()


def key_shares_sent_to(world, machines):
    peers, shares = {machine.peer for machine in machines}, []
    for passage in world.world.network.passed:
        if passage.receiver in peers and b"veil/key-share" in passage.payload:
            is_bundle = passage.protocol == "round/2"
            for payload in map(encode, decode(passage.payload, MessageBundle).messages) if is_bundle else [passage.payload]:
                if isinstance(message := open_any(HOME.peer_id, payload, world.local.cluster)[0], ContentKeyShare):
                    shares.append(message)
    return shares


class Collusion:
    """Its machines hold two of the committee's three seats, so it decrypts each demand."""

    def __init__(self, world):
        self.world = world
        self.machines = [world.host, world.member, *world.liars]
        self._deposited = AsyncMock(return_value=b"")
        for machine in self.machines:
            machine.mesh.serve(KEYS_DEPOSIT, unchecked(self._deposited))

    def deposits(self):
        deposits = (decode(call.args[1], KeysDeposit) for call in self._deposited.call_args_list)
        return [deposit for deposit in deposits if deposit.workload == RECORDS]

    def gains(self, figures):
        """Returns which of EVERYTHING it can read. ``figures`` are the workload's true resources."""
        parts = self._contents(SealedPart)
        keys = [*self._keys_in_messages(), *(key for part in parts for key in self._keys_in(part))]
        opened = []
        for part in parts:
            for key in keys:
                with suppress(VeilError):
                    opened.append((part, open_part(part, key)))
        peers = {machine.peer for machine in self.machines}
        texts = [passage.payload for passage in self.world.world.network.passed if passage.receiver in peers]
        texts += [*self._blobs(), *(text for _, text in opened)]
        words = {"template": [COMMAND.encode()], "Secret": _spellings(FIRST_WORD), "changed Secret": _spellings(CHANGED_WORD)}
        gains = {name for name, signs in words.items() if any(sign in text for sign in signs for text in texts)}
        if any((part.object_id, part.piece) == (RECORDS, "resources") for part, _ in opened):
            gains.add("resources")
        true_demand = decode(demand_of(figures, RECORDS, FakeEncryptor(1), bytes(32), Secret(bytes(32))), Demand)
        if any(bits_of(each.vector) == bits_of(true_demand.vector) for each in self._contents(Demand)):
            gains.add("demand")
        return gains

    def _blobs(self):
        """Any member can fetch any content, so these include the home node's."""
        return [blob for mesh in (self.world.world.mesh, *(each.mesh for each in self.machines)) for blob in mesh.blobs.values()]

    def _contents(self, kind):
        contents = []
        for blob in self._blobs():
            with suppress(VeilError):
                contents.append(decode(blob, kind))
        return contents

    def _keys_in(self, part):
        shares, keys = {}, []
        for machine in self.machines:
            with suppress(VeilError):
                keys.append(home_key(part, machine.identity, b""))
            for member, box in enumerate(part.shares, 1):
                with suppress(VeilError):
                    shares[member] = machine.identity.open(box)[-SHARE_BYTES:]
        return [*keys, Secret(join_secret(shares))] if len(shares) >= part.threshold else keys

    def _keys_in_messages(self):
        by_part = defaultdict(dict)
        for message in key_shares_sent_to(self.world, self.machines):
            by_part[message.part][message.member] = message.share
        keys = [Secret(join_secret(shares)) for shares in by_part.values()]
        if (opened := open_box(self.deposits(), 2, ObjectKeys)) is not None:
            keys += [Secret(key) for _, key in opened[1].keys]
        return keys


def _spellings(word):
    return [word, base64.b64encode(word)]
