"""Which snapshots are copies, which one is restored, and which stay."""

import json
from dataclasses import replace

import pytest

from veil.features.backups.restic.failures import BackupFailed
from veil.features.backups.restic.snapshots import UNPROVEN, StoredBackup, backups_to_keep, chosen, proven_tags, read_snapshots

pytestmark = pytest.mark.unit


def copies(series: str) -> list[StoredBackup]:
    return [StoredBackup(id=f"{number:x}" * 64, time_s=number * 10 + 0.5, series=one) for number, one in enumerate(series)]


def test_only_a_proven_snapshot_is_a_copy_and_the_owners_own_are_left_alone() -> None:
    tags = {"a" * 64: proven_tags("uid", 5, 2).split(","), "b" * 64: [UNPROVEN], "c" * 64: None, "--all": [UNPROVEN]}
    printed = json.dumps([{"id": id_, "time": "1970-01-01T01:00:07.000000000+01:00", "tags": said} for id_, said in tags.items()])
    expected = StoredBackup(id="a" * 64, time_s=7, size_bytes=5, files=2, series="uid")
    assert read_snapshots(printed.encode()) == ((expected,), ("b" * 64,))
    with pytest.raises(BackupFailed):
        read_snapshots(b"")


def test_the_newest_at_a_time_is_chosen() -> None:
    all_ = copies("aaa")
    assert [chosen(all_), chosen(all_, at_s=19), chosen(all_, at_s=10), chosen(all_, copy_id="00")] == [
        all_[n] for n in (2, 1, 1, 0)
    ]
    with pytest.raises(BackupFailed, match="the oldest is of 1970-01-01T00:00:10Z"):
        chosen(all_[1:], at_s=9)


@pytest.mark.parametrize(
    ("series", "new", "keep", "staying"),
    [("aaaa", 3, 2, [2, 3]), ("aaaa", 0, 1, [0]), ("aabbb", 4, 2, [1, 3, 4]), ("abcde", 4, 1, [1, 2, 3, 4])],
    ids=["the newest", "the new one though clocks differ", "the last of an earlier claim", "of three earlier claims"],
)
def test_what_stays(series: str, new: int, keep: int, staying: list[int]) -> None:
    all_ = copies(series)
    assert backups_to_keep(all_, all_[new], keep) == tuple(all_[number] for number in staying)


@pytest.mark.parametrize(
    ("series", "sizes", "staying"),
    [
        ("aaaaaa", (900, 800, 0, 0, 0, 0), [1, 4, 5]),
        ("aaaaaa", (900, 50, 0, 0, 0, 0), [0, 1, 4, 5]),
        ("aaaaaa", (900, 0, 0, 90, 90, 90), [4, 5]),
        ("aaabbb", (900, 0, 0, 500, 500, 500), [0, 2, 4, 5]),
        ("abcdef", (900, 0, 0, 0, 0, 0), [0, 2, 3, 4, 5]),
    ],
    ids=["emptied", "in two steps", "filled again", "before it was deleted", "five empty claims followed"],
)
def test_the_last_copy_before_a_claim_was_emptied_stays(series: str, sizes: tuple[int, ...], staying: list[int]) -> None:
    all_ = [replace(one, size_bytes=size) for one, size in zip(copies(series), sizes, strict=True)]
    left: tuple[StoredBackup, ...] = ()
    for new in all_:
        left = backups_to_keep([*left, new], new, 2)
    assert left == tuple(all_[number] for number in staying)
