"""Nobody learns or gets more by a takeover, whoever lies, and each can be audited."""

from dataclasses import replace

import msgspec
import pytest

from tests.unit.secrecy.placement.simulator.doubles import node_row
from tests.unit.secrecy.placement.simulator.nodes import SMALL
from tests.unit.secrecy.placement.takeovers.succession import SuccessionWorld
from veil.base.types import Figures
from veil.model.rollout.strategy import Strategy
from veil.model.wire.codec import decode
from veil.model.wire.objects import encode_envelope, read_envelope
from veil.model.wire.placement.next_run import LABEL_NEXT_RUN
from veil.model.wire.placement.rounds import Accept, ContentKeyShare, Decline, LeafBatch, Telemetry
from veil.model.wire.placement.takeovers import Takeover, TakeoverKeyRequest
from veil.secrecy.placement.audit import CheckState, Evidence, audit
from veil.secrecy.placement.log.leaves import hash_of, make_bound
from veil.secrecy.placement.log.takeovers import transcript_of
from veil.secrecy.placement.rules.ranking import shard_of

IN_PLACE = Strategy(max_surge=0, max_unavailable=1)


def answers_of_a_node(load, figures, spoil=lambda node: None):
    """Returns all that a node says about its room while a template changes, with so much CPU left besides its replica."""
    world = SuccessionWorld(customise=spoil)
    world.settle(web := world.anchor("web", 1, strategy=IN_PLACE))
    ((number, _),) = world.places(web).values()
    capacity, since = world.nodes[number].capacity, len(world.said)
    capacity.restore("others", Figures(cpu_milli=capacity.free().cpu_milli - load, memory_bytes=0, disk_bytes=0, gpu_count=0))
    world.anchor("web", 1, figures, strategy=IN_PLACE)
    world.until(lambda: world.heard(Accept | Decline, since), within_s=10)
    return [type(message).__name__ for _, message in world.heard(Accept | Decline | Telemetry, since)][:1]


