"""What a namespace's owner signs into its ledger stops no other member, and binds no later owner."""

import asyncio
import sqlite3
from contextlib import closing
from functools import partial
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import asdict, replace

from tests.unit.cluster.channel.standby.founders import founded
from tests.unit.cluster.channel.steps import ROW, accepts, isolate, update_to_this_release, write_as_released
from tests.unit.cluster.channel.world import API, CONTRACT, HALF, NAMESPACE, SPACE, WEB, WORKLOAD, cluster, envelope
from veil.cluster.chain.ports import NamespaceOwnerChanged
from veil.cluster.channel.drafting import ObjectChange, draft
from veil.cluster.channel.generations import FILLED_MAX
from veil.cluster.channel.home import Reasons
from veil.cluster.channel.ledger import TERM_SHIFT, Ledger, state_of
from veil.cluster.channel.signatures import ChannelSignatures
from veil.errors import ChainStands, ChainUnavailable, LimitExceeded, WireInvalid
from veil.model.wire.channel import EVERY_BLOCK, Attested, Update, WriterUpdate

pytestmark = pytest.mark.looptime

LAST_NUMBER = 2**63 - 1


async def ledger_by(node, *rows, number=1, floor=0, is_open=None):
    """Returns a ledger that ``node`` has signed alone: as its writer on standby if ``is_open`` is given, else as a home node."""
    signatures = ChannelSignatures(31337, CONTRACT, node.signer)
    block = node.projection.tip().number
    update = Update(namespace=HALF, number=number, before=b"", block=block, rows=rows, dropped=(), state=state_of(floor, rows))
    if is_open is not None:
        update = WriterUpdate(**asdict(update), writer=node.peer, is_open=is_open)
    head = Attested(update=update, signature=await signatures.write(update), receipts=(await signatures.receive(update),))
    return Ledger(HALF, head, floor, {(row.kind, row.object_id): row for row in rows})


@pytest.fixture
async def founders(tmp_path):
    async with founded(tmp_path, all_own=False) as running:
        yield running


@pytest.fixture
async def world(tmp_path):
    async with cluster(tmp_path, count=2, homes=1) as running:
        yield running


@pytest.mark.parametrize(("generation", "is_taken"), [(FILLED_MAX, True), (FILLED_MAX + 1, False)])
async def test_a_member_refuses_an_object_that_is_too_far_ahead(founders, generation, is_taken):
    ledger = await ledger_by(founders.alpha.node, replace(ROW, generation=generation), is_open=True)
    assert await accepts(founders.beta.node, ledger.head) is is_taken


async def test_a_writer_refuses_the_change_that_members_would_refuse(founders, monkeypatch):
    monkeypatch.setattr("veil.cluster.channel.generations.FILLED_MAX", 4)
    founders.cut_off(founders.gamma)
    await founders.alpha.apply(1)
    row = await founders.alpha.apply(2)
    with pytest.raises(ChainStands, match="FILLED_MAX"):
        await founders.alpha.apply(3)
    await founders.go_on()
    founders.assert_recorded(row)


async def test_nor_does_such_an_object_pass_in_a_channel_that_is_always_on(world):
    owner, other = world.nodes
    ledger = await ledger_by(owner, replace(ROW, generation=FILLED_MAX + 2))
    owner.channel.ledgers.adopt(ledger)
    await other.channel.sync()
    assert other.replicas() is None


async def test_a_home_node_gives_no_receipt_for_it(world):
    owner, editor = world.nodes
    change = ObjectChange(WORKLOAD, WEB, 0, envelope(), used=FILLED_MAX)
    update = draft(Ledger(HALF), [change], editor.projection, generation=1, block=editor.projection.tip().number).update
    signature = await ChannelSignatures(31337, CONTRACT, editor.signer).write(update)
    answer = await owner.channel.home.judge(editor.peer, Attested(update=update, signature=signature))
    assert (answer.receipt, answer.reason) == (b"", Reasons.FORBIDDEN)


async def test_a_write_above_too_high_a_floor_goes_to_the_chain(world):
    owner, editor = world.nodes
    owner.channel.ledgers.adopt(await ledger_by(owner, floor=2**40))
    await editor.channel.sync()
    assert await editor.apply(WEB, envelope()) == (await editor.chain.object_state(WORKLOAD, WEB)).generation


