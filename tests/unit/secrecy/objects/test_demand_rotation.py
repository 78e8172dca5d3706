"""A key rotation: demand and sealed parts for the next epoch, by whose turn it is, and never a new generation."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from tests.doubles.api import a_workload
from tests.doubles.fhe import FakeEncryptor
from tests.unit.secrecy.objects.world import HELLO, World, valid
from veil.base.identity import Identity
from veil.base.types import Digest, Epoch, Generation, Secret
from veil.cluster.mesh.ports import PeerState
from veil.model.store.journal import Binding
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import KINDS, Body, Demand, DemandEnvelope, Envelope, Resources, SealedPart, demand_id, object_id
from veil.model.wire.sealed import home_key, name_of, open_part
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.fhe.sharing import join_secret
from veil.secrecy.objects import demands
from veil.secrecy.objects.sealing import EpochKeys, demand_of
from veil.secrecy.placement.rules.eligibility import find_workload, find_workload_in_epoch

WORKLOAD = KINDS["Workload"]
NEXT = Epoch(2)


@pytest.fixture
async def world() -> AsyncIterator[Any]:
    started = World()
    try:
        await started.start()
        yield started
    finally:
        await started.close()


@pytest.fixture
def committee() -> list[Identity]:
    """The next epoch's: none of them in the first one's."""
    return [Identity.generate() for _ in range(4)]


@pytest.fixture
def following(committee: list[Identity]) -> EpochKeys:
    peers = tuple(one.peer_id for one in committee)
    return EpochKeys(epoch=NEXT, committee=peers, threshold=3, encryptor=FakeEncryptor(NEXT))


def confidential() -> Any:
    obj = a_workload()
    obj["spec"]["confidential"] = True
    return obj


async def with_homes(world: Any, *nodes: Any) -> None:
    await world.first.chain.set_home_peers(HELLO[:16], [one.identity.peer_id for one in nodes])
    await world.settle()


async def completed(world: Any, node: Any, *epochs: EpochKeys, held: tuple[Binding, ...] = ()) -> int:
    await world.settle()
    made: int = await node.writer.demands.complete([world.keys, *epochs], held)
    await world.settle()
    return made


def blob(world: Any, digest: bytes) -> bytes:
    return next(node.mesh.blobs[Digest(digest)] for node in world.nodes if Digest(digest) in node.mesh.blobs)


def opened_by(committee: list[Identity], part: SealedPart, members: tuple[int, ...]) -> bytes:
    shares = {member: committee[member - 1].open(part.shares[member - 1]) for member in members}
    return open_part(part, Secret(join_secret(shares)))


def is_repeated(world: Any, epoch: int, committee: list[Identity], members: tuple[int, ...], keys: EpochKeys) -> bool:
    """Whether a winner, who is given the key of the figures that count in ``epoch``, makes the same demand of them."""
    named = world.first.writer.demands.find(HELLO, epoch)
    part = decode(blob(world, find_workload_in_epoch(world.first.projection, HELLO, epoch).envelope.resources), SealedPart)
    key = Secret(join_secret({member: committee[member - 1].open(part.shares[member - 1]) for member in members}))
    figures = decode(open_part(part, key), Resources)
    return demand_of(figures, HELLO, keys.encryptor, named.resources, key) == blob(world, named.demand)


def row_of(world: Any) -> Any:
    return world.first.projection.object(WORKLOAD, HELLO)


@pytest.mark.parametrize("make", [a_workload, confidential])
async def test_a_home_node_shares_the_parts_with_the_next_committee(
    world: Any, committee: list[Identity], following: EpochKeys, make: Any
) -> None:
    await world.first.writer.apply(valid(make()), None)
    before = row_of(world)
    assert await completed(world, world.others[0], following) == 0
    assert await completed(world, world.first, following) == 1
    assert await completed(world, world.first, following) == 0
    assert row_of(world) == before, "no generation, hence no rollout"
    named = world.first.writer.demands.find(HELLO, NEXT)
    found = find_workload(world.first.projection, HELLO)
    there = find_workload_in_epoch(world.first.projection, HELLO, NEXT)
    assert named.resources == found.envelope.resources
    assert (there.generation, there.envelope.resources) == (found.generation, named.shared_resources)
    part = decode(blob(world, named.shared_resources), SealedPart)
    first = decode(blob(world, found.envelope.resources), SealedPart)
    assert (part.epoch, part.threshold, part.box, part.homes) == (NEXT, 3, first.box, first.homes)
    plain = open_part(first, home_key(first, world.first.identity, b""))
    assert opened_by(committee, part, (1, 2, 4)) == plain
    assert decode(plain, Resources).containers
    demand = decode(blob(world, named.demand), Demand)
    assert (demand.epoch, demand.resources) == (NEXT, found.envelope.resources)
    assert is_repeated(world, NEXT, committee, (1, 2, 4), following)
    assert bool(found.envelope.template) == bool(there.envelope.template) == (make is confidential)
    if make is confidential:
        template = decode(blob(world, there.envelope.template), SealedPart)
        assert (template.epoch, template.piece) == (NEXT, "template")
        assert b"busybox" in opened_by(committee, template, (2, 3, 4))


async def test_parts_are_named_for_their_epoch_alone(world: Any, following: EpochKeys) -> None:
    await world.first.writer.apply(valid(a_workload()), None)
    await completed(world, world.first, following)
    found = find_workload(world.first.projection, HELLO)
    assert find_workload_in_epoch(world.first.projection, HELLO, 1).envelope == found.envelope
    assert find_workload_in_epoch(world.first.projection, HELLO, 7).envelope == found.envelope


async def test_a_demand_of_older_figures_names_no_parts(world: Any, following: EpochKeys) -> None:
    live = await world.first.writer.apply(valid(a_workload()), None)
    await completed(world, world.first, following)
    other = a_workload()
    other["spec"]["template"]["containers"][0]["resources"] = {"requests": {"cpu": "2"}}
    await world.first.writer.apply(valid(other), live)
    found = find_workload(world.first.projection, HELLO)
    assert find_workload_in_epoch(world.first.projection, HELLO, NEXT).envelope == found.envelope
    assert await completed(world, world.first, following) == 1
    assert find_workload_in_epoch(world.first.projection, HELLO, NEXT).envelope.resources != found.envelope.resources


async def test_the_first_living_home_node_acts_and_the_next_one_after_it(world: Any, following: EpochKeys) -> None:
    first, second, third = world.nodes
    await with_homes(world, first, second)
    await first.writer.apply(valid(a_workload()), None)
    assert await completed(world, third, following) == 0
    assert await completed(world, second, following) == 0
    await first.mesh.close()
    world.network.kill(first.identity.peer_id)
    world.network.set_state(first.identity.peer_id, PeerState.DEAD)
    assert await completed(world, third, following) == 0
    assert await completed(world, second, following) == 1


def binding(world: Any, *, generation: int = 1) -> Binding:
    found = find_workload(world.first.projection, HELLO)
    assert found is not None
    part = decode(blob(world, found.envelope.resources), SealedPart)
    template = encode(Body(spec={"template": {"containers": []}}))
    return Binding(
        object_id=HELLO,
        generation=Generation(generation),
        replica=0,
        state="bound",
        bound=b"bound",
        resources=open_part(part, home_key(part, world.first.identity, b"")),
        template=template,
        expires_s=1,
        workload="hello",
        namespace="default",
    )


@pytest.mark.parametrize("make", [a_workload, confidential])
async def test_with_no_home_node_alive_a_winner_acts(
    world: Any, committee: list[Identity], following: EpochKeys, make: Any
) -> None:
    first, second, third = world.nodes
    await first.writer.apply(valid(make()), None)
    held = binding(world)
    assert await completed(world, second, following, held=(held,)) == 0, "the home node is alive: it is its turn"
    world.network.kill(first.identity.peer_id)
    world.network.set_state(first.identity.peer_id, PeerState.DEAD)
    assert await second.writer.demands.complete([following], ()) == 0, "who runs nothing has no figures"
    old = replace(held, generation=Generation(7))
    assert await second.writer.demands.complete([following], (old,)) == 0, "figures of another template"
    assert await second.writer.demands.complete([following], (held,)) == 1
    await world.settle()
    there = find_workload_in_epoch(second.projection, HELLO, NEXT)
    part = decode(blob(world, there.envelope.resources), SealedPart)
    assert opened_by(committee, part, (1, 3, 4)) == held.resources
    assert decode(open_part(part, home_key(part, first.identity, b"")), Resources), "the home nodes can read it too"
    assert is_repeated(world, NEXT, committee, (1, 3, 4), following)
    row = second.projection.object(KINDS["Demand"], demand_id(HELLO, NEXT))
    assert await third.writer.demands.complete([following], (held,)) == 0
    assert second.projection.object(KINDS["Demand"], demand_id(HELLO, NEXT)) == row


async def test_two_winners_do_not_overwrite_each_other(world: Any, following: EpochKeys) -> None:
    await world.first.writer.apply(valid(a_workload()), None)
    demands = world.others[0].writer.demands
    resources = find_workload(world.first.projection, HELLO).envelope.resources  # type: ignore[union-attr]
    one, other = (
        DemandEnvelope(object_id=HELLO, epoch=NEXT, resources=resources, demand=bytes([number]) * 32) for number in (1, 2)
    )
    await demands.anchor(one, replace=False)
    await world.settle()
    await demands.anchor(other, replace=False)
    await world.settle()
    assert demands.find(HELLO, NEXT) == one
    await demands.anchor(other)
    await world.settle()
    assert demands.find(HELLO, NEXT) == other


async def test_scaling_right_after_a_rotation_is_no_rollout(world: Any, following: EpochKeys) -> None:
    """The demand for the new epoch is not there yet: it is added outside the generation, not sealed into a new one."""
    live = await world.first.writer.apply(valid(a_workload()), None)
    before = find_workload(world.first.projection, HELLO)
    world.keys = following
    await world.first.writer.apply(valid(a_workload(replicas=5)), live)
    after = find_workload(world.first.projection, HELLO)
    assert after is not None
    assert before is not None
    assert (after.generation, after.envelope.replicas) == (before.generation, 5)
    assert await completed(world, world.first) == 1


async def test_figures_that_the_next_epoch_cannot_encode_keep_nobody_else_waiting(
    world: Any, following: EpochKeys, caplog: pytest.LogCaptureFixture
) -> None:
    big = a_workload("big")
    big["spec"]["template"]["containers"][0]["resources"] = {"requests": {"cpu": "8"}}
    await world.first.writer.apply(valid(big), None)
    await world.first.writer.apply(valid(a_workload()), None)
    small = default_encoding()
    resources = list(small.resources)
    resources[0] = structs.replace(resources[0], sizes=tuple(size for size in resources[0].sizes if size <= 4000))
    encryptor = FakeEncryptor(NEXT, structs.replace(small, resources=tuple(resources)))
    assert await completed(world, world.first, replace(following, encryptor=encryptor)) == 1
    assert world.first.writer.demands.find(HELLO, NEXT) is not None
    assert world.first.writer.demands.find(object_id("default", "big"), NEXT) is None
    assert "8000" not in caplog.text, "a figure of demand is in no log"


class Moments:
    """Writes objects, and counts those of each turn of the event loop: they share a transaction (test_object_batches.py)."""

    def __init__(self, chain: Any) -> None:
        self._chain, self._open = chain, False
        self.counts: list[int] = []

    async def apply_object(self, *arguments: Any, **options: Any) -> Any:
        if not self._open:
            self._open = True
            self.counts.append(0)
            asyncio.get_running_loop().call_soon(setattr, self, "_open", False)
        self.counts[-1] += 1
        return await self._chain.apply_object(*arguments, **options)


@pytest.mark.looptime
async def test_an_epoch_s_demands_share_a_transaction(world: Any, following: EpochKeys, monkeypatch: pytest.MonkeyPatch) -> None:
    """But for one whose parts nobody has: the others do not wait for it."""
    for number in range(demands.AT_ONCE + 4):
        obj = a_workload()
        obj["metadata"]["name"] = f"hello-{number}"
        await world.first.writer.apply(valid(obj), None)
    found = world.first.writer.demands
    found._objects = moments = Moments(world.first.chain)
    fetch, lost = world.first.mesh.get, asyncio.Event()
    missing = decode(world.first.projection.objects(WORKLOAD)[0].envelope, Envelope).resources

    async def get(digest: Digest) -> bytes:
        if digest == missing:
            await lost.wait()
        return await fetch(digest)  # type: ignore[no-any-return]

    monkeypatch.setattr(world.first.mesh, "get", get)
    completing = asyncio.create_task(found.complete([following]))
    await asyncio.sleep(2 * demands.BATCH_WAIT_S)
    assert moments.counts == [demands.AT_ONCE + 3]
    lost.set()
    assert await completing == demands.AT_ONCE + 4
    assert moments.counts == [demands.AT_ONCE + 3, 1]


async def test_shares_for_an_epoch_that_wants_it_name_their_object_and_piece(
    world: Any, committee: list[Identity], following: EpochKeys
) -> None:
    await world.first.writer.apply(valid(confidential()), None)
    assert await completed(world, world.first, replace(following, names_shares=True)) == 1
    there = find_workload_in_epoch(world.first.projection, HELLO, NEXT).envelope
    for piece, digest in (("resources", there.resources), ("template", there.template)):
        shares = decode(blob(world, digest), SealedPart).shares
        assert all(one.open(share).startswith(name_of(HELLO, piece)) for one, share in zip(committee, shares, strict=True))
