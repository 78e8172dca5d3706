"""Runs kustomize, helm and sops in the jail: no network, no file of the machine but its libraries, bounded time and memory.

Their input and output exist only in memory, and end with the process. So a decrypted file reaches no disk.
Where the machine allows no namespaces, Landlock takes the jail's place.
"""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

from veil.base import presence
from veil.base.confinement import jail, landlock
from veil.base.processes import libc, subprocesses
from veil.errors import InvalidInput, LimitExceeded
from veil.features.gitops.render.install import PINNED, pinned_path

WORK = "/work"
"""A program finds its files below this folder."""

FILES_MAX_MIB = 256
OUTPUT_MAX_BYTES = 32 << 20
WORDS_MAX_CHARS = 1200

_MEMORY = Path("/dev/shm")  # noqa: S108 - each run has a directory of its own there
_PREFIX = "veil-render-"
_ABANDONED_S = 600
_LIBRARIES = ("/lib", "/lib64", "/usr/lib", "/usr/lib64", "/etc/ld.so.cache")


@dataclass(slots=True)
class RenderPrograms:
    """Runs the programs in the folders of ``search_path``, by default those of `veil gitops install` and then of PATH."""

    search_path: str | None = None
    deadline_s: float = 30.0
    memory_bytes: int = 512 << 20
    is_machines_fault: bool = False
    """True once a program was missing, did not start or was too slow, which says nothing about the commit."""
    has_namespaces: bool = True
    """False once the jail could not be made."""
    _versions: dict[str, tuple[int, ...]] = field(default_factory=dict)

    def has(self, name: str) -> bool:
        return self._path_of(name) is not None

    def _path_of(self, name: str) -> str | None:
        if self.search_path is None and name in PINNED and presence.exists(pinned_path(name)):
            return str(pinned_path(name))
        return shutil.which(name, path=self.search_path)

    def checked_version(self, name: str) -> str:
        """Returns the version that the program reports in the jail. Raises InvalidInput for one that is too old."""
        pinned = PINNED[name]
        if name not in self._versions:
            try:
                printed = self._run([name, *pinned.asks_version], {}, ())
            except InvalidInput as error:
                self.is_machines_fault = True
                raise InvalidInput(error.message, hint=error.hint or how_to_install(name)) from None
            numbers = re.search(rb"(\d+)\.(\d+)\.(\d+)", printed)
            self._versions[name] = tuple(map(int, numbers.groups())) if numbers else ()
        version = ".".join(map(str, self._versions[name]))
        least = ".".join(map(str, pinned.least))
        if self._versions[name] < pinned.least:
            self.is_machines_fault = True
            raise InvalidInput(
                f"needs {name} {least} or later, and has {version or 'an unknown version'}", hint=how_to_install(name)
            )
        return version

    def located(self, name: str) -> str:
        """Returns where a program is. Raises InvalidInput."""
        if path := self._path_of(name):
            return os.path.realpath(path)
        self.is_machines_fault = True
        raise InvalidInput(f"needs the program {name}, which is not installed", hint=how_to_install(name))

    def run(self, command: Sequence[str], files: Mapping[str, bytes], *, calls: Sequence[str] = ()) -> bytes:
        """Returns what a program prints. It sees ``files`` below WORK, and can start the programs that it ``calls``.

        Raises InvalidInput with its error message, which may quote its input, and LimitExceeded.
        """
        for path in files:  # the jail writes them before it changes its root
            if "\0" in path or {"", ".", ".."} & set(path.split("/")):
                raise InvalidInput(f"{path!r} is not a plain name of a file: rename it")
        for name in (command[0], *calls):
            if name in PINNED and self._path_of(name) != str(pinned_path(name)):
                self.checked_version(name)
        return self._run(command, files, calls)

    def _run(self, command: Sequence[str], files: Mapping[str, bytes], calls: Sequence[str]) -> bytes:
        name = command[0]
        with self._root() as root:
            top = "" if self.has_namespaces else root
            plan = self._plan(command, files, calls, top) | {"root": root}
            with os.fdopen(libc.memfd_create("output"), "r+b") as output, os.fdopen(libc.memfd_create("errors"), "r+b") as errors:
                code = self._run_confined(name, plan, output, errors)
                output.seek(0)
                errors.seek(0)
                printed = output.read()
                error_text = errors.read().decode(errors="replace").replace(top, "")
        if code == jail.EXIT_UNCONFINED and self.has_namespaces:
            self.has_namespaces = False
            return self._run(command, files, calls)
        if len(printed) >= OUTPUT_MAX_BYTES:
            raise LimitExceeded(f"{name} prints more than OUTPUT_MAX_BYTES={OUTPUT_MAX_BYTES} bytes: split the source")
        if code:
            raise self._failure(name, code, error_text)
        return printed

    def _root(self) -> tempfile.TemporaryDirectory[str]:
        """Returns the directory for one run, and removes those that killed builds have left in memory.

        The jail mounts memory over its directory. With Landlock the directory itself has to be in memory.
        """
        if self.has_namespaces:
            return tempfile.TemporaryDirectory()
        for other in presence.glob(_MEMORY, f"{_PREFIX}*"):
            with suppress(OSError):
                if time.time() - other.stat().st_mtime > _ABANDONED_S:
                    shutil.rmtree(other)
        try:
            return tempfile.TemporaryDirectory(prefix=_PREFIX, dir=_MEMORY)
        except OSError as error:
            self.is_machines_fault = True
            raise InvalidInput(f"{_MEMORY}: {error.strerror}", hint="mount a tmpfs there, or allow user namespaces") from None

    def _plan(self, command: Sequence[str], files: Mapping[str, bytes], calls: Sequence[str], top: str) -> dict[str, Any]:
        """Returns what the jail is to set up and run. ``top`` is the path under which the program sees its root."""
        name = command[0]
        places = {"PATH": f"{top}/bin", "HOME": top + WORK, "TMPDIR": os.path.join(top or "/", "tmp")}
        return {
            "command": [f"{top}/bin/{name}", *(word.replace(WORK, top + WORK, 1) for word in command[1:])],
            "environment": places | {"GOMAXPROCS": "2", "GOMEMLIMIT": str(self.memory_bytes // 2)},
            "cpu_s": int(2 * self.deadline_s) + 1,
            "programs": {f"/bin/{program}": self.located(program) for program in (name, *calls)},
            "files": {f"{WORK}/{path}": content.decode(errors="surrogateescape") for path, content in files.items()},
            "files_mib": FILES_MAX_MIB,
            "system": _LIBRARIES,
            "directories": {},
            "listen": None,
            "capabilities": [],
            "memory_bytes": self.memory_bytes,
            "file_bytes": OUTPUT_MAX_BYTES,
        }

    def _run_confined(self, name: str, plan: dict[str, Any], output: IO[bytes], errors: IO[bytes]) -> int:
        ours, theirs = socket.socketpair()
        with ours, theirs:
            process = subprocesses.start_blocking(
                [sys.executable, "-I", "-S", jail.__file__ if self.has_namespaces else landlock.__file__, str(theirs.fileno())],
                pass_fds=[theirs.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=errors,
            )
            try:
                theirs.close()
                with suppress(ConnectionError):  # the jail's exit code says why
                    ours.sendall(json.dumps(plan).encode() + b"\n")
                return process.wait(self.deadline_s)
            except subprocess.TimeoutExpired:
                self.is_machines_fault = True
                raise LimitExceeded(f"{name} did not finish in {self.deadline_s:g} s: give it less to do") from None
            finally:
                if not self.has_namespaces:
                    with suppress(ProcessLookupError):
                        os.killpg(process.pid, signal.SIGKILL)
                process.kill()
                process.wait()

    def _failure(self, name: str, code: int, error_text: str) -> InvalidInput:
        if code == jail.EXIT_UNCONFINED:
            self.is_machines_fault = True
            hint = (
                f"Veil needs root, user namespaces or Landlock, and {name} itself in the PATH, no script or snap that starts it"
            )
            return InvalidInput(f"{name} cannot be confined here: {error_text.strip()}", hint=hint)
        if "out of memory" in error_text or "cannot allocate memory" in error_text:
            return LimitExceeded(f"{name} needs more than {self.memory_bytes >> 20} MB of memory: give it less to do")
        text = " ".join((error_text.partition("Error: ")[2] or error_text).partition("Use --debug")[0].split())
        text = text.rpartition("recursed accumulation of ")[2]  # kustomize first tries each folder as a file
        if len(text) > WORDS_MAX_CHARS:  # the cause comes last, and the cut keeps words whole for the mask
            text = "… " + text[-WORDS_MAX_CHARS:].partition(" ")[2]
        return InvalidInput(f"{name}: {text.replace(f'{WORK}/', '') or f'ended with code {code}'}")


def how_to_install(name: str) -> str:
    """Returns the hint for a missing program."""
    if name not in PINNED:
        return f"run `apt install {name}` on each home node and then `veil gitops reconcile`, or commit the program's output"
    return (
        f"`veil gitops install` installs {name} {PINNED[name].version}: run it on each home node and then "
        "`veil gitops reconcile`, or on your machine for `veil apply -k` (docs/how-to/deploy-from-git.md)"
    )
