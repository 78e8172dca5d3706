"""One program at a time has a claim that is ReadWriteOncePod, and a replica's own claim is kept from its predecessor."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.node.instances.bindings import binding
from veil.base.types import Generation
from veil.model.wire.objects import object_id
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances.claims import LocalNode, replicas_waiting_for_claims

STATUSES: dict[str, Any] = {
    "runs": {"phase": "Running"},
    "starts": {"phase": "Creating"},
    "waits": {"phase": "Creating", "reason": "WaitingForClaim"},
    "done": {"phase": "Succeeded"},
}


def waiting(*states: str, claim: dict[str, Any], one_workload: bool = False) -> list[bool]:
    """Says of each replica whether it is kept out. Those that are "new" or "ending" have no status."""
    names = ["db" if one_workload else f"w{number}" for number in range(len(states))]
    bindings = [
        replace(binding(object_id("default", one)), workload=one, generation=Generation(n)) for n, one in enumerate(names)
    ]
    said = {
        one.key: InstanceStatus(**STATUSES[state], observed_s=0)
        for one, state in zip(bindings, states, strict=True)
        if state in STATUSES
    }
    going_on = {one.key for one, state in zip(bindings, states, strict=True) if state != "ending"}
    out = replicas_waiting_for_claims(
        [(one, {"volumes": [{"name": "data", "claim": claim}]}) for one in bindings], going_on, LocalNode(status_of=said.get)
    )
    return [one.key in out for one in bindings]


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ("runs", "new", [False, True]),
        ("runs", "waits", [False, True]),
        ("starts", "waits", [False, True]),
        ("ending", "waits", [False, True]),
        ("done", "waits", [False, False]),
        ("new", "new", [True, True]),
        ("new", "waits", [True, True]),
    ],
)
def test_the_one_that_has_it_keeps_it_whatever_their_names_are(first: str, second: str, expected: list[bool]) -> None:
    sole = {"name": "files", "onePod": True}
    assert waiting(first, second, claim=sole) == expected
    assert waiting(second, first, claim=sole) == expected[::-1]
    assert waiting(first, second, claim={"name": "files"}) == [False, False]


def test_one_of_those_that_wait_gets_it() -> None:
    assert sorted(waiting("waits", "waits", "waits", claim={"name": "files", "onePod": True})) == [False, True, True]


def test_a_replica_waits_for_that_of_the_deleted_statefulset() -> None:
    assert waiting("ending", "new", claim={"size": "1Gi"}, one_workload=True) == [False, True]
    assert waiting("ending", "new", claim={"size": "1Gi"}) == [False, False]
