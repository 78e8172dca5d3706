"""The service over a fake mesh and a fake chain, in virtual time."""

import asyncio
import errno
from contextlib import suppress

import pytest

from tests.doubles.chain.ledger import Ledger
from tests.doubles.chain.registry import FakeChain
from tests.doubles.clocks import LoopClock
from tests.doubles.mesh.faults import Drop
from tests.unit.secrecy.placement.simulator.cluster import Cluster
from tests.unit.secrecy.placement.simulator.doubles import GIB, identity_of
from veil.base.identity import Identity
from veil.base.types import Address, Figures, RoundId
from veil.cluster.chain.administration import TURN_S
from veil.cluster.mesh.ports import PeerState
from veil.errors import StorageUnavailable, VeilError
from veil.model.store.transcripts import Transcripts
from veil.model.wire.codec import decode, sha256
from veil.model.wire.merkle import leaf_hash
from veil.model.wire.nodes import prove_possession
from veil.model.wire.objects import Body, object_id
from veil.model.wire.placement.rounds import Bound, InstanceStatus, transcript_root
from veil.secrecy.placement.coordinator.appends import LOST_MAX
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import DEV

pytestmark = pytest.mark.looptime


@pytest.fixture
def cluster(tmp_path):
    """Entered inside the test: a fixture of its own would not live in virtual time."""
    return Cluster(tmp_path)


class Trap(Drop):
    """Loses everything of the round from the first message of a kind on that the victim sends or is sent."""

    def __init__(self, tag, victim, seen):
        super().__init__()
        self.tag, self.victim, self.seen = tag, victim, seen

    def meets(self, passage):
        if self.tag in passage.payload and self.victim in (passage.sender, passage.receiver):
            self.seen.set()
        return self.seen.is_set() and passage.protocol.startswith("round/") and super().meets(passage)


def log_rows(cluster, workload):
    return cluster.members[0].projection.log(shard_of(workload.id))


async def test_every_replica_is_bound_once_and_its_leaf_is_on_the_chain(cluster):
    async with cluster:
        workload = await cluster.apply("web", 3)
        began = asyncio.get_running_loop().time()
        await cluster.all_bound(workload)
        assert asyncio.get_running_loop().time() - began < 3.0
        assert sum(row.count for row in log_rows(cluster, workload)) == 3
        binding = next(b for m in cluster.members for b in m.service.bindings())
        assert decode(binding.template, Body).spec["template"]["containers"][0]["name"] == "main"


@pytest.mark.long(in_ci=True)
async def test_who_has_nothing_to_do_looks_rarely_and_begins_at_once(cluster, monkeypatch):
    looks, look = [], Core.look_again
    monkeypatch.setattr(Core, "look_again", lambda core, **how: looks.append(core) or look(core, **how))
    async with cluster:
        await cluster.all_bound(await cluster.apply("running", 2))
        await asyncio.sleep(20)
        looks.clear()
        await asyncio.sleep(10)
        assert 0 < len(looks) < len(cluster.members) * 10 / DEV.tick_s * 0.7, "blocks and slow ticks"
        began = asyncio.get_running_loop().time()
        await cluster.all_bound(await cluster.apply("web", 3))
        assert asyncio.get_running_loop().time() - began < 3.0


async def test_a_round_leaves_transcripts_and_its_leaf_where_they_belong(cluster):
    async with cluster:
        workload = await cluster.apply("web", 1)
        await cluster.all_bound(workload)
        (binding,) = [b for m in cluster.members for b in m.service.bindings() if b.state == "bound"]
        bound = decode(binding.bound, Bound)
        round, leaf = RoundId(bound.leaf.round), leaf_hash(bound.leaf)
        (coordinator,) = [m for m in cluster.members if m.transcripts.find_leaf(leaf) == bound]
        kept = coordinator.transcripts.find(round, "coordinator")
        evaluated = [found for m in cluster.members if (found := m.transcripts.find(round, "member")) is not None]
        assert len(evaluated) >= cluster.key_epoch.threshold
        for transcript in evaluated:
            assert (transcript.open, transcript.inputs, transcript.evaluation) == (kept.open, kept.inputs, kept.evaluation)
            assert transcript.partials[0] in kept.partials
            assert (len(transcript.telemetry) > 0, transcript.result) == (True, b"")
        assert (kept.telemetry, sha256(kept.result)) == ((), kept.evaluation)
        assert transcript_root(kept.open, kept.inputs, kept.evaluation) == bound.leaf.transcript
        assert not any(m.transcripts.find(round, "coordinator") for m in cluster.members if m is not coordinator)


