"""Sandboxes the evaluator: it loses its user's rights, and access to files, the network and other processes.

It reads keys and ciphertexts of strangers with native code. So it confines itself once it has imported its modules and opened its
files, and before it reads its first frame. The wall is a filter of system calls, which needs no privileges and so stands in a
pod too: the process can use the descriptors that it has, gets no other, and can make no memory executable. Behind it are an empty
network namespace where the machine allows one, and the user NOBODY where the node is root.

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

from veil import child

NOBODY = 65534

# fmt: off
ALLOWED = {
    "read": 0, "write": 1, "close": 3, "fstat": 5, "lseek": 8, "pread64": 17, "fstatfs": 138, "newfstatat": 262,
    "munmap": 11, "brk": 12, "mremap": 25, "madvise": 28,
    "rt_sigaction": 13, "rt_sigprocmask": 14, "rt_sigreturn": 15, "sigaltstack": 131, "restart_syscall": 219,
    "sched_yield": 24, "getpid": 39, "gettid": 186, "futex": 202, "sched_getaffinity": 204, "set_robust_list": 273, "rseq": 334,
    "gettimeofday": 96, "clock_gettime": 228, "clock_nanosleep": 230, "getrandom": 318, "exit": 60, "exit_group": 231,
}
"""The evaluator may make these system calls, by their numbers on x86_64. It may also start threads, copy its descriptors, and map
memory that is not executable."""
# fmt: on

_MMAP, _MPROTECT, _CLONE, _FCNTL, _CLONE3 = 9, 10, 56, 72, 435
_THREAD, _NEW_USERS, _NEW_NETWORK = 0x10000, 0x10000000, 0x40000000
_PR_SET_SECCOMP, _PR_SET_NO_NEW_PRIVS, _MODE_FILTER = 22, 38, 2
_CAPABILITY_VERSION = 0x20080522
_X86_64 = 0xC000003E
_LOAD, _IF_EQUAL, _IF_SET, _RETURN = 0x20, 0x15, 0x45, 0x06
_NUMBER, _ARCHITECTURE, _FIRST, _SECOND, _THIRD = 0, 4, 16, 24, 32
_ALLOW, _FAIL = 0x7FFF0000, 0x50000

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
    if platform.machine() != "x86_64":
        raise OSError(errno.ENOSYS, "the filter is written for x86_64")
    rules = _rules()
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    _call("prctl", _PR_SET_SECCOMP, _MODE_FILTER, struct.pack("HP", len(rules), ctypes.addressof(program)), 0, 0)


def _rules() -> list[tuple[int, int, int, int]]:
    """Returns the filter in classic BPF: an operation, how many rules to skip if it holds and if not, and its operand."""
    allow, refuse = (_RETURN, 0, 0, _ALLOW), (_RETURN, 0, 0, _FAIL | errno.EPERM)
    return [
        *((_LOAD, 0, 0, _ARCHITECTURE), (_IF_EQUAL, 1, 0, _X86_64), refuse, (_LOAD, 0, 0, _NUMBER)),
        *(rule for number in ALLOWED.values() for rule in ((_IF_EQUAL, 0, 1, number), allow)),
        *((_IF_EQUAL, 1, 0, _MMAP), (_IF_EQUAL, 0, 4, _MPROTECT)),
        *((_LOAD, 0, 0, _THIRD), (_IF_SET, 0, 1, mmap.PROT_EXEC), refuse, allow),
        *((_IF_EQUAL, 0, 1, _CLONE3), (_RETURN, 0, 0, _FAIL | errno.ENOSYS)),  # its flags are out of sight: libc then takes clone
        *((_IF_EQUAL, 0, 4, _CLONE), (_LOAD, 0, 0, _FIRST), (_IF_SET, 0, 1, _THREAD), allow, refuse),
        *((_IF_EQUAL, 0, 3, _FCNTL), (_LOAD, 0, 0, _SECOND), (_IF_EQUAL, 0, 1, fcntl.F_DUPFD_CLOEXEC), allow),
        refuse,
    ]


def _call(function: str, *arguments: object) -> None:
    if getattr(_libc, function)(*arguments) < 0:
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")
