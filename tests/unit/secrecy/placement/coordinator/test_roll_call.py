"""A coordinator that begins to act asks everybody what they hold, and need not listen for a lease."""

import pytest

from tests.unit.secrecy.placement.simulator.table import Table
from veil.model.wire.placement.holdings import ShardEnd
from veil.secrecy.placement.coordinator.shards import Shards
from veil.secrecy.placement.effects import AskHoldings


@pytest.fixture
def table():
    return Table()


class Asking:
    """A coordinator in whose shard another has just appended."""

    def __init__(self, table):
        self.table, self.local = table, table.local(table.coordinator)
        self.shards = Shards(self.local)
        self.shards.view_changed()
        self.others = [peer for peer in table.peers if peer != self.local.peer]
        self.another_appends(1)

    def another_appends(self, sequence):
        sender = f"operator-{self.table.ranks[1]}"
        self.table.view.append(self.table.shard, sequence, bytes([sequence]) * 32, sender=sender, block=250 + sequence)
        self.shards.view_changed()
        self.shards.tick()

    def asked(self):
        effects = self.shards.call_roll(self.shards.listening)
        assert all(isinstance(effect, AskHoldings) for effect in effects)
        return {effect.peer: effect.question.shards for effect in effects}

    def knows(self):
        return self.shards.may_place(self.table.shard, 0)

    def pass_s(self, seconds):
        self.table.clock.time_s += seconds
        self.shards.tick()


def test_once_everybody_has_answered_the_coordinator_knows(table):
    asking = Asking(table)
    end = ShardEnd(shard=table.shard, sequence=1)
    assert {peer: end in ends for peer, ends in asking.asked().items()} == dict.fromkeys(table.peers, True)
    assert asking.asked() == {}, "asked again at once"
    for peer in (asking.local.peer, *asking.others[1:]):
        asking.shards.note_roll_answer(peer, [end])
    assert not asking.knows()
    asking.pass_s(asking.local.settings.bound_retry_s)
    again = asking.asked()
    assert [peer for peer, ends in again.items() if end in ends] == asking.others[:1]
    asking.shards.note_roll_answer(asking.others[0], [end])
    assert asking.knows()


def test_a_coordinator_asks_itself_too(table):
    """It may hold replicas that it has renewed only with the coordinators before it."""
    asking = Asking(table)
    end = ShardEnd(shard=table.shard, sequence=1)
    assert asking.local.peer in asking.asked()
    for peer in asking.others:
        asking.shards.note_roll_answer(peer, [end])
    assert not asking.knows()
    asking.shards.note_roll_answer(asking.local.peer, [end])
    assert asking.knows()


def test_an_answer_from_before_an_append_does_not_count(table):
    asking = Asking(table)
    asking.another_appends(2)
    for peer in table.peers:
        asking.shards.note_roll_answer(peer, [ShardEnd(shard=table.shard, sequence=1)])
    assert not asking.knows()


def test_who_is_silent_is_listened_to_for_a_lease_and_who_was_gone_for_one_is_not_waited_for(table):
    asking, lease_s = Asking(table), table.local(0).settings.lease_s
    asking.local.liveness.dead.add(asking.others[0])
    asking.pass_s(1)
    asking.pass_s(lease_s - 2)
    assert not asking.knows()
    asking.pass_s(2)
    assert asking.knows()
    asking.another_appends(2)
    assert not asking.knows()
    for peer in (asking.local.peer, *asking.others[1:]):
        asking.shards.note_roll_answer(peer, [ShardEnd(shard=table.shard, sequence=2)])
    assert asking.knows()


def test_nobody_counts_as_gone_to_a_node_that_was_cut_off(table):
    asking = Asking(table)
    asking.local.liveness.dead |= set(asking.others)
    asking.local.cut_off = lambda: True
    asking.pass_s(asking.local.settings.lease_s * 2)
    asking.local.cut_off = lambda: False
    asking.pass_s(asking.local.settings.lease_s / 2)
    asking.shards.note_roll_answer(asking.local.peer, [ShardEnd(shard=table.shard, sequence=1)])
    assert not asking.knows()
