"""Decides which guests have to leave, and by when. Pure.

The inputs are the terms, the time and the guests themselves. The owner's load is none of them, so a notice says nothing of it.
A notice ends with its cause. Its deadline gets later only if the cause does, and earlier if the notice gets shorter.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from msgspec import Struct

from veil.lending.hours import closes_at_s
from veil.lending.stays import Stay, stay_notice_s
from veil.lending.terms import Terms
from veil.types import NOTHING, Figures, together

LATE_S = 5
"""A notice of a foreseen end may come this much too late without moving that end."""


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
    """The guest's grace period begins at the Unix second ``deadline_s``."""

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
    unwanted = _unwanted(terms, places, before, is_drained=is_drained)
    closes_s = closes_at_s(terms.hours, now_s, within_s=terms.notice_s)
    for place in places:
        ends = [(unwanted[place.name], 0, terms.notice_s)] if place.name in unwanted else []
        if closes_s is not None:
            ends.append((NoticeCause.HOURS, closes_s if closes_s > now_s else 0, terms.notice_s))
        if place.stay.is_ending(terms, now_s):
            ends.append((NoticeCause.STAY, place.stay.since_s + terms.longest_stay_s, stay_notice_s(terms)))
        earliest_s = now_s + terms.notice_s
        if place.name in before:
            earliest_s = min(earliest_s, before[place.name].deadline_s)
        due = []
        for cause, end_s, notice_s in ends:
            is_in_time = place.name not in before and end_s >= now_s + notice_s - LATE_S
            due.append(GuestNotice(cause, end_s if is_in_time else max(end_s, earliest_s)))
        if due and not place.is_passing:
            notices[place.name] = min(due, key=lambda notice: notice.deadline_s)
    return notices


def _unwanted(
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
        """The first keeps its room. Notices stay where they are; then go unused places, guests that can move, the newest."""
        return place.name in before, not place.has_begun, place.can_move, place.stay.since_s, place.name

    def left() -> list[GuestPlace]:
        return sorted((place for place in places if place.name not in causes), key=rank)

    for organisation, quota in terms.quotas.items():
        own = [place for place in left() if place.organisation == organisation]
        causes |= dict.fromkeys(_beyond(quota, own, before), NoticeCause.QUOTA)
    if terms.share is not None:
        causes |= dict.fromkeys(_beyond(terms.share, left(), before), NoticeCause.SHARE)
        modest_first = sorted(left(), key=lambda place: place.used_disk_bytes > place.figures.disk_bytes)
        using = [replace(place, figures=replace(NOTHING, disk_bytes=place.used_disk_bytes)) for place in modest_first]
        causes |= dict.fromkeys(_overflow(terms.share, using, before), NoticeCause.SHARE)
    return causes


def _beyond(limit: Figures, places: Sequence[GuestPlace], before: Mapping[str, GuestNotice]) -> list[str]:
    """Returns the places beyond the limit by their requests, then by the memory that they use: no kernel can take that back."""
    names = _overflow(limit, places, before)
    rest = [place for place in places if place.name not in names]
    rest.sort(key=lambda place: place.used_memory_bytes > place.figures.memory_bytes)
    using = [replace(place, figures=replace(NOTHING, memory_bytes=place.used_memory_bytes)) for place in rest]
    return names + _overflow(limit, using, before)


def _overflow(room: Figures, places: Sequence[GuestPlace], before: Mapping[str, GuestNotice]) -> list[str]:
    """Fills the room in order, and returns the places that do not fit.

    Room that is passing causes no notice, and ends none either: otherwise each rollout of a neighbour would restart the deadline.
    """
    passing, names = together(place.figures for place in places if place.is_passing), []
    for place in places:
        if place.is_passing:
            continue
        if place.figures.without(room.without(passing) if place.name in before else room) == NOTHING:
            room = room.without(place.figures)
        else:
            names.append(place.name)
    return names
