"""Remembers the membership after each block that changed it, because geth keeps only recent states.

Keeps one file for each change of the membership since consensus began. Raises OSError.
"""

import bisect
from functools import lru_cache

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.rules.genesis import Genesis
from veil.cluster.members_chain.rules.membership import ChainMembership


class MembershipHistory:
    """Keeps one file for each change since consensus began. Raises OSError."""

    def __init__(self, files: ChainFiles, genesis: Genesis) -> None:
        self._folder = files.consensus(genesis) / "members"
        self._start = genesis.start
        self._bars = genesis.bars
        self._changes = sorted(int(path.name) for path in presence.glob(self._folder, "[0-9]*"))
        self._cached = lru_cache(maxsize=4)(self._read)

    def last_change(self, number: int) -> int:
        """Returns the last block up to ``number`` that changed the membership."""
        index = bisect.bisect_right(self._changes, number)
        return self._changes[index - 1] if index else self._start.number

    def after(self, number: int) -> ChainMembership:
        return self._cached(self.last_change(number))

    def record(self, number: int, membership: ChainMembership) -> None:
        if membership != self.after(number):
            replace_file(self._folder / str(number), membership.to_bytes())
            bisect.insort(self._changes, number)

    def opening_heights(self) -> int:
        """Returns how many of CometBFT's heights repeated the blocks from before a recovery."""
        return int((self._folder / "opening").read_bytes()) if self._start.number else 0

    def record_opening(self, heights: int) -> None:
        replace_file(self._folder / "opening", str(heights).encode())

    def _read(self, number: int) -> ChainMembership:
        if number == self._start.number:
            return ChainMembership(self._start.validators, self._start.removed, bars=self._bars, machines=self._start.machines)
        return msgspec.msgpack.decode((self._folder / str(number)).read_bytes(), type=ChainMembership)
