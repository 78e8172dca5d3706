"""A workload is written whether or not its home node has a pad for the demand: that follows by itself."""

from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from tests.doubles.api import a_workload
from tests.doubles.fhe import FakeEncryptor
from tests.unit.secrecy.objects.world import EPOCH, HELLO, World, envelope_of, valid
from veil.base.types import Digest, Epoch
from veil.errors import FheUnavailable
from veil.model.wire.codec import Message, decode
from veil.model.wire.merkle import proof_of, root_of
from veil.model.wire.objects import Demand
from veil.model.wire.placement.pads import PadsVoucher
from veil.model.wire.signed import Signed, sign
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.objects.padded import ProvenPad, open_padded
from veil.secrecy.objects.sealing import EpochKeys

ENCODING = structs.replace(default_encoding(), telemetry="pads", demands="pads")


class OwnPads:
    """Of the first node; all nodes are in the committee and vouch for them. None until they are ``ready``."""

    def __init__(self, world: World) -> None:
        self.world, self.ready, self.used = world, False, 0
        self.encryptor = FakeEncryptor(EPOCH, ENCODING)
        self.made = self.encryptor.make_pads(b"")
        self.digests = [Digest(one) for one in self.made.digests]

    async def take(self, epoch: Epoch) -> ProvenPad:
        if not self.ready:
            raise FheUnavailable("the first pads are being made")
        place, self.used = self.used, self.used + 1
        first = self.world.first
        voucher = PadsVoucher(maker=first.identity.peer_id, root=root_of(self.digests))
        vouchers = [sign(node.identity, first.chain.cluster, voucher).signature for node in self.world.nodes[:2]]
        made = self.made
        return ProvenPad(
            made.pads[place], made.tables[place], made.seeds[place], proof_of(self.digests, place), tuple(enumerate(vouchers, 1))
        )

    def sign(self, message: Message) -> Signed:
        return sign(self.world.first.identity, self.world.first.chain.cluster, message)


@pytest.fixture
async def world() -> AsyncIterator[Any]:
    started = World()
    try:
        await started.start()
        yield started
    finally:
        await started.close()


async def test_a_demand_follows_once_there_is_a_pad_for_it(world: Any) -> None:
    pads, first = OwnPads(world), world.first
    keys: EpochKeys = replace(world.keys, encryptor=pads.encryptor, pads=pads)
    world.keys = keys
    await first.writer.apply(valid(a_workload()), None)
    envelope = envelope_of(first)
    assert first.writer.demands.find(HELLO, EPOCH) is None
    assert await first.writer.demands.complete([keys]) == 0
    pads.ready = True
    assert await first.writer.demands.complete([keys]) == 1
    await world.settle()
    named = first.writer.demands.find(HELLO, EPOCH)
    assert named is not None
    assert named.resources == envelope.resources
    demand = decode(await first.mesh.get(Digest(named.demand)), Demand)
    vector = open_padded(demand, first.chain.cluster, keys.committee, keys.threshold, pads.encryptor)
    pads.encryptor.check_telemetry(vector)
    assert await first.writer.demands.complete([keys]) == 0
