"""A committee member reports how much of a key epoch's decryptions it has used, before placement stops because of it."""

from collections.abc import Callable

from veil import metrics
from veil.store.journal.rounds import Rounds
from veil.types import Epoch
from veil.wire.nodes import KeyEpoch

WARN_PART = 0.8
"""From here on it is time to rotate: a ceremony takes minutes, but people have to be found for it."""


class DecryptionBudget:
    """Counts the decryptions of the epoch that this node works with, by its own journal."""

    def __init__(
        self, rounds: Rounds, key_epoch: Callable[[], KeyEpoch | None], decisions_per_candidate: Callable[[], int]
    ) -> None:
        self._rounds = rounds
        self._key_epoch = key_epoch
        self._decisions_per_candidate = decisions_per_candidate

    @property
    def problem(self) -> str:
        """Returns which limit is nearly reached or reached; empty for none.

        The node asks every second, and so the metric is as new.
        """
        epoch = self._key_epoch()
        if epoch is None:
            metrics.DECISIONS_LEFT.clear()
            return ""
        number = Epoch(epoch.epoch)
        used = (
            (self._rounds.count(number), epoch.max_decryptions, "decryptions"),
            (self._rounds.most_decisions(number), self._decisions_per_candidate(), "decisions with one candidate"),
        )
        metrics.DECISIONS_LEFT.clear()
        metrics.DECISIONS_LEFT.labels(number).set(max(0, min(most - count for count, most, _ in used)))
        return "; ".join(
            f"{count} of {most} {what} that epoch {number} allows are used"
            for count, most, what in used
            if count >= WARN_PART * most
        )
