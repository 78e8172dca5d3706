"""Two coordinators' signatures under a leaf: who gives them, and what they are good for."""

from dataclasses import replace

import msgspec
import pytest

from tests.unit.secrecy.placement.audit_scene import Scene, lies
from tests.unit.secrecy.placement.committee.key_requests import decided, key_share
from tests.unit.secrecy.placement.simulator.cluster import Cluster
from tests.unit.secrecy.placement.simulator.doubles import MemoryJournal
from tests.unit.secrecy.placement.simulator.table import Table, body_of
from tests.unit.secrecy.placement.winner.winning_node import KEEP, Winner
from veil.base.types import PeerId
from veil.errors import StorageUnavailable
from veil.model.store.terms import TERM_BLOCKS
from veil.model.wire.codec import sha256
from veil.model.wire.merkle import leaf_hash, root_of
from veil.model.wire.placement.holdings import ShardEnd
from veil.model.wire.placement.rounds import (
    ContentKeyShare,
    Countersignature,
    Countersigned,
    Decline,
    InstanceStatus,
    Leaf,
    Renew,
    transcript_root,
)
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.appends import WaitingLeaf
from veil.secrecy.placement.coordinator.countersigner import Countersigner
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.coordinator.outcome import Accepted
from veil.secrecy.placement.coordinator.signatures import Countersignatures
from veil.secrecy.placement.effects import SendStatus
from veil.secrecy.placement.log.bindings import SIGNED_TERMS, is_bound, rank_of
from veil.secrecy.placement.log.leaves import make_bound
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.standby import SETTLE_LEASES
from veil.secrecy.placement.winner.renewals import bound_of


@pytest.fixture(autouse=True)
def _channel(table):
    table.view.channel = True


class Coordinator:
    """Rank ``rank`` of the table's shard, as far as signatures go."""

    def __init__(self, table, rank, journal=None):
        self.number, self.journal = table.ranks[rank], journal or MemoryJournal()
        self.peer = table.peers[self.number]
        self.local = table.local(self.number)
        self.leases = LeaseTable(self.local)
        self.countersigner = Countersigner(self.local, self.journal.signed, self.leases)
        self.signatures = Countersignatures(self.local, self.countersigner)

    def answer(self, request, sender):
        """What it signs when it is asked, if anything."""
        return [body_of(effect) for effect in self.countersigner.on_countersign(sender.peer, request)]


@pytest.fixture
def first(table):
    return Coordinator(table, 0)


@pytest.fixture
def second(table):
    return Coordinator(table, 1)


def leaf_of(table, proof, peer, replica=0, salt=b"s"):
    transcript = transcript_root(proof.opened, proof.inputs, sha256(proof.result))
    return Leaf(
        salt=salt * 32,
        object_id=table.workload.id,
        generation=1,
        replica=replica,
        round=table.round,
        epoch=1,
        transcript=transcript,
        peer=peer,
        checked=True,
    )


def waiting(table, proof, leaf):
    return WaitingLeaf(Accepted(leaf, int(table.clock.now_s()) + 6, proof), 0)


def asked(table, first, **request):
    """What the first coordinator asks of the others for the node that a real round chose, and that round's proof."""
    proof, chosen = decided(table, **request)
    replicas = request.get("replicas", (0,))
    group = [waiting(table, proof, leaf_of(table, proof, chosen[0], replica)) for replica in replicas]
    effects = first.signatures.ask(table.shard, 0, group)
    return body_of(effects[0]), proof, chosen, effects


def countersigned(table, leaf, *, ranks=(0, 1), after=0, term=None, by=None):
    """Signed by these ranks, whatever they have signed before."""
    term = table.term if term is None else term
    root = root_of([leaf_hash(leaf)])
    said = Countersignature(shard=table.shard, term=term, after=after, root=root)
    signers = by or [table.ranks[rank] for rank in ranks]
    signed = [table.signed(number, said) for number in signers]
    return Countersigned(
        leaf=leaf,
        shard=table.shard,
        term=term,
        after=after,
        root=root,
        proof=(),
        signers=tuple(one.signer for one in signed),
        signatures=tuple(one.signature for one in signed),
    )


