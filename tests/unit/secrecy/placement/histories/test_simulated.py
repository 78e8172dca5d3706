"""Whole clusters in virtual time under every fault that the simulator knows, and broken twins that it must find out.

A failure names its seed: ``World(seed).run()`` replays it. VEIL_SIM_HISTORIES sets how many histories are tried, VEIL_SIM_SEED
where they begin (`make soak-rounds`).
"""

from dataclasses import replace

import msgspec
import pytest

from tests.doubles.verdicts import StaleVerdict
from tests.unit.secrecy.placement.histories.twins import (
    QUICK,
    SEALED_STEPS,
    all_ranks_act,
    announces_nothing,
    asks_for,
    caught,
    cheat,
)
from tests.unit.secrecy.placement.simulator.doubles import CIRCUITS, ViewChanges, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, SETTINGS, NoFaults, seeds
from tests.unit.secrecy.placement.simulator.world import World
from veil.model.wire.placement.marks import MarkBoxes, MarkKeyRequest
from veil.model.wire.placement.rounds import Bound, Inputs, KeyRequest, Offer, Open, ReleaseRequest, Renew
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee.checks import (
    MEMBER_CHECKS,
    candidates_are_complete,
    circuit_is_registered,
    telemetry_is_fresh,
    telemetry_is_here,
)
from veil.secrecy.placement.coordinator.appends import ShardAppends
from veil.secrecy.placement.effects import Append, SendStatus

pytestmark = pytest.mark.simulation


EVIL = 1
"""The node that is told to cheat."""


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


# honest nodes, hostile world


def test_a_peaceful_cluster_places_everything_in_seconds():
    world = World(1, faults=NoFaults(), quiet_at=0)
    world.run(until_s=40, settled_s=1)
    assert world.now - world.began < SETTINGS.lease_s, "a term changes on the way: its new coordinators ask who holds what"


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("part", range(6))
def test_never_two_live_bindings_and_all_are_bound_when_the_faults_stop(part):
    for seed in seeds()[part::6]:
        World(seed).run()


