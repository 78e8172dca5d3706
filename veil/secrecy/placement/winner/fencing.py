"""Decides how long a node keeps running a replica whose lease it cannot renew.

A coordinator may give a replica away once its holder was silent for a lease. So a holder that had a coordinator's confirmation
less than a lease ago is the only holder, and so is one that reads a chain whose placement log has no later append: no node starts
anything that is not in the log. A holder that knows neither goes on for FENCE_LEASES, in which any coordinator that can be
reached speaks up, and then ends the replica. It keeps the binding: the next answer lets it go on, or says who took over. The
committee's answers count as a confirmation while it guards the replica (:mod:`veil.secrecy.placement.winner.announcements`).

Only times that never go back are compared, and only with others of the same process.

A node that is cut off restarts a crashed container for as long as it may run the replica. After its own restart, replicas that
do not run wait for a coordinator, except in a cluster of one node. While the chain has stopped in a cluster of two with keys of
2 of 2, a node stands in for the silent one as coordinator.
"""

from dataclasses import dataclass
from typing import Literal

from veil.errors import WireInvalid
from veil.model.wire.codec import decode
from veil.model.wire.objects import BODY_MAX_BYTES, Body

FENCE_LEASES = 2
"""How many leases a replica goes on for after another node may have been given it.

That is the longest that it runs twice (its grace period comes on top). A coordinator that has just begun listens for one before
it confirms anything.
"""

START_LEASES = 3
"""How many leases after its start a node ends nothing.

Where all members start at once, coordinators need the first to load their keys and meet, and the second to listen.
"""

Permit = Literal["start", "go on", "end"]
"""Says what a node may do with a replica that is bound to it: run and start it; leave running what runs; neither."""


def is_fenced(template: bytes) -> bool:
    """True if the template's replicas are to be ended when another node may run them too (*fencing*), which is the default."""
    return _field(template, "fencing") != "none"


def has_once(template: bytes) -> bool:
    """True for the body of a Pod with ``once``, whose node stops it when the chain has its end."""
    return bool(_field(template, "once"))


def _field(template: bytes, name: str) -> object:
    try:
        spec = decode(template, Body, max_bytes=BODY_MAX_BYTES).spec.get("template")
    except WireInvalid:
        return None
    return spec.get(name) if isinstance(spec, dict) else None


class ChainFreshness:
    """Tracks up to what time this node has read the chain.

    After a gap of more than ``gap_s``, the first blocks that arrive may be old ones. They count once blocks have kept coming for
    ``settle_s``.
    """

    def __init__(self, now_s: float, *, gap_s: float, settle_s: float) -> None:
        self._gap_s = gap_s
        self._settle_s = settle_s
        self._block = -1
        self._since_s = now_s
        self._moved_s = now_s

    def update(self, block: int, now_s: float, *, is_live: bool = False) -> None:
        """Notes that ``block`` is the newest one here; with ``is_live``, that an idle chain has no later one."""
        if block != self._block or is_live:
            if now_s - self._moved_s > self._gap_s:
                self._since_s = now_s
            self._block = block
            self._moved_s = now_s

    @property
    def read_s(self) -> float:
        """Returns when the newest block came; minus infinity while this node may still be catching up on missed blocks."""
        return self._moved_s if self._moved_s - self._since_s >= self._settle_s else float("-inf")


@dataclass(slots=True)
class Tenure:
    """Tracks how long this node may run one bound replica. All times are monotonic."""

    fenced: bool
    cleared: int
    """How many of the shard's new appends are known not to give the replica away."""
    alone_s: float
    """Until when no other node can have been given the replica."""
    not_before_s: float = float("-inf")
    """The replica is not ended before this time."""
    is_confirmed: bool = False
    """True if a coordinator has confirmed it since this process began, or since it was ended."""
    ended: bool = False

    @property
    def permit(self) -> Permit:
        if not self.fenced:
            return "start"
        if self.ended:
            return "end"
        return "start" if self.is_confirmed else "go on"

    def confirm(self, new_appends: int, sent_s: float, lease_s: float) -> None:
        """Notes a coordinator's answer to the renewal of ``sent_s``: no other node holds the replica.

        ``new_appends`` is how many new appends of the shard this node has seen by now.
        """
        self.alone_s = max(self.alone_s, sent_s + lease_s)
        self.cleared = new_appends
        self.is_confirmed = True
        self.ended = False

    def allow(self, new_appends: int, now_s: float, read_s: float, lease_s: float) -> None:
        """Notes that a coordinator lets the replica run without knowing of every holder yet (all members were away at once).

        That permission counts only if this node has read the chain within a lease, and the log has no append that may have given
        the replica away.
        """
        if new_appends == self.cleared and now_s - read_s < lease_s:
            self.alone_s = max(self.alone_s, read_s)
            self.is_confirmed = True
            self.ended = False

    def update(self, new_appends: int, now_s: float, read_s: float, lease_s: float) -> None:
        """Ends or extends the tenure, now that the log is read until ``read_s`` and has had ``new_appends``."""
        if now_s < self.alone_s:
            self.cleared = new_appends
        elif new_appends == self.cleared:
            self.alone_s = max(self.alone_s, read_s)
        if self.fenced and now_s >= max(self.alone_s + FENCE_LEASES * lease_s, self.not_before_s):
            self.is_confirmed = False
            self.ended = True
