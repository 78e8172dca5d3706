"""Which replicas have their names before they run."""

import pytest

from veil.base.types import Obj
from veil.node.peers.ranks import EARLY_NAMES_MAX, early_names, ranks_of


@pytest.mark.parametrize(
    ("spec", "ranks"),
    [
        ({"replicas": 4, "parallelism": 4}, 4),
        ({"replicas": 900, "parallelism": 2}, 2),
        ({"replicas": 3, "together": True}, 3),
        ({"replicas": 3, "ordered": True}, 0),
        ({}, 0),
    ],
)
def test_jobs_and_groups_have_them(spec: Obj, ranks: int) -> None:
    assert ranks_of(spec) == ranks


def test_a_namespace_has_a_limited_number() -> None:
    found = early_names([(name, "job") for name in "abc"], lambda _: {"replicas": 1000, "parallelism": 1000})
    assert list(found.values()) == [1000, EARLY_NAMES_MAX - 1000, 0]