@pytest.mark.long(in_ci=True)
def test_confidential_workloads_in_a_hostile_world():
    for seed in seeds(HISTORIES // 6):
        World(seed, confidential=True).run()


def test_a_renewal_that_arrives_after_its_stop_and_a_restart_is_no_second_run():
    World(983990360, confidential=True).run()


@pytest.mark.long(in_ci=True)
def test_a_gate_that_misses_a_reorg_is_found_out(monkeypatch):
    def undo_all_appends():
        world = World(3, faults=NoFaults(), quiet_at=0)
        world.run()
        for block in world.chain.blocks:
            block.clear()
        world.run(until_s=world.now - world.began + 2, must_settle=False)

    undo_all_appends()
    monkeypatch.setattr(ViewChanges, "take", lambda changes: ())
    with pytest.raises(StaleVerdict):
        undo_all_appends()


@pytest.mark.long(in_ci=True)
def test_a_history_is_replayed_from_its_seed():
    first, second = World(7), World(7)
    first.run()
    second.run()
    assert first.now == second.now
    appends = [[(row.shard, row.sequence, row.sender, row.block) for row in w.chain.rows(10**6)] for w in (first, second)]
    assert appends[0] == appends[1]


# nodes that are drained

DRAINED = 2


def watch_the_hand_over(node):
    """Notes for every replica of the drained node whether somebody else was ready for it when it was told to stop."""
    holdings, world = node.core.holdings, node.world
    end = holdings._end

    def ends(key, reason):
        if node.number == DRAINED and world.drains and holdings._held[key].state == "bound":
            others = [other for other in world.nodes if other is not node and other.core is not None]
            ready = any(binding.key == key for other in others for binding in other.journal.bindings.all())
            world.handed_over.append((key, ready, reason))
        return end(key, reason)

    holdings._end = ends


@pytest.mark.long(in_ci=True)
def test_a_drained_node_hands_over_one_replica_after_the_other():
    handed_over = []
    for seed in range(6):
        world = World(seed, customise=watch_the_hand_over, faults=NoFaults(lag_s=0.3), quiet_at=0, drained=DRAINED)
        world.run(until_s=60, settled_s=2)
        handed_over += world.handed_over
    assert handed_over, "nothing ran on it"
    assert all(ready and reason == reasons.SUPERSEDED for _, ready, reason in handed_over)


@pytest.mark.long(in_ci=True)
def test_a_node_is_drained_in_a_hostile_world():
    for seed in seeds(HISTORIES // 3):
        World(seed, drained=DRAINED).run()


@pytest.mark.long(in_ci=True)
def test_a_confidential_workload_is_handed_over():
    for seed in seeds(HISTORIES // 6):
        World(seed, drained=DRAINED, confidential=True).run()


def test_a_coordinator_does_not_show_its_winners_mark_for_the_winner_of_another():
    World(983990484, drained=DRAINED, confidential=True).run()


def believes_its_append(node):
    """Takes its append for the word that nobody else holds the replica, as if no holder had been left."""
    reserved = node.core.holdings.add_reservation
    node.core.holdings.add_reservation = lambda binding, held=False: reserved(binding)


def forgets_who_held(node):
    """Tells a winner that it is alone as soon as it has asked."""
    leases = node.core.leases
    reply = leases.reply
    leases.reply = lambda renew, **how: (leases._earlier.clear(), reply(renew, **how))[1]


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("broken", [believes_its_append, forgets_who_held])
def test_a_broken_hand_over_is_found_out(broken):
    def world(customise):
        return lambda seed: World(seed, customise=customise, faults=NoFaults(lag_s=0.3), quiet_at=0, drained=DRAINED)

    seed = caught(world(broken), "two live bindings", until_s=60)
    assert seed is not None
    world(None)(seed).run()


# broken coordinators and winners


def never_listens(node):
    shards = node.core.coordinator.shards
    shards.may_place = lambda shard, since_block: shards.is_acting(shard)


def appends_what_is_stale(node):
    """Takes no notice of others' appends, and when it meets one, appends behind it."""
    all_ranks_act(node)
    never_listens(node)
    node.core.coordinator._void_stale_rounds = lambda shard: None
    answer, next_ = ShardAppends.on_answer, ShardAppends.next

    def on_append(shard, sequence, outcome):
        appends = node.core.coordinator._pending.appends[shard]
        flight = appends._flight
        if outcome == "conflict" and flight is not None:
            appends._flight, appends._queue = None, flight.batch + appends._queue
            return []
        return node.core.coordinator._binder._finish_append(shard, answer(appends, sequence, outcome))

    def next_append(shard):
        appends = node.core.coordinator._pending.appends_of(shard)
        appends._queue = [replace(waiting, base=appends.foreign_appends) for waiting in appends._queue]
        return next_(appends, node.view.log(shard)[-1].sequence if node.view.log(shard) else 0)

    node.core.coordinator.on_append = on_append
    node.core.coordinator._binder.append_next = next_append


def starts_on_old_knowledge(node):
    node.core.holdings._is_sole = lambda progress: True


def forgets_leases(node):
    announces_nothing(node)
    node.core.coordinator.leases.get = lambda key: None
    node.core.coordinator.leases.staying_replicas = lambda found: []


def never_replaces(node):
    node.core.leases.drop_expired = list


def never_stops(node):
    node.core.holdings.on_renew_reply = lambda key, peer, reply: []


def keeps_silent(node):
    """Answers a roll call as if it held nothing."""
    announces_nothing(node)
    holdings = node.core.holdings
    told = holdings.answer_roll_call

    def nothing(asker, ends):
        held, holdings._held = holdings._held, {}
        try:
            return told(asker, ends)
        finally:
            holdings._held = held

    holdings.answer_roll_call = nothing


def forgets_its_promises(node):
    """Accepts without a journal entry that survives."""
    node.journal.bindings.put = lambda binding: None


AWAY = ((2, 6.0, 40.0), (3, 6.0, 40.0))
MANY = (2, 1, 1, 1)
"""Rounds of several workloads: one round places all replicas of one."""
LOST = ((2, 6.0, 1e9),)
SELDOM = replace(SETTINGS, renew_s=3.0, reserve_s=2.0)
"""Renewals: so that only an answer to a roll call can tell in time."""
RENEWED_AND_AWAY = {
    "falls": lambda node, effect: isinstance(effect, SendStatus) and isinstance(effect.record.report, Renew),
    "fallen_s": 20.0,
}
"""Appended, not final yet, and then away for longer than a lease."""


@pytest.mark.parametrize(
    ("broken", "first", "faults", "more"),
    [
        (never_listens, 78, {"crash": 0.05, "lag_s": 1.0}, {"replicas": MANY}),
        (appends_what_is_stale, 65, {"crash": 0.05, "lag_s": 1.0}, {"evaluation_s": QUICK}),
        (starts_on_old_knowledge, 0, {"lag_s": 1.0}, RENEWED_AND_AWAY),
        (forgets_leases, 0, {}, {}),
        (never_replaces, 1, {}, {"killed": LOST}),
        (never_stops, 0, {}, {"killed": AWAY}),
        (forgets_its_promises, 0, {}, {}),
        (keeps_silent, 6, {"crash": 0.05, "lag_s": 1.0}, {"replicas": MANY, "evaluation_s": QUICK, "settings": SELDOM}),
    ],
)
@pytest.mark.long
def test_a_broken_twin_is_found_out(broken, first, faults, more):
    """A twin that only a rare history finds out keeps the kind of epoch in which that history was found."""

    def world(customise):
        return lambda seed: World(seed, customise=customise, faults=NoFaults(**faults), sealed=False if first else None, **more)

    seed = caught(world(broken), "", first, until_s=45)
    assert seed is not None
    world(None)(seed).run()


@pytest.mark.long
def test_three_coordinators_at_once_are_held_apart_by_the_log():
    for seed in range(6):
        World(seed, customise=all_ranks_act, faults=NoFaults(lag_s=1.0)).run(until_s=200)


# a coordinator that dies at any step


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(
    "step",
    [Open, Inputs, ReleaseRequest, MarkBoxes, Offer, KeyRequest, MarkKeyRequest, Append, Bound],
    ids=lambda step: step.__name__,
)
def test_a_stand_in_goes_on_wherever_the_coordinator_died_for_good(step):
    """The first node to ask for ``step`` dies before it is begun: what it had asked for before goes on."""
    for seed in seeds(max(3, HISTORIES // 20)):
        world = World(seed, falls=asks_for(step), sealed=SEALED_STEPS.get(step), faults=NoFaults(lag_s=1.0), nodes=5, committee=4)
        world.run(until_s=200)
        assert world.falls is None, seed


# a coordinator that cheats: what honest members never release, and broken ones do


def another_circuit(local, opened):
    return msgspec.structs.replace(opened, circuit="reveal-everything")


def one_candidate_less(local, opened):
    return msgspec.structs.replace(opened, candidates=opened.candidates[:-1])


def one_round_for_everything(node):
    """All coordinators' rounds have one id: everything about them is right, but that it was used before."""
    bytes_of = node.core.local.random.bytes
    node.core.local.random.bytes = lambda count: b"once and for all" if count == 16 else bytes_of(count)


def forgets_rounds(node):
    """Neither the journal nor memory keeps what a round was used for; and candidates take part in it again."""
    one_round_for_everything(node)
    core = node.core
    core.member._rounds.spend = lambda spent: node.journal.rounds.spent.setdefault(spent.round, ((spent.epoch,), [])) != ()
    ask, tell, open_ = core.member.on_release_request, core.member.on_telemetry, core.candidate.on_open

    def on_release_request(sender, request):
        core.member._requests.clear()
        return ask(sender, request)

    def on_telemetry(signer, telemetry, signed):
        core.member._telemetry.pop((signer, telemetry.round), None)
        return tell(signer, telemetry, signed)

    def on_open(sender, opened, signed):
        core.candidate._rounds.clear()
        return open_(sender, opened, signed)

    core.member.on_release_request, core.member.on_telemetry, core.candidate.on_open = on_release_request, on_telemetry, on_open


def without(check):
    def broken(node):
        node.core.member._checks = [one for one in MEMBER_CHECKS if one is not check]
        evaluator = node.core.local.epoch.evaluator
        if evaluator is not None:
            evaluator.circuits = {**CIRCUITS, "reveal-everything": 4}

    return broken


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(
    ("change", "broken", "match"),
    [
        (another_circuit, without(circuit_is_registered), "unregistered circuit"),
        (one_candidate_less, without(candidates_are_complete), "omitted candidate"),
    ],
)
def test_a_cheating_coordinator_gets_nothing_from_honest_members(monkeypatch, change, broken, match):
    cheat(monkeypatch, change)

    def world(customise):
        return lambda seed: World(seed, customise=customise, faults=NoFaults(), quiet_at=0, evil=EVIL)

    assert caught(world(broken), match, until_s=25, must_settle=False) is not None
    for seed in seeds(HISTORIES // 6):
        World(seed, evil=EVIL).run(until_s=40, must_settle=False)


@pytest.mark.long(in_ci=True)
def test_a_round_is_decided_once_whatever_its_coordinator_opens_under_its_name():
    """In the form in which it has the name that its coordinator likes."""

    def world(customise, **more):
        return lambda seed: World(seed, customise=customise, replicas=(2, 1) * 3, least=(0, 0, 0), **more)

    calm = {"faults": NoFaults(), "quiet_at": 0}
    assert caught(world(forgets_rounds, **calm), "spent round", first=6, until_s=25, must_settle=False) is not None
    for seed in seeds(HISTORIES // 6):
        world(one_round_for_everything)(seed).run(until_s=40, must_settle=False)


def counts_no_candidates(node):
    node.core.member._check_budgets = lambda entry, case: None


@pytest.mark.long
def test_no_candidate_is_in_more_decisions_than_the_policy_allows():
    def world(customise, **more):
        return lambda seed: World(seed, customise=customise, replicas=(1,) * 6, decisions_max=3, **more)

    calm = {"faults": NoFaults(), "quiet_at": 0}
    assert caught(world(counts_no_candidates, **calm), "more decisions", until_s=40, must_settle=False) is not None
    stopped = 0
    for seed in seeds(max(6, HISTORIES // 6)):
        run = world(None)(seed)
        run.run(until_s=40, must_settle=False)
        stopped += any(reasons.BUDGET_EXHAUSTED in node.reports.history for node in run.nodes)
    assert stopped, "it is told why nothing is placed any more"


@pytest.mark.long
def test_no_namespace_has_more_decisions_than_the_registry_allows():
    def world(customise, **more):
        return lambda seed: World(seed, customise=customise, replicas=(1,) * 6, namespace_limit=3, **more)

    calm = {"faults": NoFaults(), "quiet_at": 0}
    assert caught(world(counts_no_candidates, **calm), "in one namespace", until_s=40, must_settle=False) is not None
    stopped = 0
    for seed in seeds(max(6, HISTORIES // 6)):
        run = world(None)(seed)
        run.run(until_s=40, must_settle=False)
        stopped += any(reasons.NAMESPACE_LIMIT in node.reports.history for node in run.nodes)
    assert stopped, "it is told why nothing is placed any more"


def copies(node):
    """Commits for ever to telemetry that another node made for an earlier round (given to it by a member in the conspiracy)."""
    world, encryptor = node.world, node.core.local.epoch.encryptor
    make = encryptor.telemetry

    def telemetry(free, score, **how):
        members = [one.core.member for one in world.nodes if one.core is not None]
        held = [vector for member in members for (peer, _), vector in member._telemetry.items() if peer != node.peer]
        if node.number == EVIL and world.now - world.began > 1.0:
            world.stolen = world.stolen or held[:1]
        return world.stolen[0] if node.number == EVIL and world.stolen else make(free, score, **how)

    encryptor.telemetry = telemetry


def copies_unnoticed(node):
    copies(node)
    without(telemetry_is_fresh)(node)


def copies_unnoticed_after_a_restart(node):
    """The journal does not keep whose telemetry was used."""
    copies(node)
    node.journal.rounds.used_by = lambda telemetry: None


@pytest.mark.long
def test_a_copied_ciphertext_is_never_evaluated_by_honest_members():
    def world(customise, **faults):
        return lambda seed: World(
            seed, customise=customise, faults=NoFaults(**faults), quiet_at=40 if faults else 0, replicas=(2, 1) * 3
        )

    assert caught(world(copies_unnoticed), "copied ciphertext", until_s=25, must_settle=False) is not None
    assert (
        caught(world(copies_unnoticed_after_a_restart, crash=0.2), "copied ciphertext", until_s=40, must_settle=False) is not None
    )
    for seed in seeds(HISTORIES // 6):
        World(seed, customise=copies, replicas=(2, 1) * 3).run(until_s=40, must_settle=False)


@pytest.mark.long(in_ci=True)
def test_telemetry_that_never_comes_only_costs_its_candidate_the_round():
    def mute(node):
        if node.number == EVIL:
            node.core.candidate.on_inputs = lambda sender, inputs: []

    world = World(3, customise=mute, faults=NoFaults(), quiet_at=0)
    world.run(until_s=120)
    assert not any(binding for binding in world.nodes[EVIL].journal.bindings.all())
    assert telemetry_is_here in MEMBER_CHECKS