# the two coordinators


def test_both_other_coordinators_are_asked_and_the_first_signature_binds(table, first, second):
    request, _, chosen, effects = asked(table, first, replicas=(0, 1))
    assert {effect.peer for effect in effects} == {table.peers[table.ranks[1]], table.peers[table.ranks[2]]}
    (said,) = second.answer(request, first)
    signed = second.local.sign(said)
    leaves = first.signatures.on_countersignature(second.peer, said, signed)
    assert [leaf.bound.leaf.replica for leaf in leaves] == [0, 1]
    assert all(is_bound(second.local, leaf.bound, final=True) and leaf.bound.leaf.peer == chosen[0] for leaf in leaves)
    assert first.signatures.on_countersignature(second.peer, said, signed) == [], "the second answer changes nothing"


def test_nobody_signs_two_leaves_for_a_replica_in_one_term_also_after_a_restart(table, first, second):
    request, proof, chosen, _ = asked(table, first)
    assert second.answer(request, first)
    assert second.answer(request, first), "a lost answer is given again"
    other = msgspec.structs.replace(request, leaves=(leaf_of(table, proof, chosen[0], salt=b"t"),))
    assert second.answer(other, first) == []
    again = Coordinator(table, 1, second.journal)
    assert again.answer(other, first) == []
    assert first.signatures.ask(table.shard, 0, [waiting(table, proof, other.leaves[0])]) == [], "nor does who asks"


def test_another_leaf_is_signed_in_a_term_by_who_has_given_the_first_holder_up(table, first, second):
    request, proof, chosen, _ = asked(table, first)
    assert second.answer(request, first)
    lost = countersigned(table, request.leaves[0])
    second.leases.record_renewal(chosen[0], Renew(bound=lost, status=InstanceStatus(phase="Running")))
    other = msgspec.structs.replace(request, winner=chosen[1], place=1, leaves=(leaf_of(table, proof, chosen[1], salt=b"t"),))
    assert second.answer(other, first) == []
    second.local.liveness.dead.add(chosen[0])
    table.clock.time_s += second.local.settings.lease_s
    assert second.leases.drop_expired()
    assert second.answer(other, first)
    third = msgspec.structs.replace(other, leaves=(leaf_of(table, proof, chosen[1], salt=b"u"),))
    assert second.answer(third, first) == [], "once: its holder was not heard yet"


def test_on_standby_each_role_takes_signatures_only_if_it_finds_itself_that_the_chain_stands(table, first, second):
    request, *_ = asked(table, first)
    table.view.standby = True
    assert second.answer(request, first) == []
    second.local.standby.stands = True
    assert second.answer(request, first)
    signed = countersigned(table, request.leaves[0])
    second.local.standby.refresh()
    assert is_bound(second.local, signed, final=True), "what was under way goes on"
    table.clock.time_s += SETTLE_LEASES * second.local.settings.lease_s
    assert not is_bound(second.local, signed, final=True)
    assert is_bound(second.local, signed), "a holder keeps its replica until the append"


def test_in_the_next_term_another_leaf_may_be_signed(table, first):
    _, proof, chosen, _ = asked(table, first)
    leaf = leaf_of(table, proof, chosen[0], salt=b"t")
    assert first.countersigner.sign(table.shard, 0, [leaf]) is None
    table.view.block += TERM_BLOCKS
    assert first.countersigner.sign(table.shard, 0, [leaf]).term == table.term + 1


