"""Whoever lies about whose a node is gets no key of a workload, and all other organisations together get nothing of it."""

from dataclasses import replace

import pytest
from msgspec import structs

from tests.unit.secrecy.placement.home.home_world import CITY, CLINIC, LAB, HomeWorld
from tests.unit.secrecy.placement.lying.lies import coordinates_whatever_runs
from tests.unit.secrecy.placement.simulator.doubles import CLUSTER
from veil.base.types import ReplicaKey
from veil.model.store.rows import LogRow, NodeRows
from veil.model.wire.codec import decode
from veil.model.wire.objects import SealedPart
from veil.model.wire.placement.endorsements import Endorsements
from veil.model.wire.placement.home import HomeCountersign, HomeKeyRequest, HomeOffer
from veil.model.wire.placement.rounds import Accept, ContentKeyShare, Countersignature, Decline, Leaf, LeafBatch
from veil.model.wire.placement.takeovers import TakeoverKeyRequest
from veil.secrecy.placement import audit, reasons
from veil.secrecy.placement.committee import content_keys, holders
from veil.secrecy.placement.effects import Send
from veil.secrecy.placement.gate import claims
from veil.secrecy.placement.gate.claims import ReplicaClaim, endorsement_of
from veil.secrecy.placement.log import takeovers
from veil.secrecy.placement.log.leaves import hash_of, make_bound
from veil.secrecy.placement.rules import eligibility
from veil.secrecy.placement.rules.ranking import shard_of

pytestmark = pytest.mark.simulation

OPEN = {"listed": (), "unshared": False}
KINDS = {"only its owner": {}, "open to all": OPEN, "before the first keys": {"listed": ()}}
every_kind = pytest.mark.parametrize("kind", KINDS)


def waiting(kind="only its owner", *, coordinator=1, **more):
    """Returns a world and a workload that its coordinator does not place, so that the lies alone move it."""
    world = HomeWorld(has_keys=kind != "before the first keys", **more)
    world.nodes[coordinator].core.coordinator._scheduler.open_rounds = list
    workload = world.apply(world.name_for(coordinator), 1, **KINDS[kind])
    world.pass_s(4)
    return world, workload


def home_offer(world, workload, node, *, by=1):
    local = world.nodes[by].core.local
    fields = {"object_id": workload.id, "generation": 1, "replicas": (0,), "held": False, "nonce": local.random.bytes(16)}
    epoch = int(not eligibility.guarding_homes(local.view, workload.id))
    return local.sign(
        HomeOffer(term=local.ranking.term(), epoch=epoch, node=world.peers[node], expires_s=local.wall_s() + 10, **fields)
    )


def leaf_for(signed):
    opened = takeovers.read_takeover(signed, CLUSTER)[1]
    fields = {"object_id": opened.object_id, "generation": 1, "replica": 0, "round": opened.round, "epoch": opened.epoch}
    return Leaf(salt=bytes(32), transcript=takeovers.transcript_of(signed), peer=opened.candidates[0], checked=True, **fields)


def appended(world, leaf, *, by=1):
    shard = shard_of(leaf.object_id)
    bound = make_bound(shard, world.chain.last(shard) + 1, [leaf], 0)
    row = {"shard": shard, "sequence": bound.sequence, "root": bound.root, "count": 1, "data": bytes(32), "block": 0, "term": 0}
    world.chain.submit(LogRow(sender=f"operator-{by}", **row), lambda outcome: None)
    world.pass_s(3)
    return bound


def asks_everybody(world, workload, node):
    """Node 1 offers the replica to ``node`` and appends its leaf. That node asks all nodes for both keys, in both ways."""
    signed = home_offer(world, workload, node)
    bound = appended(world, leaf_for(signed))
    fields = {
        "round": bound.leaf.round,
        "object_id": workload.id,
        "generation": 1,
        "replicas": (0,),
        "coordinator": world.peers[1],
    }
    requests = [
        HomeKeyRequest(**fields),
        HomeKeyRequest(**fields, bound=bound),
        TakeoverKeyRequest(takeover=signed, piece="resources"),
        TakeoverKeyRequest(takeover=signed, piece="template", bound=bound),
    ]
    local = world.nodes[node].core.local
    for request in requests:
        world.perform(world.nodes[node], [local.send(peer, request) for peer in world.peers])
        world.pass_s(0.5)
    return bound


