"""A cluster survives what both its chain and its committee survive."""

import pytest

from veil.cli.founding.report import cordon_steps, when_keys_come
from veil.node.founding.report import add_keys, add_survival, empty_report
from veil.node.founding.survival import spare_machines, survival, witness_advice


@pytest.mark.parametrize(
    ("validators", "members", "threshold", "spare"),
    [(1, 0, 0, 0), (2, 2, 2, 0), (3, 3, 2, 0), (4, 2, 2, 0), (4, 3, 2, 1), (6, 5, 3, 1), (7, 5, 3, 2), (None, 3, 2, 1)],
)
def test_the_weaker_part_counts(validators: int | None, members: int, threshold: int, spare: int) -> None:
    assert spare_machines(validators, members, threshold) == spare
    assert survival(validators, members, threshold)[0].startswith("the loss of" if spare else "not yet")
    assert bool(witness_advice(validators)) == (validators == 3)


def test_a_channel_carries_the_workloads_of_three_organisations_but_not_of_two() -> None:
    assert survival(3, 3, 2, has_channel=True)[0] == "the loss of any one machine, for workloads"
    assert survival(2, 2, 2, has_channel=True) == survival(2, 2, 2)


def test_an_expelled_holder_of_a_key_share_is_no_spare() -> None:
    report = empty_report("research", 3) | {"organisations": [{}, {}], "keys": {"members": 3, "threshold": 2}, "channel": True}
    add_survival(report)
    assert (report["spareMachines"], report["survives"][0]) == (0, "not yet the loss of a machine")


@pytest.mark.parametrize(("abstains_in", "spare"), [(2, 0), (1, 1)])
def test_a_restored_member_is_no_spare_until_the_next_keys(abstains_in: int, spare: int) -> None:
    report = empty_report("research", 3) | {"organisations": [{}, {}, {}], "channel": True}
    spec = {"epoch": 2, "threshold": 2, "parameters": "production", "committee": ["a", "b", "c"]}
    restored = {"status": {"peerID": "c", "abstainsInEpoch": abstains_in}}
    add_keys(report, [{"spec": spec, "status": {"phase": "Active"}}], [restored])
    add_survival(report)
    assert report["spareMachines"] == spare


def test_a_cordoned_node_has_a_next_step() -> None:
    (step,) = cordon_steps({"metadata": {"name": "lab"}, "status": {"phase": "Cordoned"}})
    assert "`veil node uncordon lab`" in step
    assert cordon_steps({"metadata": {"name": "lab"}, "status": {"phase": "Active"}}) == cordon_steps({}) == []


def test_the_keys_wait_for_founders_only_while_one_is_missing() -> None:
    assert when_keys_come(2, 3).endswith("when 3 have joined")
    assert "all founders have joined" in when_keys_come(3, 3)
