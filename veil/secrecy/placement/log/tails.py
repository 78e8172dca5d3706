"""Tracks where the placement logs end, as this node's view has them, without reading them again each time."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator

from veil.base.types import Shard
from veil.model.store.rows import LogRow
from veil.secrecy.placement.ports import ClusterView

ROWS_KEPT = 16
"""How many rows of a shard stay in memory. After a reorg that replaces them all, the whole log counts as new."""


class LogTail:
    """Follows one shard's log row by row. A reorg takes it back to the last row that is still there."""

    def __init__(self, view: ClusterView, shard: Shard) -> None:
        self._view = view
        self._shard = shard
        self._rows: deque[LogRow] = deque(maxlen=ROWS_KEPT)

    @property
    def sequence(self) -> int:
        """Returns the log's last sequence as of :meth:`advance`; 0 for none."""
        return self._rows[-1].sequence if self._rows else 0

    def since(self, block: int) -> Iterator[LogRow]:
        """Yields rows in blocks from ``block`` on, newest first."""
        for row in filter(None, map(self._row_at, range(self.sequence, 0, -1))):
            if row.block < block:
                return
            yield row

    def after(self, sequence: int) -> list[LogRow]:
        """Returns rows with a higher sequence, oldest first."""
        return list(filter(None, map(self._row_at, range(max(sequence, 0) + 1, self.sequence + 1))))

    def _row_at(self, sequence: int) -> LogRow | None:
        index = sequence - self._rows[0].sequence
        return self._rows[index] if index >= 0 else self._view.log_at(self._shard, sequence)

    def advance(self) -> Iterable[LogRow]:
        """Returns the rows that are new since the last call. After a reorg these include rows that replace others.

        If the whole log is new, its rows are read only as the caller asks for them: a year's would fill the memory.
        """
        while self._rows and self._view.log_at(self._shard, self._rows[-1].sequence) != self._rows[-1]:
            self._rows.pop()
        if not self._rows:
            self._rows.extend(self._view.newest_appends(self._shard, ROWS_KEPT))
            return self.since(0)
        new = []
        while (row := self._view.log_at(self._shard, self.sequence + 1)) is not None:
            self._rows.append(row)
            new.append(row)
        return new


class LogTails:
    """Follows the tails of all shards that were asked for. ``counts`` says whether an append came from a shard's coordinator."""

    def __init__(self, view: ClusterView, counts: Callable[[LogRow], bool]) -> None:
        self._view = view
        self._counts = counts
        self._tails: dict[Shard, LogTail] = {}
        self._new_appends: dict[Shard, int] = {}

    def advance(self, shard: Shard) -> LogTail:
        """Returns the shard's tail, advanced to the view's end."""
        if shard not in self._tails:
            self._tails[shard] = LogTail(self._view, shard)
            self._new_appends[shard] = 0
            self._tails[shard].advance()
        else:
            self._new_appends[shard] += sum(self._counts(row) for row in self._tails[shard].advance())
        return self._tails[shard]

    def new_appends(self, shard: Shard) -> int:
        """Returns how many valid appends have come between the first and the last :meth:`advance` of the shard."""
        return self._new_appends.get(shard, 0)
