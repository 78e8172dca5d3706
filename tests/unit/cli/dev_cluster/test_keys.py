"""A development cluster's circuits take all its nodes, and it names no more than that needs."""

import pytest

from veil.cli.dev_cluster.keys import plan_for, sizes_for


@pytest.mark.parametrize(
    ("nodes", "sizes"),
    [(1, (4,)), (3, (4,)), (4, (4,)), (5, (4, 8)), (8, (4, 8)), (9, (4, 8, 16)), (16, (4, 8, 16)), (17, (4, 8, 16))],
)
def test_the_smallest_sizes_that_take_all_nodes(nodes: int, sizes: tuple[int, ...]) -> None:
    assert sizes_for(nodes) == sizes


@pytest.mark.parametrize(("nodes", "members", "threshold"), [(1, 1, 1), (3, 3, 2), (5, 5, 3), (6, 5, 3), (70, 5, 3)])
def test_the_committee_stops_growing_at_five(nodes: int, members: int, threshold: int) -> None:
    plan = plan_for(nodes)
    assert (plan.members, plan.threshold, plan.candidates) == (members, threshold, sizes_for(nodes))
