"""A committee member reports how much of a key epoch's decisions it has used, long before placement stops because of it."""

from collections.abc import Callable

from veil.base.monitoring import metrics
from veil.base.types import Clock, Epoch, Obj
from veil.model.store.journal.rounds import Rounds
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.policy import DAY_S, ClusterPolicy
from veil.node.conditions.health import ConditionVerdict
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.promises import DecisionLimit, nearest_limit

WARN_PART = 0.8
"""When this part of an epoch's decisions is used, it is time to rotate the keys.

A ceremony takes minutes, but people have to be found for it.
"""

WARN_DAYS = 30
PACE_DAYS = 7
"""It is also time to rotate the keys when the remaining decisions last less than WARN_DAYS at the pace of the last PACE_DAYS."""

PACE_KEPT_S = 600.0
"""How long the count of recent decisions is cached. Counting reads all rounds of the epoch."""


def limit_by(rounds: Rounds, epoch: KeyEpoch, policy: ClusterPolicy, *, padded: bool) -> DecisionLimit:
    """Returns the limit on the epoch's decisions that is closest to being reached, by the counts in a member's journal."""
    number = Epoch(epoch.epoch)
    return nearest_limit(epoch, policy, padded=padded, used=rounds.count(number), most_of_one=rounds.most_decisions(number))


class DecryptionBudget:
    """Counts the decisions of the epoch that this node works with, by its own journal."""

    def __init__(
        self, rounds: Rounds, parts: Callable[[], EpochParts | None], policy: Callable[[], ClusterPolicy], clock: Clock
    ) -> None:
        self._rounds = rounds
        self._parts = parts
        self._policy = policy
        self._clock = clock
        self._pace_key: tuple[Epoch, float] | None = None
        self._recent = 0
        self._has_older = False

    @property
    def verdict(self) -> ConditionVerdict:
        """Returns whether enough decisions are left. The node asks every second, and so the metric is as new.

        While enough are left it says so in per cent, so that the Node does not change with every decision.
        """
        metrics.DECISIONS_LEFT.clear()
        if (parts := self._parts()) is None:
            return ConditionVerdict(True, "Enough")
        number = Epoch(parts.key_epoch.epoch)
        limit = limit_by(self._rounds, parts.key_epoch, self._policy(), padded=parts.encryptor.pads_demands)
        metrics.DECISIONS_LEFT.labels(number).set(limit.left)
        allows = f"{limit.allowed} {limit.what} that epoch {number} allows"
        if limit.used >= WARN_PART * limit.allowed:
            return ConditionVerdict(False, "NearlySpent", f"{limit.used} of {allows} are used")
        if limit.left * PACE_DAYS < (recent := min(self._recent_decisions(number), limit.used)) * WARN_DAYS:
            lasts = f"at the pace of the last {PACE_DAYS} days the rest lasts {limit.left * PACE_DAYS // recent} days"
            return ConditionVerdict(False, "NearlySpent", f"{limit.used} of {allows} are used: {lasts}")
        counts = parts.decryptor is not None
        return ConditionVerdict(True, "Enough", f"{100 * limit.left // limit.allowed} % of the {allows} are left" * counts)

    def outlook(self) -> Obj | None:
        """Returns the decisions that are left, and how many days they last at the recent pace.

        Only a holder of a share counts them.
        """
        if (parts := self._parts()) is None or parts.decryptor is None:
            return None
        limit = limit_by(self._rounds, parts.key_epoch, self._policy(), padded=parts.encryptor.pads_demands)
        recent = min(self._recent_decisions(Epoch(parts.key_epoch.epoch)), limit.used)
        days = limit.left * PACE_DAYS // recent if recent else None
        if days is not None and days >= WARN_DAYS and not self._has_older:
            days = None  # the decisions of a young epoch may be those of an hour, so the figure is only an upper bound
        return {"left": limit.left, "allowed": limit.allowed, "days": days}

    def _recent_decisions(self, epoch: Epoch) -> int:
        """Returns how many decisions of ``epoch`` fell into the last PACE_DAYS."""
        now_s = self._clock.now_s()
        if (pace_key := (epoch, now_s // PACE_KEPT_S)) != self._pace_key:
            self._recent = self._rounds.count_since(epoch, int(now_s) - PACE_DAYS * DAY_S)
            self._pace_key = pace_key
            self._has_older = self._rounds.count(epoch) > self._recent
        return self._recent
