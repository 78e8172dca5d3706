"""What an operator types is honoured or refused."""

from dataclasses import replace
from typing import Any

import pytest

from veil.base.types import NOTHING, Figures
from veil.errors import Conflict, InvalidInput
from veil.host.lending.changes import TermsChange, changed_terms
from veil.host.lending.hours import hours_text, is_open_longer_than, read_hours
from veil.host.lending.shares import LendableMachine, amounts_of, check_room, read_share, share_text
from veil.host.lending.terms import WHATEVER_IS_FREE, Terms

SIZE = Figures(cpu_milli=8000, memory_bytes=32 << 30, disk_bytes=100 << 30, gpu_count=3)
MACHINE = LendableMachine(size=SIZE, most=replace(SIZE, cpu_milli=7900), spare_disk_bytes=100 << 30)


def after(terms: Terms = WHATEVER_IS_FREE, **change: Any) -> Terms:
    return changed_terms(terms, TermsChange(**change), MACHINE, {"lab": "LAB", "city": "CITY"})


@pytest.mark.parametrize(
    ("before", "text", "share"),
    [
        ("nothing", "50%", "cpu=4,memory=16Gi,disk=50Gi,gpus=1"),
        ("25%", "100%", "cpu=7900m,memory=32Gi,disk=100Gi,gpus=3"),
        ("25%", "cpu=0.5, memory=12.5%", "cpu=500m,memory=4Gi,disk=25Gi,gpus=0"),
        ("50%", "gpu=2,25%", "cpu=2,memory=8Gi,disk=25Gi,gpus=2"),
        ("whatever-is-free", "disk=4Gi", "cpu=4,memory=16Gi,disk=4Gi,gpus=1"),
        ("nothing", "cpu=1", "cpu=1,memory=16Gi,disk=50Gi,gpus=1"),
        ("50%", "0%", "nothing"),
        ("50%", "whatever-is-free", "whatever-is-free"),
    ],
)
def test_a_share_becomes_fixed_figures(before: str, text: str, share: str) -> None:
    terms = after(after(share=before), share=text)
    assert share_text(terms.share) == share
    assert after(share=share) == terms


@pytest.mark.parametrize("spare_gib", [32, 47, 63])
def test_half_of_a_used_disk_is_coarse(spare_gib: int) -> None:
    assert "disk=16Gi" in share_text(read_share("50%", replace(MACHINE, spare_disk_bytes=spare_gib << 30)))


WRONG = {
    "share": [
        "",
        "50",
        "101%",
        "-1%",
        "5%,6%",
        "cpu",
        "cpu=-1",
        "cpu=0",
        "cpu=1,cpu=2",
        "memory=8",
        "disk=1GB",
        "gpus=.5",
        "ram=1",
    ],
    "to": ["", "lap", "lab,", "all,lab"],
    "quotas": [("lab",), ("lab:",), ("port:cpu=1",), ("lab:memory=4",)],
    "hours": ["", ";", "Mon-", "Mo", "Mon 9-17", "Mon 09:00", "Mon-Tue-Wed", "10:00-10:00", "25:00-01:00", "Mon;" * 40 + "Tue"],
    "longest_stay": ["", "soon", "-1h", "400d"],
    "notice": ["", "unlimited"],
}


@pytest.mark.parametrize(("name", "text"), [(name, text) for name, texts in WRONG.items() for text in texts])
def test_what_cannot_be_read_is_refused(name: str, text: object) -> None:
    with pytest.raises(InvalidInput):
        after(**{name: text})


def test_each_term_is_set_kept_and_lifted() -> None:
    half = after(share="50%")
    terms = after(half, to="lab, city", data="none", quotas=("lab:cpu=25%",), hours="Sat", longest_stay="1d", notice="0")
    terms = after(terms, quotas=("lab:gpus=0",))
    assert (terms.borrowers, terms.data_keepers, terms.longest_stay_s, terms.notice_s) == ({"LAB", "CITY"}, set(), 86400, 0)
    assert amounts_of(terms.quotas["LAB"]) == {"cpu": "1", "gpus": "0"}
    assert (
        after(terms, to="all", data="all", quotas=("lab:unlimited",), hours="always", longest_stay="unlimited", notice="5m")
        == half
    )


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("mon-friday 18:00-8:00, sat, sun", "Mon-Fri 18:00-08:00; Sat,Sun"),
        ("Fri-Mon", "Mon,Fri,Sat,Sun"),
        ("22:00-06:00,12:00-13:00", "Mon-Sun 22:00-06:00; Mon-Sun 12:00-13:00"),
    ],
)
def test_hours_are_shown_as_they_are_read(text: str, shown: str) -> None:
    assert (hours_text(read_hours(text)), read_hours(shown)) == (shown, read_hours(text))


def test_adjoining_spans_are_one_opening() -> None:
    hours = read_hours("Sun 23:00-24:00; Mon 00:00-01:00")
    assert (is_open_longer_than(hours, 7199), is_open_longer_than(hours, 7200)) == (True, False)


def test_a_share_grows_only_into_free_room_and_always_shrinks() -> None:
    def cores(count: int) -> Figures:
        return replace(NOTHING, cpu_milli=1000 * count)

    with pytest.raises(Conflict, match="cpu=9: this node has 8"):
        check_room(cores(9), MACHINE)
    with pytest.raises(Conflict, match="your own workloads hold 5") as refused:
        check_room(cores(4), MACHINE, owner_holds=cores(5))
    assert "at most cpu=2900m" in refused.value.hint
    check_room(cores(4), MACHINE, owner_holds=cores(5), present=cores(6))
