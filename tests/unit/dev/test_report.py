"""What `veil dev report` says that each party saw."""

import pytest

from veil.dev.report import parties

pytestmark = pytest.mark.unit


def in_clear(*, public_template: bool) -> dict[str, str]:
    table = parties(public_template=public_template, winners=["node-2", "node-1", "node-2"], threshold=2, committee=3)
    return {str(party): str(saw) for party, saw in zip(table.columns[0].cells, table.columns[1].cells, strict=True)}


def test_the_committee_and_the_coordinator_see_the_decision() -> None:
    saw = in_clear(public_template=True)
    assert [party for party in saw if "the decision" in saw[party]] == [
        "the committee (2 of 3 decrypt)",
        "the coordinator and its stand-ins",
    ]
    assert "winners: node-1, node-2" in saw


@pytest.mark.parametrize("public", [True, False])
def test_members_read_only_a_public_template(public: bool) -> None:
    assert ("image" in in_clear(public_template=public)["all members"]) == public