async def test_a_disk_that_takes_no_transcript_holds_no_round_up(cluster, monkeypatch):
    def keep(*_):
        raise StorageUnavailable("full")

    monkeypatch.setattr(Transcripts, "keep", keep)
    monkeypatch.setattr(Transcripts, "keep_leaf", keep)
    async with cluster:
        await cluster.all_bound(await cluster.apply("web", 1))


async def test_a_status_reaches_the_coordinator_with_the_next_renewal(cluster):
    async with cluster:
        workload = await cluster.apply("web", 1)
        await cluster.all_bound(workload)
        (key,) = cluster.keys(workload)
        winner = cluster.members[cluster.holders(key)[0]]
        winner.service.status_changed(key, InstanceStatus(phase="Running", ready=True))
        reports = cluster.coordinator(workload).reports
        await cluster.until(lambda: key in reports.shown and reports.shown[key][0].ready, 5.0)
        assert reports.shown[key][1].leaf.peer == winner.peer


async def test_a_confidential_template_is_opened_by_the_winner_alone(cluster):
    async with cluster:
        workload = await cluster.apply("secret", 1, confidential=True)
        await cluster.all_bound(workload)
        (key,) = cluster.keys(workload)
        binding = cluster.members[cluster.holders(key)[0]].service.bindings()[0]
        assert decode(binding.template, Body).spec["template"]["containers"][0]["name"] == "main"


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("replicas", [1, 5])
async def test_a_demand_that_fits_nowhere_waits_with_a_reason_and_costs_less_and_less_budget(cluster, replicas):
    async with cluster:
        huge = Figures(cpu_milli=30_000, memory_bytes=GIB, disk_bytes=0, gpu_count=0)
        workload = await cluster.apply("huge", replicas, figures=huge)
        reports = [member.reports for member in cluster.members]
        key, *_ = cluster.keys(workload)
        await cluster.until(lambda: any(r.shown.get(key) and r.shown[key][0].reason == "NoNodeFits" for r in reports))
        await asyncio.sleep(60)
        spent = max(member.journal.rounds.count(1) for member in cluster.members)
        assert 4 <= spent <= 14, "each attempt is two decisions: the second one rounds in favour of fitting"


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("moment", ["veil/release.1", "veil/accept.2", "veil/bound.2"])
async def test_the_coordinator_dies_in_the_middle_of_a_round(cluster, moment):
    """Killed when a message of that kind is on its way: exactly one binding comes about, whoever makes it."""
    async with cluster:
        await asyncio.sleep(0.5)
        coordinator = next(m for m in cluster.members if m.service.coordinates(object_id("team", "web")))
        coordinator.capacity._total = Figures(cpu_milli=0, memory_bytes=0, disk_bytes=0, gpu_count=0)
        tag, seen = moment.encode(), asyncio.Event()

        cluster.network.afflict(Trap(tag, coordinator.peer, seen))
        workload = await cluster.apply("web", 1)
        async with asyncio.timeout(5.0):
            await seen.wait()
        await coordinator.kill()
        cluster.network.heal()
        await asyncio.sleep(3.0)
        cluster.network.set_state(coordinator.peer, PeerState.DEAD)
        (key,) = cluster.keys(workload)
        await cluster.until(lambda: len(cluster.holders(key)) == 1)
        for _ in range(20):
            await asyncio.sleep(0.5)
            assert len(cluster.holders(key)) == 1
        await coordinator.revive()
        for _ in range(40):
            await asyncio.sleep(0.5)
        assert len(cluster.holders(key)) == 1


@pytest.mark.long(in_ci=True)
async def test_a_lost_winner_is_replaced_and_stops_when_it_comes_back(cluster):
    async with cluster:
        workload = await cluster.apply("web", 1)
        await cluster.all_bound(workload)
        (key,) = cluster.keys(workload)
        winner = cluster.members[cluster.holders(key)[0]]
        await winner.kill()
        await asyncio.sleep(2.0)
        cluster.network.set_state(winner.peer, PeerState.DEAD)
        await cluster.until(lambda: len(cluster.holders(key)) == 1, 120.0)
        await winner.revive()
        await cluster.until(lambda: winner.held() == [], 10.0)
        assert len(cluster.holders(key)) == 1


@pytest.mark.long(in_ci=True)
async def test_a_replica_that_is_no_longer_wanted_stops_and_is_gone(cluster):
    async with cluster:
        workload = await cluster.apply("web", 2)
        await cluster.all_bound(workload)
        last = cluster.keys(workload)[1]
        workload.wanted = 1
        await cluster.until(lambda: cluster.holders(last) == [], 10.0)
        coordinator = cluster.coordinator(workload)
        await cluster.until(lambda: tuple(last) in coordinator.reports.ended, 20.0)


