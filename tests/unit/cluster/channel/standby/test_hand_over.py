"""The writer's task passes on by a transaction, and no acknowledged change is lost by that, by a restore or by an update."""

import asyncio
import sqlite3
from contextlib import closing
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import asdict

from tests.unit.cluster.channel.standby.founders import essence, founded
from tests.unit.cluster.channel.steps import isolate, write_as_released
from tests.unit.cluster.channel.world import CONTRACT, HALF, WEB, WORKLOAD
from veil.cluster.channel.catching_up import HEADS
from veil.cluster.channel.ledger import Ledger
from veil.cluster.channel.signatures import ChannelSignatures
from veil.cluster.channel.spreading import CERTIFIED
from veil.cluster.channel.standby.positions import POSITION
from veil.cluster.mesh.ports import PeerState
from veil.errors import ChainStands, Conflict, MeshUnavailable, VeilError
from veil.model.wire.channel import Attested, HeadsAnswer, HeadsQuestion, Position, WriterUpdate
from veil.model.wire.codec import decode, encode
from veil.model.wire.presence import Presence

pytestmark = pytest.mark.looptime

LAST_RELEASE = encode(Presence(version="0.9.0", dialled="ByPeers"))


@pytest.fixture
async def founders(tmp_path):
    async with founded(tmp_path) as running:
        yield running


async def lose_writer_with_a_change(founders):
    """Returns a change of which only beta has a copy, when blocks come again without alpha's first machine."""
    await founders.alpha.apply()
    founders.cut_off(founders.gamma)
    isolate(founders, founders.second, founders.alpha, founders.beta)
    row = await founders.alpha.apply(1)
    await founders.alpha.stop()
    founders.machines.remove(founders.alpha)
    founders.alpha.standstill = None
    await founders.go_on(for_s=0)
    founders.switch_off(founders.alpha)
    return row


async def test_the_next_writer_takes_over_and_the_former_one_forwards(founders):
    founders.cut_off(founders.gamma)
    await founders.alpha.apply()
    await founders.go_on()
    await founders.world.set_homes([founders.second.node])
    await asyncio.sleep(1)
    founders.cut_off(founders.gamma)
    row = await founders.alpha.apply(1)
    assert founders.beta.channel.ledgers.of(HALF).head.update.writer == founders.second.node.peer
    await founders.go_on()
    founders.assert_recorded(row)


async def test_a_new_home_node_waits_for_the_former_one_whose_changes_a_liar_hides(founders):
    founders.beta.hide_ledgers()
    row = await lose_writer_with_a_change(founders)
    await founders.world.set_homes([founders.second.node])
    with pytest.raises(MeshUnavailable, match="only node-0 can tell") as refusal:
        await founders.second.delete()
    assert "veil node remove" in refusal.value.hint
    founders.world.back(founders.alpha.node)
    founders.machines.append(founders.alpha)
    await founders.alpha.start()
    await asyncio.sleep(60)
    founders.assert_recorded(row)
    founders.assert_recorded(await founders.second.apply(2))


async def test_a_namespace_that_has_lost_its_home_nodes_waits_for_the_former_one(founders):
    founders.beta.hide_ledgers()
    await lose_writer_with_a_change(founders)
    await founders.world.set_homes([])
    with pytest.raises(MeshUnavailable, match="only node-0 can tell"):
        await founders.second.delete()


async def test_a_machine_that_was_dropped_and_named_again_in_its_absence_is_not_current(tmp_path):
    async with founded(tmp_path, two_homes=True) as founders:
        await founders.second.stop()
        await founders.world.set_homes([founders.alpha.node])
        await founders.world.set_homes([founders.alpha.node, founders.second.node])
        founders.switch_off(founders.alpha)
        await founders.second.start()
        with pytest.raises(MeshUnavailable, match="only node-0 can tell"):
            await founders.second.apply()