def test_it_signs_only_for_the_node_that_committee_members_released_a_decision_for(table, first, second):
    request, proof, chosen, _ = asked(table, first)
    for wrong in (
        msgspec.structs.replace(request, winner=chosen[1], leaves=(leaf_of(table, proof, chosen[1]),)),
        msgspec.structs.replace(request, leaves=(leaf_of(table, proof, chosen[1]),)),
        msgspec.structs.replace(request, place=1),
        msgspec.structs.replace(request, partials=request.partials[:1]),
        msgspec.structs.replace(request, leaves=(leaf_of(table, proof, chosen[0], replica=1),)),
        msgspec.structs.replace(request, leaves=request.leaves * 2),
        msgspec.structs.replace(request, leaves=(msgspec.structs.replace(request.leaves[0], transcript=bytes(32)),)),
    ):
        assert second.answer(wrong, first) == []
    assert second.answer(request, first), "and nothing of that was noted"


def test_it_signs_for_an_unchecked_decision_only_while_nobody_could_check_it(table, first, second):
    table.dead.add(table.peers[2])
    request, *_ = asked(table, first, members=(1, 2))
    table.dead.clear()
    assert second.answer(request, first) == []
    table.dead.add(table.peers[2])
    assert second.answer(request, first)


def test_it_signs_only_for_a_coordinator_of_the_present_term(table, first, second):
    request, *_ = asked(table, first)
    assert second.answer(request, Coordinator(table, 2)) == [], "not for who did not open the round"
    assert Coordinator(table, 3).answer(request, first) == [], "nobody asks the fourth rank"
    table.view.block += TERM_BLOCKS
    assert second.answer(request, first) == []


def test_a_coordinator_hides_no_append_by_naming_its_sender_as_its_operator(table, first, second):
    request, *_ = asked(table, first)
    sender = f"operator-{table.ranks[2]}"
    table.view.append(table.shard, 1, bytes(32), sender=sender)
    table.view.node_rows[first.number] = replace(table.view.node_rows[first.number], operator=sender, info=None)
    assert second.answer(request, first) == []


def test_nothing_is_signed_behind_an_append_that_the_other_did_not_know(table, first, second):
    request, *_ = asked(table, first)
    assert second.answer(msgspec.structs.replace(request, after=1), first) == [], "nor ahead of one that is not seen yet"
    table.view.append(table.shard, 1, bytes(32), sender=f"operator-{table.ranks[0]}")
    assert second.answer(request, first), "its own"
    table.view.append(table.shard, 2, bytes(32), sender=f"operator-{table.ranks[2]}")
    assert second.answer(request, first) == []


def test_nothing_is_signed_for_a_replica_that_another_node_holds(table, first, second):
    request, proof, chosen, _ = asked(table, first)
    held = countersigned(table, leaf_of(table, proof, chosen[1], salt=b"t"))
    second.leases.record_renewal(chosen[1], Renew(bound=held, status=InstanceStatus(phase="Running")))
    assert second.answer(request, first) == []
    second.leases.record_renewal(chosen[1], Renew(bound=held, status=InstanceStatus(phase="Running"), moving=True))
    assert second.answer(request, first), "one that is to move is taken over"


def test_a_signature_that_the_disk_does_not_keep_is_not_given(table, first, second):
    def full(term, leaves, **others):
        raise StorageUnavailable("no space")

    request, *_ = asked(table, first)
    second.journal.signed.sign = full
    assert second.answer(request, first) == []


def test_leaves_that_nobody_signs_in_time_go_to_the_log(table, first):
    _, _, chosen, _ = asked(table, first)
    assert first.signatures.take_overdue() == []
    assert first.signatures.keys
    table.clock.time_s += first.local.settings.countersign_s
    (late,) = first.signatures.take_overdue()
    assert late.accepted.leaf.peer == chosen[0]
    assert not first.signatures.keys


@pytest.mark.parametrize("why", ["no channel", "nobody is there"])
def test_nobody_is_asked(table, first, why):
    if why == "no channel":
        table.view.channel = False
    else:
        first.local.liveness.dead |= set(table.peers) - {first.peer}
    proof, chosen = decided(table)
    assert first.signatures.ask(table.shard, 0, [waiting(table, proof, leaf_of(table, proof, chosen[0]))]) == []
    assert not first.journal.signed.leaves


