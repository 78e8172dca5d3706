"""The seats of a founded cluster publish, activate and withdraw key epochs by their votes."""

import asyncio
from contextlib import closing

import pytest
from msgspec.structs import replace

from tests.integration.chain.organisations.founded import founded_on
from tests.unit.node.epochs.published import others, published
from veil.base.types import Epoch
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.events.history import read_registry
from veil.cluster.chain.records import EpochDigests
from veil.model.wire.codec import digest
from veil.node.renewal.writes import RegistryWrites

pytestmark = pytest.mark.chain


async def test_a_majority_for_one_digest_makes_each_write(dev_chain: DevChain) -> None:
    first, second, third = (replace(published(*others())[0], epoch=number) for number in (1, 2, 3))
    async with founded_on(dev_chain) as founded:
        machines = [founded["alpha"], await founded.join("beta", "alpha"), await founded.join("gamma", "alpha", "beta")]
        chain = machines[0].chain
        with closing(await read_registry(chain)) as projection:
            a, b, c = (RegistryWrites(one.chain, projection) for one in machines)
            assert a.writers() == [one.identity.peer_id for one in machines]
            await c.publish(replace(first, max_decryptions=7))
            await a.publish(first)
            assert (await chain.get_epoch(Epoch(1))).parts is None
            for seat in (a, b, c):
                await seat.publish(first)
            assert (await chain.get_epoch(Epoch(1))).parts == EpochDigests.of(first)
            await asyncio.gather(a.publish(second), b.publish(second))
            await asyncio.gather(a.activate(Epoch(2)), c.activate(Epoch(2)))
            await asyncio.gather(a.publish(third), b.publish(third))
            await a.activate(Epoch(3))
            await a.withdraw(Epoch(3))
            await c.activate(Epoch(3))
            await b.withdraw(Epoch(3))
        with closing(await read_registry(chain)) as projection:
            found = [(row.digest, row.active) for row in projection.epochs()]
    assert found == [(digest(first), False), (digest(second), True), (digest(third), False)]
