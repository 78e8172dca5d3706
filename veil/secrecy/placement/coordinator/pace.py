"""Limits how many rounds a coordinator has with the committee at once: as many as the committee takes on.

Members do not report their capacity. A coordinator that is turned away rests, then tries one round, and has one more at once
after each decision. Members take coordinators in turn, so that one that comes back from a rest is not behind those that never
left.

It has at most two undecided rounds, and namespaces take turns. A workload that is turned away keeps its place in the queue. A
member answers ``CommitteeBusy`` if its queue needs more than half of ``release_s``. It skips a round that its coordinator has
abandoned (``Over``), so that round spends none of the epoch's decryptions.
"""

from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.outcome import RoundFailure
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.settings import ROUNDS_AT_ONCE, WAIT_SHARE


class RoundPace:
    """Paces the rounds of one coordinator, for all its workloads together: they ask the same committee."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._at_once = ROUNDS_AT_ONCE
        self._rests_until_s = 0.0

    def allows(self, undecided: int) -> bool:
        """True if another round may be opened beside so many of which no decision is known yet."""
        return undecided < self._at_once and self.local.now() >= self._rests_until_s

    def note_end(self, *, decided: bool, failed: RoundFailure | None) -> None:
        """Adjusts the pace to what came of a round."""
        if decided:
            self.speed_up()
        elif failed is not None and failed.reason == reasons.COMMITTEE_BUSY:
            self.back_off()

    def speed_up(self) -> None:
        self._at_once = min(ROUNDS_AT_ONCE, self._at_once + 1)

    def back_off(self) -> None:
        """Pauses for a random time that ends before the committee's queue is empty, so that the committee does not idle."""
        jitter = 0.5 + 0.5 * self.local.random.bytes(1)[0] / 255
        self._at_once = 1
        self._rests_until_s = self.local.now() + jitter * WAIT_SHARE * self.local.settings.release_s
