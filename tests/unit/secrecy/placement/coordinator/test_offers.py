"""How replicas are handed out down an order, and which members are asked for partials."""

import random

import pytest

from veil.model.wire.placement.rounds import Partial
from veil.secrecy.placement.coordinator.offers import Offers
from veil.secrecy.placement.coordinator.quorum import MemberAnswer, Quorum
from veil.secrecy.placement.rules.decision import shown_max
from veil.secrecy.placement.rules.policies import APART, FILL, SPREAD
from veil.secrecy.placement.settings import OFFERS_MAX

NODES = ["a", "b", "c", "d", "e", "f"]


def given(member, quorum, evaluation=b"e" * 32):
    partial = Partial(
        round=bytes(16), member=member, members=quorum, evaluation=evaluation, transcript=bytes(32), partial=b"part"
    )
    return MemberAnswer(partial, None, b"result")


# offers


def test_filling_gives_all_to_the_first_and_moves_what_it_refuses_on():
    offers = Offers(NODES[:3], [0, 1, 2], FILL)
    assert offers.next() == [("a", (0, 1, 2))]
    assert offers.next() == []
    offers.note_answer("a", (0,))
    assert offers.next() == [("b", (1, 2))]
    offers.note_answer("b", (1, 2))
    assert offers.is_over
    assert offers.unplaced == []
    assert offers.refused == {"a"}


def test_spreading_gives_one_to_each_and_begins_again():
    offers = Offers(NODES[:3], range(5), SPREAD)
    assert offers.next() == [("a", (0, 3)), ("b", (1, 4)), ("c", (2,))]
    offers.note_answer("a", (0, 3))
    offers.note_answer("b", ())
    assert offers.next() == [("a", (1, 4))]
    offers.note_answer("c", (2,))
    assert offers.next() == []
    offers.note_answer("a", (1,))
    assert offers.next() == [("c", (4,))]


def test_a_refused_replica_goes_to_the_node_with_the_fewest():
    offers = Offers(NODES[:3], range(4), SPREAD)
    assert offers.next() == [("a", (0, 3)), ("b", (1,)), ("c", (2,))]
    offers.note_answer("a", (0, 3))
    offers.note_answer("b", (1,))
    offers.note_answer("c", ())
    assert offers.next() == [("b", (2,))]


def test_replicas_that_are_to_be_apart_never_share_a_node():
    offers = Offers(NODES[:2], range(3), APART)
    assert offers.next() == [("a", (0,)), ("b", (1,))]
    offers.note_answer("a", (0,))
    offers.note_answer("b", (1,))
    assert offers.next() == []
    assert offers.is_over
    assert offers.unplaced == [2]


def test_no_more_nodes_see_the_resources_than_replicas_and_refusals_need():
    assert shown_max(1) == OFFERS_MAX
    offers, asked = Offers(NODES, [0], FILL), []
    while not offers.is_over:
        ((peer, _),) = offers.next()
        asked.append(peer)
        offers.note_answer(peer, ())
    assert asked == NODES[:OFFERS_MAX]
    assert offers.unplaced == [0]


def test_a_withdrawn_replica_is_not_offered_any_more():
    offers = Offers(NODES, [0, 1], FILL)
    offers.withdraw(1)
    assert offers.next() == [("a", (0,))]


@pytest.mark.parametrize("manner", [FILL, SPREAD, APART])
def test_whatever_nodes_answer_no_replica_is_with_two_of_them(manner):
    for seed in range(300):
        dice = random.Random(seed)
        nodes = NODES[: dice.randint(1, 6)]
        offers, held, under_way, steps = Offers(nodes, range(dice.randint(1, 8)), manner), {}, [], 0
        while not offers.is_over:
            steps += 1
            assert steps < 100, seed
            under_way += offers.next()
            peer, replicas = under_way.pop(dice.randrange(len(under_way)))
            accepted = tuple(replica for replica in replicas if dice.random() < 0.7)
            for replica in accepted:
                assert held.setdefault(replica, peer) == peer, seed
            assert not any(set(replicas) & set(other) for _, other in under_way), seed
            offers.note_answer(peer, accepted)
        assert sorted([*held, *offers.unplaced]) == sorted({*held, *offers.unplaced}), seed
        if manner is APART:
            assert len(set(held.values())) == len(held), seed


# quorum


def test_one_more_than_the_threshold_is_asked_where_there_is_one():
    quorum = Quorum(2, [3, 1, 2])
    assert quorum.begin()
    assert quorum.asked == (1, 2, 3)
    alone = Quorum(2, [3, 1])
    assert alone.begin()
    assert alone.asked == (1, 3)
    assert not Quorum(2, [3]).begin()


def test_the_quorum_is_enlarged_once_by_one():
    quorum = Quorum(2, [1, 2, 3, 4, 5])
    quorum.begin()
    quorum.add_answer(given(1, quorum.asked))
    assert quorum.enlarge()
    assert quorum.asked == (1, 2, 3, 4)
    assert quorum.missing == {1, 2, 3, 4}
    assert not quorum.enlarge()


def test_what_was_given_for_another_quorum_or_not_asked_does_not_count():
    quorum = Quorum(2, [1, 2, 3])
    quorum.begin()
    assert not quorum.add_answer(given(1, (1, 2)))
    assert not quorum.add_answer(given(4, quorum.asked))
    assert not quorum.withhold(4)
    assert quorum.missing == {1, 2, 3}


def test_members_that_evaluate_alike_are_counted_together():
    quorum = Quorum(2, [1, 2, 3])
    quorum.begin()
    for member in (1, 3):
        quorum.add_answer(given(member, quorum.asked))
    quorum.add_answer(given(2, quorum.asked, evaluation=b"f" * 32))
    assert list(quorum.agreeing) == [1, 3]
    assert quorum.differing == {2}
    assert quorum.can_decrypt
    assert not quorum.is_unanimous
