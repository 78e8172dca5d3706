"""Home nodes that crash, forget and lie; readers that were away."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.doubles.chain.registry import FakeChain
from tests.unit.cluster.channel.world import API, HALF, WEB, WORKLOAD, Node, World, cluster, envelope
from veil.base.types import Address, Generation, ObjectId
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.channel.authority import Authority
from veil.cluster.channel.drafting import ObjectChange, draft
from veil.cluster.channel.home import Reasons
from veil.cluster.channel.signatures import ChannelSignatures
from veil.cluster.mesh.ports import PeerState
from veil.model.wire import compatibility
from veil.model.wire.channel import Attested, Update
from veil.model.wire.codec import digest, encode
from veil.model.wire.nodes import prove_possession
from veil.model.wire.objects import object_id
from veil.model.wire.policy import changed, read_policy

pytestmark = pytest.mark.looptime


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[World]:
    async with cluster(tmp_path) as running:
        yield running


def signatures(node: Node) -> ChannelSignatures:
    from tests.unit.cluster.channel.world import CONTRACT

    return ChannelSignatures(31337, CONTRACT, node.signer)


LATER = object_id("default", "later")


def update_of(node: Node, where: ObjectId = WEB, *, replicas: int = 1) -> Update:
    """What ``node`` would propose now."""
    drafted = draft(
        node.channel.ledgers.of(HALF),
        [ObjectChange(WORKLOAD, where, Generation(0), envelope(replicas=replicas))],
        node.projection,
        generation=1,
        block=node.projection.cursor().block,
    )
    assert drafted.update is not None
    return drafted.update


async def proposal_of(node: Node, where: ObjectId = WEB, *, replicas: int = 1) -> Attested:
    update = update_of(node, where, replicas=replicas)
    return Attested(update=update, signature=await signatures(node).write(update))


async def test_a_home_node_that_names_another_s_operator_takes_no_seat(world: World) -> None:
    """Of three home nodes one may fail. Named as the first one's operator, the second's account would have its seat there."""
    liar, honest, third, writer = world.nodes
    proof = prove_possession(liar.identity, liar.chain.cluster, honest.signer.address)
    world.ledger.asks_consent = False  # as released registries
    await liar.chain.set_operator(liar.peer, honest.signer.address, proof)
    await world.settle()
    assert [seat.peer for seat in Authority(writer.projection, writer.projection.cursor().block).seats(HALF)] == [
        honest.peer,
        third.peer,
    ]
    before = writer.channel.ledgers.of(HALF).number
    await writer.apply(WEB, envelope(replicas=2))
    assert writer.channel.ledgers.of(HALF).number > before


async def test_an_organisation_has_one_seat_whichever_accounts_operate_its_nodes(world: World) -> None:
    """While the policy admits older members, which count accounts, all count as they do."""
    first, second, third, writer = world.nodes
    await hand_over(second, second.chain, first.signer.address)
    await hand_over(second, first.chain, LocalSigner.generate().address)
    await world.settle()
    before = writer.projection.cursor().block
    policy = changed(read_policy(writer.projection.policy()), {"least_version": compatibility.EXTENSIBLE_FORMS.since})
    await first.chain.set_policy(encode(policy))
    await world.settle()
    seats = Authority(writer.projection, writer.projection.cursor().block).seats(HALF)
    assert [seat.peer for seat in seats] == [first.peer, third.peer]
    assert len(Authority(writer.projection, before).seats(HALF)) == 3


async def hand_over(node: Node, giver: FakeChain, account: Address) -> None:
    node.chain = FakeChain(giver.ledger, account)
    for caller in (giver, node.chain):
        await caller.set_operator(node.peer, account, prove_possession(node.identity, giver.cluster, account))
    await node.publish()


async def test_a_home_node_that_ends_between_storing_and_signing_signs_for_nothing_else(world: World) -> None:
    home, writer = world.nodes[0], world.nodes[3]
    first, second = await proposal_of(writer), await proposal_of(writer, API)

    class Crash(Exception):
        pass

    async def crash(update: Update) -> bytes:
        raise Crash

    home.channel.home._signatures.receive = crash  # type: ignore[method-assign]
    with pytest.raises(Crash):
        await home.channel.home.judge(writer.peer, first)
    await home.end()
    home.open()
    await world.settle()
    verdict = await home.channel.home.judge(writer.peer, second)
    assert (verdict.receipt, verdict.reason) == (b"", Reasons.TAKEN)
    assert verdict.instead is not None
    assert verdict.instead.update == first.update
    again = await home.channel.home.judge(writer.peer, first)
    assert signatures(home).receiver_of(first.update, again.receipt) == home.signer.address


async def test_an_update_whose_writer_has_ended_is_helped_through(world: World) -> None:
    home, writer = world.nodes[0], world.nodes[3]
    await home.channel.home.judge(writer.peer, await proposal_of(writer, replicas=6))
    await home.channel.sync()
    await asyncio.sleep(4)
    await home.channel.sync()
    assert home.replicas() is None, "its writer may still be about to"
    await asyncio.sleep(2)
    await home.channel.sync()
    await world.pause()
    assert [node.replicas() for node in world.nodes] == [6] * 4


async def test_whoever_finds_a_number_taken_helps_that_update_first(world: World) -> None:
    await world.nodes[0].channel.home.judge(world.nodes[3].peer, await proposal_of(world.nodes[3], replicas=6))
    await world.nodes[1].apply(API, envelope("api", replicas=2))
    await world.pause()
    assert [(node.replicas(), node.replicas(API)) for node in world.nodes] == [(6, 2)] * 4


@pytest.mark.parametrize("homes", [1, 2, 3])
async def test_an_update_that_never_came_to_count_holds_nobody_up(tmp_path: Path, homes: int) -> None:
    """One home node signed for it, the others were away, and its writer went to the chain."""
    async with cluster(tmp_path, homes=homes) as world:
        writer = world.nodes[3]
        await world.nodes[0].channel.home.judge(writer.peer, await proposal_of(writer, replicas=6))
        for node in world.nodes[: max(1, homes - 1)]:
            world.network.set_state(node.peer, PeerState.DEAD)
        assert await writer.apply(WEB, envelope(replicas=7)) == 3
        for node in world.nodes[: max(1, homes - 1)]:
            world.network.set_state(node.peer, PeerState.ALIVE)
        await world.settle()
        blocks = len(world.ledger.blocks)
        assert await writer.apply(API, envelope("api")) == 2
        assert await writer.apply(WEB, envelope(replicas=8)) == 4
        await world.pause()
        assert [(node.replicas(), node.replicas(API)) for node in world.nodes] == [(8, 1)] * 4
        assert len(world.ledger.blocks) == blocks


async def test_two_receipts_for_one_number_are_shown_to_the_contract(world: World) -> None:
    """A home node that signs whatever it is asked to."""
    liar, writer = world.nodes[0], world.nodes[3]
    first, second = await proposal_of(writer), await proposal_of(writer, API)
    receipts = [await signatures(liar).receive(one.update) for one in (first, second)]
    honest = world.nodes[1]
    for one, receipt in zip((first, second), receipts, strict=True):
        await honest.channel.home.judge(writer.peer, replace(one, receipts=(receipt,)))
    await honest.channel.anchoring.sync()
    ((peer, a, b),) = world.contract.accused
    assert peer == liar.peer
    assert {digest(a.update), digest(b.update)} == {digest(first.update), digest(second.update)}
    assert {a.signature, b.signature} == set(receipts)
    for one, receipt in zip((first, second), receipts, strict=True):
        await honest.channel.home.judge(writer.peer, replace(one, receipts=(receipt,)))
    await honest.channel.anchoring.sync()
    assert len(world.contract.accused) == 1, "once, though the contract would judge them again"


async def test_an_operator_whose_key_signed_twice_is_told_to_take_another_account(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    robbed, writer = world.nodes[0], world.nodes[3]
    proposals = [await proposal_of(writer), await proposal_of(writer, API)]
    for node in (world.nodes[1], robbed):
        for one in proposals:
            node.channel.forks.see(replace(one, receipts=(await signatures(robbed).receive(one.update),)))
        assert ("veil node set-operator" in caplog.text) == (node is robbed)


async def test_an_update_without_a_majority_counts_nowhere(world: World) -> None:
    writer, reader = world.nodes[3], world.nodes[2]
    proposal = await proposal_of(writer)
    stranger = ChannelSignatures(31337, writer.channel.address, LocalSigner.generate())
    for receipts in (
        (),
        (await signatures(world.nodes[0]).receive(proposal.update),),
        (await signatures(world.nodes[0]).receive(proposal.update),) * 2,
        (await signatures(world.nodes[0]).receive(proposal.update), await signatures(writer).receive(proposal.update)),
        (await stranger.receive(proposal.update), await signatures(world.nodes[0]).receive(proposal.update)),
    ):
        writer.channel._spreading.tell(replace(proposal, receipts=receipts))
        await world.pause()
        assert reader.replicas() is None


async def test_a_stranger_s_update_counts_nowhere_though_all_home_nodes_sign(world: World) -> None:
    update = update_of(world.nodes[3])
    stranger = ChannelSignatures(31337, world.nodes[3].channel.address, LocalSigner.generate())
    receipts = [await signatures(node).receive(update) for node in world.nodes[:3]]
    forged = Attested(update=update, signature=await stranger.write(update), receipts=tuple(receipts))
    world.nodes[3].channel._spreading.tell(forged)
    await world.pause()
    assert [node.replicas() for node in world.nodes] == [None] * 4


async def test_a_new_member_reads_the_ledgers_and_believes_home_nodes_alone(world: World) -> None:
    await world.nodes[3].apply(WEB, envelope(replicas=2))
    newcomer = world.add(4, LocalSigner.generate())
    await world.join(newcomer)
    newcomer.open()
    await world.settle()
    assert newcomer.channel.is_new
    await newcomer.channel.sync()
    assert newcomer.replicas() == 2
    assert not newcomer.channel.is_new


@pytest.mark.long(in_ci=True)
async def test_who_was_away_for_long_goes_by_the_present_home_nodes(world: World) -> None:
    """The home nodes of then are others now, and of that time the reader's projection knows nothing any more."""
    await world.nodes[3].apply(WEB, envelope(replicas=2))
    await world.pause()
    await world.set_homes([world.nodes[2], world.nodes[3]])
    for _ in range(5000):
        world.ledger.mine()
    newcomer = world.add(4, LocalSigner.generate())
    await world.join(newcomer)
    newcomer.open()
    await world.settle()
    await newcomer.channel.sync()
    assert newcomer.replicas() == 2


async def test_a_home_node_that_lost_its_journal_leaves_one_number_out(world: World) -> None:
    """It may have signed for the next one before."""
    await world.nodes[3].apply(WEB, envelope(replicas=2))
    await world.pause()
    home = world.nodes[0]
    await home.end()
    for path in home.directory.iterdir():
        path.unlink()
    home.open()
    await world.settle()
    early = await home.channel.home.judge(world.nodes[3].peer, await proposal_of(world.nodes[3], API))
    assert early.reason == Reasons.ABSTAINS
    await home.channel.sync()
    assert home.replicas() == 2
    next_one = await proposal_of(world.nodes[3], API)
    assert (await home.channel.home.judge(world.nodes[3].peer, next_one)).reason == Reasons.ABSTAINS
    await world.nodes[3].apply(API, envelope("api"))
    await world.pause()
    later = await proposal_of(world.nodes[3], LATER)
    assert (await home.channel.home.judge(world.nodes[3].peer, later)).receipt
