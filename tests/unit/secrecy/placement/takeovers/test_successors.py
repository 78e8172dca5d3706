"""A new template, a Job's next replica and a next run take over a place, and need no decision."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.simulator.nodes import NODE, SMALL
from tests.unit.secrecy.placement.takeovers.succession import HOME, ROOMY, SuccessionWorld
from veil.model.released.sentences import IN_QUEUE
from veil.model.rollout.strategy import Strategy, StrategyType
from veil.model.wire import compatibility
from veil.model.wire.placement.admission import RoundAdmission
from veil.model.wire.placement.next_run import LABEL_NEXT_RUN, PLACE_KEPT_MAX_S
from veil.model.wire.placement.rounds import ContentKeyShare, Decline
from veil.model.wire.placement.takeovers import OfferedPlaces, PoolWanted, Takeover
from veil.model.wire.placement.waiting import TryAgain
from veil.secrecy.placement.log.takeovers import POOL_MAX_S
from veil.secrecy.placement.rules import ranking

QUARTERS = Strategy(max_surge=8, max_unavailable=7)
IN_PLACE = Strategy(max_surge=0, max_unavailable=1)
RECREATE = Strategy(type=StrategyType.RECREATE)
LARGER = replace(SMALL, cpu_milli=SMALL.cpu_milli + 1)


def rolled_out(world, replicas, strategy, *, first=None, **second):
    """Returns the decisions of a rollout."""
    world.settle(world.anchor("web", replicas, strategy=strategy, **(first or {})))
    before = world.decisions
    world.settle(world.anchor("web", replicas, strategy=strategy, **second), within_s=240)
    return world.decisions - before


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(
    ("replicas", "strategy", "decisions"),
    [pytest.param(30, QUARTERS, 1, marks=pytest.mark.long), (3, Strategy(), 1), (2, IN_PLACE, 0), (3, RECREATE, 0)],
)
def test_a_rollout_of_the_same_size_takes_a_decision_only_for_its_surge(replicas, strategy, decisions):
    assert rolled_out(SuccessionWorld(), replicas, strategy) == decisions


@pytest.mark.long(in_ci=True)
def test_with_a_channel_on_standby_places_are_taken_over_except_while_the_chain_stands():
    world = SuccessionWorld(standby=True)
    for stands, decisions in ((False, 0), (True, 2), (False, 0)):
        world.stand(stands)
        world.pass_s(world.settings.lease_s)
        assert rolled_out(world, 2, IN_PLACE) == decisions


@pytest.mark.long
@pytest.mark.parametrize(
    ("world", "change"),
    [
        ({"least": compatibility.DRAWS.since}, {}),
        ({}, {"policy": "Spread"}),
        ({}, {"figures": LARGER}),
        ({}, {"tolerations": {"a": "b"}}),
    ],
    ids=["an older cluster", "another policy", "a larger size", "other nodes"],
)
def test_each_replica_gets_a_decision_where_its_place_would_be_wrong(world, change):
    assert rolled_out(SuccessionWorld(**world), 3, IN_PLACE, **change) == 3


@pytest.mark.long
def test_one_node_sees_the_figures_of_a_larger_template_and_kept_room_does_not_block_it():
    world = SuccessionWorld(capacity=replace(NODE, cpu_milli=LARGER.cpu_milli))
    rolled_out(world, 4, IN_PLACE, figures=LARGER)
    assert len({message.places[0].leaf.peer for _, message in world.heard(Takeover)}) == 1


@pytest.mark.long
def test_a_node_that_declines_for_anti_affinity_ends_no_other_takeover():
    """The surge can land beside an old replica, whose place is then of no use."""

    def goes_on_after_a_refusal(seed):
        world = SuccessionWorld(seed)
        rolled_out(world, 4, Strategy(), first={"apart": True}, apart=True)
        answers = [type(message) for _, message in world.heard(Takeover | Decline)]
        return Decline in answers and Takeover in answers[answers.index(Decline) :]

    assert any(map(goes_on_after_a_refusal, range(1, 17)))


@pytest.mark.long(in_ci=True)
def test_a_replica_that_was_not_ready_leaves_no_place():
    world = SuccessionWorld()
    world.ready = False
    assert rolled_out(world, 2, RECREATE) == 1
    assert world.heard(Takeover) == []


@pytest.mark.long(in_ci=True)
def test_a_replica_with_data_takes_the_place_on_its_node():
    world = SuccessionWorld()
    data = {"policy": "Spread", "places": tuple(peer.hex()[-32:] for peer in world.peers[:3])}
    for node in world.nodes:
        node.view.of = replace(node.view.of, free=True)
    assert rolled_out(world, 3, RECREATE, first=data, **data) == 0
    assert {key.replica: number for key, (number, _) in world.places(world.anchor("web", 3)).items()} == {0: 0, 1: 1, 2: 2}


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("completions", [6, pytest.param(60, marks=pytest.mark.long)])
def test_a_job_takes_one_decision_however_many_replicas_it_runs(completions):
    world = SuccessionWorld()
    world.settle(world.anchor("job", completions, parallelism=3), within_s=240)
    assert world.decisions == 1


def run(world, number, figures=SMALL):
    labels = {LABEL_NEXT_RUN: f"run-{number + 1}"}
    workload = world.anchor(f"run-{number}", 1, figures, parallelism=1, fields={"labels": labels})
    world.settle(workload)
    return workload


@pytest.mark.long(in_ci=True)
def test_the_next_run_takes_the_place_of_the_last():
    world = SuccessionWorld()
    for number in range(3):
        run(world, number)
        world.pass_s(world.settings.lease_s + 2)
    assert world.decisions == 1


@pytest.mark.long(in_ci=True)
def test_a_place_that_nobody_takes_ends_and_is_news_of_room():
    world = SuccessionWorld()
    rolled_out(world, 1, Strategy())
    assert sum(free.cpu_milli for free in world.free()) == 4 * ROOMY.cpu_milli - 2 * SMALL.cpu_milli
    since = len(world.said)
    world.pass_s(world.settings.lease_s)
    assert sum(free.cpu_milli for free in world.free()) == 4 * ROOMY.cpu_milli - SMALL.cpu_milli
    assert world.heard(TryAgain, since)


def test_a_place_waits_for_a_next_run_no_longer_than_its_limit():
    world = SuccessionWorld()
    run(world, 0)
    assert world.free() != [ROOMY] * 4
    world.clock.time_s += PLACE_KEPT_MAX_S + world.settings.lease_s
    for node in world.nodes:
        node.core.candidate.tick()
    assert world.free() == [ROOMY] * 4


def test_a_large_place_does_not_wait_for_a_next_run():
    world = SuccessionWorld()
    run(world, 0, replace(SMALL, cpu_milli=2000))
    world.pass_s(world.settings.lease_s)
    assert world.free() == [ROOMY] * 4


def pool_of(world, places):
    """Returns a pool once it has its places, and their proofs."""
    pool = world.anchor("pool", places, confidential=False, fields={"pool": True, "body": b""})
    tell(world, pool, PoolWanted(object_id=pool.id))
    world.until(lambda: len(world.places(pool)) == places, within_s=10)
    return pool, [bound for _, bound in world.places(pool).values()]


def tell(world, workload, message, by=HOME):
    node = world.nodes[by]
    world.perform(node, [node.core.local.send(world.coordinator_of(workload).peer, message)])


def test_the_workloads_of_a_pool_share_its_decision_and_its_room():
    world = SuccessionWorld()
    pool, places = pool_of(world, 3)
    small = replace(SMALL, cpu_milli=300)
    heirs = [world.anchor(f"small-{number}", 1, small) for number in range(3)]
    for heir, place in zip(heirs, places, strict=True):
        tell(world, heir, OfferedPlaces(object_id=heir.id, places=(place,)))
    for heir in heirs:
        world.settle(heir)
    assert (world.decisions, world.places(pool)) == (1, {})
    assert sum(free.cpu_milli for free in world.free()) == 4 * ROOMY.cpu_milli - 3 * small.cpu_milli


def awaits_a_pool(world, workload, seconds):
    for _ in range(round(seconds / (step_s := world.settings.offer_s / 2))):
        tell(world, workload, OfferedPlaces(object_id=workload.id, places=()))
        world.pass_s(step_s)


def queued(world):
    """Returns a workload that was shown to wait for the committee, whose members then admit rounds again."""
    for node in world.nodes:
        node.core.admissions._at_once = 0
    heir = world.anchor("small", 1)
    world.pass_s(2 * world.settings.commit_s)
    awaits_a_pool(world, heir, world.settings.offer_s)
    for node in world.nodes:
        node.core.admissions._at_once = 1
    return heir


def test_a_workload_waits_for_a_pool_only_while_its_home_node_says_so():
    world = SuccessionWorld()
    awaits_a_pool(world, heir := queued(world), 2 * world.settings.offer_s)
    assert world.decisions == 0
    assert world.settle(heir) < world.settings.offer_s + 5


@pytest.mark.parametrize(("namespace", "decisions"), [("team", 0), ("other", 1)])
def test_a_new_workload_gets_a_moment_to_join_the_pool_of_its_namespace(monkeypatch, namespace, decisions):
    monkeypatch.setattr(ranking, "order", lambda shard, term, members, seed: tuple(sorted(members)))
    world = SuccessionWorld()
    first, late = queued(world), world.anchor("late", 1, namespace=namespace)
    tell(world, first, OfferedPlaces(object_id=first.id, places=()))
    world.pass_s(0.45 * world.settings.offer_s)
    assert world.decisions == decisions
    awaits_a_pool(world, first, world.settings.offer_s)
    assert (len(world.places(late)), world.places(first)) == (1, {})


def test_a_workload_is_shown_to_queue_as_soon_as_the_members_defer_it():
    world = SuccessionWorld()
    for node in world.nodes:
        node.core.admissions._at_once = 0
    shown = world.coordinator_of(world.anchor("small", 1)).reports.shown
    world.until(lambda: world.heard(RoundAdmission), 5)
    world.pass_s(world.settings.commit_s / 4)
    assert [status.message for status, _ in shown.values()] == [f"{IN_QUEUE}: it is next"]


def test_a_home_node_cannot_hold_back_a_replica_that_does_not_queue():
    world = SuccessionWorld()
    awaits_a_pool(world, world.anchor("small", 1), 5)
    assert world.decisions == 1


@pytest.mark.long
def test_a_home_node_holds_a_replica_back_for_one_pool_at_most():
    world = SuccessionWorld()
    awaits_a_pool(world, queued(world), POOL_MAX_S + 5)
    assert world.decisions == 1


def test_only_a_home_node_asks_for_a_pool_and_hands_out_its_places():
    world = SuccessionWorld()
    unasked = world.anchor("unasked", 1, confidential=False, fields={"pool": True, "body": b""})
    tell(world, unasked, PoolWanted(object_id=unasked.id), by=1)
    _, places = pool_of(world, 1)
    heir = world.anchor("small", 1)
    tell(world, heir, OfferedPlaces(object_id=heir.id, places=tuple(places)), by=1)
    world.settle(heir)
    assert (world.places(unasked), world.heard(Takeover)) == ({}, [])


def test_a_pool_runs_nothing_and_ends_without_its_home_node():
    world = SuccessionWorld()
    pool, _ = pool_of(world, 2)
    assert world.running() == {}
    assert {message.piece for _, message in world.heard(ContentKeyShare)} == {"resources"}
    assert 2 * world.settings.lease_s < POOL_MAX_S
    world.pass_s(2 * world.settings.lease_s)
    assert (world.places(pool), world.free()) == ({}, [ROOMY] * 4)


@pytest.mark.long(in_ci=True)
def test_a_replica_under_notice_leaves_no_place_to_its_successor():
    world = SuccessionWorld()
    world.settle(workload := world.anchor("web", 1, strategy=IN_PLACE))
    ((key, (number, _)),) = world.places(workload).items()
    world.nodes[number].core.renewals.give_notice({key: (1 << 31, "the share has shrunk")})
    before = world.decisions
    world.settle(world.anchor("web", 1, strategy=IN_PLACE), within_s=240)
    assert world.decisions == before + 1