async def test_a_home_node_that_has_joined_writes_alone_after_a_restart(founders):
    await founders.world.set_homes([founders.alpha.node, founders.second.node])
    await asyncio.sleep(1)
    founders.switch_off(founders.alpha)
    await founders.second.restart()
    assert await founders.second.apply() is not None


async def test_an_heir_records_what_a_removed_writer_has_left_at_another_organisation(founders):
    row = await remove_writer_unheard(founders)
    head = founders.beta.channel.ledgers.of(HALF).head
    with pytest.raises(VeilError):
        await founders.beta.node.mesh.request(founders.gamma.node.peer, CERTIFIED, encode(head))
    assert founders.gamma.channel.ledgers.all() == []
    await founders.world.set_homes([founders.second.node])
    await asyncio.sleep(60)
    founders.assert_recorded(row)
    founders.assert_recorded(await founders.gamma.apply(2))


async def test_a_restored_writer_records_its_changes_from_the_copy_before_it_writes(founders):
    await founders.alpha.apply()
    founders.cut_off(founders.gamma)
    row = await founders.alpha.apply(1)
    await founders.alpha.stop()
    isolate(founders, founders.alpha, founders.beta, founders.second)
    for path in founders.alpha.node.directory.glob("channel-*"):
        path.unlink()
    await founders.alpha.start()
    with pytest.raises(ChainStands, match="has yet to ask node-1 and node-2"):
        await founders.alpha.delete()
    await founders.go_on(for_s=0)
    for machine in (founders.alpha, founders.gamma):
        isolate(founders, machine, founders.beta, founders.second)
    with pytest.raises(MeshUnavailable, match="has yet to ask node-1"):
        await founders.alpha.delete()
    founders.world.network.heal()
    await asyncio.sleep(60)
    founders.assert_recorded(row)


async def lose_disk(machine):
    """Returns the ledger that the machine had."""
    ledger = machine.channel.ledgers.of(HALF)
    await machine.stop()
    for path in machine.node.directory.glob("channel-*"):
        path.unlink()
    return ledger


async def assert_outlasts_copy(founders, row, hidden):
    """Has beta send the ledger that it has hidden, which must not replace ``row``."""
    founders.beta.channel.ledgers.adopt(hidden)
    for machine in (founders.alpha, founders.gamma):
        await founders.beta.node.mesh.request(machine.node.peer, CERTIFIED, encode(hidden.head))
    founders.machines.remove(founders.beta)
    await asyncio.sleep(60)
    founders.assert_recorded(row)
    founders.machines.append(founders.beta)


async def test_a_copy_that_was_hidden_from_a_restored_writer_replaces_no_later_write(founders):
    alpha = founders.alpha
    await alpha.apply()
    founders.beta.hide_ledgers()
    founders.cut_off(founders.gamma)
    isolate(founders, founders.second, alpha)
    await alpha.apply(1)
    hidden = await lose_disk(alpha)
    await founders.go_on(for_s=0)
    await alpha.start()
    await assert_outlasts_copy(founders, await alpha.apply(2), hidden)


async def test_nor_does_it_if_the_writer_was_replaced_before_it_was_restored(founders):
    alpha = founders.alpha
    await alpha.apply()
    founders.cut_off(founders.gamma)
    await alpha.apply(name="api")
    await asyncio.sleep(1)
    founders.beta.hide_ledgers()
    isolate(founders, founders.second, alpha)
    await alpha.apply(1)
    await alpha.apply(5)
    hidden = await lose_disk(alpha)
    await founders.go_on(for_s=0)
    await founders.world.set_homes([founders.second.node])
    founders.world.network.heal()
    await alpha.start()
    await asyncio.sleep(60)
    await assert_outlasts_copy(founders, await founders.second.apply(2), hidden)