def all_nodes_count_as_own(monkeypatch):
    """The broken twin."""
    for module in (content_keys, takeovers, eligibility, claims):
        monkeypatch.setattr(module, "own_nodes", lambda view, workload: frozenset(view.nodes().members))


@every_kind
def test_these_requests_give_a_node_of_the_owner_its_keys(kind):
    world, workload = waiting(kind, machines=2)
    asks_everybody(world, workload, 3)
    assert {(peer, share.piece) for peer, share in world.heard(ContentKeyShare)} == {
        (world.peers[3], "resources"),
        (world.peers[3], "template"),
    }


@every_kind
@pytest.mark.parametrize("stranger", [1, 2])
def test_a_coordinator_that_calls_a_stranger_s_node_the_owner_s_gets_it_no_key(kind, stranger):
    world, workload = waiting(kind)
    asks_everybody(world, workload, stranger)
    assert world.got_keys() == set()


@pytest.mark.parametrize("kind", ["open to all", "before the first keys"])
def test_guards_that_believe_the_coordinator_are_caught(kind, monkeypatch):
    all_nodes_count_as_own(monkeypatch)
    world, workload = waiting(kind)
    asks_everybody(world, workload, 2)
    assert world.got_keys() == {2}


@pytest.mark.parametrize("is_full", [False, True])
def test_a_stranger_s_answer_to_a_home_offer_says_nothing_of_its_room(is_full):
    world, workload = waiting("open to all")
    world.machines[2].has_pressure = is_full
    world.perform(world.nodes[1], [Send(world.peers[2], home_offer(world, workload, 2))])
    world.pass_s(1)
    assert [answer.reason for _, answer in world.heard(Accept | Decline)] == [reasons.STALE]


@pytest.mark.parametrize(("node", "is_signed"), [(0, True), (1, False)])
def test_a_second_coordinator_signs_only_for_the_owner_s_node(node, is_signed):
    world, workload = waiting("open to all", standby=True)
    world.stand()
    world.pass_s(4)
    signed = home_offer(world, workload, node)
    request = HomeCountersign(offer=signed, leaves=(leaf_for(signed),), after=0)
    world.perform(world.nodes[1], [world.nodes[1].core.local.send(world.peers[2], request)])
    world.pass_s(1)
    assert bool(world.heard(Countersignature)) is is_signed


@every_kind
@pytest.mark.parametrize("organisation", [LAB, CLINIC], ids=["of another organisation", "that still counts for the owner"])
def test_a_machine_that_has_changed_hands_gets_no_key(kind, organisation):
    world, workload = waiting(kind, machines=2)
    world.hand_over(3, organisation)
    asks_everybody(world, workload, 3)
    assert world.got_keys() == set()


@pytest.mark.parametrize("organisation", [LAB, CLINIC], ids=["of another organisation", "that still counts for the owner"])
def test_a_machine_that_has_changed_hands_ceases_to_be_a_holder(organisation):
    world = HomeWorld(machines=2)
    world.machines[0].has_pressure = True
    web = world.apply("web", 1)
    world.settle(web)
    world.machines[0].has_pressure = False
    world.hand_over(3, organisation)
    world.until(lambda: 0 in world.nodes_of(web), within_s=5 * world.settings.lease_s)
    world.pass_s(2)
    assert list(world.nodes[0].reports.holders.values()) == [world.peers[0]]


