"""Opens connections to a node's API that wait for a slow answer as long as the node is alive.

What a write takes is up to other members and the chain: on a busy machine that is minutes, and says nothing of the node. So a
client that has heard nothing for a while asks the node for a sign of life on another connection, and waits on if it gets one.
"""

import http.client
import io
import socket
import ssl
import time
from collections.abc import Callable
from pathlib import Path
from threading import Lock

CONNECT_TIMEOUT_S = 5.0
"""How long a machine may take to accept a connection. What its node then does for it is part of the answer."""

ALIVE_PATH = "/livez"
"""Any answer to it is a sign of life."""

LIFE_TIMES = 2
"""So many times as long as it may be quiet a node may take for a new connection. It was 20 s where 60 processes wanted one of two
processors."""

ENDED = (http.client.RemoteDisconnected, BrokenPipeError, ConnectionResetError, ssl.SSLEOFError)
"""How a connection ends that was idle for long, or that a node has closed to have fewer."""

_KEEPALIVE = {"TCP_KEEPIDLE": 15, "TCP_KEEPINTVL": 15, "TCP_KEEPCNT": 4}
"""A connection ends 75 s after its other end is gone, and no router forgets one that waits. The names are Linux's."""


class Life:
    """Signs of life of one node, for all clients of this process: one of them asks for it at a time."""

    def __init__(self) -> None:
        self._asking = Lock()
        self._seen_s = float("-inf")
        self._missed_s = float("-inf")
        self._missed: Exception = TimeoutError()

    def seen(self) -> None:
        """The node has answered something."""
        self._seen_s = time.monotonic()

    def require(self, quiet_s: float, ask: Callable[[], None]) -> None:
        """Returns if the node has answered anything within ``quiet_s``, or answers ``ask``. Raises what that raises."""
        since_s = time.monotonic()
        with self._asking:
            if self._missed_s >= since_s:
                raise self._missed
            if self._seen_s >= since_s - quiet_s:
                return
            try:
                ask()
            except Exception as error:
                self._missed = error
                self._missed_s = time.monotonic()
                raise
            self.seen()


_LIVES: dict[str, Life] = {}


def life_of(server: str) -> Life:
    return _LIVES.setdefault(server, Life())


Waiting = Callable[[], None]
"""Called each time that nothing has come for a connection's timeout; raises what ends the wait."""


def keep_alive(connection: socket.socket) -> None:
    """Have a TCP connection end by itself when its other end is gone."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _KEEPALIVE.items():
        if hasattr(socket, name):
            connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


class UnixConnection(http.client.HTTPConnection):
    """To a node's unix socket. ``quiet_s``: the connection's timeout; None for none."""

    def __init__(self, path: Path, quiet_s: float | None, waiting: Waiting | None) -> None:
        super().__init__("localhost")
        self._path = path
        self._quiet_s = quiet_s
        self._waiting = waiting

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.sock.settimeout(CONNECT_TIMEOUT_S)
        self.sock.connect(str(self._path))
        self.sock = _Patient(self.sock, self._quiet_s, self._waiting)


class TlsConnection(http.client.HTTPConnection):
    """To a node's port. A busy node has a part in the handshake, which may take LIFE_TIMES ``quiet_s``."""

    default_port = http.client.HTTPS_PORT

    def __init__(self, host: str, context: ssl.SSLContext, quiet_s: float | None, waiting: Waiting | None) -> None:
        super().__init__(host, timeout=CONNECT_TIMEOUT_S)
        self._context = context
        self._quiet_s = quiet_s
        self._waiting = waiting

    def connect(self) -> None:
        super().connect()
        self.sock.settimeout(None if self._quiet_s is None else LIFE_TIMES * self._quiet_s)
        keep_alive(self.sock)
        self.sock = _Patient(self._context.wrap_socket(self.sock, server_hostname=self.host), self._quiet_s, self._waiting)


class _Patient:
    """What :mod:`http.client` uses of a socket. Without ``waiting`` nothing is waited for longer than ``quiet_s``."""

    def __init__(self, connected: socket.socket, quiet_s: float | None, waiting: Waiting | None) -> None:
        connected.settimeout(quiet_s)
        self._socket = connected
        self._waiting = waiting
        self.sendall = connected.sendall
        self.close = connected.close

    def makefile(self, mode: str) -> io.BufferedIOBase:
        if self._waiting is None:
            return self._socket.makefile("rb")
        return io.BufferedReader(_Reader(self._socket, self._waiting))


class _Reader(io.RawIOBase):
    """What comes, however long it takes. The socket stays open until this is closed."""

    def __init__(self, connected: socket.socket, waiting: Waiting) -> None:
        self._socket = connected
        self._open = connected.makefile("rb", buffering=0)
        self._waiting = waiting

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: bytearray | memoryview) -> int:  # type: ignore[override]
        while True:
            try:
                return self._socket.recv_into(buffer)
            except TimeoutError:
                self._waiting()

    def close(self) -> None:
        self._open.close()
        super().close()
