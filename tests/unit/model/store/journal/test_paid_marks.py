"""The hourly count where marks are sealed: a new replica pays for one mark, and every further mark counts."""

from contextlib import closing

import pytest

from tests.doubles.disk_key import DISK_KEY
from veil.base.types import ReplicaKey
from veil.model.store.journal import Journal
from veil.model.store.journal.asked import FIRST_HOURS, PAID_FOR_S

PAYER = b"a" * 16
NOW_S = 10**9


def replicas(count, generation=1):
    return [ReplicaKey(b"o" * 32, generation, index) for index in range(count)]


@pytest.fixture
def asked(tmp_path):
    with closing(Journal(tmp_path / "journal", DISK_KEY)) as journal:
        yield journal.question_counts


def granted(asked, keys, marks, now_s=NOW_S):
    """Returns how many such questions a limit of one replica an hour allows in a row."""
    count = 0
    while count < 1000 and asked.allows(PAYER, keys, 1, now_s, marks):
        asked.take(PAYER, keys, 1, now_s, marks)
        count += 1
    return count


def test_marks_that_replicas_paid_for_cost_nothing_more(asked):
    assert granted(asked, replicas(30), 1) == 30 + FIRST_HOURS


def test_each_mark_beyond_them_counts(asked):
    assert granted(asked, replicas(4), 4) == 1 + FIRST_HOURS // 4


def test_a_new_replica_s_further_marks_count_as_new_replicas(asked):
    asked.take(PAYER, replicas(1), 1, NOW_S, FIRST_HOURS - 1)
    assert not asked.allows(PAYER, replicas(1, generation=2), 1, NOW_S, 1)


def test_paid_marks_are_granted_when_the_allowance_is_used_up_and_to_their_workload_alone(asked):
    granted(asked, replicas(1, generation=2), 1)
    asked.take(PAYER, replicas(3), 1, NOW_S, 1)
    assert not asked.allows(PAYER, replicas(1, generation=2), 1, NOW_S, 1)
    assert not asked.allows(PAYER, replicas(2), 1, NOW_S, 3)
    assert granted(asked, replicas(2), 1) == 2


def test_paid_marks_are_not_saved_up(asked):
    asked.take(PAYER, replicas(30), 1, NOW_S, 1)
    assert granted(asked, replicas(30), 1, NOW_S + PAID_FOR_S) == FIRST_HOURS
