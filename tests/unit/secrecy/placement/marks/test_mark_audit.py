"""The audit of a placement whose winner showed a mark."""

from dataclasses import replace as changed_row

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.placement.audit_scene import lies
from tests.unit.secrecy.placement.marks.marked_round import MarkedRound
from veil.model.store.transcripts import Transcripts
from veil.model.wire.codec import encode, sha256
from veil.model.wire.merkle import leaf_hash, proof_of, root_of
from veil.model.wire.peers.audits import answer_with, read_answer
from veil.model.wire.placement.marks import ShownMark
from veil.model.wire.placement.rounds import Bound, LeafBatch
from veil.secrecy.placement.audit import CheckState, Evidence, audit

MARKED, UNMARKED = 3, 2


@pytest.fixture
def run():
    return MarkedRound(fitting=(MARKED,)).run()


def audited(run, winner, shown, *, rank=0):
    """Returns the report on a leaf of node ``winner``, with these marks in the coordinator's transcript. ``rank`` appends it."""
    table, (accepted,) = run.table, run.round.take_accepted()
    leaf, coordinator = replace(accepted.leaf, peer=table.peers[winner]), table.peers[table.coordinator]
    hashes = [leaf_hash(leaf)]
    batch, root = LeafBatch(shard=table.shard, sequence=1, leaves=tuple(hashes)), root_of(hashes)
    row = table.view.append(table.shard, 1, root, data=sha256(encode(batch)), sender=f"operator-{table.ranks[rank]}")
    evidence = Evidence(
        row=changed_row(row, count=1),
        index=0,
        batch=batch,
        bound=Bound(leaf=leaf, shard=table.shard, sequence=1, root=root, proof=proof_of(hashes, 0)),
        coordinator=replace(run.kept[-1], shown=shown),
        coordinator_from=coordinator,
    )
    return audit(table.local(0), evidence)


def test_an_honest_placement_agrees(run):
    report = audited(run, MARKED, run.kept[-1].shown)
    assert report.state is CheckState.OK
    assert {result.check: result.state for result in report.results}["decision"] is CheckState.OK


CLAIMS = {
    "its own parts": lambda run: run.parts_of(UNMARKED),
    "the marked node's parts": lambda run: run.parts_of(MARKED),
    "one flipped part alone": lambda run: [run.flipped(run.parts_of(UNMARKED)[0])],
    "parts that one member signed for all": lambda run: [
        run.changed(part, by=0, candidate=run.table.peers[UNMARKED]) for part in run.parts_of(MARKED)
    ],
    "no parts": lambda run: [],
}


@pytest.mark.parametrize("claim", CLAIMS)
def test_a_coordinator_that_binds_an_unmarked_node_is_named(run, claim):
    parts = tuple(CLAIMS[claim](run))
    shown = (ShownMark(candidate=run.table.peers[UNMARKED], parts=parts),) if parts else run.kept[-1].shown
    assert lies(audited(run, UNMARKED, shown)) == {"decision": (run.table.peers[run.table.coordinator],)}


def test_a_coordinator_is_not_named_for_a_winner_that_another_one_has_made_up(run):
    assert lies(audited(run, UNMARKED, run.kept[-1].shown, rank=1)) == {"decision": ()}


def test_the_marks_survive_the_disk_and_the_way_to_an_auditor(run, tmp_path):
    transcripts = Transcripts(tmp_path, run.table.clock)
    transcripts.keep(run.round.id, "coordinator", run.kept[-1])
    answer = answer_with(None, transcripts.find(run.round.id, "coordinator"), None)
    assert read_answer(encode(answer)).transcript == run.kept[-1]