async def test_a_stored_object_that_is_too_far_ahead_is_never_filled_and_holds_up_no_other(world):
    owner, _ = world.nodes
    row = replace(ROW, generation=2 * FILLED_MAX)
    owner.channel.ledgers.adopt(await ledger_by(owner, row, replace(ROW, object_id=API, envelope=envelope("api"))))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(owner.chain, "apply_in_order", AsyncMock())
        for filling in (row, replace(row, envelope=b"", template_block=EVERY_BLOCK)):
            with pytest.raises(LimitExceeded, match="FILLED_MAX"):
                await owner.channel.settling.record(filling)
        with pytest.raises(LimitExceeded, match="FILLED_MAX"):
            await owner.apply(WEB, envelope(replicas=2))
    assert await owner.channel.settle() == 1


async def test_a_home_node_of_another_organisation_records_nothing_for_the_owner(tmp_path):
    async with founded(tmp_path, all_own=False) as founders:
        liar, victim = founders.alpha, founders.beta
        await founders.world.set_homes([victim.node, liar.node])
        await asyncio.sleep(1)
        assert await accepts(victim.node, (await ledger_by(liar.node, ROW, is_open=False)).head)
        for owners in (liar, founders.second):
            owners.channel.recording.sync = AsyncMock()
        await asyncio.sleep(60)
        with pytest.raises(ChainUnavailable, match="still lacks"):
            await victim.apply(1)
        assert not (await victim.chain.object_state(WORKLOAD, WEB)).generation


async def test_nor_does_it_record_a_deletion_in_a_channel_that_is_always_on(world):
    owner, victim = world.nodes
    await world.set_homes([victim, owner])
    await world.settle()
    victim.channel.ledgers.adopt(await ledger_by(owner, replace(ROW, envelope=b"", template_block=EVERY_BLOCK)))
    await victim.channel.recording.sync()
    assert not (await victim.chain.object_state(WORKLOAD, WEB)).generation


async def test_it_still_records_what_the_organisations_have_certified_under_the_last_release(tmp_path):
    async with founded(tmp_path, all_own=False) as founders:
        await founders.alpha.apply()
        await founders.world.set_homes([founders.beta.node, founders.alpha.node])
        await asyncio.sleep(1)
        for owners in (founders.alpha, founders.second):
            owners.channel.recording.sync = AsyncMock()
        row = await write_as_released(founders, founders.beta)
        await asyncio.sleep(60)
        founders.assert_recorded(row)


async def hand_over_to(founders, machine):
    changed = partial(NamespaceOwnerChanged, object_id=SPACE, owner=machine.node.signer.address, role=bytes(32))
    founders.ledger.write(lambda state: [state.emit(lambda rv: changed(rv=rv))])
    founders.ledger.acl = False  # the event has not changed the double's own record of the owner
    await machine.node.chain.set_home_peers(HALF, [machine.node.peer])
    await asyncio.sleep(60)


@pytest.mark.parametrize("is_open", [True, False])
async def test_the_last_number_keeps_no_later_writer_from_starting(tmp_path, is_open):
    async with founded(tmp_path, all_own=False) as founders:
        ledger = await ledger_by(founders.alpha.node, number=LAST_NUMBER, is_open=is_open)
        founders.alpha.channel.ledgers.adopt(ledger)
        await asyncio.sleep(60)
        await hand_over_to(founders, founders.beta)
        await founders.beta.restart()
        assert founders.beta.channel.ledgers.of(HALF).number >> TERM_SHIFT <= len(founders.ledger.blocks)


@pytest.mark.parametrize("blocks_ahead", [1, 2, 2**38])
async def test_a_former_owners_ledger_does_not_outlast_the_hand_over_at_a_third_member(tmp_path, blocks_ahead):
    async with founded(tmp_path, all_own=False) as founders:
        series = founders.gamma.projection.tip().number + blocks_ahead
        ledger = await ledger_by(founders.alpha.node, ROW, number=(series << TERM_SHIFT) + 1, is_open=True)
        assert await accepts(founders.gamma.node, ledger.head) is (blocks_ahead == 1)
        await hand_over_to(founders, founders.beta)
        assert founders.gamma.row() is None
        founders.cut_off(founders.alpha)
        row = await founders.beta.apply(1)
        await founders.go_on()
        founders.assert_recorded(row)


