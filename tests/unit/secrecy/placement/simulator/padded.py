"""Workloads of the simulator whose demands are differences under pads that the committee has vouched for."""

import asyncio

from tests.doubles.fhe import FakeEncryptor
from tests.unit.secrecy.placement.simulator.doubles import ALL_PADDED, CLUSTER, Workload, identity_of
from veil.base.types import Digest
from veil.model.wire.merkle import proof_of, root_of
from veil.model.wire.placement.pads import PadsVoucher
from veil.model.wire.signed import sign
from veil.secrecy.objects.padded import ProvenPad
from veil.secrecy.objects.sealing import EpochKeys, encrypt_demand

HOME = 0


class VouchedPads:
    """Those of node HOME, without the messages that lead there."""

    def __init__(self, committee, threshold):
        made = FakeEncryptor(1, ALL_PADDED).make_pads(b"")
        digests = [Digest(one) for one in made.digests]
        self.home = identity_of(HOME)
        voucher = PadsVoucher(maker=self.home.peer_id, root=root_of(digests))
        vouchers = tuple((n + 1, sign(identity_of(n), CLUSTER, voucher).signature) for n in range(threshold))
        self.pads = [
            ProvenPad(pad, table, seed, proof_of(digests, place), vouchers)
            for place, (pad, table, seed) in enumerate(zip(made.pads, made.tables, made.seeds, strict=True))
        ]

    async def take(self, epoch):
        return self.pads.pop()

    def sign(self, message):
        return sign(self.home, CLUSTER, message)


def padded(count, figures, *, instead=None):
    """So many workloads of two replicas. ``instead``: what the last one's demand asks for, proven and signed like any other."""
    peers = [identity_of(number).peer_id for number in range(3)]
    keys = EpochKeys(
        epoch=1, committee=tuple(peers), threshold=2, encryptor=FakeEncryptor(1, ALL_PADDED), pads=VouchedPads(peers, 2)
    )
    workloads = [Workload(f"w{index}", 2, figures, peers, 2) for index in range(count)]
    asked = [one.asked for one in workloads]
    if instead is not None:
        asked[-1] = Workload("other", 1, instead, peers, 2).asked
    for one, resources in zip(workloads, asked, strict=True):
        one.ask(asyncio.run(encrypt_demand(resources, one.id, keys, one.resources, one.key)))
    return workloads
