"""One organisation lies, in each role that it can have in a round, and gains nothing beyond the table in privacy.md.

A lying administrator is in ``tests/unit/node/epochs/test_lying_administrator.py``, and a namespace's next owner in
``tests/unit/node/peers/test_copied_parts.py``: neither acts in rounds. ``tests/unit/node/lying`` has all other peer protocols.
"""

from collections import OrderedDict

import pytest

from tests.unit.secrecy.placement.lying import lies
from tests.unit.secrecy.placement.lying.gains import LyingWorld
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import FIRST_SEED, HISTORIES, seeds
from veil.model.wire.compatibility import ENDORSEMENTS, FIRST_HAND

pytestmark = pytest.mark.simulation

MEMBER, OUTSIDER = 1, 4
"""The liar's node: one that is in the committee, and one that is not."""

ROLES = {
    "coordinator": (OUTSIDER, 0),
    "coordinator in the committee": (MEMBER, 0),
    "stand-in": (OUTSIDER, 2),
    "stand-in in the committee": (MEMBER, 1),
    "candidate": (OUTSIDER, 4),
}
"""The liar's node, and its rank in the workload's shard."""

AGAINST_HOLDERS = (lies.places_what_runs, lies.retires_what_runs, lies.calls_it_superseded, lies.forges_a_later_leaf)
ABOUT_PLACES = (lies.takes_over_what_runs, lies.takes_over_with_another_s_place, lies.takes_over_with_a_place_outside_the_log)
CASES = [
    *((role, lie) for role in ROLES for lie in AGAINST_HOLDERS),
    *((role, lie) for role in ("coordinator", "coordinator in the committee") for lie in ABOUT_PLACES),
    *((role, lies.takes_over_with_its_own_leaf) for role in ("stand-in", "stand-in in the committee", "candidate")),
    *((role, lies.claims_what_waits) for role in ROLES),
    ("coordinator", lies.starves_the_holder),
    ("coordinator in the committee", lies.starves_the_holder),
    ("coordinator in the committee", lies.forges_its_mark),
    ("coordinator", lies.asks_one_stranger),
    ("coordinator in the committee", lies.asks_one_stranger),
    ("coordinator", lies.offers_all_to_each),
    ("coordinator", lies.offers_one_by_one),
]


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def after(seed, role, lie, spoil=lambda node: None, least=ENDORSEMENTS.since):
    """``spoil`` takes one defence from every honest node."""
    liar, rank = ROLES[role]
    world = LyingWorld(seed, liar, least)
    for node in world.nodes:
        spoil(node)
    lie(world, rank)
    world.pass_s(world.settings.lease_s)
    return world


def gains(*case, **more):
    return after(*case, **more).gains()


def named(value):
    return getattr(value, "__name__", None)


@pytest.mark.long(in_ci=True)
def test_three_liars_of_this_seed_gain_nothing():
    some = [("stand-in in the committee", lies.places_what_runs), CASES[-5], CASES[-2]]
    assert [gains(FIRST_SEED, *case) for case in some] == [[]] * 3


