"""Trials in whole clusters, in virtual time: they are answered once, and nothing of them is ever bound."""

from dataclasses import replace

import pytest
from msgspec import structs

from tests.unit.secrecy.placement.histories.twins import caught
from tests.unit.secrecy.placement.simulator.doubles import identity_of, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.groups import GROUP_SETTINGS, HALF, GroupWorld, trial, workload
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, SMALL, Broken, NoFaults, seeds
from veil.model.wire.steering import APART, SHORT_PLACE_CHARS, place_of
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee import content_keys
from veil.secrecy.placement.coordinator.groups.searches import GroupSearches
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.eligibility import find_workload_in_epoch
from veil.secrecy.placement.trials import TrialAnswers
from veil.secrecy.placement.winner import holdings

pytestmark = pytest.mark.simulation


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def asked(seed, question, *others, **rest):
    def is_answered(world):
        return world.found(question) is not None

    return GroupWorld(seed, [question, *others], done=is_answered, **({"faults": NoFaults(), "quiet_at": 0} | rest))


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("policy", ["BinPack", "Spread"])
@pytest.mark.parametrize(("replicas", "places"), [(1, 1), (8, 8), (9, 8), (40, 8)])
def test_a_trial_counts_the_places_and_has_given_them_back_when_it_answers(policy, replicas, places):
    for seed in seeds(3):
        question = trial("fits", replicas, HALF, policy=policy, confidential=True)
        world = asked(seed, question)
        world.until(lambda world=world, question=question: world.found(question) is not None)
        assert world.found(question) == places, seed
        assert all(node.capacity.free() == world.capacity and not node.journal.bindings.all() for node in world.nodes)
        assert not world.chain.rows(world.chain.number)
        assert not any(node.journal.counters.values for node in world.nodes), "no node has had its turn"


def test_a_trial_counts_against_the_hourly_limit_and_says_when_that_is_reached():
    def limited(node):
        node.view.hourly = 2

    first, second = trial("first", 2, SMALL), trial("second", 2, SMALL)
    world = asked(0, first, customise=limited)
    world.run()
    assert world.found(first) == 2
    world.apply(second)
    world.until(lambda: world.found(second) is not None)
    assert {status.message.partition(":")[0] for status in world.shown(second)} == {reasons.HOURLY_LIMIT}


def test_a_trial_without_an_eligible_node_says_so():
    question = trial("fits", 2, selector={"disk": "none"})
    world = asked(0, question)
    world.run()
    assert world.found(question) == 0
    assert world.shown(question)[0].message.startswith(reasons.NO_CANDIDATES)


def test_a_trial_waits_for_the_committee():
    question = trial("fits", 2)
    world = asked(0, question, nodes=5, killed=[(1, 0.1, 25.0), (2, 0.1, 25.0)])
    world.run()
    assert world.found(question) == 2


@pytest.mark.long(in_ci=True)
def test_a_trial_with_more_replicas_is_another_question():
    question = trial("fits", 2)
    world = asked(0, question)
    world.run()
    question.replicas = 5
    world.apply(question)
    world.until(lambda: world.found(question) == 4)


@pytest.mark.long(in_ci=True)
def test_a_trial_asks_for_each_replica_where_its_data_is():
    """The first round has 32 replicas whose data is on no single node."""
    places = (*[APART] * 32, *[place_of(identity_of(1).peer_id)[-SHORT_PLACE_CHARS:]] * 3)
    question = trial("fits", len(places), HALF, places=places)
    world = asked(0, question, customise=lambda node: setattr(node.view, "of", Asker(free=True)))
    world.run()
    assert world.found(question) == 2
    assert world.shown(question)[-1].message.startswith(reasons.DATA_STAYS)


def ask_once(seed):
    """Restarts each node after the answer, the home node first, and has the coordinator die for good."""
    question = trial("fits", 5)
    world = asked(seed, question)
    world.run()
    rounds = len(world.opened[question.id])
    for node in world.nodes:
        node.reports.shown.clear()
        node.start()
        world.pass_s(GROUP_SETTINGS.lease_s + 2)
    if (coordinator := world.coordinator(question)) is not world.nodes[0]:
        world.kill(coordinator, float("inf"))
    world.pass_s(3 * GROUP_SETTINGS.lease_s)
    if len(world.opened[question.id]) != rounds or world.found(question) != 4:
        raise Broken(f"seed {seed}: a trial was asked again, or its answer is lost")


@pytest.mark.long(in_ci=True)
def test_a_trial_is_asked_once_and_its_answer_outlives_any_one_node():
    for seed in seeds(2):
        ask_once(seed)


@pytest.mark.long(in_ci=True)
def test_twin_that_keeps_the_answer_to_itself(monkeypatch):
    take = TrialAnswers.on_answer
    monkeypatch.setattr(
        TrialAnswers, "on_answer", lambda self, sender, answer: (take(self, sender, answer), self._answers.clear(), [])[-1]
    )
    with pytest.raises(Broken, match="asked again"):
        ask_once(0)


@pytest.mark.long(in_ci=True)
def test_a_trial_is_answered_in_a_hostile_world():
    for seed in seeds(HISTORIES // 12):
        question = trial("fits", 9, HALF, confidential=True)
        world = asked(seed, question, workload("site", 1, SMALL), faults=None, quiet_at=30)
        world.run(until_s=300)
        assert world.found(question) <= 8, seed


def binds_trials(monkeypatch):
    monkeypatch.setattr(GroupSearches, "hold", lambda self, waiting: False)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("confidential", [False, True])
@pytest.mark.parametrize("channel", [False, True])
def test_winners_and_members_refuse_a_trial_that_a_coordinator_binds(monkeypatch, channel, confidential):
    binds_trials(monkeypatch)
    world = asked(0, trial("fits", 2, confidential=confidential), customise=lambda node: setattr(node.view, "channel", channel))
    world.pass_s(20)
    assert world.chain.rows(world.chain.number), "the coordinator did append it"


def test_twin_whose_members_take_a_trial_for_a_workload(monkeypatch):
    def no_trial(*arguments):
        found = find_workload_in_epoch(*arguments)
        return replace(found, envelope=structs.replace(found.envelope, trial=False))

    binds_trials(monkeypatch)
    monkeypatch.setattr(content_keys, "find_workload_in_epoch", no_trial)
    assert caught(lambda seed: asked(seed, trial("fits", 2, confidential=True)), "template key is released") is not None


def test_twin_whose_winners_take_a_trial_for_a_workload(monkeypatch):
    binds_trials(monkeypatch)
    monkeypatch.setattr(holdings, "is_trial", lambda view, object_id: False)
    assert caught(lambda seed: asked(seed, trial("fits", 2)), "a trial is bound") is not None
