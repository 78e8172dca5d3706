"""What `veil dev report` says that each party saw."""

from unittest.mock import Mock

import pytest

from veil.cli.dev_cluster.report import _anchored, _parts, parties
from veil.cluster.chain.ports import ObjectApplied
from veil.model.wire.codec import encode
from veil.model.wire.objects import KINDS, Envelope

pytestmark = pytest.mark.unit


def in_clear(*, public_template: bool = True, sealed: bool = True) -> dict[str, str]:
    winners = ["node-2", "node-1", "node-2"]
    table = parties(public_template=public_template, winners=winners, threshold=2, committee=3, sealed=sealed)
    return {str(party): str(saw) for party, saw, _ in table.rows}


def test_the_committee_sees_the_offers_and_the_coordinator_all_marked_nodes() -> None:
    saw = in_clear()
    assert saw["the committee (2 of 3 decrypt)"] == "which nodes got an offer; where each replica runs"
    assert [party for party in saw if "all marked nodes" in saw[party]] == ["the coordinator and its stand-ins"]
    assert "marked itself" in saw["each candidate"]
    assert "winners: node-1, node-2" in saw


def test_without_sealed_marks_the_committee_and_the_coordinator_see_the_decision() -> None:
    saw = in_clear(sealed=False)
    assert [party for party in saw if "the decision" in saw[party]] == [
        "the committee (2 of 3 decrypt)",
        "the coordinator and its stand-ins",
    ]
    assert "each candidate" not in saw


@pytest.mark.parametrize("public", [True, False])
def test_members_read_only_a_public_template(public: bool) -> None:
    assert ("image" in in_clear(public_template=public)["all members"]) == public


def test_work_at_home_is_shown_without_a_demand_or_a_decision() -> None:
    digests = {"resources": b"r" * 32, "template": b"t" * 32}
    workload = Envelope(kind="Workload", namespace="default", name="db", uid=bytes(16), unshared=True, **digests)
    applied = Mock(spec=ObjectApplied, kind=KINDS["Workload"], object_id=workload.object_id, envelope=encode(workload))
    envelope, demand = _anchored("default", "db", [(1, applied)], Mock(epoch=1))
    sent = _parts(envelope, demand, Mock(), Mock(read=lambda digest: b"sealed"), is_blank=True)
    assert [str(row[1]) for row in sent.rows] == ["in clear", "sealed", "sealed"]
    saw = parties(
        public_template=False, winners=["node-1"], threshold=2, committee=3, sealed=True, is_at_home=True, had_round=False
    )
    assert not [row for row in saw.rows if "mark" in str(row) or "decision" in str(row)]
    assert "Only home nodes" in saw.caption
