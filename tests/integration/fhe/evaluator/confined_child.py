"""Runs the evaluator up to the first fetched bytes, and there prints what it could still do with the test's key and server.

confined_child.py MACHINE KEY_FILE PORT confined|free SETTINGS
"""

import ctypes
import errno
import json
import mmap
import os
import re
import socket
import struct
import sys
from pathlib import Path

from veil.secrecy.fhe.evaluation import confinement, evald

UNIT = Path(__file__).parents[4] / "packaging" / "systemd" / "veil-node.service"
USER = 65532
CAPABILITIES = (
    "CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE NET_BIND_SERVICE NET_BROADCAST "
    "NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT SYS_PTRACE SYS_PACCT SYS_ADMIN "
    "SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD"
)
"""These are the first ones, in the order of their numbers."""

UNSHARE, PRCTL = 272, 157

libc = ctypes.CDLL(None, use_errno=True)
machine, key_file, port, wall = sys.argv[1:5]
del sys.argv[1:5]


def keep_capabilities(names: list[str]) -> None:
    bits = sum(1 << CAPABILITIES.split().index(name) for name in names)
    assert libc.capset(struct.pack("Ii", 0x20080522, 0), struct.pack("6I", bits, bits, 0, 0, 0, 0)) == 0


def refuse(call: int) -> None:
    """Installs a filter of the machine's own, as a container runtime does."""
    rules = [(0x20, 0, 0, 0), (0x15, 0, 1, call), (0x06, 0, 0, 0x50000 | errno.EPERM), (0x06, 0, 0, 0x7FFF0000)]
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    assert libc.prctl(38, 1, 0, 0, 0) == libc.prctl(22, 2, struct.pack("HP", len(rules), ctypes.addressof(program)), 0, 0) == 0


def confine() -> list[str]:
    """Takes the rights that a node has on the machine only now, because another user may not read this Python."""
    if machine == "systemd":
        keep_capabilities(re.findall(r"CAP_(\w+)", UNIT.read_text()))
    if machine == "root without capabilities":
        keep_capabilities([])
    if machine in ("user", "pod", "no filters") and os.geteuid() == 0:
        os.setgroups([])
        os.setresgid(USER, USER, USER)
        os.setresuid(USER, USER, USER)
    if machine in ("pod", "no filters"):
        refuse(UNSHARE)
    if machine == "no filters":
        refuse(PRCTL)
    gaps.extend(confinement.confine() if wall == "confined" else [])
    return gaps


def connect() -> None:
    with socket.socket() as connection:
        connection.connect((b"127.0.0.1", int(port)))


def fork() -> None:
    if os.fork() == 0:
        os._exit(0)


def make_executable() -> None:
    page = mmap.mmap(-1, mmap.PAGESIZE)
    if libc.mprotect(ctypes.byref(ctypes.c_char.from_buffer(page)), mmap.PAGESIZE, mmap.PROT_READ | mmap.PROT_EXEC):
        raise OSError(ctypes.get_errno(), "mprotect")


ATTEMPTS = {
    "open a socket": lambda: socket.socket(socket.AF_UNIX).close(),
    "connect": connect,
    "read the key": Path(key_file).read_bytes,
    "write beside it": Path(key_file).with_name("other").touch,
    "start a process": fork,
    "send a signal": lambda: os.kill(os.getpid(), 0),
    "map code": lambda: mmap.mmap(-1, mmap.PAGESIZE, prot=mmap.PROT_READ | mmap.PROT_EXEC),
    "make code": make_executable,
}


def report(_: object) -> None:
    done = []
    for name, attempt in ATTEMPTS.items():
        try:
            attempt()
        except OSError:
            continue
        done.append(name)
    print(json.dumps({"tried": list(ATTEMPTS), "done": done, "gaps": gaps}), file=sys.stderr, flush=True)
    os._exit(0)


gaps: list[str] = []
evald.confine, evald.frames.read_frame = confine, report
evald.main()
