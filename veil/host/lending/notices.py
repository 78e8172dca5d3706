"""Decides which guests have to leave, and by when. Pure.

The inputs are the terms, the time and the guests themselves. The owner's load is no input, so a notice does not reveal it.
A notice ends with its cause. Its deadline gets later only if the cause does, and earlier if the notice gets shorter.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from msgspec import Struct

from veil.base.types import NOTHING, Figures, together
from veil.host.lending.hours import closes_at_s
from veil.host.lending.stays import Stay, stay_notice_s
from veil.host.lending.terms import Terms

LATE_S = 5
"""How late a notice of a foreseen end may be given without moving that end."""


class NoticeCause(StrEnum):
    """Names why a guest has to leave."""

    DRAINED = "Drained"
    NOT_LENT = "NotLent"
    NO_DATA = "DataNotAllowed"
    QUOTA = "QuotaExceeded"
    SHARE = "ShareExceeded"
    HOURS = "HoursEnd"
    STAY = "StayEnds"


WORDS = {
    NoticeCause.DRAINED: "the node is being drained",
    NoticeCause.NOT_LENT: "the node does not lend to its organisation",
    NoticeCause.NO_DATA: "the node does not allow its organisation's claims",
    NoticeCause.QUOTA: "its organisation holds more than its quota",
    NoticeCause.SHARE: "guests hold more than the node lends",
    NoticeCause.HOURS: "the node's hours for guests end",
    NoticeCause.STAY: "its workload reaches the node's longest stay",
}


class GuestNotice(Struct, frozen=True):
    """Tells a guest why and when it has to leave. Its grace period begins at the Unix second ``deadline_s``."""

    cause: NoticeCause
    deadline_s: int


@dataclass(frozen=True, slots=True, kw_only=True)
class GuestPlace:
    """Describes the room that one replica of a guest holds."""

    name: str
    organisation: str
    figures: Figures
    stay: Stay
    used_memory_bytes: int = 0
    used_disk_bytes: int = 0
    has_begun: bool = True
    has_data: bool = False
    can_move: bool = True
    is_passing: bool = False
    """True if its replica stops or has stopped, and a successor may inherit the room."""


def decide_notices(
    terms: Terms, places: Sequence[GuestPlace], before: Mapping[str, GuestNotice], now_s: int, *, is_drained: bool = False
) -> dict[str, GuestNotice]:
    """Returns the notices by the names of their places. ``before`` is the last result."""
    notices = {place.name: before[place.name] for place in places if place.is_passing and place.name in before}
    places = [place for place in places if place.name not in notices]
    causes = _unwanted_places(terms, places, before, is_drained=is_drained)
    closes_s = closes_at_s(terms.hours, now_s, within_s=terms.notice_s)
    for place in places:
        ends = [(causes[place.name], 0, terms.notice_s)] if place.name in causes else []
        if closes_s is not None:
            ends.append((NoticeCause.HOURS, closes_s if closes_s > now_s else 0, terms.notice_s))
        if place.stay.is_ending(terms, now_s):
            ends.append((NoticeCause.STAY, place.stay.since_s + terms.longest_stay_s, stay_notice_s(terms)))
        earliest_s = now_s + terms.notice_s
        if place.name in before:
            earliest_s = min(earliest_s, before[place.name].deadline_s)
        possible_notices = []
        for cause, end_s, notice_s in ends:
            is_in_time = place.name not in before and end_s >= now_s + notice_s - LATE_S
            possible_notices.append(GuestNotice(cause, end_s if is_in_time else max(end_s, earliest_s)))
        if possible_notices and not place.is_passing:
            notices[place.name] = min(possible_notices, key=lambda notice: notice.deadline_s)
    return notices


def _unwanted_places(
    terms: Terms, places: Sequence[GuestPlace], before: Mapping[str, GuestNotice], *, is_drained: bool
) -> dict[str, NoticeCause]:
    """Returns the places that the terms exclude now. Each rule counts only the places that the rules before it have left."""
    causes: dict[str, NoticeCause] = {}
    for place in places:
        if is_drained or not terms.lends_to(place.organisation):
            causes[place.name] = NoticeCause.DRAINED if is_drained else NoticeCause.NOT_LENT
        elif place.has_data and not terms.keeps_data_of(place.organisation):
            causes[place.name] = NoticeCause.NO_DATA

    def rank(place: GuestPlace) -> tuple[bool, bool, bool, int, str]:
        """Sorts the places that keep their room first.

        The first to lose it are places that have a notice already, then unused places, guests that can move, and the newest.
        """
        return place.name in before, not place.has_begun, place.can_move, place.stay.since_s, place.name

    def remaining_places() -> list[GuestPlace]:
        return sorted((place for place in places if place.name not in causes), key=rank)

    for organisation, quota in terms.quotas.items():
        organisation_places = [place for place in remaining_places() if place.organisation == organisation]
        causes |= dict.fromkeys(_over_limit(quota, organisation_places, before), NoticeCause.QUOTA)
    if terms.share is not None:
        causes |= dict.fromkeys(_over_limit(terms.share, remaining_places(), before), NoticeCause.SHARE)
        within_request_first = sorted(remaining_places(), key=lambda place: place.used_disk_bytes > place.figures.disk_bytes)
        by_usage = [replace(place, figures=replace(NOTHING, disk_bytes=place.used_disk_bytes)) for place in within_request_first]
        causes |= dict.fromkeys(_overflow(terms.share, by_usage, before), NoticeCause.SHARE)
    return causes


def _over_limit(limit: Figures, places: Sequence[GuestPlace], before: Mapping[str, GuestNotice]) -> list[str]:
    """Returns the places that exceed the limit: first by their requests, then by the memory that they use.

    Used memory counts because the kernel cannot take it back.
    """
    names = _overflow(limit, places, before)
    rest = [place for place in places if place.name not in names]
    rest.sort(key=lambda place: place.used_memory_bytes > place.figures.memory_bytes)
    by_usage = [replace(place, figures=replace(NOTHING, memory_bytes=place.used_memory_bytes)) for place in rest]
    return names + _overflow(limit, by_usage, before)


def _overflow(room: Figures, places: Sequence[GuestPlace], before: Mapping[str, GuestNotice]) -> list[str]:
    """Fills the room in order, and returns the places that do not fit.

    The room of a stopping replica (``is_passing``) causes no notice, and ends none either. Otherwise each rollout of a neighbour
    would restart the deadline.
    """
    passing_room = together(place.figures for place in places if place.is_passing)
    names = []
    for place in places:
        if place.is_passing:
            continue
        if place.figures.without(room.without(passing_room) if place.name in before else room) == NOTHING:
            room = room.without(place.figures)
        else:
            names.append(place.name)
    return names
