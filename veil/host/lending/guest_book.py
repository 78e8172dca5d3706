"""Keeps guests' stays and deadlines in the node's directory, so that a restart prolongs neither."""

import logging
from pathlib import Path
from typing import Literal

import msgspec

from veil.base.durable import replace_file
from veil.host.lending.notices import GuestNotice
from veil.host.lending.stays import Stay

log = logging.getLogger(__name__)

FILE = "guest-book.json"


class _File(msgspec.Struct):
    format: Literal["guest-book/1"]
    stays: dict[str, Stay]
    notices: dict[str, GuestNotice]
    is_drained: bool


class GuestBook:
    """Holds the stays by workload and the notices by replica. If its file is lost, both begin again."""

    def __init__(self, directory: Path) -> None:
        self._path = directory / FILE
        self._saved = _File("guest-book/1", {}, {}, is_drained=False)
        self._has_warned = False
        try:
            self._saved = msgspec.json.decode(self._path.read_bytes(), type=_File)
        except (OSError, ValueError, msgspec.DecodeError) as error:
            if not isinstance(error, FileNotFoundError):
                log.warning("the stays and notices of guests begin again: %s: %s", self._path, error)
        self.stays = dict(self._saved.stays)
        self.notices = dict(self._saved.notices)
        self.is_drained = self._saved.is_drained
        """True from a forced drain until the node is uncordoned."""

    def save(self) -> None:
        """Writes what has changed.

        A failure is only logged, so that a full disk cannot keep a guest here. The next call tries again.
        """
        content = _File("guest-book/1", dict(self.stays), dict(self.notices), self.is_drained)
        if content == self._saved:
            return
        try:
            replace_file(self._path, msgspec.json.encode(content))
            self._saved = content
            self._has_warned = False
        except OSError as error:
            if not self._has_warned:
                log.warning("the stays and notices of guests are saved later: %s", error)
            self._has_warned = True