def takes_whatever_fits(node):
    node.core.candidate.vacancies.fits = lambda *arguments: True


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("spoilt", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_node_s_answer_does_not_depend_on_what_it_has_free(spoilt):
    """An owner that could ask about a larger size this way would count out the room of one node, without any limit."""
    larger, spoil = replace(SMALL, cpu_milli=2 * SMALL.cpu_milli), takes_whatever_fits if spoilt else lambda node: None
    full, empty = (answers_of_a_node(load, larger, spoil) for load in (0, 10 * SMALL.cpu_milli))
    assert (full == empty == ["Decline"]) != spoilt


@pytest.mark.parametrize("load", [0, -1], ids=["full", "overdrawn"])
def test_a_full_node_takes_the_same_size_as_an_empty_one_does(load):
    assert answers_of_a_node(load, SMALL) == ["Accept"]


class Scene:
    """A node has a place of ``old``, and the coordinator of ``new`` lies together with it. Nobody asks for new's replicas."""

    def __init__(self, name="web", **new):
        self.world = world = SuccessionWorld()
        world.settle(old := world.anchor("web", 1))
        ((self.number, self.place),) = world.places(old).values()
        world.control = lambda of, desired: None
        self.new = world.anchor(name, 2, **new)

    def shares(self, replica=0, *, by=None, place=None, term=None):
        """Returns how many members give the node their share of the key."""
        world, since = self.world, len(self.world.said)
        author = by or world.coordinator_of(self.new)
        takeover = Takeover(
            term=author.view.term() if term is None else term,
            object_id=self.new.id,
            generation=world.desired[self.new.id].generation,
            replicas=(replica,),
            epoch=1,
            places=(place or self.place,),
            expires_s=int(world.now) + 10,
        )
        request = TakeoverKeyRequest(takeover=author.core.local.sign(takeover), piece="resources")
        world.perform(author, [author.core.local.send(peer, request) for peer in world.peers[:3]])
        world.pass_s(1)
        return len(world.heard(ContentKeyShare, since))


def test_a_place_serves_one_replica():
    scene = Scene()
    assert (scene.shares(0), scene.shares(1)) == (3, 0)


@pytest.mark.parametrize("new", [{"name": "other"}, {"namespace": "strangers"}, {"together": True}], ids=str)
def test_a_place_opens_no_workload_to_which_it_is_not_left(new):
    assert Scene(**new).shares() == 0


def test_a_round_of_the_takeover_s_name_spares_it_no_check(monkeypatch):
    scene = Scene(name="other")
    for node in scene.world.nodes:
        node.core.keys._winners[bytes(16)] = set()
    monkeypatch.setattr("veil.secrecy.placement.log.takeovers.transcript_of", lambda signed: bytes(32))
    assert scene.shares() == 0


@pytest.mark.long(in_ci=True)
def test_a_place_opens_no_replica_that_runs():
    scene = Scene(policy="Spread")
    del scene.world.control
    scene.world.settle(scene.new)
    _, place = scene.world.places(scene.new)[scene.new.id, 2, 0]
    assert scene.shares(1, place=place) == 0


def test_a_place_opens_nothing_on_a_node_that_is_not_eligible():
    scene = Scene()
    for node in scene.world.nodes:
        node.view.node_rows[scene.number] = node_row(scene.number, scene.place.leaf.peer, status="Cordoned")
    assert scene.shares() == 0


def test_a_place_that_is_not_in_the_log_opens_nothing():
    scene = Scene()
    made_up = msgspec.structs.replace(scene.place, leaf=msgspec.structs.replace(scene.place.leaf, salt=bytes(32)))
    assert scene.shares(place=made_up) == 0


def test_a_stand_in_gets_no_key_while_the_coordinator_answers():
    scene = Scene()
    ranking = scene.world.nodes[0].core.local.ranking
    assert scene.shares(by=scene.world.by_peer[ranking.coordinators(shard_of(scene.new.id), ranking.term())[1]]) == 0


def test_the_next_term_s_coordinator_gets_no_key_yet():
    scene = Scene()
    ranking = scene.world.nodes[0].core.local.ranking
    first = ranking.coordinators(shard_of(scene.new.id), term := ranking.term() + 1)[0]
    assert scene.shares(by=scene.world.by_peer[first], term=term) == 0


def evidence_of(world, workload):
    """Returns the coordinator's own node, and what an audit finds there about the workload's one replica."""
    ((_, new),) = world.places(workload).values()
    local = world.coordinator_of(workload).core.local
    row = local.view.log_at(new.shard, new.sequence)
    batch, signed = decode(world.blobs[row.data], LeafBatch), world.takeovers[new.leaf.round]
    return local, Evidence(row=row, index=batch.leaves.index(hash_of(new.leaf)), batch=batch, bound=new, takeover=signed)


def test_an_owner_that_changes_a_label_makes_no_liar_of_the_coordinator():
    world = SuccessionWorld()
    world.settle(first := world.anchor("run-0", 1, parallelism=1, fields={"labels": {LABEL_NEXT_RUN: "run-1"}}))
    world.settle(second := world.anchor("run-1", 1, parallelism=1))
    local, evidence = evidence_of(world, second)
    row, demand = world.rows[first.id]
    local.view.add(
        replace(row, envelope=encode_envelope(msgspec.structs.replace(read_envelope(row.envelope), labels={}))), demand
    )
    report = audit(local, evidence)
    assert (report.liars, report.results[-1].state) == ((), CheckState.SKIPPED)


def test_an_audit_names_the_place_and_catches_a_takeover_that_is_not_the_leaf_s():
    world = SuccessionWorld()
    world.settle(web := world.anchor("web", 1, strategy=IN_PLACE))
    ((_, old),) = world.places(web).values()
    world.settle(world.anchor("web", 1, strategy=IN_PLACE))
    local, evidence = evidence_of(world, web)
    new, signed = evidence.bound, evidence.takeover
    report = audit(local, evidence)
    assert (report.state, new.leaf.transcript) == (CheckState.OK, transcript_of(signed))
    assert f"append {old.shard}-{old.sequence}" in report.results[-1].message

    other = local.sign(msgspec.structs.replace(decode(signed.body, Takeover), expires_s=1))
    assert audit(local, replace(evidence, takeover=other, takeover_from=world.peers[3])).liars == (world.peers[3],)
    del local.view.logs[old.shard][old.sequence]
    report = audit(local, evidence)
    assert (report.state, report.liars) == (CheckState.MISSING, ()), "a reorg can remove the place"


@pytest.mark.parametrize("forge", ["proof", "namespace"])
def test_an_audit_names_the_author_of_a_takeover_with_a_false_place(forge):
    world = SuccessionWorld()
    world.settle(world.anchor("web", 1, strategy=IN_PLACE))
    world.settle(web := world.anchor("web", 1, strategy=IN_PLACE))
    local, evidence = evidence_of(world, web)
    takeover = decode(evidence.takeover.body, Takeover)
    (place,) = takeover.places
    place = {
        "proof": msgspec.structs.replace(place, proof=(bytes(32),)),
        "namespace": make_bound(place.shard, place.sequence, [msgspec.structs.replace(place.leaf, object_id=bytes(32))], 0),
    }[forge]
    signed = local.sign(msgspec.structs.replace(takeover, places=(place,)))
    leaf = msgspec.structs.replace(evidence.bound.leaf, round=transcript_of(signed)[:16], transcript=transcript_of(signed))
    bound = make_bound(evidence.row.shard, evidence.row.sequence, [leaf], 0)
    batch = msgspec.structs.replace(evidence.batch, leaves=(hash_of(leaf),))
    row = replace(evidence.row, root=bound.root, count=1)
    assert audit(local, Evidence(row=row, index=0, batch=batch, bound=bound, takeover=signed)).liars == (local.peer,)
