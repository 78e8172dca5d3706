"""Defines how a joint ceremony fails. Only :class:`DealerCheated` is a proof; the others say what this dealer saw.

================  ==========  ========================================
error             the seeds   the same command
================  ==========  ========================================
TermsDiffer       deleted     begins a new attempt
DealersMissing    kept        goes on
DealerLeft        kept        fails again, until the operator gives up
CeremonyEnded     deleted     begins a new attempt
DealerCheated     deleted     fails again, while it names the cheat
DealerRefused     none yet    fails again, while it names that dealer
================  ==========  ========================================
"""

from collections.abc import Iterable

from veil.base.types import PeerId
from veil.errors import ConfigInvalid, DeadlineExceeded, Refused, Untrusted, VeilError

GIVE_UP = "`veil key ceremony --give-up`"


class DealersFailed(VeilError):
    """``dealers`` are those that the message names as the cause."""

    def __init__(self, message: str, dealers: Iterable[PeerId], *, hint: str) -> None:
        super().__init__(message, hint=hint)
        self.dealers = tuple(dealers)


class TermsDiffer(DealersFailed, ConfigInvalid):
    """Other dealers ask for another ceremony than this one."""


class DealersMissing(DealersFailed, DeadlineExceeded):
    """Some dealers have not done their part of a step in time."""


class DealerLeft(DealersFailed, Refused):
    """Another dealer has given up this attempt, or has lost it."""


class CeremonyEnded(DealersFailed, Refused):
    """The dealers disagree so that the attempt cannot go on, and nothing proves who is wrong."""


class DealerRefused(DealersFailed, Refused):
    """An earlier attempt with these dealers ended after the pick, before their runs were checked."""


class DealerCheated(DealersFailed, Untrusted):
    """What a dealer signed proves that it has left the protocol."""
