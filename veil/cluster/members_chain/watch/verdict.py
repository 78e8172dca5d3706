"""Decides whether the chain has stopped: a block is wanted, and does not come. The age of the last block says nothing."""

from functools import cache
from pathlib import Path

import msgspec

from veil import __version__
from veil.cluster.members_chain.programs.comet import VotingState
from veil.cluster.members_chain.programs.install import missing_programs
from veil.cluster.members_chain.rules.blocks import AHEAD_MAX_S

OUT_OF_REACH_S = 3.0
"""How long a block may take while too few validators are within reach."""

NO_VOTE_S = 10.0
"""How long the machine waits for the next vote. Validators wait 3 s for a proposer that is away."""

NO_BLOCK_S = 20.0
"""How long validators may go on voting without a result."""

STEP_MAX_S = 2.0
"""A longer time between two checks counts only as this much: the machine itself was busy."""

CLOCK_HINT = "set this machine's clock (NTP); if it is right, have the others check theirs. Their next block ends this warning"


class ChainVerdict(msgspec.Struct, frozen=True):
    """Holds what the service has found, for the node and the commands."""

    release: str
    """The value of :func:`service_release` in the service's process."""
    stopped_at: int | None = None
    """The block after which the chain has stopped."""
    cut_off: frozenset[str] = frozenset()
    """The machines that still have a connection, and do not answer."""
    peer_ahead_s: int = 0
    """How far another validator's clock is ahead of this machine's, if that is more than the chain allows."""

    @property
    def clock_problem(self) -> str:
        if not self.peer_ahead_s:
            return ""
        return f"another validator's clock is {self.peer_ahead_s} s ahead of this machine's, and the chain allows {AHEAD_MAX_S} s"


@cache
def service_release() -> str:
    """Returns Veil's version; empty if this process has started with the programs of another release."""
    return "" if missing_programs() else __version__


def read_verdict(path: Path) -> ChainVerdict | None:
    """Returns the service's verdict; None if there is none to read, as with the service of release 0.8.0."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=ChainVerdict)
    except FileNotFoundError, msgspec.DecodeError:
        return None


class BlockWait:
    """Times the wait for one block, which is wanted from ``now_s`` on."""

    def __init__(self, now_s: float) -> None:
        self._looked_s = now_s
        self._waited_s = 0.0
        self._voted_s = 0.0
        self._votes: object = {}

    def has_timed_out(self, voting: VotingState, now_s: float, *, has_quorum: bool) -> bool:
        """Counts the time since the last call, and returns True if the block, or the next vote, is overdue."""
        self._waited_s += min(now_s - self._looked_s, STEP_MAX_S)
        self._looked_s = now_s
        if voting.votes != self._votes:
            self._votes = voting.votes
            self._voted_s = self._waited_s
        return self._waited_s >= (NO_BLOCK_S if has_quorum else OUT_OF_REACH_S) or self._waited_s - self._voted_s >= NO_VOTE_S
