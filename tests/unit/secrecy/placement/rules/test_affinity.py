"""Which nodes a node affinity leaves, and that it needs company as a selector does."""

from dataclasses import replace

import pytest
from msgspec import structs

from tests.unit.secrecy.placement.simulator.table import Table
from veil.model.wire.placement_rules import LabelTest
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.company import has_company
from veil.secrecy.placement.rules.eligibility import eligible_nodes, find_workload

LABELS = [{"arch": "amd64", "gpu": ""}, {"arch": "amd64"}, {"arch": "arm64"}, {}]


@pytest.mark.parametrize(
    ("terms", "left"),
    [
        ([[("arch", "In", ("amd64", "arm64"))]], {0, 1, 2}),
        ([[("arch", "NotIn", ("amd64",))]], {2, 3}),
        ([[("gpu", "Exists")]], {0}),
        ([[("gpu", "DoesNotExist")]], {1, 2, 3}),
        ([[("arch", "Exists"), ("gpu", "DoesNotExist")]], {1, 2}),
        ([[("gpu", "Exists")], [("arch", "NotIn", ("amd64",))]], {0, 2, 3}),
        ([[("arch", "In", ("s390x",))]], set()),
    ],
)
def test_an_affinity_selects_and_needs_company(terms, left):
    table = Table()
    view, rows = table.view, table.view.node_rows
    view.fewest, view.of = 3, Asker(frozenset({"0xowner"}))
    for number, labels in enumerate(LABELS):
        rows[number] = replace(rows[number], labels=labels)
    affinity = tuple(tuple(LabelTest(*test) for test in term) for term in terms)
    envelope = structs.replace(find_workload(view, table.workload.id).envelope, node_affinity=affinity)
    assert eligible_nodes(view, envelope) == {rows[number].peer for number in left}
    assert has_company(view, table.workload.id, envelope) is (len(left) in (0, 3))
    assert not eligible_nodes(view, structs.replace(envelope, vouched_labels=True))
