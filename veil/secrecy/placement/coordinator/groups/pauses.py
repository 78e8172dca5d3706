"""Decides how long a group of replicas that start together waits, after a search found places for only some of them. Pure.

A search holds room that others could use, and takes more decisions than an attempt at one replica. It also uses up *marks*: a
mark is the bit that tells one candidate whether it is among the best, and an organisation may ask for only so many an hour.

So the pause is the longest of three: the back-off, the time to pay off the marks that the group owes, and a multiple of the time
for which it held places. Jitter lengthens it, so two groups that took each other's places try again at different times.
"""

from dataclasses import dataclass

from veil.secrecy.placement.settings import PlacementSettings

HOUR_S = 3600

FREE_PER_HELD = 3
"""A group leaves its places free for at least this many times as long as it held them."""

DECISIONS_PER_ATTEMPT = 2
"""How many decisions an attempt takes that finds no room for a single replica. A group that waits takes no more on average."""

MARKS_GRANTED = 64
"""How many marks a new group may ask of other organisations before it is slowed: a third of a day's default allowance."""

ALLOWANCE_SHARE = 0.5
"""The share of its organisation's hourly limit that a group takes once the granted marks are spent."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchCost:
    """Says what a search that found too few places has taken."""

    attempts: int
    """How many searches failed before it."""
    held_s: float
    decisions: int
    marks_owed: float
    """The marks that the group has asked for beyond its share of the hourly limit."""
    no_room: bool = False
    """True if it failed for lack of room, so that news of room will end the pause."""


def pause_s(settings: PlacementSettings, cost: SearchCost, per_hour: int, chance: float) -> float:
    """Returns the pause before the next search. ``per_hour`` is the hourly limit, 0 for none; ``chance`` is from 0 to 1."""
    most_s = settings.backoff_max_s * max(1.0, cost.decisions / DECISIONS_PER_ATTEMPT)
    if cost.no_room:
        most_s = max(most_s, settings.waiting_max_s * cost.decisions)
    backoff_s = min(most_s, settings.backoff_min_s * 2.0**cost.attempts)
    return max(backoff_s * (0.75 + 0.5 * chance), least_pause_s(cost, per_hour, chance))


def least_pause_s(cost: SearchCost, per_hour: int, chance: float) -> float:
    """Returns the part of the pause that others need, so that no news of room shortens it."""
    owed_s = cost.marks_owed * HOUR_S / (ALLOWANCE_SHARE * per_hour) if per_hour else 0.0
    return max(owed_s, FREE_PER_HELD * cost.held_s * (1 + chance))


@dataclass(slots=True)
class MarkAccount:
    """Counts the marks that a group may still ask of other organisations; below 0 it has to wait."""

    left: float
    at_s: float

    def spend(self, marks: int, per_hour: int, now_s: float) -> None:
        """Adds the group's share of the time since the last call, and subtracts ``marks``."""
        earned = ALLOWANCE_SHARE * per_hour * (now_s - self.at_s) / HOUR_S
        self.left = min(MARKS_GRANTED, self.left + earned) - marks
        self.at_s = now_s
