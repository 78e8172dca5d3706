"""The terms outlive the node, and damage never opens the machine."""

from pathlib import Path

import pytest

from veil.base.types import Figures
from veil.errors import ConfigInvalid, StorageUnavailable
from veil.host.lending import guest_book
from veil.host.lending.hours import WeeklySpan
from veil.host.lending.stored import FILE, Lending
from veil.host.lending.terms import Terms

SHARE = Figures(cpu_milli=1000, memory_bytes=2, disk_bytes=3, gpu_count=0)
WRITTEN = '{"format":"lending/1","terms":{"share":{"cpu_milli":1000,"memory_bytes":2,"disk_bytes":3,"gpu_count":0}}}'


def test_a_node_without_the_file_lends_whatever_is_free(tmp_path: Path) -> None:
    assert Lending(tmp_path).share is None
    assert not list(tmp_path.iterdir())


def test_the_first_format_is_read(tmp_path: Path) -> None:
    (tmp_path / FILE).write_text(WRITTEN)
    assert Lending(tmp_path).terms == Terms(share=SHARE)


def test_changed_terms_hold_at_once_and_after_a_restart(tmp_path: Path) -> None:
    terms = Terms(
        share=SHARE, borrowers=frozenset("ab"), data_keepers=frozenset(), quotas={"a": SHARE}, hours=(WeeklySpan(days=(5,)),)
    )
    lending = Lending(tmp_path)
    lending.change(terms)
    assert lending.terms == Lending(tmp_path).terms == terms


def test_terms_that_cannot_be_stored_do_not_apply(tmp_path: Path) -> None:
    lending = Lending(tmp_path)
    (tmp_path / FILE).mkdir()
    with pytest.raises(StorageUnavailable):
        lending.change(Terms(share=SHARE))
    assert lending.share is None


@pytest.mark.parametrize(
    "text",
    ["", "{}", WRITTEN[:-9], WRITTEN.replace("/1", "/2"), WRITTEN.replace("1000", "-1"), '{"format":"lending/1","terms":{}}'],
)
def test_a_damaged_file_is_refused(tmp_path: Path, text: str) -> None:
    (tmp_path / FILE).write_text(text)
    with pytest.raises(ConfigInvalid, match=FILE):
        Lending(tmp_path)


def test_a_damaged_guest_book_begins_again_and_a_failed_write_is_repeated(tmp_path: Path) -> None:
    (path := tmp_path / guest_book.FILE).write_text("{")
    book = guest_book.GuestBook(tmp_path)
    assert (book.stays, book.notices, book.is_drained) == ({}, {}, False)
    path.unlink()
    path.mkdir()
    book.is_drained = True
    book.save()
    path.rmdir()
    book.save()
    assert guest_book.GuestBook(tmp_path).is_drained
