"""Who has to leave, and by when."""

import time
from dataclasses import replace
from typing import Any

import pytest

from veil.base.types import NOTHING, Figures
from veil.host.lending.hours import read_hours
from veil.host.lending.notices import GuestNotice, GuestPlace, NoticeCause, decide_notices
from veil.host.lending.stays import AWAY_S, Stay, follow_stays
from veil.host.lending.terms import Terms


def cores(count: int) -> Figures:
    return replace(NOTHING, cpu_milli=1000 * count, memory_bytes=100 * count)


def guest(name: str, count: int = 1, since_s: int = 0, organisation: str = "lab", **more: Any) -> GuestPlace:
    return GuestPlace(name=name, organisation=organisation, figures=cores(count), stay=Stay(since_s), **more)


def local_s(day: int, hour: int, minute: int = 0) -> int:
    """The 1st is a Friday."""
    return int(time.mktime((2027, 1, day, hour, minute, 0, 0, 0, -1)))


GUESTS = [guest("old"), guest("new", 1, 5, "city"), guest("db", 1, 9, has_data=True, can_move=False), guest("empty", 0, 9)]


@pytest.mark.parametrize(
    ("terms", "names", "cause"),
    [
        (Terms(share=cores(3)), "", NoticeCause.SHARE),
        (Terms(share=cores(2)), "new", NoticeCause.SHARE),
        (Terms(share=cores(1)), "new old", NoticeCause.SHARE),
        (Terms(share=NOTHING), "new old db empty", NoticeCause.NOT_LENT),
        (Terms(share=cores(2), quotas={"lab": cores(1)}), "old", NoticeCause.QUOTA),
        (Terms(share=cores(2), data_keepers=frozenset()), "db", NoticeCause.NO_DATA),
        (Terms(share=None, borrowers=frozenset({"lab"})), "new", NoticeCause.NOT_LENT),
    ],
)
def test_no_more_guests_go_than_the_terms_need(terms: Terms, names: str, cause: NoticeCause) -> None:
    notices = decide_notices(terms, GUESTS, {}, 10)
    assert notices == dict.fromkeys(names.split(), GuestNotice(cause, 310))
    assert decide_notices(terms, GUESTS[::-1], notices, 400) == notices
    assert decide_notices(Terms(share=cores(3)), GUESTS, notices, 20) == {}


@pytest.mark.parametrize("terms", [Terms(share=cores(2)), Terms(share=cores(9), quotas={"lab": cores(2)})])
def test_a_guest_without_requests_goes_for_the_memory_that_it_uses(terms: Terms) -> None:
    guests = [guest("greedy", 0, used_memory_bytes=150), guest("modest", 1, 5, used_memory_bytes=100)]
    assert list(decide_notices(terms, guests, {}, 10)) == ["greedy"]


@pytest.mark.parametrize(("notice_s", "deadline_s"), [(0, 20), (900, 310)])
def test_another_notice_only_brings_a_deadline_forward(notice_s: int, deadline_s: int) -> None:
    before = decide_notices(Terms(share=NOTHING), GUESTS, {}, 10)
    assert decide_notices(Terms(share=NOTHING, notice_s=notice_s), GUESTS, before, 20)["db"].deadline_s == deadline_s


def test_a_neighbours_rollout_neither_ends_nor_causes_a_notice() -> None:
    terms, rolling = Terms(share=cores(1)), [guest("a", is_passing=True), guest("b")]
    before = decide_notices(terms, [guest("a"), guest("b")], {}, 10)
    assert decide_notices(terms, rolling, before, 20) == before == {"b": GuestNotice(NoticeCause.SHARE, 310)}
    assert decide_notices(terms, [guest("successor", 1, 30), guest("b")], before, 30) == before
    assert decide_notices(terms, rolling, {}, 20) == decide_notices(terms, [guest("b")], before, 30) == {}


@pytest.mark.parametrize(
    ("now_s", "deadline_s"),
    [
        (local_s(1, 23), None),
        (local_s(2, 7, 54), None),
        (local_s(2, 7, 55) + 2, local_s(2, 8)),
        (local_s(2, 7, 58), local_s(2, 8, 3)),
        (local_s(2, 23), local_s(2, 23, 5)),
        (local_s(4, 3), local_s(4, 3, 5)),
    ],
    ids=["Friday night", "Saturday morning", "in time", "set late", "Saturday night", "Monday morning"],
)
def test_closing_time_is_the_deadline_after_a_whole_notice(now_s: int, deadline_s: int | None) -> None:
    terms = Terms(share=None, hours=read_hours("Mon-Fri 18:00-08:00"))
    notices = decide_notices(terms, [guest("a")], {}, now_s)
    assert notices == ({"a": GuestNotice(NoticeCause.HOURS, deadline_s)} if deadline_s else {})
    assert decide_notices(terms, [guest("a")], notices, (deadline_s or now_s) + 1) == notices


@pytest.mark.parametrize(
    ("stay_s", "now_s", "deadlines"), [(1000, 699, []), (1000, 701, [1000]), (60, 30, [60]), (60, 900, [1200])]
)
def test_the_longest_stay_is_the_deadline(stay_s: int, now_s: int, deadlines: list[int]) -> None:
    notices = decide_notices(Terms(share=None, longest_stay_s=stay_s), [guest("a")], {}, now_s)
    assert [notice.deadline_s for notice in notices.values()] == deadlines


def test_only_an_hour_away_restarts_a_stay() -> None:
    terms = Terms(share=None, longest_stay_s=1000)
    away = follow_stays(follow_stays({}, ["web"], terms, 0), [], terms, 600)
    assert not away["web"].is_ending(terms, 2000)
    assert follow_stays(away, ["web"], terms, 650) == {"web": Stay(50)}
    assert follow_stays(away, ["web"], terms, 600 + AWAY_S) == {"web": Stay(600 + AWAY_S)}
    assert follow_stays(away, [], terms, 600 + AWAY_S) == {}


def test_a_guest_without_requests_goes_for_the_disk_that_it_uses() -> None:
    guests = [guest("large", 0, used_disk_bytes=150), guest("small", 0, 5, used_disk_bytes=10)]
    assert list(decide_notices(Terms(share=replace(cores(1), disk_bytes=100)), guests, {}, 10)) == ["large"]