# what the signatures are good for


def test_two_coordinators_of_the_term_bind_and_nobody_else_does(table):
    local, leaf = table.local(3), leaf_of(table, decided(table)[0], table.peers[3])
    good = countersigned(table, leaf)
    assert is_bound(local, good, final=True)
    assert not is_bound(local, countersigned(table, leaf, ranks=(0, 3)))
    assert not is_bound(local, countersigned(table, leaf, ranks=(1, 1)))
    assert not is_bound(local, countersigned(table, leaf, term=table.term + 1)), "of a term that has not begun"
    assert not is_bound(local, msgspec.structs.replace(good, after=5))
    assert not is_bound(local, msgspec.structs.replace(good, leaf=msgspec.structs.replace(leaf, replica=1)))
    assert not is_bound(local, msgspec.structs.replace(good, shard=(table.shard + 1) % 16))
    table.view.channel = False
    assert not is_bound(local, good, final=True), "nothing starts by them where the cluster has no channel"
    assert is_bound(local, good), "and nothing ends because the cluster gave its channel up"


def test_signatures_stand_in_for_an_append_for_a_day(table):
    local, leaf = table.local(3), leaf_of(table, decided(table)[0], table.peers[3])
    signed = countersigned(table, leaf)
    table.view.block += SIGNED_TERMS * TERM_BLOCKS
    assert is_bound(local, signed)
    table.view.block += TERM_BLOCKS
    assert not is_bound(local, signed)


def test_in_a_cluster_that_is_younger_than_a_term_any_two_nodes_bind_until_the_next_one_ends(table):
    local, leaf = table.local(3), leaf_of(table, decided(table)[0], table.peers[3])
    signed = countersigned(table, leaf, ranks=(2, 3))
    assert not is_bound(local, signed)
    table.view.members = ()
    assert is_bound(local, signed)
    table.view.block += 2 * TERM_BLOCKS
    assert not is_bound(local, signed)


def test_the_log_outranks_what_was_signed_without_knowing_it(table):
    proof, chosen = decided(table)
    leaves = [leaf_of(table, proof, peer, salt=salt) for peer, salt in zip(chosen[:3], (b"a", b"b", b"c"), strict=True)]
    known, unknown = make_bound(table.shard, 4, leaves[:1], 0), make_bound(table.shard, 5, leaves[1:2], 0)
    signed = countersigned(table, leaves[2], after=4)
    later = countersigned(table, leaves[2], after=4, term=table.term + 1)
    assert sorted([later, unknown, signed, known], key=rank_of) == [known, signed, later, unknown]


def test_one_honest_coordinator_ends_what_two_liars_have_signed_twice(table):
    """Both nodes were really chosen. Any of the three ranks that hears both tells one to stop, and always the same one."""
    proof, chosen = decided(table)
    held = [
        countersigned(table, leaf_of(table, proof, peer, salt=salt)) for peer, salt in zip(chosen, (b"a", b"b"), strict=False)
    ]
    renewals = [Renew(bound=bound, status=InstanceStatus(phase="Running")) for bound in held]
    told = set()
    for order in (renewals, renewals[::-1]):
        honest = Coordinator(table, 2)
        for renew in order:
            honest.leases.record_renewal(PeerId(renew.bound.leaf.peer), renew)
        replies = [honest.leases.reply(renew, acting=False, informed=False) for renew in renewals]
        told.add(tuple(reply.reason for reply in replies))
    assert told in ({("", reasons.SUPERSEDED)}, {(reasons.SUPERSEDED, "")})


