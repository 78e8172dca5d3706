"""An update counts by the rights of the present, whatever block it names and whenever a node stored it."""

import asyncio
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.doubles.mesh.serving import unchecked
from tests.unit.cluster.channel.standby.founders import STANDBY, founded
from tests.unit.cluster.channel.steps import ROW, accepts, as_released, update_to_this_release
from tests.unit.cluster.channel.world import API, CONTRACT, HALF, NAMESPACE, SPACE, WEB, WORKLOAD, cluster, envelope
from veil.cluster.chain.records import Right
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.channel.authority import organisation_seats
from veil.cluster.channel.home import RECEIPT, Reasons
from veil.cluster.channel.ledger import Ledger, next_number, state_of
from veil.cluster.channel.signatures import ChannelSignatures
from veil.model.wire.channel import EVERY_BLOCK, Attested, ReceiptAnswer, Update
from veil.model.wire.codec import decode, encode
from veil.model.wire.nodes import prove_possession
from veil.model.wire.objects import KINDS, Envelope, object_id
from veil.model.wire.policy import changed, write_policy

pytestmark = pytest.mark.looptime


def namespace_called(name):
    return encode(Envelope(kind="Namespace", namespace="", name=name, uid=bytes(16)))


async def made_up(writer, signers, *, block=1, state=(), **fields):
    """Returns a ledger's first update, which creates the workload WEB. It can claim to lead to another ``state``."""
    row = replace(ROW, **fields)
    chained = {"number": next_number(0, 1), "before": b"", "state": state_of(0, state or [row])}
    update = Update(namespace=row.object_id[:16], block=block, rows=(row,), dropped=(), **chained)
    receipts = [await ChannelSignatures(31337, CONTRACT, node.signer).receive(update) for node in signers]
    signature = await ChannelSignatures(31337, CONTRACT, writer.signer).write(update)
    return Attested(update=update, signature=signature, receipts=tuple(receipts))


async def set_right(world, node, right):
    await world.nodes[0].chain.set_access(HALF, node.signer.address, right)
    await world.settle()


async def pass_an_hour(world):
    for _ in range(300):
        world.ledger.advance(15)
        await world.nodes[0].chain.set_policy(world.nodes[0].projection.policy())
    await world.settle()


async def newcomer_to(world):
    node = world.add(len(world.nodes), LocalSigner.generate())
    await world.join(node)
    node.open()
    await world.settle()
    await node.channel.sync()
    return node


@pytest.mark.parametrize("is_old", [False, pytest.param(True, marks=pytest.mark.long(in_ci=True))])
async def test_a_sole_home_node_writes_nothing_by_naming_a_block_at_which_it_had_the_right(tmp_path, is_old):
    async with cluster(tmp_path, count=2) as world:
        owner, home = world.nodes
        await world.set_homes([home])
        attested = await made_up(home, [home], block=len(world.ledger.blocks) - 1)
        await set_right(world, home, Right.NONE)
        if is_old:
            await pass_an_hour(world)
        assert not await accepts(owner, attested)
        await set_right(world, home, Right.WRITE)
        assert await accepts(owner, attested)


async def test_a_writer_completes_no_update_that_its_home_node_has_made_up(tmp_path):
    async with cluster(tmp_path, count=2) as world:
        owner, home = world.nodes
        await world.set_homes([home])
        await set_right(world, home, Right.NONE)
        attested = await made_up(home, [home])

        def answer(sender, payload):
            if decode(payload, Attested).update == attested.update:
                return encode(ReceiptAnswer(receipt=attested.receipts[0]))
            return encode(ReceiptAnswer(reason=Reasons.TAKEN, instead=attested))

        home.mesh.serve(RECEIPT, unchecked(AsyncMock(side_effect=answer)))
        await owner.apply(API, envelope("api"))
        await world.settle()
        assert (owner.replicas(WEB), owner.replicas(API)) == (None, 1)


