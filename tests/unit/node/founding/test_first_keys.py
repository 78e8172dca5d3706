"""Before the first keys, the report says for whom they wait, what runs meanwhile, and how to begin with fewer founders."""

from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from veil.base.types import Address, Obj
from veil.cli.founding.report import when_keys_come
from veil.model.store.rows import OrganisationRow
from veil.model.wire.compatibility import Release
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.node.founding.report import add_invitations, add_members, empty_report


def reported(joined: int, founders: int, *invited: str, least: Release = (0, 10, 0), has_keys: bool = False) -> Obj:
    accounts = [Address(f"0x{number:040}") for number in range(joined)]
    projection = Mock(
        members=dict,
        policy=lambda: write_policy(replace(NEW_CLUSTER, least_version=least)),
        organisations=lambda: [OrganisationRow(id=account, key=account, seat=b"s" * 32) for account in accounts],
        active_epoch=lambda: Mock() if has_keys else None,
    )
    invitations = [Mock(kind="witness" if name == "notary" else "organisation", request=None) for name in invited]
    for invitation, name in zip(invitations, invited, strict=True):
        invitation.name = name
    report = empty_report("research", founders)
    add_members(report, projection)
    add_invitations(report, projection, invitations)
    return report


@pytest.mark.parametrize(
    ("joined", "invited", "awaited"),
    [
        (1, (), "2 more founders"),
        (1, ("lab", "notary"), "lab and 1 more founder"),
        (1, ("lab", "city"), "lab, city"),
        (2, ("city", "port"), "1 of city, port"),
    ],
)
def test_it_names_the_missing_founders(joined: int, invited: tuple[str, ...], awaited: str) -> None:
    assert when_keys_come(reported(joined, 3, *invited)).startswith(f"none yet; they wait for {awaited} to join.")


@pytest.mark.parametrize("joined", [1, 3])
def test_it_promises_work_at_home_only_where_the_cluster_has_it(joined: int) -> None:
    assert when_keys_come(reported(joined, 3)).endswith("already run on your own machines")
    assert when_keys_come(reported(joined, 3, least=(0, 9, 0))).endswith("Apply workloads after that")


@pytest.mark.parametrize(
    ("joined", "founders", "step"),
    [
        (1, 3, "once the second has joined: `veil key renewal on --founders 2`"),
        (2, 3, "now: `veil key renewal on --founders 2`"),
        (3, 5, "now: `veil key renewal on --founders 3`"),
    ],
)
def test_it_says_how_to_begin_with_fewer(joined: int, founders: int, step: str) -> None:
    assert step in reported(joined, founders)["next"][-1]


def test_it_offers_no_fewer_founders_where_that_changes_nothing() -> None:
    for report in (reported(1, 2), reported(3, 3), reported(2, 3, has_keys=True), reported(2, 0)):
        assert "--founders" not in "".join(report["next"])
    assert "all founders have joined" in when_keys_come(reported(3, 3))
