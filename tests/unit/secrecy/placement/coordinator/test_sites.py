"""Real coordinators, members and candidates bring a workload to its datasets, and say which site refuses it."""

from dataclasses import dataclass, replace
from functools import partial

import pytest
from msgspec import structs

from tests.unit.secrecy.placement.coordinator.placing_world import NO_RETRY, PlacingWorld
from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, FakeEncryptor, Workload, identity_of, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import SETTINGS, SMALL
from veil.model.wire.codec import encode
from veil.model.wire.datasets import dataset_digests, dataset_offer
from veil.model.wire.needs import MachineNeeds
from veil.model.wire.objects import read_envelope
from veil.model.wire.offers import NodeOffers
from veil.model.wire.site_rules import SiteRefusal, SiteRule
from veil.secrecy.objects.sealing import demand_of
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.company import strangers_of
from veil.secrecy.placement.rules.policies import Traits

OWNER, HEART = "0xOwner", "heart-2026"
NOT_APPROVED = SiteRefusal(SiteRule.IMAGE_NOT_APPROVED, image=0, dataset=0)
NODES = 5


@dataclass
class Study(Workload):
    """``shown`` are the datasets of its envelope, ``sealed`` those of its needs."""

    shown: tuple = (HEART,)
    sealed: tuple = (HEART,)

    def __post_init__(self):
        super().__post_init__()
        self.asked = structs.replace(self.asked, needs=MachineNeeds(datasets=self.sealed, images=("count:1",)))
        self.resources = self._seal("resources", encode(self.asked), self.key)
        self.ask(demand_of(self.asked, self.id, FakeEncryptor(self.epoch), self.resources, self.key))

    def rows(self, *arguments, **more):
        row, demand = super().rows(*arguments, **more)
        envelope = structs.replace(read_envelope(row.envelope), datasets=dataset_digests(CLUSTER, self.shown))
        return [replace(row, envelope=encode(envelope)), demand]


def study(replicas, **more):
    return Study("study", replicas, SMALL, [identity_of(number).peer_id for number in range(3)], 2, apart=True, **more)


class SiteWorld(PlacingWorld):
    """``sites`` has the owners that each node with the dataset has approved. No node has given any other permission.

    With ``moves_on`` terms end, and other nodes become the coordinator.
    """

    def __init__(self, workload, sites, *, refusing=(), moves_on=False, **more):
        self.moves_on = moves_on
        self.workload, self.sites, self.refusing, self.revision = workload, dict(sites), dict(refusing), 0
        traits = {number: Traits(refuses=lambda *_, number=number: self.refusing.get(number)) for number in range(NODES)}
        super().__init__([40] * NODES, workload.replicas, workloads=[workload], traits=traits, **more)

    def set_up(self, node):
        super().set_up(node)
        node.view.fewest, node.view.of = 8, Asker(frozenset({OWNER}))
        if not self.moves_on:
            node.view.term = partial(int, node.view.term())
        self._show_sites(node)

    def publish(self):
        self.revision += 1
        for node in self.nodes:
            self._show_sites(node)
            node.view.add(*self.workload.rows())
            self.perform(node, node.core.look_again(view_changed=True))

    def _show_sites(self, node):
        for number, owners in self.sites.items():
            row, offer = node.view.node_rows[number], dataset_offer(CLUSTER, HEART, owners, revision=self.revision)
            node.view.node_rows[number] = replace(row, info=structs.replace(row.info, offers=NodeOffers(datasets=(offer,))))

    def wait(self, seconds):
        self.run(until_s=self.now - self.began + seconds, settled_s=1e9, must_settle=False)

    @property
    def asked(self):
        return {self.peers.index(peer) for opened in self.decisions.values() for peer in opened.candidates}

    @property
    def told(self):
        shown = (one for node in self.nodes for one in node.reports.shown.values())
        return {(status.reason, status.message) for status, bound in shown if bound is None}


THREE = {2: [OWNER], 3: [OWNER], 4: [OWNER]}


@pytest.fixture
def world_of(monkeypatch):
    use_cheap_signatures(monkeypatch)
    worlds = []

    def make(*arguments, **more):
        worlds.append(SiteWorld(*arguments, **more))
        return worlds[-1]

    yield make
    for world in worlds:
        world.close()


def test_only_the_sites_are_asked_and_their_approval_is_permission(world_of):
    world = world_of(study(3), THREE)
    assert (world.placed(), world.asked, world.counted) == ([0, 0, 1, 1, 1], {2, 3, 4}, (0, 0))


def test_an_approval_is_no_permission_for_a_workload_without_the_dataset(world_of):
    world = world_of(study(1, shown=(), sealed=()), THREE)
    assert len(strangers_of(world.nodes[0].view, world.workload.id)) == NODES


def test_an_owner_that_no_site_has_approved_gets_no_decision(world_of):
    world = world_of(study(1), {2: ["0xOther"], 3: []})
    world.wait(5)
    assert world.decisions == {}
    assert world.told == {("OwnerNotApproved", "node-2 has not approved the owner; node-3 has not approved the owner")}


@pytest.mark.long(in_ci=True)
def test_a_site_that_has_not_approved_the_owner_is_named_and_never_asked_until_it_does(world_of):
    world = world_of(study(3), THREE | {4: []})
    world.wait(10)
    assert (world.held, world.asked) == ([0, 0, 1, 1, 0], {2, 3})
    assert world.told == {("OwnerNotApproved", "node-4 has not approved the owner")}
    world.sites[4] = [OWNER]
    world.publish()
    assert world.placed() == [0, 0, 1, 1, 1]


