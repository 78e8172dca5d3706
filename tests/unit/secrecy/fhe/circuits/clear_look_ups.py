"""Runs circuits on clear phases."""

from dataclasses import dataclass

import numpy as np

from veil.secrecy.fhe.circuits.torus import Rows


@dataclass
class ClearLookUps:
    """Implements LookUps. A row's body is its phase, and its mask says how often it has the noise of each earlier look-up."""

    ordinary: int = 0
    wide: int = 0
    summed: int = 0
    """No ordinary look-up has read more variance than that of so many."""

    def look_up(self, rows: Rows, entries: Rows, *, wide: bool = False) -> Rows:
        box, rest = np.divmod(rows[:, -1], np.uint64((1 << 63) // len(entries)))
        assert not rest.any(), "a phase is in the middle of its box"
        made = np.zeros_like(rows)
        made[:, -1] = np.concatenate((entries, -entries))[box]
        if wide:
            self.wide += len(rows)
            return made
        if rows.shape[1] > 1:
            made[np.arange(len(rows)), self.ordinary + np.arange(len(rows))] = 1
            self.summed = max(self.summed, int(np.square(rows[:, :-1].view(np.int64)).sum(axis=1).max()))
        self.ordinary += len(rows)
        return made
