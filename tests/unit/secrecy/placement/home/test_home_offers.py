"""The owner's nodes get offers without a round where there is no choice, and in turn while the committee makes none."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.home.home_world import CLINIC, LAB, HomeWorld
from tests.unit.secrecy.placement.simulator.doubles import MemoryJournal
from tests.unit.secrecy.placement.simulator.invariants import opened_of
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, SMALL, Faults, seeds
from veil.model.wire import compatibility
from veil.model.wire.placement.home import HomeOffer
from veil.model.wire.placement.rounds import Countersigned, Withheld
from veil.model.wire.placement_rules import Apart
from veil.model.wire.steering import place_of
from veil.secrecy.placement import reasons

pytestmark = pytest.mark.simulation

OPEN = {"listed": (), "unshared": False}
"""A workload that every organisation may run."""

FITS = 4
"""So many small replicas fit into the half of a machine that its owner keeps."""


def refuses_all_rounds(world, number, reason):
    """The member signs a refusal of each request, and gives neither shares nor endorsements."""
    core = world.nodes[number].core

    def withhold(sender, request):
        return [core.local.send(sender, Withheld(round=opened_of(request.open).round, reason=reason))]

    core.member.on_release_request = withhold
    core.keys.on_key_request = lambda *arguments, **options: []
    core.holders.endorse = list


@pytest.mark.parametrize("kind", [{}, OPEN], ids=["only its owner", "open to all"])
@pytest.mark.parametrize("coordinator", [0, 1])
def test_the_owner_s_only_node_needs_no_round(kind, coordinator):
    world = HomeWorld()
    web = world.apply(world.name_for(coordinator), 3, **kind)
    world.settle(web, within_s=10)
    assert (world.nodes_of(web), world.rounds, world.got_keys()) == ([0] * 3, 0, {0})


def test_an_older_cluster_holds_the_round():
    world = HomeWorld(least=compatibility.ENDORSEMENTS.since)
    web = world.apply("web", 3, **OPEN)
    world.settle(web)
    assert (world.nodes_of(web), world.rounds, world.heard(HomeOffer)) == ([0] * 3, 1, [])


def test_what_does_not_fit_at_home_is_decided_on_ciphertexts():
    world = HomeWorld()
    web = world.apply("web", FITS + 1, **OPEN)
    world.settle(web, within_s=15)
    assert world.nodes_of(web)[:FITS] == [0] * FITS
    assert (world.nodes_of(web)[FITS] in (1, 2), world.rounds) == (True, 1)


@pytest.mark.parametrize("kind", [{}, OPEN], ids=["only its owner", "open to all"])
def test_a_choice_among_the_owner_s_nodes_is_decided_on_ciphertexts(kind):
    world = HomeWorld(machines=2)
    web = world.apply("web", 1, **kind)
    world.settle(web, within_s=10)
    assert (world.rounds, world.heard(HomeOffer)) == (1, [])


def test_a_blank_demand_costs_one_decision_where_the_chosen_node_is_full():
    world = HomeWorld(machines=3)
    world.settle(world.apply("filler", 1, replace(SMALL, cpu_milli=1500)))
    before = world.rounds
    large = world.apply("large", 2, replace(SMALL, cpu_milli=1500))
    world.settle(large, within_s=15)
    assert (len(set(world.nodes_of(large))), world.rounds - before) == (2, 1)


def test_a_replica_that_fits_nowhere_at_home_waits_and_takes_the_next_room():
    world = HomeWorld()
    filler = world.apply("filler", FITS)
    world.settle(filler)
    web = world.apply("web", 1)
    world.settings = replace(world.settings, backoff_max_s=300.0)
    for node in world.nodes:
        node.core.local.settings = world.settings
    world.pass_s(70)
    assert (world.reason_of(web, 0), world.rounds) == (reasons.NO_NODE_FITS, 0)
    world.apply("filler", 0)
    assert world.settle(web) < 15


def test_before_the_first_keys_own_work_runs_and_the_rest_says_what_it_waits_for():
    world = HomeWorld(machines=2, has_keys=False)
    web = world.apply("web", 2 * FITS + 1, listed=())
    world.pass_s(15)
    assert world.nodes_of(web) == [0] * FITS + [3] * FITS
    assert {world.reason_of(web, replica) for replica in range(web.replicas)} == {"", reasons.EPOCH_MISSING}
    placed = world.places(web)
    world.make_keys()
    world.widen(web, ())
    world.settle(web)
    assert placed.items() < world.places(web).items()
    assert (len({*world.nodes_of(web)} & {1, 2}), world.ended, world.twins) == (1, [], {})


@pytest.mark.parametrize("has_keys", [True, False])
def test_a_replica_heals_on_the_owner_s_next_node(has_keys):
    world = HomeWorld(machines=2, has_keys=has_keys)
    world.machines[0].has_pressure = True
    web = world.apply("web", 1)
    world.settle(web)
    assert world.nodes_of(web) == [3]
    world.machines[0].has_pressure = False
    world.power_off(3)
    world.until(lambda: world.nodes_of(web) == [0], within_s=4 * world.settings.lease_s)


def test_with_all_home_nodes_off_a_replica_runs_on_and_cannot_move():
    world = HomeWorld(machines=3, homes=(4,))
    world.machines[0].has_pressure = world.machines[4].has_pressure = True
    web = world.apply("web", 1)
    world.settle(web)
    world.machines[0].has_pressure = False
    world.power_off(4)
    world.pass_s(4 * world.settings.lease_s)
    assert world.nodes_of(web) == [3]
    world.power_off(3)
    world.pass_s(8 * world.settings.lease_s)
    assert (world.nodes_of(web), world.reason_of(web, 0)) == ([], reasons.KEY_UNAVAILABLE)
    world.start(4)
    world.until(lambda: world.nodes_of(web) == [0], within_s=6 * world.settings.lease_s)


def test_the_second_home_node_gives_the_keys_while_the_first_is_off():
    world = HomeWorld(machines=2, homes=(0, 3))
    world.power_off(0)
    web = world.apply("web", 1)
    world.settle(web)
    assert world.nodes_of(web) == [3]


@pytest.mark.parametrize("reason", [reasons.EVALUATION_DIFFERS, reasons.COMMITTEE_BUSY, reasons.HOURLY_LIMIT, "AnyOther"])
@pytest.mark.parametrize("kind", [{}, OPEN], ids=["only its owner", "open to all"])
def test_own_work_goes_on_while_a_member_refuses(kind, reason):
    world = HomeWorld(machines=2)
    refuses_all_rounds(world, 1, reason)
    web = world.apply(world.name_for(2), 4, policy="Spread", **kind)
    world.settle(web, within_s=5 * world.settings.lease_s)
    assert world.nodes_of(web) == [0, 0, 3, 3]


def test_own_work_goes_on_when_the_epoch_allows_no_more_decisions():
    world = HomeWorld(machines=2, decisions_max=1)
    world.settle(world.apply("first", 1, policy="Spread", **OPEN))
    web = world.apply("web", 2, policy="Spread", **OPEN)
    world.settle(web, within_s=5 * world.settings.lease_s)
    assert world.nodes_of(web) == [0, 3]


def test_a_workload_that_stays_at_home_needs_no_partner_s_answer():
    world = HomeWorld()
    for number in (1, 2):
        refuses_all_rounds(world, number, reasons.EVALUATION_DIFFERS)
    world.settle(world.apply(world.name_for(0), 2), within_s=10)


@pytest.mark.parametrize(
    ("rules", "expected", "reason"),
    [
        ({"apart": True}, [0, 3], reasons.NO_NODE_FITS),
        ({"fields": {"apart": (Apart("Organisation", 0, False),)}}, [0], reasons.NO_PLACE_APART),
        ({"fields": {"apart": (Apart("Organisation", 0, True),)}}, [0, 0, 3], ""),
    ],
    ids=["anti-affinity", "one in each organisation", "rather one in each"],
)
def test_offers_in_turn_keep_the_rules(rules, expected, reason):
    world = HomeWorld(machines=2, has_keys=False)
    web = world.apply("web", 3, **rules)
    world.pass_s(15)
    counts = sorted(map(world.nodes_of(web).count, set(world.nodes_of(web))))
    assert counts == sorted(map(expected.count, set(expected)))
    assert {world.reason_of(web, replica) for replica in range(3)} == {"", reason}


def test_a_replica_goes_to_its_data_without_a_round():
    world = HomeWorld(machines=2)
    database = world.apply("database", 2, places=(place_of(world.peers[3]), place_of(world.peers[0])))
    world.settle(database, within_s=10)
    assert ({key.replica: number for key, (number, _) in world.places(database).items()}, world.rounds) == ({0: 3, 1: 0}, 0)


@pytest.mark.parametrize(("replicas", "running"), [(FITS + 2, FITS + 2), (2 * FITS + 1, 0)])
def test_a_group_starts_whole_or_not_at_all(replicas, running):
    world = HomeWorld(machines=2, has_keys=False)
    group = world.apply("group", replicas, together=True)
    world.pass_s(3 * world.settings.lease_s)
    assert len(world.nodes_of(group)) == running
    assert len({bound.sequence for _, bound in world.places(group).values()}) <= 1


def test_a_drained_node_hands_its_replica_over():
    world = HomeWorld(machines=2, has_keys=False)
    web = world.apply("web", 1)
    world.settle(web)
    (before,) = world.nodes_of(web)
    for node in world.nodes:
        node.view.node_rows[before] = replace(node.view.node_rows[before], status="Cordoned")
    world.nodes[before].core.renewals.move(frozenset(world.places(web)))
    world.until(lambda: world.nodes_of(web) == [3 - before], within_s=2 * world.settings.lease_s)
    assert world.twins == {}


@pytest.mark.parametrize("has_keys", [True, False])
def test_a_replica_that_runs_once_gets_no_second_node(has_keys):
    world = HomeWorld(machines=2, has_keys=has_keys)
    world.machines[0].has_pressure = True
    once = world.apply("once", 1, steering={"once": True})
    world.settle(once)
    world.machines[0].has_pressure = False
    world.power_off(3)
    world.nodes[0].crash()
    world.pass_s(8 * world.settings.lease_s)
    assert (world.nodes_of(once), world.reason_of(once, 0)) == ([], reasons.NODE_LOST)


def reset(world, number, *workloads):
    """The node loses its journal and its containers, and lists the workloads' templates as forgotten."""
    forgotten = {(workload.id, 1) for workload in workloads}

    def prepare_with_list(node):
        world.prepare(node)
        if node.number == number:
            node.core.local.may_have_run = lambda *template: template in forgotten

    world.customise = prepare_with_list
    world.nodes[number].crash()
    world.nodes[number].journal = MemoryJournal()
    world.runs[number] = set()


