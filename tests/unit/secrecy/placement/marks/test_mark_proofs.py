"""Key holders and countersigners open the mark that a coordinator shows them."""

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.placement.committee.key_requests import decided, keeper_of, key_share
from tests.unit.secrecy.placement.marks.marked_round import MarkedRound, losing, marks_table
from tests.unit.secrecy.placement.simulator.doubles import MemoryJournal
from tests.unit.secrecy.placement.simulator.table import Table, body_of
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import SealedPart
from veil.model.wire.placement.marks import MarkBoxes, MarkKeyRequest, SealedRelease
from veil.model.wire.placement.rounds import Countersignature, Leaf
from veil.secrecy.placement.coordinator.countersigner import Countersigner
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.log.leaves import make_bound
from veil.secrecy.placement.rules.decision import shown_max

MARKED, UNMARKED = 3, 2


def naming(run, number, parts):
    return {"winner": run.table.peers[number], "parts": tuple(parts)}


FORGERIES = {
    "an unmarked node's own parts": lambda run: naming(run, UNMARKED, run.parts_of(UNMARKED)),
    "another node's mark": lambda run: naming(run, UNMARKED, run.parts_of(MARKED)),
    "one flipped part": lambda run: naming(run, UNMARKED, [run.flipped(run.parts_of(UNMARKED)[0]), *run.parts_of(UNMARKED)[1:]]),
    "a flipped part that nobody checks": lambda run: naming(
        run, UNMARKED, [run.flipped(run.parts_of(UNMARKED)[0]), run.parts_of(UNMARKED)[1]]
    ),
    "parts that one member signed for all": lambda run: naming(
        run, UNMARKED, [run.changed(part, by=0, candidate=run.table.peers[UNMARKED]) for part in run.parts_of(MARKED)]
    ),
    "one member's word for whose mark it is": lambda run: naming(
        run, UNMARKED, [run.changed(run.parts_of(MARKED)[0], candidate=run.table.peers[UNMARKED]), *run.parts_of(MARKED)[1:]]
    ),
    "a repeated part": lambda run: naming(run, MARKED, [*run.parts_of(MARKED), run.parts_of(MARKED)[0]]),
    "a single part": lambda run: naming(run, MARKED, run.parts_of(MARKED)[:1]),
    "another evaluation": lambda run: {"evaluation": bytes(32)},
    "the mark of other inputs": lambda run: {"parts": MarkedRound(fitting=(MARKED,)).run().parts_of(MARKED)},
}


@pytest.fixture
def run():
    return MarkedRound(marks_table(confidential=True), fitting=(MARKED,)).run()


def request_of(run, **changes):
    return replace(run.sent_to(MarkKeyRequest)[0], **changes)


def test_a_key_holder_that_remembers_nothing_serves_the_marked_node(run):
    ((peer, share),) = key_share(run.table, request_of(run))
    assert (peer, share.piece) == (run.table.peers[MARKED], "resources")


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("forgery", FORGERIES)
def test_a_key_holder_refuses(run, forgery):
    assert key_share(run.table, request_of(run, **FORGERIES[forgery](run))) == []


def test_the_marks_that_choose_gives_everybody_when_none_fits_do_not_count():
    run = MarkedRound(fitting=()).run()
    index = run.opened.candidates.index(run.table.peers[MARKED])
    parts = tuple(run.unboxed(MARKED, release.boxes[index]) for release in run.sent_by(SealedRelease).values())
    kept = run.kept[0]
    request = MarkKeyRequest(
        open=kept.open, inputs=kept.inputs, evaluation=kept.evaluation, piece="resources", **naming(run, MARKED, parts)
    )
    assert key_share(run.table, request) == []


def test_an_unchecked_mark_counts_once_no_member_can_check_it(run):
    request = request_of(run, parts=run.parts_of(MARKED)[:2])
    assert key_share(run.table, request, number=0) == []
    run.table.dead.add(run.table.peers[2])
    assert key_share(run.table, request, number=0)


def test_a_key_holder_serves_few_nodes_of_a_round_however_many_are_marked():
    run = MarkedRound(fitting=range(4)).run(losing(MarkKeyRequest))
    keeper, coordinator = keeper_of(run.table.local(0)), run.table.peers[run.table.coordinator]
    requests = [request_of(run, **naming(run, number, run.parts_of(number))) for number in (0, 1, 2, 3, 0)]
    assert shown_max(1) == 3
    assert [bool(keeper.on_key_request(coordinator, request)) for request in requests] == [True, True, True, False, True]


def test_the_template_s_key_needs_the_mark_and_a_leaf_that_counts(run):
    (accepted,), table = run.round.take_accepted(), run.table
    bound = make_bound(table.shard, 1, [accepted.leaf], 0)
    request = accepted.proof.key_request(table.peers[MARKED], "template", bound)
    assert key_share(table, request) == []
    table.view.append(table.shard, 1, bound.root, sender=f"operator-{table.coordinator}")
    assert [share.piece for _, share in key_share(table, request)] == ["template"]


def test_a_key_holder_does_not_open_its_own_mark_for_a_tenant_that_copied_the_box(run):
    blobs, resources = run.table.workload.blobs, run.table.workload.resources
    part = decode(blobs[resources], SealedPart)
    blobs[resources] = encode(replace(part, shares=(*part.shares[:2], run.sent_to(MarkBoxes)[2].boxes[0])))
    assert key_share(run.table, request_of(run), number=2) == []


# another coordinator


def countersigned(table, request):
    table.view.channel = True
    local = table.local(table.ranks[1])
    signer = Countersigner(local, MemoryJournal().signed, LeaseTable(local))
    return [type(body_of(effect)) for effect in signer.on_countersign(table.peers[table.coordinator], request)]


def test_another_coordinator_signs_the_leaf_of_a_marked_node(run):
    (accepted,) = run.round.take_accepted()
    assert countersigned(run.table, accepted.proof.countersign((accepted.leaf,), 0)) == [Countersignature]
    assert countersigned(run.table, accepted.proof.countersign((replace(accepted.leaf, transcript=bytes(32)),), 0)) == []


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("forgery", FORGERIES)
def test_another_coordinator_refuses(run, forgery):
    (accepted,), changes = run.round.take_accepted(), FORGERIES[forgery](run)
    leaf = replace(accepted.leaf, peer=changes.get("winner", accepted.leaf.peer))
    assert countersigned(run.table, replace(accepted.proof.countersign((leaf,), 0), **changes)) == []


# each form of proof in the other kind of epoch


def test_a_whole_result_proves_nothing_where_marks_are_sealed():
    table = marks_table(kind=Table, sealed=False)
    proof, (winner, *_) = decided(table)
    fields = {"object_id": table.workload.id, "generation": 1, "replica": 0, "round": table.round, "epoch": 1}
    leaf = Leaf(salt=bytes(32), transcript=proof.transcript, peer=winner, checked=True, **fields)

    def accepted():
        return bool(key_share(table, proof.key_request(winner, "resources"))), countersigned(table, proof.countersign((leaf,), 0))

    assert accepted() == (True, [Countersignature])
    table.key_epoch = marks_table().key_epoch
    assert accepted() == (False, [])


def test_a_mark_proves_nothing_where_marks_are_not_sealed(run):
    run.table.key_epoch = marks_table(sealed=False).key_epoch
    assert key_share(run.table, request_of(run)) == []
