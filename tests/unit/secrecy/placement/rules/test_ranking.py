"""Whose turn it is: ranks by term, the log that they follow, and who acts when somebody is silent."""

import random
from unittest.mock import Mock

from tests.unit.secrecy.placement.simulator.doubles import StaticView, node_row
from veil.base.types import SHARDS
from veil.secrecy.placement.coordinator.shards import Shards
from veil.secrecy.placement.log.tails import ROWS_KEPT, LogTail
from veil.secrecy.placement.rules.ranking import Ranking, order, shard_of


def test_everybody_ranks_alike_and_each_shard_differently(table):
    members = tuple(table.peers)
    firsts = {order(shard, 3, members, b"seed")[0] for shard in range(SHARDS)}
    assert order(5, 3, members, b"seed") == order(5, 3, members[::-1], b"seed")
    assert len(firsts) > 1


def test_losing_a_member_moves_only_its_own_shards(table):
    members = tuple(table.peers)
    for shard in range(SHARDS):
        before = order(shard, 1, members, b"")
        after = order(shard, 1, members[:3], b"")
        assert [peer for peer in before if peer != members[3]] == list(after)


def test_a_cluster_younger_than_a_term_ranks_who_is_active(table):
    view = StaticView(table.peers, block=3)
    view.members = ()
    view.node_rows[2] = node_row(2, table.peers[2], proven=False)
    ranking = Ranking(view, b"c" * 32)
    assert set(ranking.ranks(0, 0)) == {table.peers[0], table.peers[1], table.peers[3]}
    assert ranking.counts(view.append(0, 1, bytes(32), sender="operator-3"))
    assert not ranking.counts(view.append(0, 2, bytes(32), sender="operator-9"))


def test_shards_are_spread(table):
    dice = random.Random(2)
    assert {shard_of(dice.randbytes(32)) for _ in range(400)} == set(range(SHARDS))


def test_a_tail_follows_appends_and_reorgs(table):
    tail = LogTail(table.view, 1)
    assert list(tail.advance()) == []
    table.view.append(1, 1, b"a" * 32, block=250)
    table.view.append(1, 2, b"b" * 32, block=252)
    assert {row.sequence for row in tail.advance()} == {1, 2}
    assert tail.advance() == []
    del table.view.logs[1][2]
    assert tail.advance() == []
    assert tail.sequence == 1
    table.view.append(1, 2, b"c" * 32, block=253)
    assert [row.root for row in tail.advance()] == [b"c" * 32]
    assert [row.sequence for row in tail.since(253)] == [2]
    assert [row.sequence for row in tail.after(1)] == [2]


def test_a_tail_keeps_few_rows_and_still_gives_all_and_survives_a_deeper_reorg(table):
    tail = LogTail(table.view, 1)
    sequences = list(range(1, 3 * ROWS_KEPT))
    for sequence in sequences:
        table.view.append(1, sequence, b"a" * 32, block=sequence)
        tail.advance()
    assert len(tail._rows) == ROWS_KEPT
    assert [row.sequence for row in tail.after(2)] == sequences[2:]
    assert [row.sequence for row in tail.since(3)] == sequences[:1:-1]
    for sequence in sequences[1:]:
        del table.view.logs[1][sequence]
    table.view.append(1, 2, b"b" * 32, block=99)
    assert ({row.root for row in tail.advance()}, tail.sequence) == ({b"a" * 32, b"b" * 32}, 2)


def test_a_start_reads_only_the_end_of_a_long_log(table, monkeypatch):
    for sequence in range(1, 1001):
        table.view.append(1, sequence, b"a" * 32, block=sequence)
    read = Mock(wraps=table.view.log_at)
    monkeypatch.setattr(table.view, "log_at", read)
    tail = LogTail(table.view, 1)
    rows = iter(tail.advance())
    assert (tail.sequence, next(rows).sequence, read.call_count) == (1000, 1000, 0)
    assert len(list(rows)) == 999


def shards_of(table, number):
    local = table.local(number)
    shards = Shards(local)
    shards.view_changed()
    shards.tick()
    return local, shards


def test_the_first_rank_acts_and_the_second_after_a_timeout(table):
    _, first = shards_of(table, table.ranks[0])
    local, second = shards_of(table, table.ranks[1])
    assert first.is_acting(table.shard)
    assert not second.is_acting(table.shard)
    local.liveness.dead.add(table.peers[table.ranks[0]])
    for _ in range(2):
        assert not second.is_acting(table.shard)
        table.clock.time_s += local.settings.stand_in_s
        second.tick()
    assert second.is_acting(table.shard)
    local.liveness.dead.clear()
    table.clock.time_s += local.settings.stand_in_s
    second.tick()
    assert not second.is_acting(table.shard)


def test_a_new_coordinator_listens_only_for_what_it_cannot_know(table):
    local, shards = shards_of(table, table.coordinator)
    assert shards.may_place(table.shard, 250)
    table.view.append(table.shard, 1, b"x" * 32, sender=f"operator-{table.ranks[1]}", block=251)
    assert shards.view_changed() == [table.shard]
    assert not shards.may_place(table.shard, 250)
    assert shards.may_place(table.shard, 252)
    table.clock.time_s += local.settings.lease_s
    assert shards.may_place(table.shard, 250)
    shards.own[table.shard, 2] = b"y" * 32
    table.view.append(table.shard, 2, b"y" * 32, sender=f"operator-{table.coordinator}", block=252)
    assert shards.view_changed() == []