async def test_an_owner_leaves_no_object_for_the_next_namespace_of_that_name(tmp_path):
    async with cluster(tmp_path, count=2, homes=1) as world:
        owner, other = world.nodes
        block = len(world.ledger.blocks) - 1
        assert not await accepts(other, await made_up(owner, [owner], block=block, template_block=2**40))
        assert not await accepts(other, await made_up(owner, [owner], block=2**40))
        await accepts(other, await made_up(owner, [owner], block=block, envelope=b"", template_block=EVERY_BLOCK))
        assert other.channel.ledgers.all()
        await owner.chain.delete_object(NAMESPACE, SPACE, 1)
        await owner.chain.set_policy(write_policy(changed(STANDBY, {"channel_standby": False})))
        await other.chain.apply_object(NAMESPACE, SPACE, 0, namespace_called("default"))
        await other.chain.apply_object(WORKLOAD, WEB, 0, envelope())
        await world.settle()
        await other.channel.sync()
        assert other.replicas() == 1
        await other.chain.set_access(HALF, owner.signer.address, Right.WRITE)
        await world.settle()
        await accepts(other, await made_up(owner, [owner], block=block))
        assert other.channel.ledgers.all() == [], "the home nodes of the earlier life sign for nothing"


async def test_a_node_accepts_nothing_before_it_has_read_the_chain(tmp_path):
    async with cluster(tmp_path, count=2, homes=1) as world:
        owner, other = world.nodes
        attested = await made_up(owner, [owner], block=len(world.ledger.blocks) - 1)
        await other.end()
        other.open()
        await world.settle()
        assert not await accepts(other, attested)
        await other.channel.sync()
        assert await accepts(other, attested)


async def test_a_founder_alone_certifies_nothing_and_a_seat_counts_from_its_admission(tmp_path):
    async with cluster(tmp_path, count=1, homes=1) as world:
        (founder,) = world.nodes
        await founder.chain.set_policy(write_policy(STANDBY))
        await world.settle()
        assert not await accepts(founder, await made_up(founder, [founder]))
        joiner = world.add(1, LocalSigner.generate())
        world.nodes.pop()
        proof = prove_possession(joiner.identity, joiner.chain.cluster, joiner.signer.address)
        await joiner.chain.register_node_with_proof(joiner.peer, joiner.signer.address, proof)
        await founder.chain.approve_node(joiner.peer)
        await world.settle()
        assert [seat.peer for seat in organisation_seats(founder.projection)] == [founder.peer, joiner.peer]


@pytest.mark.long(in_ci=True)
async def test_a_standby_ledger_that_a_stranger_planted_is_never_recorded(tmp_path):
    """The owner's node has stored it under an earlier release, and has added its own receipt."""
    async with founded(tmp_path, all_own=False) as founders:
        owner, stranger = founders.alpha, founders.beta
        await set_right(founders.world, stranger.node, Right.VIEW)
        await pass_an_hour(founders.world)
        attested = await made_up(stranger.node, [stranger.node, owner.node])
        assert not await accepts(founders.gamma.node, attested)
        owner.channel.ledgers.take(attested)
        await owner.stop()
        as_released(owner.node.directory / f"channel-{CONTRACT}.db")
        await owner.start()
        await asyncio.sleep(60)
        founders.assert_recorded(None)
        founders.cut_off(founders.gamma)
        row = await owner.apply(name="api")
        await founders.go_on()
        await owner.stop()
        await owner.start()
        founders.assert_recorded(row, "api")
        founders.assert_recorded(None)


async def test_a_standby_write_outlasts_the_machine_that_made_it(tmp_path):
    async with founded(tmp_path) as founders:
        attested = await made_up(founders.second.node, [founders.alpha.node, founders.beta.node])
        await founders.alpha.node.chain.revoke_role("OWNERS", founders.second.node.signer.address)
        await founders.world.settle()
        assert await accepts(founders.gamma.node, attested)


async def test_the_next_owner_of_a_name_needs_no_ledger_of_the_last_one(tmp_path):
    async with founded(tmp_path, all_own=False) as founders:
        founders.cut_off(founders.gamma)
        await founders.alpha.apply()
        await founders.go_on()
        await founders.alpha.delete()
        await founders.alpha.switch.delete_object(NAMESPACE, SPACE, 1)
        await founders.beta.switch.apply_object(NAMESPACE, SPACE, 0, namespace_called("default"))
        await founders.beta.node.chain.set_home_peers(HALF, [founders.beta.node.peer])
        await asyncio.sleep(30)
        assert [machine.channel.ledgers.all() for machine in founders.machines] == [[]] * 4
        founders.cut_off(founders.gamma)
        row = await founders.beta.apply(1)
        await founders.go_on()
        founders.assert_recorded(row)


