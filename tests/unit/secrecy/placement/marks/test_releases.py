"""What a committee member releases in an epoch that seals its marks."""

import pytest

from tests.doubles.fhe import FakeDecryptor
from tests.unit.secrecy.placement.marks.marked_round import MarkedRound, marks_table
from tests.unit.secrecy.placement.simulator.doubles import CLUSTER
from tests.unit.secrecy.placement.simulator.drawn import DrawnTable
from tests.unit.secrecy.placement.simulator.table import Asked, Table
from veil.errors import Untrusted
from veil.model.wire.placement.marks import SealedRelease
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee import releases
from veil.secrecy.placement.rules.marks import is_marked, open_mark, read_parts


@pytest.fixture
def rows(monkeypatch):
    """Collects the groups of rows that members decrypt; a whole result fails the test."""
    asked, partials = [], FakeDecryptor.partials

    def watched(self, result, quorum, groups):
        asked.append([tuple(group) for group in groups])
        return partials(self, result, quorum, groups)

    monkeypatch.setattr(FakeDecryptor, "partials", watched)
    monkeypatch.setattr(FakeDecryptor, "partial", lambda *_: pytest.fail("a whole result was decrypted"))
    return asked


def released(table, request):
    member = Asked(table)
    member.give_telemetry()
    return member.ask(request)


@pytest.mark.parametrize("kind", [Table, DrawnTable])
@pytest.mark.parametrize("replicas", [(0,), (0, 1, 2)])
def test_no_form_of_opening_gets_a_whole_result(rows, kind, replicas):
    table = marks_table(kind=kind)
    assert isinstance(released(table, table.request(replicas=replicas)), SealedRelease)
    assert [sorted(groups) for groups in rows] == [[(-1,), (0, -1), (1, -1), (2, -1), (3, -1)]]


def test_a_circuit_that_orders_the_candidates_is_refused(rows):
    table = marks_table(kind=Table)
    assert released(table, table.request(replicas=(0, 1), circuit="default-pairs-4")).reason == reasons.CIRCUIT_UNKNOWN
    assert rows == []


def test_rows_of_empty_places_and_of_silent_candidates_stay_with_the_member(rows):
    table = marks_table(kind=Table)
    request, member = table.request(circuit="default-choose-8", committed=(0, 1, 2)), Asked(table)
    member.look_for(request, 3)
    member.give_telemetry()
    assert len(member.ask(request).boxes) == 3
    places = [place for place, peer in enumerate(table.opened().candidates) if peer != table.peers[3]]
    assert rows == [[(-1,), *((place, -1) for place in places)]]


@pytest.mark.parametrize("fitting", [(0,), (1,), (2,), (3,), (0, 2)])
def test_each_candidate_s_boxes_hold_its_own_mark_wherever_the_lot_puts_it(fitting):
    run = MarkedRound(fitting=fitting).run()
    parts = run.table.local(0).epoch
    marks = [open_mark(parts, *read_parts(CLUSTER, parts.key_epoch, run.parts_of(number))) for number in range(4)]
    assert [is_marked(mark) for mark in marks] == [number in fitting for number in range(4)]


def test_boxes_have_one_length_and_only_their_candidate_opens_them():
    run = MarkedRound().run()
    boxes = run.sent_by(SealedRelease)[0].boxes
    assert len({len(box) for box in boxes}) == 1
    for peer, box in zip(run.opened.candidates, boxes, strict=True):
        for identity in (one for one in run.table.identities if one.peer_id != peer):
            with pytest.raises(Untrusted):
                identity.open(box)


def test_a_candidate_that_cannot_be_sealed_to_stops_no_round(monkeypatch):
    run, seal = MarkedRound(fitting=(1,)), releases.seal
    monkeypatch.setattr(releases, "seal", lambda peer, data: seal(bytes(32) if peer == run.table.peers[3] else peer, data))
    assert [one.leaf.peer for one in run.run().round.take_accepted()] == [run.table.peers[1]]