@pytest.mark.long
@pytest.mark.parametrize(("role", "lie"), CASES, ids=named)
def test_a_liar_gains_nothing(role, lie):
    for seed in seeds(HISTORIES // 12):
        assert gains(seed, role, lie) == [], f"seed {seed}"


@pytest.mark.long
@pytest.mark.parametrize("lie", AGAINST_HOLDERS, ids=named)
def test_a_holder_is_safe_while_nodes_may_be_older(lie):
    assert gains(FIRST_SEED, "stand-in in the committee", lie, least=FIRST_HAND.since) == []


@pytest.mark.long
@pytest.mark.parametrize(("least", "is_placed"), [(ENDORSEMENTS.since, True), (FIRST_HAND.since, False)])
def test_a_made_up_claim_keeps_no_replica_waiting_once_claims_need_proof(least, is_placed):
    world = after(FIRST_SEED, "stand-in", lies.claims_what_waits, least=least)
    world.nodes[3].capacity.closed = False
    world.pass_s(3 * world.settings.lease_s)
    assert bool(world.runs[3]) is is_placed
    assert world.gains() == ([] if is_placed else ["SECRETS: a place that it has not won"])


@pytest.mark.long
def test_a_coordinator_that_makes_up_a_place_gets_no_more_than_by_overstating_its_room():
    """Members cannot tell whether a decision made a leaf. Only ``organisations`` keeps a waiting replica from such a node."""
    by_place, by_room = (
        {piece for _, piece in after(FIRST_SEED, "coordinator", lie).whole_keys()}
        for lie in (lies.takes_over_with_its_own_leaf, lies.overstates_its_room)
    )
    assert "resources" in by_place
    assert by_room == {"resources", "template"}


def knows_no_holders(node):
    node.core.holders._held_replicas = lambda *arguments: ()


def obeys(node):
    node.core.leases.counts = lambda renew, endorsements: True
    node.core.holdings._is_guarded = lambda binding: False
    node.core.holdings._is_to_stop = lambda binding, peer, reason: True


def believes_the_mesh(node):
    node.core.local.probes_confirm = lambda peer: True


def believes_any_place(node):
    node.core.keys._verified = EveryKey()


class EveryKey(OrderedDict):
    def __contains__(self, key):
        return True


def accepts_all_that_fits(node):
    node.core.candidate._share_max = lambda opened: len(opened.replicas)


@pytest.mark.long
@pytest.mark.parametrize(
    ("spoil", "role", "lie", "gain"),
    [
        (knows_no_holders, "coordinator", lies.places_what_runs, "SECRETS: the key of a replica that ran elsewhere"),
        (knows_no_holders, "coordinator", lies.takes_over_what_runs, "SEALED: the key of a replica that ran elsewhere"),
        (believes_any_place, "coordinator", lies.takes_over_with_another_s_place, "SEALED: a key without a mark"),
        (believes_any_place, "coordinator", lies.takes_over_with_a_place_outside_the_log, "SEALED: a key without a mark"),
        (believes_any_place, "stand-in", lies.takes_over_with_its_own_leaf, "SEALED: a key without a mark"),
        (obeys, "stand-in", lies.retires_what_runs, "it stopped or doubled a replica"),
        (obeys, "stand-in", lies.forges_a_later_leaf, "it stopped or doubled a replica"),
        (obeys, "coordinator", lies.starves_the_holder, "it stopped or doubled a replica"),
        (believes_the_mesh, "coordinator in the committee", lies.forges_its_mark, "SEALED: a key without a mark"),
        (believes_the_mesh, "coordinator", lies.asks_one_stranger, "NODE: a decision without nodes that answer"),
        (accepts_all_that_fits, "coordinator", lies.offers_all_to_each, "NODE: how many replicas fit"),
        (accepts_all_that_fits, "coordinator", lies.offers_one_by_one, "NODE: how many replicas fit"),
    ],
    ids=named,
)
def test_the_ledger_shows_each_defence_that_is_missing(spoil, role, lie, gain):
    assert any(gain in gains(seed, role, lie, spoil) for seed in range(4))


# one of three founders stops the chain on purpose

OF_A_FOUNDER = [
    *((rank, lie) for rank in range(3) for lie in (*AGAINST_HOLDERS, lies.claims_what_waits)),
    *((0, lie) for lie in (*ABOUT_PLACES, lies.takes_over_with_its_own_leaf, lies.starves_the_holder, lies.forges_its_mark)),
    (0, lies.offers_all_to_each),
    (0, lies.offers_one_by_one),
]


def gains_by_a_standstill(seed, rank, lie, spoil=lambda node: None):
    """The liar's transactions of that time are in the first block after it."""
    world = LyingWorld(seed, MEMBER, nodes=3, standby=True)
    for node in world.nodes:
        spoil(node)
    world.stand(noticed_s=0)
    lie(world, rank)
    world.pass_s(world.settings.lease_s)
    world.stand(False)
    world.pass_s(2 * world.settings.lease_s)
    return world.gains()


@pytest.mark.long(in_ci=True)
def test_a_founder_of_this_seed_gains_nothing_by_stopping_the_chain():
    assert gains_by_a_standstill(FIRST_SEED, 0, lies.places_what_runs) == []
    assert gains_by_a_standstill(FIRST_SEED, 1, lies.claims_what_waits) == []


@pytest.mark.long
@pytest.mark.parametrize(("rank", "lie"), OF_A_FOUNDER, ids=named)
def test_a_founder_gains_nothing_by_stopping_the_chain(rank, lie):
    for seed in seeds(HISTORIES // 12):
        assert gains_by_a_standstill(seed, rank, lie) == [], f"seed {seed}"


def endorses_any_claim(node):
    node.core.holders._is_winner = lambda leaf: True


@pytest.mark.long
@pytest.mark.parametrize(
    ("spoil", "lie", "gain"),
    [
        (knows_no_holders, lies.places_what_runs, "SEALED: the key of a replica that ran elsewhere"),
        (endorses_any_claim, lies.claims_what_waits, "SECRETS: a place that it has not won"),
        (obeys, lies.retires_what_runs, "it stopped or doubled a replica"),
        (accepts_all_that_fits, lies.offers_all_to_each, "NODE: how many replicas fit"),
    ],
    ids=named,
)
def test_the_ledger_shows_what_is_missing_during_a_standstill(spoil, lie, gain):
    assert any(gain in gains_by_a_standstill(seed, 0, lie, spoil) for seed in range(4))
