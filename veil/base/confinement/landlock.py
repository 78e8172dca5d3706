"""Confines a program where the jail cannot make namespaces, as in the chart's pod. Sources: landlock(7), seccomp(2).

Landlock lets it open only the plan's files. A filter of system calls denies sockets, other processes' memory, and the changes to
files that Landlock does not cover. Unlike in the jail, it can see whether a path exists, and before Linux 6.12 it can signal
its user's processes.

This file runs as a script like :mod:`veil.base.confinement.jail`, with the same plan and exit code. It changes no root: the
plan's ``root`` is a directory in memory, and the command's paths begin with it.
"""

import ctypes
import errno
import json
import os
import resource
import signal
import struct
import sys
from pathlib import Path
from typing import Any

EXIT_UNCONFINED = 125

# fmt: off
ALLOWED = {
    "read": 0, "write": 1, "close": 3, "stat": 4, "fstat": 5, "lstat": 6, "poll": 7, "lseek": 8, "pread64": 17, "writev": 20,
    "access": 21, "dup2": 33, "fcntl": 72, "getcwd": 79, "chdir": 80, "readlink": 89, "getdents64": 217, "openat": 257,
    "mkdirat": 258, "newfstatat": 262, "unlinkat": 263, "readlinkat": 267, "faccessat": 269, "dup3": 292, "pipe2": 293,
    "epoll_wait": 232, "epoll_ctl": 233, "epoll_pwait": 281, "eventfd2": 290, "epoll_create1": 291,
    "mmap": 9, "mprotect": 10, "munmap": 11, "brk": 12, "mremap": 25, "madvise": 28,
    "rt_sigaction": 13, "rt_sigprocmask": 14, "rt_sigreturn": 15, "sigaltstack": 131, "restart_syscall": 219, "tgkill": 234,
    "clone": 56, "execve": 59, "exit": 60, "wait4": 61, "exit_group": 231, "waitid": 247, "arch_prctl": 158, "futex": 202,
    "sched_yield": 24, "sched_getaffinity": 204, "set_tid_address": 218, "set_robust_list": 273, "rseq": 334,
    "getpid": 39, "uname": 63, "getuid": 102, "getgid": 104, "geteuid": 107, "getegid": 108, "getppid": 110, "gettid": 186,
    "nanosleep": 35, "gettimeofday": 96, "clock_gettime": 228, "clock_nanosleep": 230, "getrandom": 318,
}
"""A program may make these system calls, by their numbers on x86_64. It may also read its limits."""
# fmt: on

_PRLIMIT = 302
_CREATE_RULESET = 444
_ADD_RULE = 445
_RESTRICT_SELF = 446
_ASK_VERSION = 1
_BENEATH = 1
_EXECUTE = 1
_WRITE = 2
_READ = 4
_LIST = 8
_REMOVE = 0x30
_MAKE = 0x180
_TRUNCATE = 0x4000
_FIRST_RIGHTS = 0x1FFF
_SIGNALS = 2
_TRUNCATE_VERSION = 3
_SIGNALS_VERSION = 6
_PR_SET_PDEATHSIG = 1
_PR_SET_SECCOMP = 22
_PR_SET_NO_NEW_PRIVS = 38
_MODE_FILTER = 2
_CAPABILITY_VERSION = 0x20080522
_X86_64 = 0xC000003E
_LOAD = 0x20
_IF_EQUAL = 0x15
_RETURN = 0x06
_ALLOW = 0x7FFF0000
_FAIL = 0x50000
_NUMBER = 0
_ARCHITECTURE = 4
_THIRD = 32

_libc = ctypes.CDLL(None, use_errno=True)


def _call(function: str, *arguments: int | bytes) -> int:
    result: int = getattr(_libc, function)(*(ctypes.c_long(word) if isinstance(word, int) else word for word in arguments))
    if result < 0:
        raise OSError(f"Landlock: {function}: {os.strerror(ctypes.get_errno())}")
    return result


