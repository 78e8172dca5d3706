"""Limits how many encrypted decisions a replica costs while it fits nowhere. It is a leaky bucket. Pure.

Each decision that does not place the replica is a debt, which a fixed time pays off, and the replica may owe a few. So a day has
at most ``DECISIONS_OWED_MAX`` + ``DECISIONS_PER_DAY`` of them, whatever causes the attempts. Attempts by timer cannot use up
the credit: some is kept for an attempt after news that room has become free.

These attempts are not limited here:
- the first search;
- one attempt whenever the replica's eligible nodes change, if they are at most 64;
- three attempts for a node that is still checking its rules (:mod:`veil.secrecy.placement.site_refusals`).
"""

from dataclasses import dataclass

from veil.secrecy.placement.settings import PlacementSettings

DECISIONS_PER_DAY = 40
"""How many decisions are paid off in 24 times ``waiting_max_s``. Attempts by timer use 24 of these decisions."""

DECISIONS_OWED_MAX = 18

KEPT_FOR_NEWS = 8
"""How many of the decisions that a replica may owe are for news of room alone."""


@dataclass(frozen=True, slots=True)
class Credit:
    """Says when all decisions about a replica are paid off (monotonic)."""

    paid_s: float = float("-inf")

    def after(self, decisions: int, settings: PlacementSettings, now_s: float) -> Credit:
        """Returns the credit after so many more decisions."""
        return Credit(max(self.paid_s, now_s) + decisions * _price_s(settings))

    def allows_at_s(self, decisions: int, settings: PlacementSettings, *, by_timer: bool) -> float:
        """Returns from when an attempt of so many decisions may begin."""
        may_owe = DECISIONS_OWED_MAX - (KEPT_FOR_NEWS if by_timer else 0)
        return self.paid_s - max(0, may_owe - decisions) * _price_s(settings)


def _price_s(settings: PlacementSettings) -> float:
    return 24 * settings.waiting_max_s / DECISIONS_PER_DAY
