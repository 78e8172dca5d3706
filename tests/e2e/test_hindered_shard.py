"""A member takes the next numbers of a shard's log again and again, and what is placed in that shard runs all the same.

``EVERY_NUMBER=1`` also has it take every number, from within the cluster's coordinators: no round counts then, and the shard's
coordinator asks for a turn, which comes within two minutes.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import Cluster
from tests.waiting import eventually, until
from veil.base.identity import Identity
from veil.base.types import Address, Digest, Shard
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import Conflict, NotYet
from veil.model.wire.nodes import prove_possession
from veil.secrecy.placement.rules.ranking import shard_of

pytestmark = [pytest.mark.e2e, pytest.mark.plain, pytest.mark.timeout(300)]
FOREVER = bool(os.environ.get("EVERY_NUMBER"))
JUNK = Digest(b"junk" * 8)


@asynccontextmanager
async def chain_of(cluster: Cluster, signer: LocalSigner) -> AsyncIterator[RegistryChain]:
    chain = RegistryChain(cluster.chain["rpc"], Address(cluster.chain["contract"]), signer)
    await chain.start()
    try:
        yield chain
    finally:
        await chain.close()


@asynccontextmanager
async def member(cluster: Cluster, *, coordinates: bool) -> AsyncIterator[RegistryChain]:
    """One more, of which there is no machine. Without a proof of its key that is good it coordinates no shard."""
    signer, node = LocalSigner.generate(), Identity.generate()
    rpc = Rpc(cluster.chain["rpc"])
    await rpc.find(object, "anvil_setBalance", signer.address, hex(10**20))
    await rpc.close()
    admin = LocalSigner.load(cluster.directory / "admin.key")
    async with chain_of(cluster, signer) as own, chain_of(cluster, admin) as administrator:
        proof = prove_possession(node, own.cluster, signer.address) if coordinates else bytes(64)
        await own.register_node_with_proof(node.peer_id, signer.address, proof)
        await administrator.approve_node(node.peer_id)
        try:
            yield own
        finally:
            await administrator.remove_node(node.peer_id)


async def take_numbers(chain: RegistryChain, shard: Shard, taken: list[int], pause_s: float) -> None:
    while True:
        number = await chain.placement_sequence(shard) + 1
        with suppress(Conflict, NotYet):  # somebody was faster, or has a turn
            await chain.append_placements(shard, number, JUNK, 1, JUNK)
            taken.append(number)
        await asyncio.sleep(pause_s)


@pytest.mark.parametrize("coordinates", [False, *([True] if FOREVER else [])])
async def test_a_member_that_takes_numbers_stops_no_shard(
    cluster: Cluster, manifest: Callable[..., Path], coordinates: bool
) -> None:
    shard, taken = shard_of(cluster.workload_id("hindered")), list[int]()
    async with member(cluster, coordinates=coordinates) as chain:
        taking = asyncio.create_task(take_numbers(chain, shard, taken, 0 if coordinates else 0.3))
        try:
            await until(lambda: len(taken) >= 3)
            before = len(taken)
            await asyncio.to_thread(cluster.veil, "apply", "-f", str(manifest("hindered", replicas=2)))
            wait = ("wait", "workload/hindered", "--for=condition=Available", "--timeout", "250s")
            await asyncio.to_thread(cluster.veil, *wait, timeout_s=260)
            assert not taking.done(), taking
            assert len(taken) > before, "it took numbers all the while"
        finally:
            taking.cancel()
            await asyncio.gather(taking, return_exceptions=True)
    assert sum(map(len, cluster.all_containers().values())) == 2
    cluster.veil("delete", "workload", "hindered")
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")
