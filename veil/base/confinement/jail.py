"""Runs a program where it sees only the machine's programs and the directories that it was given. Source: namespaces(7).

restic, kustomize, helm and sops read a tenant's files. So each gets Linux namespaces of its own:
- mounts: a link in the data or in a forged repository leads to nothing of the machine's that could be read or changed;
- network: it reaches only the socket that the node listens on there, whatever a server redirects it to;
- processes: restic signals the process that a lock names, and the tenant can write locks;
- host name: restic writes it into locks, which the tenant can read.

This file runs as a script, and imports only the standard library because it starts for each command. Its argument is a socket,
on which it reads its plan as JSON, and answers with the listening socket.
"""

import ctypes
import fcntl
import json
import os
import resource
import signal
import socket
import struct
import sys
from pathlib import Path
from typing import Any

EXIT_UNCONFINED = 125
"""The exit code if the program was not started."""

CHOWN = 0
DAC_OVERRIDE = 1
FOWNER = 3
FSETID = 4
"""The capabilities that a plan may keep. None of them lets a program make devices, mount, or leave a changed root."""

TMP_MIB = 256
"""The memory for packs that wait to be sent: restic fills some eight of 16 MiB at a time."""

_SYSTEM = ("/usr", "/bin", "/lib", "/lib64", "/etc/ld.so.cache")
_DEVICES = ("/dev/null", "/dev/urandom")
_NEW_MOUNTS = 0x20000
_NEW_NAME = 0x4000000
_NEW_USERS = 0x10000000
_NEW_PROCESSES = 0x20000000
_NEW_NETWORK = 0x40000000
_RDONLY = 1
_NOSUID = 2
_NODEV = 4
_NOEXEC = 8
_REMOUNT = 32
_BIND = 0x1000
_RECURSIVE = 0x4000
_PRIVATE = 0x40000
_PR_SET_PDEATHSIG = 1
_PR_SET_NO_NEW_PRIVS = 38
_SIOCSIFFLAGS = 0x8914
_IFF_UP = 1
_CAPABILITY_VERSION = 0x20080522

_libc = ctypes.CDLL(None, use_errno=True)


def _call(function: str, *arguments: object) -> None:
    if getattr(_libc, function)(*arguments) < 0:
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")


def _mount(source: str, target: str, flags: int, kind: str = "", options: str = "") -> None:
    _call("mount", os.fsencode(source), os.fsencode(target), kind.encode(), ctypes.c_ulong(flags), options.encode())


def _bind(source: str, target: str, flags: int) -> None:
    """Bind-mounts ``source`` without what is mounted below it, and keeps the restrictions of its present mount."""
    Path(target).parent.mkdir(parents=True, exist_ok=True)
    if Path(source).is_dir():
        Path(target).mkdir()
    else:
        Path(target).touch()
    _mount(source, target, _BIND)
    present_flags = os.statvfs(target).f_flag & (_RDONLY | _NOSUID | _NODEV | _NOEXEC)
    _mount("", target, _BIND | _REMOUNT | _NOSUID | present_flags | flags)


def _enter_namespaces() -> None:
    user = os.geteuid()
    group = os.getegid()
    _call("unshare", _NEW_MOUNTS | _NEW_NAME | _NEW_PROCESSES | _NEW_NETWORK | (_NEW_USERS if user else 0))
    if user:
        for name, text in (("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1")):
            Path("/proc/self", name).write_text(text)
    _mount("", "/", _RECURSIVE | _PRIVATE)
    socket.sethostname("veil")


def _listen(node: socket.socket, host: str, port: int) -> None:
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))
    with socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET) as listener:
        socket.send_fds(node, [b"."], [listener.fileno()])


def _build_root(plan: dict[str, Any]) -> None:
    root = plan["root"]
    _mount("tmpfs", root, _NOSUID | _NODEV, "tmpfs", f"size={plan.get('files_mib', 4)}m,mode=700")
    for path in plan.get("system", _SYSTEM):
        if Path(path).exists():
            _bind(path, root + path, _RDONLY | _NODEV)
    for path in _DEVICES:
        _bind(path, root + path, _RDONLY)
    for inside, source in plan["programs"].items():
        _bind(source, root + inside, _RDONLY | _NODEV)
    for inside, (source, writable) in plan["directories"].items():
        _bind(source, root + inside, _NODEV | _NOEXEC | (0 if writable else _RDONLY))
    for inside, text in plan["files"].items():
        file = Path(root + inside)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch(0o600)
        file.write_bytes(text.encode(errors="surrogateescape"))
    Path(root, "tmp").mkdir()
    _mount("tmpfs", str(Path(root, "tmp")), _NOSUID | _NODEV | _NOEXEC, "tmpfs", f"size={TMP_MIB}m")
    _mount("", root, _BIND | _REMOUNT | _RDONLY | _NOSUID | _NODEV)
    os.chroot(root)
    os.chdir("/")


def _become_program(plan: dict[str, Any]) -> None:
    _call("prctl", _PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    resource.setrlimit(resource.RLIMIT_DATA, (plan["memory_bytes"],) * 2)
    if plan["file_bytes"]:
        resource.setrlimit(resource.RLIMIT_FSIZE, (plan["file_bytes"],) * 2)
    _call("prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)  # or root would get all capabilities back with the next program
    capability_mask = sum(1 << capability for capability in plan["capabilities"])
    _call("capset", struct.pack("Ii", _CAPABILITY_VERSION, 0), struct.pack("6I", capability_mask, capability_mask, 0, 0, 0, 0))
    os.execve(plan["command"][0], plan["command"], plan["environment"])  # noqa: S606


def main() -> int:
    """Runs the plan, and returns the program's exit code, or 128 plus its signal.

    SIGINT asks the program to end. SIGTERM kills it and all that it started.
    """
    _call("prctl", _PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    with socket.socket(fileno=int(sys.argv[1])) as node, node.makefile("rb") as lines:
        plan = json.loads(lines.readline())
        Path("/proc/self/oom_score_adj").write_text("1000")
        _enter_namespaces()
        if plan["listen"]:
            _listen(node, *plan["listen"])
    _build_root(plan)
    child = os.fork()
    if not child:
        _become_program(plan)
    signal.signal(signal.SIGINT, lambda *_: os.kill(child, signal.SIGINT))
    signal.signal(signal.SIGTERM, lambda *_: os.kill(child, signal.SIGKILL))
    code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    return code if code >= 0 else 128 - code


if __name__ == "__main__":
    try:
        os._exit(main())
    except OSError as error:
        os.write(2, f"{error}\n".encode())
        os._exit(EXIT_UNCONFINED)
