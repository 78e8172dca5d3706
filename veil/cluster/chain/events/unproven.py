"""Keeps logs that were read but cannot be proven yet, so that they survive a restart.

Most endpoints have the states of the newest blocks only. A first sync from such an endpoint is proven as a whole, at its end, and
nothing is yielded until then. Meanwhile this file holds what was read, so that a restart continues from there. Its logs are
proven like all others, so an old, truncated or wrong file costs only time.
"""

import contextlib
import logging
from collections.abc import Sequence
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.types import Address
from veil.cluster.chain.events.logs import RawLog
from veil.cluster.chain.ports import RegistryHead

logger = logging.getLogger(__name__)


class _Begin(msgspec.Struct, frozen=True):
    """The first line says that what follows came after block ``tip``, where the registry was at ``rv``."""

    registry: str
    tip: int
    rv: int
    accumulator: bytes


class _Part(msgspec.Struct, frozen=True):
    """Each other line holds the next logs, up to block ``last``."""

    last: int
    logs: list[RawLog]


class Unproven:
    """Keeps unproven logs in the file at ``path``; with None it keeps nothing."""

    def __init__(self, path: Path | None, registry: Address) -> None:
        self._path = path
        self._registry = registry
        self._written: int | None = None
        """How many logs this reader has put into the file; None if the next write starts the file from scratch."""

    def recall(self, tip: int, head: RegistryHead) -> tuple[list[RawLog], int]:
        """Returns the stored logs after block ``tip``, and the last block that they cover."""
        stored: list[RawLog] = []
        last = tip
        try:
            lines = self._path.read_bytes().splitlines() if self._path and presence.exists(self._path) else []
            if lines and msgspec.json.decode(lines[0], type=_Begin) == self._begin(tip, head):
                for line in lines[1:]:
                    part = msgspec.json.decode(line, type=_Part)
                    stored += part.logs
                    last = part.last
        except (OSError, msgspec.DecodeError) as error:
            logger.info("%s is read up to block %d: %s", self._path, last, error)
        return stored, last

    def keep(self, tip: int, head: RegistryHead, logs: Sequence[RawLog], last: int) -> None:
        """Stores ``logs``, which are all that were read after block ``tip``, up to block ``last``."""
        if self._path is None:
            return
        begin = [self._begin(tip, head)] if self._written is None else []
        lines = msgspec.json.Encoder().encode_lines([*begin, _Part(last, list(logs[self._written or 0 :]))])
        try:
            with self._path.open("wb" if begin else "ab") as file:
                file.write(lines)
        except OSError as error:
            logger.warning("the events read from the chain cannot be saved for a restart: %s", error)
            self._path = None
        self._written = len(logs)

    def forget(self) -> None:
        """Deletes the file, once its logs are proven or wrong."""
        if self._path is not None:
            with contextlib.suppress(OSError):
                self._path.unlink()
        self._written = None

    def _begin(self, tip: int, head: RegistryHead) -> _Begin:
        return _Begin(self._registry, tip, head.rv, head.accumulator)
