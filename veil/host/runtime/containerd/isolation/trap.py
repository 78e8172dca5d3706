"""Starts a guest's shim under a seccomp filter that sends sysinfo(2) to the answerer: ``trap.py ADDRESS CONTAINER SHIM…``.

runc, the container and every exec inherit the filter. It *holds* a caller: once the answerer has received the call, only the
answer or the caller's death ends the wait. runc itself can ask for that only from version 1.5 on.

Without arguments, the program only tries whether the kernel accepts the filter. It runs at each start of a guest, so it imports
little, and only from the standard library.
Source: seccomp(2); the kernel's userspace-api/seccomp_filter.rst.
"""

import _socket  # importing `socket` takes as long as starting Python
import ctypes
import os
import struct
import sys
import time

MACHINES = {"x86_64": (0xC000003E, 317, 99), "aarch64": (0xC00000B7, 277, 179)}
"""Each machine's ``AUDIT_ARCH``, and its numbers of seccomp(2) and sysinfo(2)."""

_SET_NO_NEW_PRIVS = 38
_SET_MODE_FILTER = 1
_SPEC_ALLOW = 4
_NEW_LISTENER = 8
_WAIT_KILLABLE_RECV = 32
"""The first flag leaves it to the container's own filter whether the processor's speculation is restricted."""
_LOAD = 0x20
_JUMP_IF_EQUAL = 0x15
_RETURN = 0x06
_CALL_OFFSET = 0
_ARCHITECTURE_OFFSET = 4
_NOTIFY = 0x7FC00000
_ALLOW = 0x7FFF0000
_MESSAGE_BYTES = 256

_libc = ctypes.CDLL(None, use_errno=True)


def _install_filter() -> int:
    """Returns the filter's listener. Raises OSError.

    The calls of other architectures pass, because the container's own filter kills a program that makes one.
    """
    architecture, seccomp, sysinfo = MACHINES[os.uname().machine]
    steps = (
        (_LOAD, 0, 0, _ARCHITECTURE_OFFSET),
        (_JUMP_IF_EQUAL, 0, 3, architecture),
        (_LOAD, 0, 0, _CALL_OFFSET),
        (_JUMP_IF_EQUAL, 0, 1, sysinfo),
        (_RETURN, 0, 0, _NOTIFY),
        (_RETURN, 0, 0, _ALLOW),
    )
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    program = struct.pack("HP", len(steps), ctypes.addressof(code))
    listener: int = _libc.syscall(seccomp, _SET_MODE_FILTER, _SPEC_ALLOW | _NEW_LISTENER | _WAIT_KILLABLE_RECV, program)
    if listener < 0:
        raise OSError(os.strerror(ctypes.get_errno()))
    return listener


def _start_shim(address: str, container: str, *shim: str) -> None:
    """Passes the listener as a keeper would. The negative time says that it holds its callers."""
    message = f"{container} {-time.monotonic_ns()}".encode().ljust(_MESSAGE_BYTES)
    answerer = _socket.socket(_socket.AF_UNIX)
    answerer.connect(address)
    answerer.sendmsg([message], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, struct.pack("i", _install_filter()))])
    answerer.close()
    os.execvp(shim[0], shim)  # noqa: S606 - the launcher names the shim


def main(arguments: list[str]) -> None:
    try:
        if arguments:
            _start_shim(*arguments)
        else:
            _libc.prctl(_SET_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0)))  # so that the trial needs no root
            _install_filter()
    except OSError as error:
        sys.exit(f"sysinfo(2) cannot be trapped: {error}")


if __name__ == "__main__":
    main(sys.argv[1:])
