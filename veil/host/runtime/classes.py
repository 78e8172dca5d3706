"""A runtime class says what runs a container, under the name by which workloads ask for it.

runc is one such class. Another program with runc's commands, such as crun or gVisor's runsc, takes its place in containerd's
shim. Virtual machines, such as Kata's, have a shim of their own. Containers that have a kernel of their own (gVisor's, a virtual
machine's) get no user namespace and no GPU.
"""

import os
import shlex
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import dropwhile
from pathlib import Path

from veil.base import presence
from veil.errors import ConfigInvalid

RUNC = "runc"
RUNC_SHIM = "io.containerd.runc.v2"

GVISOR_OVERHEAD_BYTES = 32 << 20
"""How much memory runsc takes for a container beside the container's own programs: 13 to 25 MiB were seen."""

MACHINE_OVERHEAD_BYTES = 160 << 20
"""How much memory a virtual machine takes, according to Kata (``overhead`` of its RuntimeClass)."""

_RUNSC = "runsc"
_RUNSC_FLAGS = ("--network=host", "--overlay2=none")
"""With these flags runsc uses the sockets of the container's own network namespace, as runc does: probes and published ports lead
there. What a container writes to its root is there after a restart, and counts as its disk.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class RuntimeClass:
    """Says what runs a container: containerd's ``shim`` and, if that is runc's shim, the ``program`` in runc's place."""

    name: str = RUNC
    shim: str = RUNC_SHIM
    program: str = ""
    overhead_bytes: int = 0
    """How much memory each container takes beside what its programs use."""
    own_kernel: bool = False
    is_gvisor: bool = False
    """True for gVisor, which cannot change a running container's limits, and needs its own network set up for it."""

    @property
    def is_runc(self) -> bool:
        return (self.shim, self.program) == (RUNC_SHIM, "")


PLAIN = RuntimeClass()


def offered_classes(named: Iterable[tuple[str, str]], least: str, launchers: Path) -> tuple[RuntimeClass, ...]:
    """Returns the classes of the settings VEIL_RUNTIMES and VEIL_RUNTIME_LEAST.

    ``launchers`` is a directory for the scripts that start gVisor with Veil's flags.

    Raises ConfigInvalid for a program that is not there, or if ``least`` is none of the classes.
    """
    classes = tuple(_class_of(name, runs, launchers) for name, runs in named)
    names = [runtime_class.name for runtime_class in classes]
    if least and least not in names:
        raise ConfigInvalid(
            f"VEIL_RUNTIME_LEAST: {least} is not among VEIL_RUNTIMES", hint="add it there, with the program that runs it"
        )
    return classes[names.index(least) if least else 0 :]


def only_own_kernels(named: Iterable[tuple[str, str]], least: str) -> bool:
    """True if every container has a kernel of its own, by the settings VEIL_RUNTIMES and VEIL_RUNTIME_LEAST."""
    offered = [runs for _, runs in dropwhile(lambda entry: least not in ("", entry[0]), named)]
    return bool(offered) and all(map(_has_own_kernel, offered))


def _has_own_kernel(runs: str) -> bool:
    return _RUNSC in Path(runs).name if runs.startswith("/") else runs not in ("", RUNC_SHIM)


def _class_of(name: str, runs: str, launchers: Path) -> RuntimeClass:
    """Returns the class ``name``. ``runs`` is empty for runc, a program's path, or the name of a shim."""
    if runs in ("", RUNC_SHIM):
        return RuntimeClass(name=name)
    if not runs.startswith("/"):
        overhead = GVISOR_OVERHEAD_BYTES if _RUNSC in runs else MACHINE_OVERHEAD_BYTES
        return RuntimeClass(name=name, shim=runs, overhead_bytes=overhead, own_kernel=True)
    program = Path(runs)
    if not os.access(program, os.X_OK) or presence.is_dir(program):
        raise ConfigInvalid(
            f"VEIL_RUNTIMES: the program {runs} is not installed", hint="install it, or remove it from VEIL_RUNTIMES"
        )
    if not _has_own_kernel(runs):
        return RuntimeClass(name=name, program=runs)
    launcher = _write_launcher(program, launchers / name)
    return RuntimeClass(name=name, program=str(launcher), overhead_bytes=GVISOR_OVERHEAD_BYTES, own_kernel=True, is_gvisor=True)


def _write_launcher(program: Path, path: Path) -> Path:
    """Writes a script that runs ``program`` with _RUNSC_FLAGS, because containerd's shim passes no options of ours."""
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    path.write_text(f'#!/bin/sh\nexec {shlex.quote(str(program))} {" ".join(_RUNSC_FLAGS)} "$@"\n')
    path.chmod(0o700)
    return path
