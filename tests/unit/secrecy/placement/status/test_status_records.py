"""Whatever the network loses or reorders, each view of a replica moves forward only, and ends at its holder's last word."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.simulator.doubles import Reports, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import NODE, NoFaults, seeds
from tests.unit.secrecy.placement.simulator.world import World
from veil.model.released.sentences import IN_QUEUE
from veil.model.wire.codec import encode
from veil.model.wire.compatibility import ENDORSEMENTS
from veil.model.wire.peers.status import StatusDetails, StatusRecord
from veil.model.wire.placement.rounds import InstanceStatus, PendingReason
from veil.secrecy.placement import reasons
from veil.secrecy.placement.effects import SendStatus, Show
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.status import inbox
from veil.secrecy.placement.status.inbox import StatusInbox

pytestmark = pytest.mark.simulation

CHANGES = 12


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


class Reporting(World):
    """One replica. Its home node is neither one of its coordinators nor its holder."""

    def __init__(self, seed=1, **more):
        super().__init__(seed, nodes=5, replicas=(1,), faults=NoFaults(), hourly=True, least=ENDORSEMENTS.since, **more)
        (self.key,), ranking = self.keys, self.nodes[0].core.local.ranking
        self.home = self.by_peer[ranking.ranks(shard_of(self.key.object_id), ranking.term())[-1]]
        self.home.capacity.closed = True
        for node in self.nodes:
            node.view.home_peers = {self.key.object_id: (self.home.peer,)}
        self.pass_s(8)

    def pass_s(self, seconds):
        self.run(until_s=self.now - self.began + seconds, settled_s=1e9, must_settle=False)

    @property
    def holder(self):
        return next(node for node in self.nodes if node.journal.bindings.all())

    def report(self, restarts):
        self.holder.core.renewals.details = lambda key: StatusDetails(message=f"run {restarts}")
        self.holder.core.status_changed(self.key, InstanceStatus(phase="Running", reason=f"{restarts:03}", restarts=restarts))

    def restart_home(self):
        self.home.reports = Reports()
        self.home.start()
        self.home.view.home_peers = {self.key.object_id: (self.home.peer,)}


def views_after_faults(seed):
    """Returns the world, and the statuses that each receiver has shown, in order."""
    world = Reporting(seed)
    world.faults, world.quiet_s = NoFaults(lose=0.2, late=0.5), world.now - world.began + CHANGES / 2
    for restarts in range(1, CHANGES + 1):
        world.report(restarts)
        world.pass_s(0.5)
    world.pass_s(5)
    views = [list(filter(None, node.reports.restarts)) for node in world.nodes]
    return world, [view for view in views if view]


@pytest.mark.parametrize("seed", seeds(3))
def test_all_views_converge_and_none_goes_back(seed):
    world, views = views_after_faults(seed)
    assert [view[-1] for view in views] == [CHANGES] * 4
    assert [sorted(view) for view in views] == views
    details = {node: node.reports.details[world.key].message for node in world.nodes if node.reports.details.get(world.key)}
    assert details == {world.home: f"run {CHANGES}"}


def test_only_home_nodes_and_viewers_get_more_than_an_outline():
    world = Reporting()
    holder, renewals = world.holder, world.holder.core.renewals
    (binding,) = holder.journal.bindings.all()
    viewer = next(effect.peer for effect in renewals.renew(binding) if effect.peer != world.home.peer)
    holder.view.shows_replicas = lambda peer, workload: peer in (viewer, world.home.peer)
    whole = InstanceStatus(phase="Creating", reason="Okapi", message="okapi", restarts=2, exit_code=3, started_s=4, observed_s=5)
    outline = InstanceStatus(phase="Creating", restarts=2, observed_s=5)
    holder.core.status_changed(world.key, whole)
    sent = [(effect.peer, effect.record) for effect in renewals.renew(binding)]
    sent += [(peer, renewals.record_for(peer, binding)) for peer in world.by_peer]
    for peer, record in [*sent, (None, renewals.public_record(binding))]:
        expected = (whole, StatusDetails()) if peer in (viewer, world.home.peer) else (outline, None)
        assert (record.report.status, record.details) == expected


def test_twin_that_ignores_the_numbers(monkeypatch):
    monkeypatch.setattr(StatusInbox, "keep", lambda *arguments: False)
    _, views = views_after_faults(0)
    assert [sorted(view) for view in views] != views


def test_only_the_number_follows_an_acknowledgement_until_the_receiver_restarts():
    world = Reporting()
    world.report(1)
    world.pass_s(2)
    core = world.holder.core
    sent = [effect for effect in core.holdings.renew_now(world.key) if isinstance(effect, SendStatus)]
    assert [core.acknowledged.entry_of(effect) for effect in sent] == [sent[0].record.number] * 4
    world.restart_home()
    world.pass_s(2)
    assert world.home.reports.details[world.key].message == "run 1"


@pytest.mark.long(in_ci=True)
def test_a_home_node_that_restarts_hears_again_why_a_replica_waits():
    world = Reporting(capacity=replace(NODE, cpu_milli=0))
    world.restart_home()
    world.pass_s(2)
    assert world.home.reports.shown[world.key][0].reason == reasons.NO_NODE_FITS


def test_a_sender_whose_clock_was_set_back_is_heard_after_a_lease_and_keeps_its_replica():
    world = Reporting()
    holder, numbers = world.holder, iter(range(1, 1000))
    holder.core.local.next_record_number = lambda: next(numbers)
    world.report(1)
    world.pass_s(world.settings.lease_s + 4)
    assert world.home.reports.shown[world.key][0].restarts == 1
    assert world.holders(world.key) == [holder]


def test_a_sender_fills_only_its_own_room(monkeypatch):
    monkeypatch.setattr(inbox, "RECORDS_MAX", 2)
    world, waits = World(1), InstanceStatus(phase="Pending")
    kept = world.nodes[0].core.statuses.inbox
    records = [StatusRecord(number=1 + key.replica, report=PendingReason(*key, waits)) for key in world.keys[:3]]
    assert [kept.keep(world.peers[1], record) for record in records] == [True, True, False]
    assert kept.keep(world.peers[2], records[2])


@pytest.mark.long(in_ci=True)
def test_the_queue_is_a_field_and_a_sentence_only_in_a_signed_report():
    world, queued = Reporting(capacity=replace(NODE, cpu_milli=0)), set()
    world.home.core.statuses.on_waiting = lambda key, is_queued: queued.add((key.replica, is_queued))
    coordinator = next(node for node in world.nodes if node.core.coordinator.shards.is_acting(shard_of(world.key.object_id)))
    by_field = Show(world.key._replace(replica=1), InstanceStatus(phase="Pending"), is_queued=True)
    by_words = Show(world.key._replace(replica=2), InstanceStatus(phase="Pending", message=IN_QUEUE))
    world.perform(coordinator, coordinator.core._report_locally([by_field, by_words]))
    world.pass_s(0.5)
    signed = coordinator.core.local.sign(PendingReason(*world.key._replace(replica=3), by_words.status))
    world.home.core.receive_pending(coordinator.core.local.peer, encode(signed))
    assert queued >= {(1, True), (2, False), (3, True)}