@pytest.mark.long(in_ci=True)
async def test_scaling_keeps_the_bindings_that_are_there(cluster):
    """Up: only the new replica is placed. Down: the highest retires. Up again: it is placed anew, under the same name."""
    async with cluster:
        workload = await cluster.apply("web", 1)
        await cluster.all_bound(workload)

        def leaves():
            bindings = [binding for member in cluster.members for binding in member.service.bindings()]
            return {(b.generation, b.replica): b.leaf for b in bindings if b.state == "bound"}

        first = leaves()[1, 0]
        await cluster.scale(workload, 2)
        await cluster.all_bound(workload)
        second = leaves()
        assert second.keys() == {(1, 0), (1, 1)}
        await cluster.scale(workload, 1)
        await cluster.until(lambda: leaves() == {(1, 0): first}, 20.0)
        await cluster.scale(workload, 2)
        await cluster.all_bound(workload)
        assert leaves()[1, 0] == first
        assert leaves()[1, 1] != second[1, 1]
        assert sum(row.count for row in log_rows(cluster, workload)) == 3


@pytest.mark.long(in_ci=True)
async def test_a_holder_beyond_the_count_waits_for_the_controllers_choice_unless_none_is_wanted(cluster):
    """No Instance object is taken away here."""
    async with cluster:
        workload = await cluster.apply("web", 2)
        await cluster.all_bound(workload)
        first, last = cluster.keys(workload)
        await cluster.scale(workload, 1)
        workload.wanted = 2
        await asyncio.sleep(10.0)
        assert (len(cluster.holders(first)), len(cluster.holders(last))) == (1, 1)
        await cluster.scale(workload, 0)
        workload.wanted = 2
        await cluster.until(lambda: cluster.holders(first) == cluster.holders(last) == [], 10.0)


@pytest.mark.long(in_ci=True)
async def test_without_a_quorum_it_says_so_and_goes_on_later(cluster):
    async with cluster:
        others = cluster.members[1:]
        for member in others:
            await member.kill()
            cluster.network.set_state(member.peer, PeerState.DEAD)
        workload = await cluster.apply("web", 1)
        first = cluster.members[0]
        (key,) = cluster.keys(workload)
        await cluster.until(lambda: first.reports.shown.get(key) and first.reports.shown[key][0].reason == "QuorumMissing")
        for member in others:
            await member.revive()
        await cluster.all_bound(workload, 90.0)


@pytest.mark.long(in_ci=True)
async def test_the_chain_is_away_for_a_while(cluster):
    async with cluster:
        workload = await cluster.apply("web", 1)
        cluster.ledger.away = True
        await asyncio.sleep(10.0)
        cluster.ledger.away = False
        cluster.ledger.wake()
        await cluster.all_bound(workload)


@pytest.mark.long(in_ci=True)
async def test_who_appends_first_each_time_is_met_by_a_turn(cluster, monkeypatch):
    """Another member does as soon as a coordinator appends, and takes each turn that it can get."""
    monkeypatch.setattr(Ledger, "next_timestamp_s", property(lambda ledger: int(LoopClock().now_s())))
    async with cluster:
        faster = FakeChain(cluster.ledger, Address("0x" + "9" * 40))
        identity = identity_of(9, Identity)
        proof = prove_possession(identity, faster.cluster, faster.operator)
        await faster.register_node_with_proof(identity.peer_id, faster.operator, proof)
        await FakeChain(cluster.ledger, cluster.ledger.admin).approve_node(identity.peer_id)
        lost = []

        def hinder(append):
            async def race(shard, sequence, *leaves):
                with suppress(VeilError):
                    await faster.take_turn(shard)
                with suppress(VeilError):
                    await faster.append_placements(shard, sequence, sha256(b"junk"), 1, sha256(b"junk"))
                    lost.append(sequence)
                return await append(shard, sequence, *leaves)

            return race

        for member in cluster.members:
            monkeypatch.setattr(member.chain, "append_placements", hinder(member.chain.append_placements))
        await cluster.all_bound(await cluster.apply("web", 2), 10 * TURN_S)
        assert LOST_MAX <= len(lost) < 20


@pytest.mark.long(in_ci=True)
async def test_lost_messages_are_sent_again(cluster):
    async with cluster:
        cluster.network.afflict(Drop(protocol="round/1", times=10))
        cluster.network.afflict(Drop(protocol="round/2", times=3))
        workload = await cluster.apply("web", 2)
        await asyncio.sleep(5.0)
        cluster.network.heal()
        await cluster.all_bound(workload)


async def test_nobody_but_the_winner_is_given_the_resources(cluster):
    """What each receiver was given, as plaintext of the fake mesh: no resource figure, and telemetry only to the committee."""
    async with cluster:
        workload = await cluster.apply("web", 1)
        await cluster.all_bound(workload)
        for passage in cluster.network.passed:
            assert b"cpu_milli" not in passage.payload
            assert b"veil/container-resources" not in passage.payload


