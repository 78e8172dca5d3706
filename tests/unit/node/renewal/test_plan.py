"""Whatever the registry says, the next epoch is no weaker than the active one."""

import dataclasses
import random
from itertools import combinations
from pathlib import Path

import pytest
from msgspec.structs import asdict, replace

from tests.unit.node.renewal.cluster import IDENTITIES, facts_of, peers, row_of
from veil.model.manifest.bundled import look_up_plan
from veil.model.wire.dealers import TWIN_RUNS, TWINS_TO_DECRYPT, JointKeyEpoch, TwinKeyEpoch
from veil.model.wire.nodes import CircuitInfo
from veil.node.renewal.plan import CommitteeSeats, NoPlan, PlanFacts, next_plan
from veil.secrecy.ceremony.joint.limits import RUNS_DEFAULT
from veil.secrecy.ceremony.keyplan import read_plan
from veil.secrecy.ceremony.unattended.lines import key_plan


def test_no_coalition_gains_the_key_by_shares_or_by_seeds() -> None:
    chance, planned = random.Random(1), 0
    for _ in range(300):
        seats = chance.randint(3, 6)
        left = "".join(chance.sample(list(IDENTITIES), chance.randint(0, 3)))
        facts = facts_of("".join(chance.choices("ABCDE", k=8)), seats, chance.randrange(seats // 2 + 1, seats), left)
        try:
            plan = next_plan(facts)
        except NoPlan:
            continue
        planned += 1
        assert plan == next_plan(facts._replace(members=dict(reversed(list(facts.members.items())))))
        assert plan.threshold < len(set(plan.committee)) == len(plan.committee)
        for coalition in (one for size in range(6) for one in combinations("ABCDE", size)):
            groups = (facts.active.committee, plan.committee, plan.dealers)
            before, shares, seeds = (sum(facts.organisation_of(peer) in coalition for peer in group) for group in groups)
            decrypts = shares >= plan.threshold or seeds >= (TWINS_TO_DECRYPT if plan.runs == TWIN_RUNS else len(plan.dealers))
            assert not decrypts or before >= facts.active.threshold
    assert planned > 100


@pytest.mark.parametrize(
    ("facts", "committee", "dealers", "runs"),
    [
        (facts_of("ABCD", 3, 2), "abc", "abc", TWIN_RUNS),
        (facts_of("ABCDBB", 3, 2, left="b"), "aec", "ace", TWIN_RUNS),
        (facts_of("ABCDEF", 5, 3, left="a"), "bcde", "bcd", RUNS_DEFAULT),
        (facts_of("AAB", 3, 2), "abc", "ac", RUNS_DEFAULT),
        (facts_of("AB", 2, 2), "ab", "ab", RUNS_DEFAULT),
        (facts_of("AAA", 3, 2), "abc", "a", RUNS_DEFAULT),
        (facts_of("AB", 1, 1), "a", "a", RUNS_DEFAULT),
    ],
)
def test_seats_and_dealers(facts: PlanFacts, committee: str, dealers: str, runs: int) -> None:
    plan = next_plan(facts)
    assert (plan.committee, plan.dealers, plan.runs) == (peers(committee), peers(dealers), runs)


def test_the_last_dealers_deal_again_with_as_many_runs() -> None:
    facts = facts_of("ABCDE", 5, 3)
    joint = JointKeyEpoch(**asdict(facts.active), dealers=peers("cde"), runs=64, kept=0, block=0, block_hash=b"", signatures=())
    plan = next_plan(facts._replace(active=joint))
    assert (plan.dealers, plan.runs) == (peers("cde"), 64)


def test_a_node_that_an_administrator_registered_for_an_organisation_inherits_nothing() -> None:
    facts, planted = facts_of("ABCC", 3, 2, left="c"), dataclasses.replace(row_of("d", "C"), info=None)
    with pytest.raises(NoPlan, match="nodes for 2 seats"):
        next_plan(facts._replace(members={**facts.members, planted.peer: planted}))


def test_heirs_cannot_consent_for_a_committee_that_has_gone() -> None:
    with pytest.raises(NoPlan, match="veil key accept"):
        next_plan(facts_of("ABCBC", 3, 2, left="bc"))


def test_another_rule_gives_other_seats_and_all_else_follows() -> None:
    plan = next_plan(facts_of("ABC", 2, 2), lambda facts: CommitteeSeats(tuple(facts.members), 2))
    assert (plan.committee, plan.dealers, plan.runs) == (peers("abc"), peers("abc"), TWIN_RUNS)


@pytest.mark.parametrize("name", ["small", "standard", "precise"])
@pytest.mark.parametrize("is_old", [False, True])
def test_a_renewed_epoch_has_what_the_same_plan_file_gives_today(name: str, is_old: bool) -> None:
    today, facts = read_plan(look_up_plan(Path(name))), facts_of("ABC", 3, 2)
    old = dataclasses.replace(today, seals_marks=False, sizes=replace(today.sizes, telemetry="vectors", demands="fresh"))
    then = old if is_old else today
    named = [CircuitInfo(name=one.name, profile=one.profile, shape=one.shape, candidates=one.candidates) for one in then.circuits]
    active = replace(facts.active, circuits=tuple(named), parameters=then.parameters)
    renewed = key_plan(next_plan(facts._replace(active=active, encoding=then.encoding)))
    assert (renewed.circuits, renewed.encoding, renewed.parameters) == (today.circuits, today.encoding, today.parameters)


@pytest.mark.parametrize("owners", ["BB", "BBC"])
def test_a_member_that_moves_into_another_organisation_gets_no_weaker_ceremony(owners: str) -> None:
    facts = facts_of(owners, len(owners), 2)
    signed = asdict(facts.active) | {"dealers": facts.active.committee, "signatures": ()}
    active = TwinKeyEpoch(**signed) if len(owners) == 3 else JointKeyEpoch(**signed, runs=16, kept=0, block=0, block_hash=b"")
    with pytest.raises(NoPlan, match="fewer dealers"):
        next_plan(facts._replace(active=active))