@pytest.mark.parametrize("salts", [b"ab", b"ba"], ids=["one", "other"])
def test_who_was_given_up_does_not_come_back_beside_its_successor(table, first, salts):
    proof, chosen = decided(table)
    running = InstanceStatus(phase="Running")
    lost, successor = (
        Renew(bound=countersigned(table, leaf_of(table, proof, peer, salt=bytes([salt]))), status=running)
        for peer, salt in zip(chosen[:2], salts, strict=True)
    )
    first.leases.record_renewal(chosen[0], lost)
    first.local.liveness.dead.add(chosen[0])
    table.clock.time_s += first.local.settings.lease_s
    first.leases.drop_expired()
    first.leases.begin(successor.bound)
    assert first.leases.reply(lost, acting=True, informed=True).reason == reasons.SUPERSEDED
    assert not first.leases.record_renewal(chosen[0], lost)
    assert first.leases.reply(successor, acting=True, informed=True).keep


def test_a_lease_goes_on_when_its_leaf_is_appended(table, first):
    leaf = leaf_of(table, decided(table)[0], table.peers[3])
    signed, bound = countersigned(table, leaf), make_bound(table.shard, 1, [leaf], 0)
    running = InstanceStatus(phase="Running")
    assert first.leases.record_renewal(table.peers[3], Renew(bound=signed, status=running))
    assert first.leases.unappended_proofs() == [signed]
    first.leases.begin(bound)
    (lease,) = first.leases.all().values()
    assert (lease.renewed, lease.status, lease.bound) == (True, running, bound)
    assert first.leases.record_renewal(table.peers[3], Renew(bound=signed, status=running)), "its node has not seen the block yet"
    assert first.leases.unappended_proofs() == []
    assert first.leases.reply(Renew(bound=signed, status=running), acting=True, informed=True).keep
    table.view.append(table.shard, 1, bytes(32), sender=f"operator-{table.ranks[1]}")
    first.leases.record_renewal(table.peers[3], Renew(bound=signed, status=running))
    assert first.leases.unappended_proofs() == [signed], "the log has another append there"


def test_the_key_of_a_template_is_given_out_for_two_signatures():
    table = Table(confidential=True)
    proof, chosen = decided(table)
    bound = countersigned(table, leaf_of(table, proof, chosen[0]))
    request = proof.key_request(chosen[0], "template", bound)
    assert key_share(table, request) == [], "not where the cluster has no channel"
    table.view.channel = True
    ((peer, share),) = key_share(table, request)
    assert isinstance(share, ContentKeyShare)
    assert (peer, share.part) == (chosen[0], table.workload.template)


def test_who_appends_what_others_have_signed_does_not_answer_for_it():
    scene = Scene(favourite=3)
    table, stand_in = scene.table, f"operator-{scene.table.ranks[2]}"
    scene.place(scene.peer(1))
    row = replace(scene.row, sender=stand_in)
    assert lies(scene.audit(row=row)) == {"decision": (scene.peer(table.ranks[2]),)}
    signed = countersigned(table, scene.bound.leaf)
    assert set(lies(scene.audit(row=row, signed=signed))["decision"]) == set(signed.signers)
    forged = msgspec.structs.replace(signed, after=7)
    assert lies(scene.audit(row=row, signed=forged)) == {"decision": (scene.peer(table.ranks[2]),)}


# the winner


@pytest.fixture
def winner(table):
    return Winner(table)


def renewed(winner, key):
    """What it says that binds it."""
    (binding,) = [one for one in winner.holdings.bindings() if one.key == key]
    return winner.renewals.record_for(winner.coordinator, binding).report.bound


def test_it_runs_as_soon_as_two_coordinators_have_signed(table, winner):
    winner.offer()
    signed = countersigned(table, winner.leaf())
    winner.answers(winner.holdings.on_bound(winner.coordinator, signed))
    assert winner.states() == ["bound"]
    table.clock.time_s += 10 * winner.local.settings.reserve_s
    winner.look()
    assert winner.states() == ["bound"], "its reservation is over, and it holds the replica"


