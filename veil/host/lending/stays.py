"""Counts for how long each guest workload has been on this node. Pure.

A stay belongs to the workload, so a rollout, another replica or a short absence does not restart it.
"""

from collections.abc import Collection, Mapping

from msgspec import Struct

from veil.host.lending.terms import Terms

AWAY_S = 3600
"""A workload that has been away for this long begins a new stay."""


class Stay(Struct, frozen=True):
    """Records how long a workload has been here, in Unix seconds.

    ``since_s`` moves forward by the length of each absence, and ``left_s`` is None while the workload is here.
    """

    since_s: int
    left_s: int | None = None

    def is_ending(self, terms: Terms, now_s: int) -> bool:
        """True from the time at which the workload is due for notice."""
        length_s = (now_s if self.left_s is None else self.left_s) - self.since_s
        return bool(terms.longest_stay_s) and length_s >= terms.longest_stay_s - stay_notice_s(terms)


def stay_notice_s(terms: Terms) -> int:
    """Returns how long before the end of a stay the notice comes.

    That is at most half of the stay, because a guest starts to move when it gets notice.
    """
    return min(terms.notice_s, terms.longest_stay_s // 2)


def follow_stays(before: Mapping[str, Stay], present: Collection[str], terms: Terms, now_s: int) -> dict[str, Stay]:
    """Returns the stays, given the workloads that are here now."""
    stays = {name: Stay(now_s) for name in present}
    for name, stay in before.items():
        left_s = now_s if stay.left_s is None else stay.left_s
        if now_s - left_s >= AWAY_S:
            continue
        if name in stays:
            stays[name] = Stay(stay.since_s + now_s - left_s)
        elif terms.longest_stay_s:
            stays[name] = Stay(stay.since_s, left_s)
    return stays
