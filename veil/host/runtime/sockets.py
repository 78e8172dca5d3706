"""Finds out which process listens at a runtime's socket, and explains why a socket cannot be reached."""

import os
import socket as sockets
import struct
from pathlib import Path

from veil.errors import RuntimeUnavailable

CONNECT_TIMEOUT_S = 1.0


def listener(path: Path) -> int | None:
    """Returns the pid that listens on a Unix socket (unix(7), SO_PEERCRED); None if none does, or a service manager opened it."""
    with sockets.socket(sockets.AF_UNIX, sockets.SOCK_STREAM) as client:
        client.settimeout(CONNECT_TIMEOUT_S)
        try:
            client.connect(str(path))
        except OSError:
            return None
        size = struct.calcsize("3i")
        (pid, _, _) = struct.unpack("3i", client.getsockopt(sockets.SOL_SOCKET, sockets.SO_PEERCRED, size))
    return pid if pid > 1 and pid != os.getpid() else None


def unreachable_error(socket: Path, whose: str, setting: str, why: str = "") -> RuntimeUnavailable:
    """Returns the error for a socket that does not answer.

    ``whose`` names the program, and ``setting`` the setting with the socket's path. ``why`` is the failure that the caller saw.
    It is shown if the socket exists and this user may open it.
    """
    name = f"{whose} at {socket}"
    try:
        status = socket.stat()
    except FileNotFoundError:
        return RuntimeUnavailable(f"{name} does not answer: no such socket", hint=f"start it, or set {setting} to its socket")
    except OSError as error:
        status = None
        why = error.strerror or ""
    if status is not None and os.access(socket, os.R_OK | os.W_OK):
        detail = f" ({why})" if why else ""
        return RuntimeUnavailable(f"{name} does not answer{detail}", hint="check that its process runs, and read its log")
    owners = f" to user {status.st_uid} and group {status.st_gid} (mode {status.st_mode & 0o777:o})" if status is not None else ""
    return RuntimeUnavailable(
        f"{name} cannot be opened: permission denied to user {os.geteuid()}" + (f"; it belongs{owners}" if owners else ""),
        hint=f"run the node as root or as a member of that group, or set {setting} to another socket",
    )