async def test_a_stored_ledger_of_a_home_node_without_a_right_is_set_aside_and_not_lost(tmp_path):
    async with cluster(tmp_path, count=1) as world:
        owner, home = world.nodes[0], await newcomer_to(world)
        await set_right(world, home, Right.VIEW)
        owner.channel.ledgers.take(await made_up(home, [home]))
        await update_to_this_release(world, owner)
        assert owner.replicas() is None
        await owner.apply(API, envelope("api"))
        await set_right(world, home, Right.WRITE)
        await owner.channel.sync()
        assert owner.replicas() == 1


@pytest.mark.parametrize("homes", [slice(0, 1), slice(1, 2)], ids=["the owner is the home", "the editor is the home"])
async def test_a_former_editors_objects_outlast_an_update_and_reach_a_new_member(tmp_path, homes):
    async with cluster(tmp_path, count=2) as world:
        owner, editor = world.nodes
        await world.set_homes(world.nodes[homes])
        await world.settle()
        await editor.apply(WEB, envelope(replicas=2))
        await world.pause()
        await set_right(world, editor, Right.NONE)
        await update_to_this_release(world, owner)
        assert (owner.replicas(), (await newcomer_to(world)).replicas()) == (2, 2)


async def hide_in_a_ledger(world, node, **fields):
    """Gives ``node`` a ledger that has the workload WEB, although its update shows another object."""
    head = await made_up(node, [node], block=len(world.ledger.blocks) - 1, state=[ROW], **fields)
    node.channel.ledgers.adopt(ledger := Ledger(head.update.namespace, head, 0, {(WORKLOAD, WEB): ROW}))
    return ledger


async def test_a_ledger_brings_no_object_of_another_namespace(tmp_path):
    async with cluster(tmp_path, count=1) as world:
        owner, stranger, mine = world.nodes[0], await newcomer_to(world), object_id("mine", "")
        await stranger.chain.apply_object(NAMESPACE, mine, 0, namespace_called("mine"))
        await stranger.chain.set_home_peers(mine[:16], [stranger.peer])
        await world.settle()
        ledger = await hide_in_a_ledger(world, stranger, object_id=object_id("mine", "web"))
        await owner.channel.sync()
        assert owner.replicas() is None
        owner.channel.ledgers.adopt(ledger)
        await update_to_this_release(world, owner)
        assert owner.replicas() is None


async def test_a_whole_ledger_needs_the_right_to_each_of_its_kinds(tmp_path):
    async with cluster(tmp_path, count=2) as world:
        owner, home = world.nodes
        await world.set_homes([home])
        await hide_in_a_ledger(world, home, kind=KINDS["GitSource"])
        for right, replicas in ((Right.EDIT, None), (Right.WRITE, 1)):
            await set_right(world, home, right)
            await owner.channel.sync()
            assert owner.replicas() == replicas


async def test_a_home_node_begins_no_rival_of_a_ledger_that_it_has_refused(tmp_path):
    async with cluster(tmp_path, count=2, homes=1) as world:
        owner, former = world.nodes
        former.channel.ledgers.take(await made_up(former, [former]))
        await set_right(world, former, Right.NONE)
        await owner.channel.sync()
        for replicas in (1, 2):
            await owner.apply(API, envelope("api", replicas=replicas))
            await world.settle()
        await former.channel.sync()
        assert (former.replicas(WEB), former.replicas(API)) == (1, 2)


async def test_an_owner_that_creates_its_namespace_again_keeps_the_ledger_that_older_nodes_build_on(tmp_path):
    async with founded(tmp_path, all_own=False) as founders:
        head = await made_up(founders.alpha.node, [founders.alpha.node, founders.beta.node])
        assert await accepts(founders.beta.node, head)
        await asyncio.sleep(60)
        await founders.alpha.delete()
        await founders.alpha.switch.delete_object(NAMESPACE, SPACE, 1)
        await founders.alpha.switch.apply_object(NAMESPACE, SPACE, 0, namespace_called("default"))
        await asyncio.sleep(30)
        assert not await accepts(founders.beta.node, head)
        assert founders.beta.channel.ledgers.of(HALF).head.update == head.update