async def test_nor_does_it_if_the_liar_has_made_the_writer_supersede_before(tmp_path):
    async with founded(tmp_path, all_own=False) as founders:
        alpha, beta = founders.alpha, founders.beta
        await alpha.apply()
        unchanged = Ledger(HALF).unchanged(10**6, beta.projection.tip().number)
        forged = WriterUpdate(**asdict(unchanged), writer=beta.node.peer, is_open=False)
        signature = await ChannelSignatures(31337, CONTRACT, beta.node.signer).write(forged)
        beta.channel.ledgers.adopt(Ledger(HALF, Attested(update=forged, signature=signature)))
        await asyncio.sleep(120)
        assert alpha.channel.ledgers.of(HALF).is_closed
        beta.channel.ledgers.set_aside(HALF)
        beta.hide_ledgers()
        founders.cut_off(founders.gamma)
        isolate(founders, founders.second, alpha)
        await alpha.apply(1)
        hidden = await lose_disk(alpha)
        founders.world.back(founders.gamma.node)
        await alpha.start()
        await asyncio.sleep(3)
        await founders.go_on(for_s=30)
        await assert_outlasts_copy(founders, await alpha.apply(2), hidden)


async def remove_writer_unheard(founders):
    """Removes alpha's first machine while only beta has its open ledger. Returns its last change."""
    with pytest.MonkeyPatch.context() as patch:
        for machine in (founders.second, founders.gamma):
            patch.setattr(machine.channel.catching_up, "read", AsyncMock())
        row = await lose_writer_with_a_change(founders)
        await founders.alpha.node.chain.remove_node(founders.alpha.node.peer)
        await asyncio.sleep(1)
    return row


@pytest.mark.parametrize("is_unlisted", [False, True])
async def test_writes_wait_for_an_heir_when_the_only_home_node_is_removed(founders, is_unlisted):
    row = await remove_writer_unheard(founders)
    if is_unlisted:
        await founders.world.set_homes([])
    with pytest.raises(MeshUnavailable, match="writer has left"):
        await founders.second.delete()
    await founders.world.set_homes([founders.second.node])
    await asyncio.sleep(60)
    founders.assert_recorded(row)
    await founders.world.set_homes([])
    founders.assert_recorded(await founders.second.apply(2))


async def test_no_partner_can_let_a_write_pass_the_ledger_of_a_removed_writer(founders):
    """It could bring that ledger to an heir later."""
    await remove_writer_unheard(founders)
    await founders.world.set_homes([])
    closed = Position(number=0, update=b"", is_open=False, is_current=False, events=0, stands=False)
    founders.beta.node.mesh._handlers[POSITION] = AsyncMock(return_value=encode(closed))
    with pytest.raises(MeshUnavailable, match="writer has left"):
        await founders.second.apply(2)


async def test_a_restored_former_writer_does_not_close_the_ledger_of_its_removed_successor(tmp_path, monkeypatch):
    async with founded(tmp_path, all_own=True) as founders:
        former, successor = founders.alpha, founders.second
        await former.apply()
        founders.cut_off(founders.gamma)
        await former.apply(name="api")
        await former.stop()
        backup = {path: path.read_bytes() for path in former.node.directory.glob("channel-*")}
        await former.start()
        await founders.go_on()
        await founders.world.set_homes([successor.node])
        await asyncio.sleep(5)
        await former.stop()
        founders.machines.remove(former)

        monkeypatch.setattr(founders.gamma.channel.catching_up, "read", AsyncMock())
        founders.cut_off(founders.gamma)
        await successor.apply(1)
        await successor.stop()
        founders.machines.remove(successor)
        await founders.go_on(for_s=0)
        founders.switch_off(successor)
        await former.node.chain.remove_node(successor.node.peer)
        await asyncio.sleep(1)
        await founders.world.set_homes([])
        founders.beta.hide_ledgers()

        for path in former.node.directory.glob("channel-*"):
            path.unlink()
        for path, content in backup.items():
            path.write_bytes(content)
        former.standstill = None
        await former.start()
        founders.machines.append(former)
        await asyncio.sleep(90)
        with pytest.raises(MeshUnavailable, match="writer has left"):
            await former.apply(2)