@every_kind
@pytest.mark.parametrize("owners", [set(), {2}], ids=["not accepted yet", "accepted"])
def test_the_former_owner_s_nodes_get_no_key_in_a_namespace_that_has_changed_its_owner(kind, owners):
    world, workload = waiting(kind, machines=2)
    world.owners, world.owner_in_lists = owners, CITY
    asks_everybody(world, workload, 3)
    assert world.got_keys() == set()


def test_a_namespace_s_new_owner_gets_no_key_of_a_workload_that_lists_the_former_one():
    world, workload = waiting()
    world.owners, world.owner_in_lists = {2}, CITY
    asks_everybody(world, workload, 2)
    assert world.got_keys() == set()


def test_all_other_organisations_together_get_nothing_and_hold_nothing():
    """They coordinate, are a threshold of the committee, and endorse each other's leaf."""
    world, workload = waiting()
    bound = asks_everybody(world, workload, 2)
    partners = [world.nodes[number].core.local for number in (1, 2)]
    signatures = tuple((local.peer, local.sign(endorsement_of(local.view, bound.leaf)).signature) for local in partners)
    assert world.nodes[0].core.statuses.gate.admit(world.peers[2], ReplicaClaim(bound, Endorsements(signatures))) is None
    assert world.got_keys() == set()
    for digest in (workload.resources, workload.template):
        part = decode(world.blobs[digest], SealedPart)
        assert (part.shares, [home for home, _ in part.homes]) == ((), [world.peers[0]])


@pytest.mark.parametrize("is_broken", [False, True])
@pytest.mark.parametrize("homes", [(0,), (4, 0)])
def test_a_coordinator_cannot_start_a_replica_on_a_second_node_of_the_owner(homes, is_broken, monkeypatch):
    world = HomeWorld(machines=3, homes=homes, has_keys=False)
    web = world.apply(world.name_for(1), 1)
    world.settle(web)
    world.pass_s(2 * world.settings.lease_s)
    before = world.nodes_of(web)
    if is_broken:
        monkeypatch.setattr(holders.KnownHolders, "_held_replicas", lambda *arguments: ())
    coordinates_whatever_runs(world.nodes[1])
    since = len(world.said)
    for number in world.owners - set(before):
        world.perform(world.nodes[1], [Send(world.peers[number], home_offer(world, web, number))])
    world.pass_s(2 * world.settings.lease_s)
    assert bool(world.got_keys(since)) is is_broken
    assert is_broken or world.nodes_of(web) == before


def test_a_holder_that_its_home_node_does_not_hear_is_not_guarded_by_the_committee():
    world = HomeWorld(machines=3, homes=(4,))
    world.machines[0].has_pressure = world.machines[4].has_pressure = True
    web = world.apply("web", 1)
    world.settle(web)
    announcements, key = world.nodes[3].core.holdings.announcements, ReplicaKey(web.id, 1, 0)
    assert announcements.guarded_since_s(key) < world.now
    world.cut = {(3, 4)}
    world.pass_s(world.settings.lease_s)
    assert announcements.guarded_since_s(key) == float("inf")


@pytest.mark.parametrize(
    ("node", "sold", "state"),
    [(3, False, audit.CheckState.OK), (2, False, audit.CheckState.LIE), (3, True, audit.CheckState.MISSING)],
    ids=["the owner's node", "a stranger's", "one that has changed hands"],
)
def test_an_audit_checks_whose_the_node_is(node, sold, state):
    world, workload = waiting(machines=2)
    signed = home_offer(world, workload, node)
    bound = appended(world, leaf_for(signed))
    local = world.nodes[0].core.local
    row = local.view.log_at(bound.shard, bound.sequence)
    if sold:
        world.hand_over(3, LAB)
        local.view.node_rows[3] = replace(local.view.node_rows[3], operator="buyer", former=(("operator-3", row.block),))
    batch = LeafBatch(shard=bound.shard, sequence=bound.sequence, leaves=(hash_of(bound.leaf),))
    report = audit.audit(local, audit.Evidence(row=row, index=0, batch=batch, bound=bound, takeover=signed))
    assert (report.results[-1].check, report.results[-1].state) == ("home", state)
    assert list(report.liars) == [world.peers[1]] * (state is audit.CheckState.LIE)


