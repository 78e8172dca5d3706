"""Keeps a namespace's autoscalers within a share of its owner's hourly limit.

The committee counts what an organisation asks of others' nodes (:mod:`veil.model.store.journal.asked`), and does not report its
count to any home node. So the autoscalers count their own part, and leave the rest of the limit to rollouts and repairs. Every
added replica counts, also one that ran an hour ago: the committee takes that from the allowance for repairs.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from math import floor

from veil.base.types import Obj, rfc3339

SHARE = 0.5
SAVED_HOURS = 24
"""For how many hours an unused share is saved. Load follows the day, so a night's share is available in the morning.

The committee saves for a week: a count that is lost with the
namespace's last autoscaler costs a fourteenth of that.
"""

HOUR_S = 3600
FIELD = "veilAllowance"
"""Each autoscaler's status has the namespace's count in this field: it outlasts a restart, and a change of the acting node."""


@dataclass(frozen=True, slots=True)
class GrowthBudget:
    """Says that ``used`` replicas of the saved share were spent at ``at_s``; ``per_hour`` is the cluster's hourly limit."""

    per_hour: int
    used: float = 0.0
    at_s: float = 0.0

    @classmethod
    def of(cls, statuses: Iterable[Obj], per_hour: int, now_s: float) -> GrowthBudget:
        """Returns the highest count that these statuses have; one that cannot be read counts nothing."""
        budgets = [cls(per_hour)]
        for status in statuses:
            try:
                budgets.append(
                    cls(per_hour, float(status[FIELD]["used"]), datetime.fromisoformat(status[FIELD]["at"]).timestamp())
                )
            except KeyError, TypeError, ValueError:
                continue
        return max(budgets, key=lambda budget: budget.used_at(now_s))

    def used_at(self, now_s: float) -> float:
        """Returns how much is still spent at ``now_s``. The share refills with time."""
        return max(0.0, self.used - SHARE * self.per_hour * max(0.0, now_s - self.at_s) / HOUR_S)

    def room(self, now_s: float) -> int:
        """Returns how many replicas may be added now."""
        return max(0, floor(SHARE * self.per_hour * SAVED_HOURS - self.used_at(now_s)))

    def spend(self, replicas: int, now_s: float) -> GrowthBudget:
        """Returns the budget after adding ``replicas``."""
        return GrowthBudget(self.per_hour, self.used_at(now_s) + replicas, now_s) if replicas > 0 else self

    def to_status(self, now_s: float) -> Obj:
        """Returns the fields of a status; none while nothing is spent."""
        return {FIELD: {"used": round(self.used, 3), "at": rfc3339(self.at_s)}} if self.used_at(now_s) else {}