async def test_a_home_node_of_another_organisation_goes_on_without_a_ledger_that_it_refuses(founders):
    await remove_writer_unheard(founders)
    await founders.world.set_homes([founders.gamma.node])
    row = await founders.gamma.apply(2)
    await asyncio.sleep(60)
    founders.assert_recorded(row)


async def test_a_ledger_that_a_removed_writer_has_opened_in_vain_holds_up_no_removal(tmp_path):
    async with founded(tmp_path, two_homes=True) as founders:
        founders.cut_off(founders.second)
        with pytest.raises(ChainStands):
            await founders.alpha.apply()
        await founders.alpha.stop()
        founders.machines.remove(founders.alpha)
        founders.ledger.go_on()
        await founders.alpha.node.chain.remove_node(founders.alpha.node.peer)
        await founders.go_on(for_s=60)
        assert founders.beta.channel.ledgers.of(HALF).is_closed
        assert await founders.second.switch.complete_view()


async def test_a_home_node_that_comes_to_belong_to_the_owner_joins_first(founders):
    alpha = founders.alpha.node
    await founders.world.set_homes([alpha, founders.beta.node])
    await asyncio.sleep(1)
    await alpha.chain.revoke_role("OWNERS", founders.beta.node.signer.address)
    await asyncio.sleep(1)
    founders.switch_off(founders.alpha)
    await alpha.chain.grant_role("OWNERS", founders.beta.node.signer.address)
    with pytest.raises(MeshUnavailable, match="only node-0 can tell"):
        await founders.beta.apply()


async def test_a_writer_that_restarts_goes_on_in_the_same_standstill(founders):
    founders.cut_off(founders.gamma)
    await founders.alpha.apply()
    await founders.alpha.restart()
    row = await founders.alpha.apply(1)
    await founders.go_on()
    founders.assert_recorded(row)


@pytest.mark.parametrize("then", ["blocks come", "a further write"])
async def test_unrecorded_changes_of_the_last_release_outlast_the_update(founders, then):
    await founders.alpha.apply()
    founders.cut_off(founders.gamma)
    row = await write_as_released(founders, founders.second, founders.beta)
    for machine in founders.machines:
        await machine.stop()
        with closing(sqlite3.connect(machine.node.directory / f"channel-{CONTRACT}.db")) as database:
            database.executescript("DROP TABLE unchecked; DROP TABLE joined; DROP TABLE beginning; PRAGMA user_version = 1")
        await machine.start()
    further = await founders.alpha.apply(name="api") if then == "a further write" else None
    await founders.go_on()
    founders.assert_recorded(row)
    founders.assert_recorded(further, "api")


async def test_a_writer_builds_on_a_ledger_of_the_last_release_that_it_has_missed(founders):
    first = await founders.alpha.apply()
    founders.cut_off(founders.gamma)
    row = await write_as_released(founders, founders.beta)
    with pytest.raises(Conflict):
        await founders.alpha.switch.delete_object(WORKLOAD, WEB, first.generation)
    assert essence(founders.alpha.row()) == essence(row)


async def test_transactions_go_on_beside_a_home_node_of_the_last_release(founders):
    alpha = founders.alpha.node
    del alpha.mesh._handlers[POSITION]
    founders.beta.node.mesh.see(alpha.peer, PeerState.ALIVE, metadata=LAST_RELEASE)
    assert await founders.beta.apply() is not None


async def test_a_node_of_the_last_release_hears_only_of_a_ledger_that_the_chain_lacks(founders):
    async def heads():
        alpha.mesh.see(gamma.peer, PeerState.ALIVE, metadata=LAST_RELEASE)
        return decode(await gamma.mesh.request(alpha.peer, HEADS, encode(HeadsQuestion())), HeadsAnswer).heads

    alpha, gamma = founders.alpha.node, founders.gamma.node
    founders.cut_off(founders.beta)
    await founders.alpha.apply()
    assert len(await heads()) == 1
    await founders.go_on()
    assert await heads() == ()