@pytest.mark.parametrize("machines", [1, 2])
@pytest.mark.parametrize("has_keys", [True, False])
def test_a_home_node_that_was_reset_runs_no_replica_again_and_runs_new_ones(machines, has_keys):
    world = HomeWorld(machines, has_keys=has_keys)
    world.machines[-1].has_pressure = True
    once = world.apply(world.name_for(1), 1, steering={"once": True})
    world.settle(once)
    assert world.nodes_of(once) == [0]
    world.machines[-1].has_pressure = False
    reset(world, 0, once)
    since = len(world.said)
    world.pass_s(8 * world.settings.lease_s)
    assert (world.got_keys(since), world.nodes_of(once), world.reason_of(once, 0)) == (set(), [], reasons.NODE_LOST)
    new = world.apply("new", 1, steering={"once": True})
    world.settle(new)
    assert len(world.nodes_of(new)) == 1


def test_a_forgotten_replica_that_a_round_would_place_ends_too():
    world = HomeWorld(machines=3, homes=(3,))
    once = world.apply(world.name_for(1), 1, steering={"once": True})
    reset(world, 3, once)
    world.pass_s(4 * world.settings.lease_s)
    assert (world.rounds, world.got_keys(), world.reason_of(once, 0)) == (1, set(), reasons.NODE_LOST)


