"""A cluster survives what both its chain and its committee survive, and its report says exactly that."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import combinations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from veil.base.types import Obj
from veil.cli.founding.report import cordon_steps
from veil.node.founding.report import add_keys, add_survival, advice_for, empty_report
from veil.node.founding.survival import ClusterMachine, borne_losses, second_machine_helps, witness_helps


@st.composite
def clusters(draw: st.DrawFn) -> list[ClusterMachine]:
    """Draws organisations with up to three validators. A seat may be withdrawn, and may hold a share."""
    machines = []
    for number, count in enumerate(draw(st.lists(st.integers(0, 3), min_size=1, max_size=5).filter(lambda row: sum(row) < 10))):
        own = [ClusterMachine(f"o{number}-{place}", f"o{number}", 60 // count) for place in range(count)]
        if not own or draw(st.booleans()):
            own.insert(0, ClusterMachine(f"o{number}-seat", f"o{number}"))
        machines += [replace(own[0], holds_share=draw(st.booleans())), *own[1:]]
    return machines


def makes_blocks(machines: Sequence[ClusterMachine], off: Collection[str]) -> bool:
    total = sum(machine.power for machine in machines)
    return not total or 3 * sum(machine.power for machine in machines if machine.name not in off) > 2 * total


@given(clusters(), st.integers(1, 3))
def test_the_losses_are_those_that_trying_every_subset_finds(machines: list[ClusterMachine], threshold: int) -> None:
    def places(off: Collection[str]) -> bool:
        return sum(machine.holds_share for machine in machines if machine.name not in off) >= threshold

    names = [machine.name for machine in machines]
    subsets = [off for size in range(len(names) + 1) for off in combinations(names, size)]
    fatal = [off for off in subsets if not (makes_blocks(machines, off) and places(off))]
    losses = borne_losses(machines, threshold)
    assert losses.spare == max(0, len(fatal[0]) - 1)
    assert {*losses.borne} == {name for name in names if (name,) not in fatal}
    assert {*losses.stop_blocks} == {name for name in names if not makes_blocks(machines, [name])}
    assert {*losses.stop_placements} == {one.name for one in machines if one.holds_share and not places([one.name])}
    for organisation in {machine.organisation for machine in machines}:
        own = tuple(machine.name for machine in machines if machine.organisation == organisation)
        assert (organisation in losses.needed_organisations) == (own in fatal)
    groups = [off for off in subsets if not makes_blocks(machines, off) and not {*off} & {*losses.stop_blocks}]
    assert len(losses.stop_blocks_together) == min(map(len, groups), default=0)
    assert not groups or {*losses.stop_blocks_together} in map(set, groups)


@pytest.mark.parametrize(("count", "second_helps", "witness"), [(1, 0, False), (2, 2, False), (3, 3, True), (4, 0, False)])
def test_advice_is_given_only_where_it_helps(count: int, second_helps: int, witness: bool) -> None:
    machines = [ClusterMachine(str(number), str(number), 60) for number in range(count)]
    assert (len(second_machine_helps(machines)), witness_helps(machines)) == (second_helps, witness)


def reported(*counts: int, witness: bool = False, threshold: int = 2, channel: bool = False, abstains_in: int = 0) -> Obj:
    """Returns the report of organisations with so many validators. Each node's name is also its peer id."""
    report = empty_report("research", 3) | {"channel": channel, "chain": {"divided": True, "validators": []}}
    for name, count in zip(("clinic", "lab", "city", "port"), counts, strict=False):
        nodes = [name, f"{name}-2", f"{name}-3"][:count]
        report["organisations"].append({"name": name, "nodes": nodes, "peerIDs": nodes, "seat": name})
        report["chain"]["validators"] += [{"name": name, "machine": "", "peerID": node, "power": 60 // count} for node in nodes]
    report["chain"]["validators"] += [{"name": "notary", "machine": "notary", "peerID": "w", "power": 60}] * witness
    seats = [organisation["seat"] for organisation in report["organisations"]]
    nodes = [{"metadata": {"name": seat}, "status": {"peerID": seat}} for seat in seats]
    nodes[0]["status"]["abstainsInEpoch"] = abstains_in
    spec = {"epoch": 2, "threshold": threshold, "parameters": "production", "committee": seats}
    add_keys(report, [{"spec": spec, "status": {"phase": "Active"}}], nodes)
    add_survival(report)
    return report


def test_one_second_machine_is_named_with_what_is_missing() -> None:
    report = reported(1, 2, 1)
    assert report["spareMachines"] == 0
    assert report["survives"][:3] == [
        "only the loss of some machines",
        "while only lab or lab-2 is off, blocks and placements go on",
        "while city or clinic is off, the chain stands: nothing can be applied, and no replica moves",
    ]
    assert "its organisation's vote and invitations wait" in report["survives"][-1]
    second, witness = advice_for(report)
    assert second.startswith("clinic, city: `veil invite NAME --node`")
    assert "--witness" in witness


def test_two_machines_each_bear_one_loss_and_not_two() -> None:
    report = reported(2, 2, 2)
    assert (report["spareMachines"], report["survives"][0]) == (1, "the loss of any one machine")
    assert "are off together, the chain stands" in report["survives"][1]
    assert report["survives"][2] == "not the loss of all machines of city, clinic or lab"
    assert reported(2, 2, 2, witness=True)["survives"][2] == "the loss of all machines of any one organisation"
    assert advice_for(reported(2, 2, 2, witness=True)) == []


def test_a_seat_whose_share_is_needed_stops_placements_although_blocks_go_on() -> None:
    report = reported(2, 2)
    assert (report["losses"]["stopBlocks"], report["losses"]["borne"]) == ([], ["clinic-2", "lab-2"])
    assert "while clinic or lab is off, nothing is placed on partners' machines: its key share is needed" in report["survives"]


def test_a_second_machine_that_does_not_validate_is_told_why() -> None:
    report = reported(1, 1, 1)
    report["organisations"][1] |= {"nodes": ["lab", "lab-2", "kiosk"], "peerIDs": ["lab", "lab-2", "kiosk"]}
    report["smallMembers"] = ["kiosk"]
    assert advice_for(report)[0].startswith("lab: lab-2 does not validate")
    report["chain"]["divided"] = False
    assert "--least-version 0.10.0" in advice_for(report)[1]


def test_a_channel_carries_the_workloads_of_three_organisations_but_not_of_two() -> None:
    survives = reported(1, 1, 1, channel=True)["survives"]
    assert survives[0] == "the loss of any one machine, for workloads"
    assert "if all its home nodes of that namespace run, and one other organisation answers" in survives[2]
    assert reported(1, 1, channel=True)["survives"] == reported(1, 1)["survives"]


def test_an_expelled_holder_of_a_key_share_is_no_spare() -> None:
    report = reported(1, 1, 1, channel=True) | {"chain": None}
    del report["organisations"][2]
    add_survival(report)
    assert (report["spareMachines"], report["survives"][0]) == (0, "not yet the loss of a machine")


@pytest.mark.parametrize(("abstains_in", "spare"), [(2, 0), (1, 1)])
def test_a_restored_member_is_no_spare_until_the_next_keys(abstains_in: int, spare: int) -> None:
    assert reported(1, 1, 1, witness=True, abstains_in=abstains_in)["spareMachines"] == spare


def test_a_cordoned_node_has_a_next_step() -> None:
    (step,) = cordon_steps({"metadata": {"name": "lab"}, "status": {"phase": "Cordoned"}})
    assert "`veil node uncordon lab`" in step
    assert cordon_steps({"metadata": {"name": "lab"}, "status": {"phase": "Active"}}) == cordon_steps({}) == []