async def test_a_channel_that_is_always_on_refuses_such_a_number_and_sets_a_stored_one_aside(world):
    owner, other = world.nodes
    ledger = await ledger_by(owner, ROW, number=LAST_NUMBER)
    owner.channel.ledgers.adopt(ledger)
    await other.channel.sync()
    assert other.replicas() is None
    other.channel.ledgers.adopt(ledger)
    await update_to_this_release(world, other)
    assert other.replicas() is None


async def test_there_the_series_may_be_a_generation_of_the_namespace_that_is_above_the_newest_block(world):
    owner, other = world.nodes
    space = owner.projection.object(NAMESPACE, SPACE).envelope
    state = await owner.chain.object_state(NAMESPACE, SPACE)
    generation = await owner.chain.apply_in_order(NAMESPACE, SPACE, state, [space] * 64, finalizers=0)
    await world.settle()
    assert generation > len(world.ledger.blocks)
    await owner.apply(WEB, envelope())
    await world.pause()
    assert other.replicas() == 1


async def test_a_node_stores_no_update_that_it_could_not_read_again(world):
    owner, _ = world.nodes
    await owner.apply(WEB, envelope())
    ledger = owner.channel.ledgers.of(HALF)
    head = replace(ledger.head, update=replace(ledger.head.update, number=LAST_NUMBER + 1))
    with pytest.raises(WireInvalid):
        owner.channel.ledgers.adopt(Ledger(HALF, head))
    assert owner.channel.ledgers.of(HALF) == ledger


@pytest.mark.parametrize("damage", ["ledgers SET head", "objects SET object"])
async def test_a_writer_that_cannot_read_its_ledger_starts_and_asks_for_the_copy_before_it_writes(tmp_path, damage):
    async with founded(tmp_path) as founders:
        alpha = founders.alpha
        founders.cut_off(founders.gamma)
        row = await alpha.apply(1)
        await alpha.stop()
        with closing(sqlite3.connect(alpha.node.directory / f"channel-{CONTRACT}.db")) as database:
            database.executescript(f"UPDATE {damage}=x'00'")
        isolate(founders, alpha, founders.beta, founders.second)
        await alpha.start()
        with pytest.raises(ChainStands, match="has yet to ask"):
            await alpha.apply(2)
        await founders.go_on(for_s=60)
        founders.assert_recorded(row)


async def test_a_lost_ledger_stays_lost_across_a_restart_once_a_readable_one_has_replaced_it(founders):
    alpha = founders.alpha
    founders.cut_off(founders.gamma)
    await alpha.apply(1)
    older = alpha.channel.ledgers.of(HALF)
    await alpha.apply(2)
    await alpha.stop()
    with closing(sqlite3.connect(alpha.node.directory / f"channel-{CONTRACT}.db")) as database:
        database.executescript("UPDATE ledgers SET head=x'00'")
    isolate(founders, alpha, founders.beta, founders.second)
    await alpha.start()
    alpha.channel.ledgers.adopt(older)
    await alpha.restart()
    with pytest.raises(ChainStands, match="has yet to ask"):
        await alpha.apply(3)


async def test_a_stranger_records_nothing_of_a_writer_when_the_channel_is_turned_off(tmp_path):
    async with founded(tmp_path, all_own=False) as founders:
        stranger = founders.beta
        await founders.world.set_homes([stranger.node, founders.alpha.node])
        await asyncio.sleep(1)
        for member in (founders.alpha, founders.second):
            member.channel.recording.sync = AsyncMock()
        ledger = await ledger_by(founders.alpha.node, replace(ROW, generation=FILLED_MAX), is_open=False)
        assert await accepts(stranger.node, ledger.head)
        stranger.chain.apply_in_order = AsyncMock(side_effect=ChainUnavailable("it would pay"))
        assert await stranger.channel.settle() == 0
        stranger.chain.apply_in_order.assert_not_called()
