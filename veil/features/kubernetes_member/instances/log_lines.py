"""Turns a kubelet's log, in which every line begins with its time, into what a machine would give. Pure."""

from datetime import UTC, datetime

STAMP_MAX_BYTES = 40
"""The longest timestamp that is waited for. RFC 3339 with nanoseconds and an offset has 35 bytes."""

Stamp = tuple[datetime, int]
"""A time in whole seconds, and the nanoseconds after it."""


class LogLines:
    """Reads the answers to successive requests for one pod's log, which overlap, and passes each line on once.

    A line without a time is the kubelet's own error, which names paths of its machine, and is dropped.
    """

    def __init__(self, *, timestamps: bool) -> None:
        self._timestamps = timestamps
        self.last: Stamp | None = None
        """The time of the newest line so far."""
        self._skips_to: Stamp | None = None
        self._head = b""
        self._passes: bool | None = None
        """Whether the line that has begun is passed on; None at the start of a line."""

    def reopen(self, *, not_before_s: float | None = None) -> None:
        """Notes that another answer begins. Without a line so far, those before ``not_before_s`` count as seen."""
        if self.last is None and not_before_s is not None:
            self.last = (datetime.fromtimestamp(int(not_before_s), UTC), int(not_before_s % 1 * 1e9))
        self._skips_to = self.last
        self._head = b""
        self._passes = None

    def take(self, piece: bytes) -> bytes:
        """Returns what to pass on of the next bytes."""
        out = []
        rest = self._head + piece
        self._head = b""
        *whole, last = rest.split(b"\n")
        for line in [*(whole_line + b"\n" for whole_line in whole), last]:
            text = line
            if self._passes is None:
                if not line.endswith(b"\n") and b" " not in line and len(line) <= STAMP_MAX_BYTES:
                    self._head = line
                    break
                text = self._begin(line)
            if self._passes:
                out.append(text)
            if line.endswith(b"\n"):
                self._passes = None
        return b"".join(out)

    def _begin(self, line: bytes) -> bytes:
        head, _, text = line.partition(b" ")
        stamp = _stamp_of(head)
        self._passes = stamp is not None and (self._skips_to is None or stamp > self._skips_to)
        if stamp is None or not self._passes:
            return b""
        self.last = max(stamp, self.last or stamp)
        self._skips_to = None
        return f"{stamp[0]:%Y-%m-%dT%H:%M:%S}.{stamp[1] // 1000:06d}Z ".encode() + text if self._timestamps else text


def _stamp_of(head: bytes) -> Stamp | None:
    """Parses a line's timestamp; None if it has none.

    A kubelet writes nine digits after the point, and its machine's time zone.
    """
    whole, _, rest = head.partition(b".")
    try:
        moment = datetime.fromisoformat((whole + rest[9:]).decode())
        return (moment.astimezone(UTC), int(rest[:9])) if moment.tzinfo is not None else None
    except ValueError:
        return None
