"""Runs in pods, and finds out which connections a NetworkPolicy lets through: ``python -m veil.pods.network.knock``.

``listen PORT...`` accepts connections. ``expect SECONDS open=HOST:PORT closed=HOST:PORT...`` ends with 0 once each place is as
it says, and with 1 after SECONDS (0 waits without end). It then names the places that are otherwise in the pod's termination
message. ``await`` does the same, but always ends with 0. It also runs in images without Veil, so it imports only the standard
library.
"""

import contextlib
import errno
import select
import socket
import sys
import time
from collections.abc import Callable, Sequence

CONNECT_S = 1.5
"""A connection that was not accepted within this time counts as dropped. Linux sends its first packet again after a second."""

AGAIN_S = 0.1
OPEN = "open"
CLOSED = "closed"
TERMINATION_MESSAGE = "/dev/termination-log"

_KEPT_BACK = {errno.ECONNREFUSED, errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EPERM, errno.EACCES}


def look(place: str) -> str:
    """Returns OPEN, CLOSED, or nothing where this pod could not even try."""
    host, _, port = place.rpartition(":")
    try:
        with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as connection:
            connection.settimeout(CONNECT_S)
            connection.connect((host, int(port)))
    except (ConnectionResetError, BrokenPipeError):
        return OPEN
    except OSError as error:
        return CLOSED if isinstance(error, TimeoutError) or error.errno in _KEPT_BACK else ""
    return OPEN


def unmet(expected: Sequence[str], look: Callable[[str], str] = look) -> list[str]:
    """Returns the expectations that do not hold now.

    A closed place proves nothing while its listener is away or unreachable. So the open ones are tried before and after.
    """

    def failing(word: str) -> list[str]:
        return [one for one in expected if one.startswith(f"{word}=") and look(one.partition("=")[2]) != word]

    return failing(OPEN) or failing(CLOSED) or failing(OPEN)


def expect(seconds: float, expected: Sequence[str]) -> int:
    """Returns the exit code."""
    end_s = time.monotonic() + seconds
    said = list[str]()
    while failed := unmet(expected):
        if failed != said:
            sys.stderr.write(f"waiting for {' '.join(said := failed)}\n")
        if seconds and time.monotonic() > end_s:
            with open(TERMINATION_MESSAGE, "w") as message:
                message.write(" ".join(failed))
            return 1
        time.sleep(AGAIN_S)
    return 0


def listen(ports: Sequence[int]) -> None:
    """Accepts connections and closes them. The ports open in their order."""
    listeners = [socket.create_server(("", port)) for port in ports]
    while True:
        for listener in select.select(listeners, (), ())[0]:
            with contextlib.suppress(ConnectionError):
                listener.accept()[0].close()


if __name__ == "__main__":
    if sys.argv[1] == "listen":
        listen([int(port) for port in sys.argv[2:]])
    code = expect(float(sys.argv[2]), sys.argv[3:])
    sys.exit(0 if sys.argv[1] == "await" else code)