def _fill_root(plan: dict[str, Any]) -> None:
    root = plan["root"]
    for name in ("bin", "tmp"):
        Path(root, name).mkdir()
    for inside, source in plan["programs"].items():
        Path(root + inside).symlink_to(source)
    for inside, text in plan["files"].items():
        Path(root + inside).parent.mkdir(parents=True, exist_ok=True)
        Path(root + inside).write_bytes(text.encode(errors="surrogateescape"))
    os.chdir(root)


def _restrict_files(plan: dict[str, Any]) -> None:
    version = _call("syscall", _CREATE_RULESET, 0, 0, _ASK_VERSION)
    if version < _TRUNCATE_VERSION and os.geteuid() == 0:
        raise OSError("Landlock: before Linux 6.2, root could empty the machine's libraries")
    handled = _FIRST_RIGHTS | (_TRUNCATE if version >= _TRUNCATE_VERSION else 0)
    attributes = struct.pack("3Q", handled, 0, _SIGNALS if version >= _SIGNALS_VERSION else 0)
    ruleset = _call("syscall", _CREATE_RULESET, attributes, len(attributes), 0)
    rights = dict.fromkeys([*plan["system"], *plan["programs"].values()], _READ | _EXECUTE)
    rights |= {"/dev/null": _READ | _WRITE, "/dev/urandom": _READ, ".": _READ | _LIST}
    rights["tmp"] = _WRITE | _REMOVE | _MAKE | _TRUNCATE
    for path in filter(os.path.exists, rights):
        _call("syscall", _ADD_RULE, ruleset, _BENEATH, struct.pack("=Qi", rights[path] & handled, os.open(path, os.O_PATH)), 0)
    _call("syscall", _RESTRICT_SELF, ruleset, 0)


def _filter_calls() -> None:
    """Installs a seccomp filter that allows only the ALLOWED system calls, and the reading of limits.

    A rule of classic BPF is an operation, how many rules to skip if it holds and if not, and its operand.
    """
    if os.uname().machine != "x86_64":
        raise OSError("the filter of system calls is written for x86_64")
    # libraries then try an older call
    allow = (_RETURN, 0, 0, _ALLOW)
    refuse = (_RETURN, 0, 0, _FAIL | errno.ENOSYS)
    rules = [(_LOAD, 0, 0, _ARCHITECTURE), (_IF_EQUAL, 1, 0, _X86_64), refuse, (_LOAD, 0, 0, _NUMBER)]
    for number in ALLOWED.values():
        rules += [(_IF_EQUAL, 0, 1, number), allow]
    rules += [(_IF_EQUAL, 1, 0, _PRLIMIT), refuse]
    for half in (_THIRD, _THIRD + 4):  # of the pointer to a new limit
        rules += [(_LOAD, 0, 0, half), (_IF_EQUAL, 1, 0, 0), refuse]
    rules.append(allow)
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    _call("prctl", _PR_SET_SECCOMP, _MODE_FILTER, struct.pack("HP", len(rules), ctypes.addressof(program)), 0, 0)


def main() -> None:
    """Confines this process, and replaces it with the program.

    What the program starts stays in its process group, and ends after ``cpu_s`` of processor time if nothing kills the group.
    """
    _call("prctl", _PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    os.setpgid(0, 0)
    with open(int(sys.argv[1]), "rb") as lines:
        plan = json.loads(lines.readline())
    Path("/proc/self/oom_score_adj").write_text("1000")
    _fill_root(plan)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    resource.setrlimit(resource.RLIMIT_CPU, (plan["cpu_s"],) * 2)
    resource.setrlimit(resource.RLIMIT_DATA, (plan["memory_bytes"],) * 2)
    resource.setrlimit(resource.RLIMIT_FSIZE, (plan["file_bytes"],) * 2)
    _call("prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    _restrict_files(plan)
    _call("capset", struct.pack("Ii", _CAPABILITY_VERSION, 0), bytes(24))
    _filter_calls()
    os.execve(plan["command"][0], plan["command"], plan["environment"])  # noqa: S606


if __name__ == "__main__":
    try:
        main()
    except OSError as error:
        os.write(2, f"{error}\n".encode())
        os._exit(EXIT_UNCONFINED)