def test_a_site_needs_all_datasets(world_of):
    world = world_of(study(1, shown=(HEART, "lung"), sealed=(HEART, "lung")), THREE)
    world.wait(5)
    assert (world.decisions, world.waiting) == ({}, {"NoCandidates"})


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("sealed", [True, False])
@pytest.mark.simulation
def test_a_refusal_stays_shown_while_other_sites_run_their_replicas(world_of, sealed):
    world = world_of(study(3), THREE, refusing={3: NOT_APPROVED}, settings=SETTINGS, sealed=sealed, moves_on=True)
    world.wait(4 * SETTINGS.round_s)
    assert world.held == [0, 0, 1, 0, 1]
    assert world.told == {("ImageNotApproved", "node-3 has not approved the image (image 1) (dataset 1)")}
    assert not world.reasons & {"NoNodeFits", "CapacityShort", "QuorumMissing"}


def test_an_approval_ends_the_back_off_and_the_nodes_memory(world_of):
    world = world_of(study(3), THREE, refusing={3: NOT_APPROVED}, settings=NO_RETRY)
    world.wait(5)
    assert world.waiting == {"ImageNotApproved"}
    world.refusing.clear()
    world.publish()
    assert world.placed(5) == [0, 0, 1, 1, 1]


@pytest.mark.long(in_ci=True)
def test_the_message_follows_the_sites_that_still_refuse(world_of):
    world = world_of(study(3), THREE, refusing={2: NOT_APPROVED, 3: NOT_APPROVED})
    world.wait(5)
    del world.refusing[2]
    world.publish()
    world.wait(5)
    assert ("ImageNotApproved", "node-3 has not approved the image (image 1) (dataset 1)") in world.told


@pytest.mark.long(in_ci=True)
def test_a_pending_check_is_asked_again_soon_also_after_a_long_wait(world_of):
    slow = replace(SETTINGS, backoff_min_s=1.0, backoff_max_s=1000.0)
    world = world_of(study(1), {2: [OWNER]}, refusing={2: NOT_APPROVED}, settings=slow)
    world.wait(20)
    world.refusing[2] = SiteRefusal(SiteRule.RULES_PENDING)
    while world.waiting != {"RulesPending"} and world.now - world.began < 200:
        world.wait(0.5)
    world.refusing.clear()
    assert world.placed(5) == [0, 0, 1, 0, 0]


def test_a_pending_check_is_asked_again_although_the_replica_has_spent_its_credit(world_of):
    """Outside the preset `dev`, a few attempts use up the credit of hours."""
    hourly = replace(SETTINGS, backoff_min_s=1.0, waiting_max_s=3600.0)
    world = world_of(study(3), THREE, refusing={3: NOT_APPROVED}, settings=hourly)
    world.wait(150)
    world.refusing[3] = SiteRefusal(SiteRule.RULES_PENDING)
    world.publish()
    world.wait(3)
    assert (sum(world.held), world.waiting) == (2, {"RulesPending"})
    world.refusing.clear()
    assert sum(world.placed(20)) == 3


def test_rules_are_checked_before_the_exact_room(world_of):
    world = world_of(study(1), {2: [OWNER]}, refusing={2: NOT_APPROVED})
    world.nodes[2].capacity.reserve = lambda *_: False
    world.wait(5)
    assert world.waiting == {"ImageNotApproved"}


@pytest.mark.parametrize(("shown", "sealed"), [((HEART,), ()), ((), (HEART,)), ((HEART,), ("lung",))])
def test_needs_that_differ_from_the_envelope_run_nowhere(world_of, shown, sealed):
    world = world_of(study(1, shown=shown, sealed=sealed), THREE)
    world.wait(10)
    assert (sum(world.held), world.waiting) == (0, {"DatasetMisused"})


@pytest.mark.long(in_ci=True)
def test_a_node_that_may_not_be_asked_alone_is_not_named(world_of):
    unsigned = SiteRefusal(SiteRule.IMAGE_NOT_SIGNED, image=0)
    world = world_of(study(1, shown=(), sealed=()), {}, refusing=dict.fromkeys(range(NODES), unsigned))
    world.wait(10)
    assert world.told == {("ImageNotSigned", "a node finds no trusted signature (image 1)")}


@pytest.mark.long(in_ci=True)
def test_a_trial_counts_the_sites_that_would_accept(world_of):
    world = world_of(study(3, trial=True), THREE, refusing={3: NOT_APPROVED}, settings=SETTINGS)
    world.wait(30)
    (answer,) = {known.answer for node in world.nodes for known in node.core.trials._answers.values()}
    assert (answer.places, answer.reason) == (2, "ImageNotApproved")


@pytest.mark.long(in_ci=True)
def test_a_trial_waits_for_a_site_that_is_still_checking_although_another_refuses(world_of):
    refusing = {3: NOT_APPROVED, 4: SiteRefusal(SiteRule.RULES_PENDING)}
    world = world_of(study(2, trial=True), {3: [OWNER], 4: [OWNER]}, refusing=refusing, settings=SETTINGS)
    world.wait(25)
    del world.refusing[4]
    world.wait(25)
    (answer,) = {known.answer for node in world.nodes for known in node.core.trials._answers.values()}
    assert (answer.places, answer.reason) == (1, "ImageNotApproved")