def test_it_says_what_binds_it_to_whoever_asks(table, winner):
    winner.offer()
    signed = countersigned(table, winner.leaf())
    renewed = winner.holdings.on_bound(winner.coordinator, signed)
    peers = {effect.peer for effect in renewed if isinstance(effect, SendStatus)}
    assert {table.peers[rank] for rank in table.ranks[:3]} <= peers
    (told,) = winner.holdings.answer_roll_call(winner.coordinator, [ShardEnd(shard=table.shard, sequence=0)]).records
    assert told.report.bound == signed


def test_who_said_that_it_holds_nothing_is_bound_by_the_log_alone(table, winner):
    winner.offer()
    leaf = winner.leaf()
    winner.holdings.answer_roll_call(table.peers[table.ranks[1]], [ShardEnd(shard=table.shard, sequence=0)])
    (reply,) = winner.answers(winner.holdings.on_bound(winner.coordinator, countersigned(table, leaf)))
    assert reply == Decline(round=table.round, replicas=(0,), reason=reasons.RELEASED)
    assert winner.holdings.bindings() == []


def test_a_node_that_restarted_does_not_know_what_it_has_said(table, winner):
    winner.offer()
    leaf = winner.leaf()
    again = Winner(table, journal=winner.journal)
    (reply,) = again.answers(again.holdings.on_bound(winner.coordinator, countersigned(table, leaf)))
    assert reply.reason == reasons.RELEASED


def test_what_the_log_alone_binds_waits_for_a_coordinators_word(table, winner):
    """Another node may hold it by signatures, which the log does not show."""
    winner.offer()
    bound = winner.append()
    winner.answers(winner.holdings.on_bound(winner.coordinator, bound))
    winner.look()
    assert winner.states() == ["reserved"]
    (key,) = winner.holdings._held
    winner.answers(winner.holdings.on_renew_reply(key, winner.coordinator, KEEP))
    assert winner.states() == ["bound"]


def test_the_append_takes_the_place_of_the_signatures_and_a_reorg_gives_it_back(table, winner):
    winner.offer()
    signed = countersigned(table, winner.leaf())
    winner.answers(winner.holdings.on_bound(winner.coordinator, signed))
    winner.look()
    (key,) = winner.holdings._held
    bound = winner.append()
    winner.look()
    winner.look()
    assert renewed(winner, key) == bound
    row = table.view.logs[table.shard].pop(1)
    winner.look()
    assert renewed(winner, key) == signed
    table.view.append(table.shard, 1, bytes(32))
    winner.look()
    assert winner.states() == ["bound"], "another append at that place is about other replicas"
    table.view.logs[table.shard] = {1: row}
    winner.look()
    assert renewed(winner, key) == bound


def test_a_restart_takes_nothing_from_what_runs(table, winner):
    winner.offer()
    winner.answers(winner.holdings.on_bound(winner.coordinator, countersigned(table, winner.leaf())))
    winner.look()
    again = Winner(table, journal=winner.journal)
    (key,) = again.holdings._held
    assert again.states() == ["bound"]
    assert again.holdings.permit(key) == "go on"
    again.holdings.on_renew_reply(key, winner.coordinator, KEEP)
    assert again.holdings.permit(key) == "start"


# whole nodes


@pytest.mark.long(in_ci=True)
@pytest.mark.looptime
async def test_nodes_bind_by_signatures_over_their_journals_and_meshes(tmp_path):
    async with Cluster(tmp_path) as cluster:
        for member in cluster.members:
            member.service.local.view.channel = True
        workload = await cluster.apply("web", 3)
        await cluster.all_bound(workload)
        assert not cluster.members[0].projection.log(shard_of(workload.id))
        winner = next(member for member in cluster.members if member.held())
        (before,) = {type(bound_of(binding.bound)) for binding in winner.service.bindings()}
        held = winner.held()
        await winner.stop()
        await winner.start()
        assert (before, winner.held()) == (Countersigned, held), "a restart takes nothing"
