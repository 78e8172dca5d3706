"""The node bounds the log files of its child processes, and passes their warnings and errors on to systemd's journal.

These children write files because some outlive the node. What they write while no node runs stays in the files alone.
"""

import asyncio
import logging
import os
from contextlib import suppress
from pathlib import Path

from veil.base import presence
from veil.base.output.log_format import level_of
from veil.base.processes.log_files import LOG_MAX_BYTES, trim
from veil.host.services.state import LOG, SITES_LOG
from veil.node.log_lines import goes_to_journal

log = logging.getLogger(__name__)

LOGS_S = 5.0
CONTROLLERS_LOG = "controllers.log"

READ_MAX_BYTES = 64 << 10
"""How much of the end of each file one look reads."""

DEV_LOG_MAX_BYTES = 64 << 20

BOUNDS = {
    CONTROLLERS_LOG: LOG_MAX_BYTES,
    LOG: 2 * LOG_MAX_BYTES,
    "node.log": DEV_LOG_MAX_BYTES,
    "containerd.log": DEV_LOG_MAX_BYTES,
}
"""The size at which the node trims each file.

The services' process bounds haproxy's log, and its own unless it keeps failing to start. `veil dev` makes the last two.
"""


class ChildLogs:
    """Looks after the log files in a node's ``directory``."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        followed = [directory / name for name in (CONTROLLERS_LOG, LOG, SITES_LOG)] if goes_to_journal() else []
        self._read_bytes = {path: path.stat().st_size if presence.exists(path) else 0 for path in followed}

    async def sync(self) -> None:
        """Logs the children's new warnings and errors, and trims their files."""
        try:
            for level, name, line in await asyncio.to_thread(self._read_and_trim):
                log.log(level, "%s: %s", name, line)
        except OSError as error:
            log.warning("the logs of child processes cannot be maintained: %s", error.strerror)

    def _read_and_trim(self) -> list[tuple[int, str, str]]:
        """Returns the new warnings and errors.

        A line without a level counts as a warning: it is haproxy's, or the last of a crash.
        """
        lines = [
            (level_of(line, logging.WARNING), path.name, line) for path in self._read_bytes for line in self._new_lines(path)
        ]
        for name, max_bytes in BOUNDS.items():
            if trim(path := self._directory / name, max_bytes) and path in self._read_bytes:
                self._read_bytes[path] = 0
        return [(level, name, line) for level, name, line in lines if level >= logging.WARNING]

    def _new_lines(self, path: Path) -> list[str]:
        """Returns the whole lines since the last call, without the indented ones of tracebacks."""
        with suppress(FileNotFoundError), path.open("rb") as file:
            size = file.seek(0, os.SEEK_END)
            read_bytes = self._read_bytes[path] if self._read_bytes[path] <= size else 0
            start = file.seek(max(read_bytes, size - READ_MAX_BYTES))
            *lines, unfinished = file.read(READ_MAX_BYTES).split(b"\n")
            self._read_bytes[path] = file.tell() - len(unfinished)
            return [line.decode(errors="replace") for line in (lines[1:] if start > read_bytes else lines) if line[:1].strip()]
        return []
