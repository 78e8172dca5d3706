"""Finds out which process listens at a runtime's socket, and explains why a socket cannot be reached."""

import os
import socket as sockets
import struct
from pathlib import Path

from veil.errors import RuntimeUnavailable

CONNECT_TIMEOUT_S = 1.0


def listener(path: Path) -> int | None:
    """Returns the pid that listens on a Unix socket (unix(7), SO_PEERCRED); None if none does, or a service manager opened it."""
    with sockets.socket(sockets.AF_UNIX, sockets.SOCK_STREAM) as asking:
        asking.settimeout(CONNECT_TIMEOUT_S)
        try:
            asking.connect(str(path))
        except OSError:
            return None
        size = struct.calcsize("3i")
        (pid, _, _) = struct.unpack("3i", asking.getsockopt(sockets.SOL_SOCKET, sockets.SO_PEERCRED, size))
    return pid if pid > 1 and pid != os.getpid() else None


def away(socket: Path, whose: str, setting: str, why: str = "") -> RuntimeUnavailable:
    """Returns the error for a socket that does not answer.

    ``whose`` socket it is, ``setting`` names it; ``why``: what was seen where this machine has nothing against it.
    """
    name = f"{whose} at {socket}"
    try:
        found = socket.stat()
    except FileNotFoundError:
        return RuntimeUnavailable(f"{name} does not answer: no such socket", hint=f"start it, or set {setting} to its socket")
    except OSError as error:
        found, why = None, error.strerror or ""
    if found is not None and os.access(socket, os.R_OK | os.W_OK):
        said = f" ({why})" if why else ""
        return RuntimeUnavailable(f"{name} does not answer{said}", hint="check that its process runs, and read its log")
    whom = f" to user {found.st_uid} and group {found.st_gid} (mode {found.st_mode & 0o777:o})" if found is not None else ""
    return RuntimeUnavailable(
        f"{name} cannot be opened: permission denied to user {os.geteuid()}" + (f"; it belongs{whom}" if whom else ""),
        hint=f"run the node as root or as a member of that group, or set {setting} to another socket",
    )
