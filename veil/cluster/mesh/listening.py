"""Says where a node listens, and keeps the free ports that it first got, so that peers find it there after a restart."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from veil.cluster.mesh.addresses import parse_place
from veil.errors import ConfigInvalid


@dataclass(frozen=True, slots=True, kw_only=True)
class Addressing:
    """Says where a node's mesh listens, and how other nodes find it."""

    listen: Sequence[str] = ("/ip4/127.0.0.1/tcp/0",)
    """The multiaddrs to bind. Port 0 becomes a free port, which stays the same over restarts of meshd."""
    ports: Path | None = None
    """The file that keeps those ports over restarts of the node."""
    announce: Sequence[str] = ()
    """The multiaddrs at which others reach this node. Without any, they are those that it listens on."""
    mdns: bool = False
    """True if the node looks for registered peers on its network segment."""
    local: bool = True
    """True if all nodes are on this machine."""


class ListenPorts:
    """Remembers the ports that a node got.

    ``listen`` are the settings' multiaddrs; ``file`` keeps the bound ones, unless None.
    """

    def __init__(self, listen: Sequence[str], file: Path | None) -> None:
        self._listen = tuple(listen)
        self._file = file
        self.wanted: tuple[str, ...] = self._read()
        """The remembered multiaddrs, to listen on instead of ``listen``; empty if there are none."""

    def remember(self, bound: Sequence[str]) -> None:
        if self._file is not None and tuple(bound) != self._read() and self._fits(bound):
            with suppress(OSError):  # a full disk: the node publishes another port after a restart then
                self._file.write_text("\n".join(bound) + "\n")

    def forget(self) -> bool:
        """Forgets the remembered multiaddrs. Returns False if there were none."""
        had_some = bool(self.wanted)
        self.wanted = ()
        return had_some

    def _read(self) -> tuple[str, ...]:
        try:
            bound = tuple(self._file.read_text().split()) if self._file is not None else ()
        except OSError, UnicodeDecodeError:
            return ()
        return bound if self._fits(bound) else ()

    def _fits(self, bound: Sequence[str]) -> bool:
        """True if ``bound`` is exactly the settings' multiaddrs, with a port in place of each 0."""
        try:
            free = tuple(str(parse_place(text)._replace(port=0)) for text in bound)
        except ConfigInvalid:
            return False
        return free == self._listen