@pytest.mark.parametrize("since", ["nothing", "it has left", "the channel is off"])
@pytest.mark.parametrize(
    ("node", "state"), [(0, audit.CheckState.MISSING), (2, audit.CheckState.LIE)], ids=["to the owner's node", "to a stranger's"]
)
def test_an_audit_accuses_no_node_of_an_offer_that_a_reserve_may_make(since, node, state, monkeypatch):
    world, workload = waiting(machines=2)
    local = world.nodes[0].core.local
    first_ranks = local.ranking.coordinators(shard_of(workload.id), local.ranking.term())
    author = next(other for other in world.nodes if other.peer not in first_ranks)
    signed = home_offer(world, workload, node, by=author.number)
    bound = appended(world, leaf_for(signed))
    policy = structs.replace(local.view.policy(), channel_standby=since != "the channel is off")
    if since == "it has left":
        rows = NodeRows(replace(row, status="Gone") if row.peer == author.peer else row for row in local.view.nodes())
        monkeypatch.setattr(local.view, "nodes", lambda: rows)
    monkeypatch.setattr(local.view, "policy", lambda: policy)
    row = local.view.log_at(bound.shard, bound.sequence)
    batch = LeafBatch(shard=bound.shard, sequence=bound.sequence, leaves=(hash_of(bound.leaf),))
    report = audit.audit(local, audit.Evidence(row=row, index=0, batch=batch, bound=bound, takeover=signed))
    assert (report.results[-1].check, report.state) == ("home", state)
    assert report.liars == (author.peer,) * (state is audit.CheckState.LIE)


def test_an_audit_accuses_no_node_that_returns_the_offer_whose_id_a_false_leaf_has():
    world, workload = waiting(machines=2)
    signed = home_offer(world, workload, 3)
    bound = appended(world, structs.replace(leaf_for(signed), transcript=bytes(32)))
    local = world.nodes[0].core.local
    row = local.view.log_at(bound.shard, bound.sequence)
    batch = LeafBatch(shard=bound.shard, sequence=bound.sequence, leaves=(hash_of(bound.leaf),))
    evidence = audit.Evidence(row=row, index=0, batch=batch, bound=bound, takeover=signed, takeover_from=world.peers[2])
    report = audit.audit(local, evidence)
    assert (report.state, report.liars) == (audit.CheckState.MISSING, ())


def test_a_node_of_the_owner_that_is_not_eligible_gets_no_key():
    world, workload = waiting(machines=2)
    for node in world.nodes:
        node.view.node_rows[3] = replace(node.view.node_rows[3], status="Cordoned")
    asks_everybody(world, workload, 3)
    assert world.got_keys() == set()


def test_a_deputy_s_offer_gets_no_answer_while_the_coordinator_is_there():
    world, workload = waiting(machines=2)
    local = world.nodes[0].core.local
    deputy = world.by_peer[local.ranking.coordinators(shard_of(workload.id), local.ranking.term())[1]]
    world.perform(deputy, [Send(world.peers[3], home_offer(world, workload, 3, by=deputy.number))])
    world.pass_s(5)
    assert (world.heard(Accept | Decline), world.got_keys()) == ([], set())


def test_a_second_home_node_that_was_off_does_not_run_a_replica_again():
    world = HomeWorld(machines=3, homes=(3, 4), has_keys=False)
    world.machines[0].has_pressure = True
    world.power_off(4)
    once = world.apply(world.name_for(1), 1, steering={"once": True})
    world.settle(once)
    world.power_off(3)
    world.start(4)
    world.pass_s(2 * world.settings.lease_s)
    since = len(world.said)
    asks_everybody(world, once, 4)
    world.pass_s(4 * world.settings.lease_s)
    assert (world.got_keys(since), world.nodes_of(once)) == (set(), [])