# disks that are full


@pytest.mark.long(in_ci=True)
async def test_an_append_whose_data_the_disk_does_not_take_waits_and_says_so(cluster, caplog):
    async with cluster:
        workload = await cluster.apply("web", 1)
        (key,) = cluster.keys(workload)
        meshes, full = [cluster.network.mesh(member.peer) for member in cluster.members], [True]
        for mesh in meshes:
            mesh.put = full_while(full, mesh.put)
        shown = {member: member.reports.shown for member in cluster.members}
        reason = StorageUnavailable.__name__
        await cluster.until(lambda: any(key in of and of[key][0].reason == reason for of in shown.values()))
        assert cluster.holders(key) == []
        full.clear()
        await cluster.all_bound(workload)
    assert not [record for record in caplog.records if record.levelname == "CRITICAL" or record.exc_info]


def full_while(full, put):
    async def trying(content):
        if full:
            raise OSError(errno.ENOSPC, "No space left on device")
        return await put(content)

    return trying


async def test_a_node_that_is_no_member_any_more_gives_up_what_it_holds(cluster):
    async with cluster:
        workload = await cluster.apply("web", 3)
        await cluster.all_bound(workload)
        winner = next(member for member in cluster.members if member.held())
        winner.controller.cancel()
        held = len(winner.service.bindings())
        for _ in range(2):
            winner.service.give_up()
            assert [binding.state for binding in winner.service.bindings()] == ["superseded"] * held


async def test_a_turn_that_fails_in_an_unforeseen_way_is_not_the_last(cluster, monkeypatch, caplog):
    looks, look = [], Core.look_again

    def fails(core, **how):
        looks.append(core)
        raise KeyError("config")

    async with cluster:
        monkeypatch.setattr(Core, "look_again", fails)
        await asyncio.sleep(20)
        assert len(looks) < len(cluster.members) * 20
        assert caplog.records[-1].exc_info is not None
        monkeypatch.setattr(Core, "look_again", look)
        await cluster.all_bound(await cluster.apply("web", 3))


class Tally(Drop):
    """Loses nothing, and keeps the requests."""

    def __init__(self):
        super().__init__()
        self.requests = []

    def meets(self, passage):
        if passage.leg == "request":
            self.requests.append(passage)
        return False

    def count(self, *protocols):
        return sum(passage.protocol in protocols for passage in self.requests)


async def requests_for(directory, replicas, *, unserved=()):
    """Places a confidential workload that fits on one node, and returns the requests and what each node has shown."""
    directory.mkdir()
    tiny = Figures(cpu_milli=10, memory_bytes=GIB // 100, disk_bytes=0, gpu_count=0)
    async with Cluster(directory) as cluster:
        for member in cluster.members:
            member.service.local.view.home_peers = tuple(cluster.peers)
            for protocol in unserved:
                member.mesh._handlers.pop(protocol)
        cluster.network.afflict(tally := Tally())
        await cluster.all_bound(await cluster.apply("web", replicas, figures=tiny, confidential=True))
        await asyncio.sleep(5.0)
        return tally, [member.reports.history for member in cluster.members]


@pytest.mark.long(in_ci=True)
async def test_the_requests_of_a_placement_do_not_grow_with_its_replicas(tmp_path):
    (few, _), (many, shown) = await requests_for(tmp_path / "few", 3), await requests_for(tmp_path / "many", 30)
    assert many.count("round/1", "round/2") <= few.count("round/1", "round/2") + 12, "the winner and its roles may differ"
    assert many.count("pending/1", "pending/2") == 0 < many.count("status/1") <= few.count("status/1") + 6
    assert all(history.count("Placing") + history.count("Appending") >= 30 for history in shown)


@pytest.mark.long(in_ci=True)
async def test_each_message_goes_alone_where_a_bundle_fails(tmp_path):
    _, shown = await requests_for(tmp_path / "alone", 5, unserved=["round/2"])
    assert all(history.count("Placing") + history.count("Appending") >= 5 for history in shown)


@pytest.mark.long(in_ci=True)
async def test_a_round_wakes_the_evaluators_and_cover_traffic_does_not(cluster):
    async with cluster:
        evaluators = [member.service.local.epoch.evaluator for member in cluster.members]
        await asyncio.sleep(2 * cluster.settings.cover_tick_s)
        assert not any(evaluator.wakes for evaluator in evaluators)
        await cluster.all_bound(await cluster.apply("web", 1))
        assert all(evaluator.wakes for evaluator in evaluators)
