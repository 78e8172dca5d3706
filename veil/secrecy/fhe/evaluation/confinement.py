"""Sandboxes the evaluator: it loses its user's rights, and access to files, the network and other processes.

It reads keys and ciphertexts of strangers with native code. So it confines itself once it has imported its modules and opened its
files, and before it reads its first frame. The main barrier is a filter of system calls, which needs no privileges and so works
in a pod too: the process can use the descriptors that it has, gets no other, and can make no memory executable. Behind it are an
empty network namespace where the machine allows one, and the user NOBODY where the node is root.

Sources: seccomp(2), capabilities(7), namespaces(7).

It keeps no capabilities. In the chart's pod it keeps the pod's user and network namespace. Under another user than root it keeps
that user, and gets the empty namespace only where user namespaces are allowed.
"""

import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import platform
import struct

from veil.base.processes import child

NOBODY = 65534

_MACHINES = {"x86_64": 0xC000003E, "aarch64": 0xC00000B7}
"""The filter knows each architecture by this number. The tables below have a system call's numbers in this order."""

# fmt: off
ALLOWED = {
    "read": (0, 63), "write": (1, 64), "close": (3, 57), "lseek": (8, 62), "pread64": (17, 67),
    "fstat": (5, 80), "fstatfs": (138, 44), "newfstatat": (262, 79),
    "munmap": (11, 215), "brk": (12, 214), "mremap": (25, 216), "madvise": (28, 233),
    "rt_sigaction": (13, 134), "rt_sigprocmask": (14, 135), "rt_sigreturn": (15, 139), "sigaltstack": (131, 132),
    "restart_syscall": (219, 128), "sched_yield": (24, 124), "getpid": (39, 172), "gettid": (186, 178), "futex": (202, 98),
    "sched_getaffinity": (204, 123), "set_robust_list": (273, 99), "rseq": (334, 293),
    "gettimeofday": (96, 169), "clock_gettime": (228, 113), "clock_nanosleep": (230, 115), "getrandom": (318, 278),
    "exit": (60, 93), "exit_group": (231, 94),
}
"""The evaluator may make these system calls."""
# fmt: on

RESTRICTED = {"mmap": (9, 222), "mprotect": (10, 226), "clone": (56, 220), "fcntl": (72, 25), "clone3": (435, 435)}
"""With these it may only map memory that is not executable, start threads, and copy its descriptors."""

_THREAD = 0x10000
_NEW_USERS = 0x10000000
_NEW_NETWORK = 0x40000000
_PR_SET_SECCOMP = 22
_PR_SET_NO_NEW_PRIVS = 38
_MODE_FILTER = 2
_CAPABILITY_VERSION = 0x20080522
_LOAD = 0x20
_IF_EQUAL = 0x15
_IF_SET = 0x45
_RETURN = 0x06
_NUMBER = 0
_ARCHITECTURE = 4
_FIRST = 16
_SECOND = 24
_THIRD = 32
_ALLOW = 0x7FFF0000
_FAIL = 0x50000

_libc = ctypes.CDLL(None, use_errno=True)


def confine() -> list[str]:
    """Confines this process for good, and returns in words what the machine did not allow. Call it before any thread starts."""
    gaps = [] if len(os.listdir("/proc/self/task")) == 1 else ["a library started a thread, which keeps its rights"]
    user = os.geteuid()
    with contextlib.suppress(OSError):  # a pod may make no namespace, and the filter allows no socket anyway
        _call("unshare", _NEW_NETWORK | (_NEW_USERS if user else 0))
    steps = {"it has its capabilities": _drop_capabilities, "it can open files and sockets": _filter_calls}
    for gap, step in (steps if user else {"it runs as root": _become_nobody} | steps).items():
        try:
            step()
        except OSError as error:
            gaps.append(f"{gap} ({error.strerror})")
    return gaps


def _become_nobody() -> None:
    os.setgroups([])
    os.setresgid(NOBODY, NOBODY, NOBODY)
    os.setresuid(NOBODY, NOBODY, NOBODY)


def _drop_capabilities() -> None:
    child.harden()  # a change of user undoes it
    _call("prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    _call("capset", struct.pack("Ii", _CAPABILITY_VERSION, 0), bytes(24))


def _filter_calls() -> None:
    if platform.machine() not in _MACHINES:
        raise OSError(errno.ENOSYS, f"the filter is written for {' and '.join(_MACHINES)}")
    rules = _rules(platform.machine())
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    _call("prctl", _PR_SET_SECCOMP, _MODE_FILTER, struct.pack("HP", len(rules), ctypes.addressof(program)), 0, 0)


def _rules(machine: str) -> list[tuple[int, int, int, int]]:
    """Returns the filter in classic BPF: an operation, how many rules to skip if it holds and if not, and its operand."""
    column = list(_MACHINES).index(machine)
    number_of = {name: numbers[column] for name, numbers in (ALLOWED | RESTRICTED).items()}
    allow = (_RETURN, 0, 0, _ALLOW)
    refuse = (_RETURN, 0, 0, _FAIL | errno.EPERM)
    return [
        *((_LOAD, 0, 0, _ARCHITECTURE), (_IF_EQUAL, 1, 0, _MACHINES[machine]), refuse, (_LOAD, 0, 0, _NUMBER)),
        *(rule for name in ALLOWED for rule in ((_IF_EQUAL, 0, 1, number_of[name]), allow)),
        *((_IF_EQUAL, 1, 0, number_of["mmap"]), (_IF_EQUAL, 0, 4, number_of["mprotect"])),
        *((_LOAD, 0, 0, _THIRD), (_IF_SET, 0, 1, mmap.PROT_EXEC), refuse, allow),
        # The filter cannot see the flags of clone3. After ENOSYS, libc falls back to clone.
        *((_IF_EQUAL, 0, 1, number_of["clone3"]), (_RETURN, 0, 0, _FAIL | errno.ENOSYS)),
        *((_IF_EQUAL, 0, 4, number_of["clone"]), (_LOAD, 0, 0, _FIRST), (_IF_SET, 0, 1, _THREAD), allow, refuse),
        *((_IF_EQUAL, 0, 3, number_of["fcntl"]), (_LOAD, 0, 0, _SECOND), (_IF_EQUAL, 0, 1, fcntl.F_DUPFD_CLOEXEC), allow),
        refuse,
    ]


def _call(function: str, *arguments: object) -> None:
    if getattr(_libc, function)(*arguments) < 0:
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")
