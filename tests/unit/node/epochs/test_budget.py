"""A member says in time that its key epoch runs out."""

from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.doubles.clocks import HandClock
from tests.doubles.disk_key import DISK_KEY
from veil.base.monitoring import metrics
from veil.base.types import Digest, Epoch, ObjectId, PeerId, RoundId
from veil.model.store.journal import Journal, SpentRound
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.policy import DAY_S, ClusterPolicy
from veil.node.epochs.budget import DecryptionBudget

ALICE, BOB = PeerId(b"a" * 32), PeerId(b"b" * 32)


@pytest.fixture
def journal(tmp_path: Path) -> Iterator[Journal]:
    journal = Journal(tmp_path / "journal.db", DISK_KEY)
    yield journal
    journal.close()


def spend(journal: Journal, number: int, *candidates: PeerId, epoch: int = 1, at_s: int = 0) -> None:
    telemetry = {peer: Digest(peer[:1] + bytes([number]) * 31) for peer in candidates}
    round = RoundId(bytes([number]) * 16)
    spent = SpentRound(
        epoch=Epoch(epoch),
        round=round,
        owner="0x",
        object_id=ObjectId(bytes(32)),
        replicas=(0,),
        circuit="c",
        quorum=(1, 2),
        evaluation=bytes(32),
        at_s=at_s,
        telemetry=telemetry,
    )
    assert journal.rounds.spend(spent)


def epoch_with(most: int) -> KeyEpoch:
    return KeyEpoch(
        epoch=1,
        mode="threshold",
        parameters="plain",
        threshold=2,
        committee=(ALICE, BOB, bytes(32)),
        public_key=bytes(32),
        evaluation_keys=bytes(32),
        circuits=(),
        encoding=bytes(32),
        classes=(),
        known_input=bytes(32),
        max_decryptions=most,
        flooding_bits=7,
        shares=(),
    )


def budget_of(journal: Journal, most: int, per_candidate: int = 512, *, padded: bool = True, day: int = 100) -> DecryptionBudget:
    """The rounds were spent on day 0."""
    parts = Mock(key_epoch=epoch_with(most), encryptor=Mock(pads_demands=padded))
    policy = ClusterPolicy(decisions_per_candidate=per_candidate)
    return DecryptionBudget(journal.rounds, lambda: parts, lambda: policy, HandClock(day * DAY_S))


def test_it_is_told_from_four_fifths_on(journal: Journal) -> None:
    budget = budget_of(journal, 5)
    for number in range(3):
        spend(journal, number, ALICE)
    spend(journal, 9, ALICE, epoch=2)
    assert budget.verdict == (True, "Enough", "40 % of the 5 decryptions that epoch 1 allows are left")
    spend(journal, 3, BOB)
    assert budget.verdict == (False, "NearlySpent", "4 of 5 decryptions that epoch 1 allows are used")
    assert metrics.REGISTRY.get_sample_value("veil_decisions_left", {"epoch": "1"}) == 1


def test_it_is_told_a_month_ahead_at_the_last_weeks_pace(journal: Journal) -> None:
    for number in range(7):
        spend(journal, number, ALICE)
    assert budget_of(journal, 37, day=6).verdict.is_ok
    assert budget_of(journal, 36, day=6).verdict.message.endswith("the rest lasts 29 days")
    assert budget_of(journal, 36, day=8).verdict.is_ok
    assert budget_of(journal, 36, day=6).outlook() == {"left": 29, "allowed": 36, "days": 29}
    assert budget_of(journal, 36, 10, day=8).outlook() == {"left": 3, "allowed": 10, "days": None}


def test_the_candidate_with_most_decisions_counts(journal: Journal) -> None:
    budget = budget_of(journal, 100, 4)
    for number in range(3):
        spend(journal, number, ALICE)
        spend(journal, number + 10, BOB)
    assert budget.verdict.is_ok
    spend(journal, 4, ALICE, BOB)
    assert budget.verdict.message == "4 of 4 decisions with one candidate that epoch 1 allows are used"


@pytest.mark.parametrize(("padded", "left"), [(True, 33_000), (False, 0)])
def test_a_cluster_that_has_spent_its_512_goes_on_where_it_has_pads(padded: bool, left: int) -> None:
    spent = Mock(rounds=Mock(count=lambda _: 512, most_decisions=lambda _: 512, count_since=lambda *_: 512))
    assert budget_of(spent, 33_512, padded=padded).verdict.is_ok == padded
    assert metrics.REGISTRY.get_sample_value("veil_decisions_left", {"epoch": "1"}) == left


def test_without_an_epoch_nothing_is_missing(journal: Journal) -> None:
    assert DecryptionBudget(journal.rounds, lambda: None, ClusterPolicy, HandClock()).verdict.is_ok
    assert metrics.REGISTRY.get_sample_value("veil_decisions_left", {"epoch": "1"}) is None


def test_less_than_a_week_of_decisions_promises_no_days(journal: Journal) -> None:
    spend(journal, 0, ALICE)
    assert budget_of(journal, 100, day=0).outlook() == {"left": 99, "allowed": 100, "days": None}
    spend(journal, 1, ALICE, at_s=8 * DAY_S)
    assert budget_of(journal, 100, day=8).outlook() == {"left": 98, "allowed": 100, "days": 98 * 7}
