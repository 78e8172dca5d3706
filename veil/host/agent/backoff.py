"""Decides when an ended container runs again, and when a failed attempt is repeated. The figures are the kubelet's.

The first restart is immediate, then the pauses double from 10 s to 300 s; a run of 10 minutes makes the next restart
immediate again. What is needed for that is kept in the journal, so that a restart of the node is no way out of a crash loop.

Times are the wall clock's, because they outlive this process and because the runtime's are. A clock that is set back must make
nothing wait until it has caught up: a time that lies impossibly far in the future counts as past.
"""

from dataclasses import dataclass, replace

from veil.model.store.journal.restarts import NO_END, RestartRow, RunEnd

BACKOFF_FIRST_S = 10.0
BACKOFF_MAX_S = 300.0
"""The longest pause before another attempt, also after an eviction."""

BACKOFF_RESET_S = 600.0
REFUSED_FIRST_S = 1.0
REFUSED_MAX_S = 30.0
"""The longest pause between attempts that only check whether this node has something by now: a port, a GPU, a path."""

CLOCK_MARGIN_S = 2.0
"""How far the recorded end of a run may lie in the future through rounding alone."""

NODE_SHUTDOWN = "NodeShutdown"
"""A run ends for this reason when its machine shuts down."""

START_ERROR = "StartError"
NOT_STARTED_CODE = 128
"""A start that the runtime refuses counts as a run that has ended for this reason and with this code, as in Kubernetes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class History:
    """What is remembered of one container across restarts of container and node."""

    count: int = 0
    """How often it was started again."""
    last_s: float = 0.0
    """When it was last started, Unix seconds; 0 = never."""
    backoff_s: float = 0.0
    """The pause before the next restart."""
    end: RunEnd = NO_END
    """The last end that was seen: of the last run, or of the one before."""

    @property
    def started(self) -> bool:
        return self.last_s > 0

    @property
    def has_ended(self) -> bool:
        """True if ``end`` is that of the last run."""
        return self.started and self.end.started_s == self.last_s

    @property
    def interrupted(self) -> bool:
        """True if a shutdown ended the last run. That is no failure: the next one begins at once, and is not counted."""
        return self.has_ended and self.end.reason == NODE_SHUTDOWN

    @property
    def did_not_start(self) -> bool:
        """True if the runtime has refused the last start."""
        return self.has_ended and self.end.reason == START_ERROR


def history_in(row: RestartRow) -> History:
    """Returns what a row of the journal says."""
    return History(count=row.count, last_s=row.last_s, backoff_s=row.backoff_s, end=row.end)


def first_start(history: History, now_s: float) -> History:
    """Returns the history after a start that is no restart."""
    return replace(history, last_s=now_s)


def failed_start(history: History, now_s: float) -> History:
    """Returns the history after the runtime has refused the last start."""
    return replace(history, end=RunEnd(START_ERROR, NOT_STARTED_CODE, history.last_s, now_s))


def restarted(history: History, *, ended_s: float, now_s: float) -> History:
    """Returns the history after a restart at ``now_s`` of a run that ended at ``ended_s`` (0 = unknown: now)."""
    if history.interrupted:
        return first_start(history, now_s)
    pause_s = _pause_s(history, ended_s or now_s)
    next_pause_s = min(BACKOFF_MAX_S, pause_s * 2) if pause_s else BACKOFF_FIRST_S
    return replace(history, count=history.count + 1, last_s=now_s, backoff_s=next_pause_s)


def due_s(history: History, *, ended_s: float, now_s: float) -> float:
    """Returns from when on a container may be started again, in Unix seconds.

    An unknown end (0) counts as the moment after its start.
    """
    ended_s = ended_s or history.last_s
    if history.interrupted or ended_s > now_s + CLOCK_MARGIN_S:
        return now_s
    return ended_s + _pause_s(history, ended_s)


def _pause_s(history: History, ended_s: float) -> float:
    return 0.0 if ended_s - history.last_s >= BACKOFF_RESET_S else history.backoff_s


@dataclass(frozen=True, slots=True, kw_only=True)
class Trouble:
    """Says why the last attempt to create, start or pull failed, and when the next is due.

    It is kept in memory only, so a new agent tries at once.
    """

    reason: str
    message: str
    attempts: int
    until_s: float
    said: str = ""
    """The runtime's own words."""

    def holds(self, now_s: float) -> bool:
        """True if it is too early for the next attempt."""
        return now_s < self.until_s <= now_s + BACKOFF_MAX_S


def after_failure(
    before: Trouble | None,
    *,
    reason: str,
    message: str,
    now_s: float,
    first_s: float = BACKOFF_FIRST_S,
    most_s: float = BACKOFF_MAX_S,
    said: str = "",
) -> Trouble:
    """Returns the trouble after one more failure, with a doubled pause."""
    attempts = before.attempts + 1 if before is not None else 1
    pause_s = min(most_s, first_s * 2.0 ** min(attempts - 1, 16))
    return Trouble(reason=reason, message=message, attempts=attempts, until_s=now_s + pause_s, said=said)
