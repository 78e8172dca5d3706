"""Computes how long a member is suspected before this one declares it dead.

Lifeguard (Dadgar et al., 2017, section IV.B): it starts at the longest and shrinks, logarithmically, with each independent
accuser, to the shortest. A member that sees failures which no other sees is probably the one that is ill. The figures are in
:mod:`veil.cluster.mesh.swim.preset`.
"""

import math
from dataclasses import dataclass


@dataclass(slots=True, kw_only=True)
class Suspicion:
    """One suspicion, begun at ``since_s``."""

    since_s: float
    shortest_s: float
    longest_s: float
    confirmations_wanted: int
    """With this many accusers besides the first, the suspicion lasts only the shortest time."""
    accusers: int = 1

    def ends_s(self) -> float:
        """Returns when the suspicion ends, given the accusers so far."""
        confirmations = max(0, self.accusers - 1)
        if self.confirmations_wanted < 1:
            return self.since_s + self.shortest_s
        share = math.log(confirmations + 1) / math.log(self.confirmations_wanted + 1)
        return self.since_s + max(self.shortest_s, self.longest_s - share * (self.longest_s - self.shortest_s))

    def forgive(self, lateness_s: float) -> None:
        """Gives the suspected member back the time for which this process itself stood still."""
        self.since_s += lateness_s