def test_a_replica_on_another_node_outlasts_the_reset_of_its_home_node():
    world = HomeWorld(machines=2)
    world.machines[0].has_pressure = True
    once = world.apply(world.name_for(1), 1, steering={"once": True})
    world.settle(once)
    places = world.places(once)
    reset(world, 0, once)
    world.pass_s(8 * world.settings.lease_s)
    assert (world.nodes_of(once), world.places(once)) == ([3], places)


def test_the_reset_of_a_second_home_node_ends_no_replica():
    world = HomeWorld(machines=2, homes=(0, 3))
    world.machines[0].has_pressure = world.machines[3].has_pressure = True
    once = world.apply(world.name_for(1), 1, steering={"once": True})
    reset(world, 3, once)
    world.pass_s(2 * world.settings.lease_s)
    world.machines[3].has_pressure = False
    world.settle(once)
    assert world.nodes_of(once) == [3]


def test_own_work_starts_while_the_chain_stands():
    world = HomeWorld(standby=True)
    world.pass_s(4 * world.settings.lease_s)
    world.power_off(2)
    world.stand()
    world.pass_s(world.settings.lease_s)
    web = world.apply("web", 2)
    world.settle(web)
    assert {(number, type(bound)) for number, bound in world.places(web).values()} == {(0, Countersigned)}


def test_a_wider_list_restarts_nothing_and_lets_replicas_leave():
    world = HomeWorld()
    web = world.apply("web", FITS + 1)
    world.pass_s(10)
    placed = world.places(web)
    assert (world.nodes_of(web), world.got_keys()) == ([0] * FITS, {0})
    world.widen(web, (CLINIC, LAB))
    world.settle(web)
    assert (world.nodes_of(web), placed.items() < world.places(web).items(), world.ended) == ([*[0] * FITS, 1], True, [])


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("seed", seeds(HISTORIES // 2))
def test_each_replica_runs_once_amid_faults(seed):
    world = HomeWorld(machines=1 + seed % 3, homes=(0, 3)[: 1 + seed % 3], has_keys=seed % 2 == 0, seed=seed)
    world.settle(world.apply("web", 2))
    world.faults, world.quiet_s = Faults(world.dice), world.now - world.began + 20
    workloads = [world.apply("web", 2), world.apply("open", 1, listed=(), unshared=not world.has_keys)]
    world.pass_s(20)
    for workload in workloads:
        world.settle(workload, within_s=120)
    world.pass_s(3 * world.settings.lease_s)
    assert [len(world.nodes_of(workload)) for workload in workloads] == [2, 1], f"seed {seed}"
    assert max(world.twins.values(), default=0) <= 2 * world.settings.lease_s, f"seed {seed}"


def test_a_new_home_node_endorses_what_runs_before_the_first_keys():
    world = HomeWorld(machines=2, has_keys=False)
    web = world.apply("web", 1)
    world.settle(web)
    placed = world.places(web)
    world.homes = (3,)
    world.write(web, *world.rows[web.id])
    world.pass_s(5 * world.settings.lease_s)
    assert (world.places(web), world.reason_of(web, 0), len(world.nodes[3].reports.holders)) == (placed, "", 1)
