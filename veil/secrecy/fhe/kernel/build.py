"""Compiles the kernel beside Veil, and finds what was compiled.

The folder's name has a digest of the sources and options, so an updated Veil never loads an older kernel.
"""

import functools
import hashlib
import os
import shutil
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from veil.base import presence
from veil.base.durable import replacing
from veil.base.processes import subprocesses
from veil.base.processes.child import environment
from veil.errors import Unavailable
from veil.secrecy.fhe.kernel import instruction_sets
from veil.secrecy.fhe.kernel.instruction_sets import InstructionSet

SOURCES = Path(__file__).parent

OPTIONS = (
    "-std=gnu2x",  # C23, by the name that Debian 12's gcc knows too
    *("-fPIC", "-fstack-protector-strong", "-fstack-clash-protection"),
    "-ffp-contract=off",  # or the compiler fuses products that Concrete rounds
    *("-O2", "-fschedule-insns", "-fsched-pressure"),  # the last two keep more of a transform in registers
)


@functools.cache
def folder(machine: str = "") -> Path:
    """Returns where this release's kernel is once it is compiled for an architecture, by default this machine's."""
    hasher = hashlib.sha256(repr((OPTIONS, instruction_sets.of_architecture(machine))).encode())
    for source in sorted(presence.glob(SOURCES, "*.[ch]")):
        hasher.update(source.read_bytes())
    return Path(sys.prefix, "libexec", "veil", f"kernel-{hasher.hexdigest()[:12]}")


def library_path(instructions: InstructionSet) -> Path:
    return folder() / f"{instructions.name}.so"


def fastest_compiled() -> InstructionSet | None:
    """Returns the fastest set that this processor runs and that the kernel is compiled for."""
    return next((candidate for candidate in instruction_sets.of_processor() if presence.exists(library_path(candidate))), None)


def compiler() -> list[str]:
    """Returns the command of this machine's gcc; empty if it has none."""
    path = shutil.which("gcc")
    return [path] if path else []


def compile_to(command: Sequence[str], instructions: InstructionSet, target: Path, more_options: Sequence[str] = ()) -> None:
    """Writes the kernel as a shared library, whole or not at all. Raises Unavailable with the compiler's message, and OSError."""
    draft = target.with_suffix(f".{os.getpid()}.new")
    arguments = [
        *OPTIONS,
        *instructions.options,
        *more_options,
        "-shared",
        "-o",
        str(draft),
        *map(str, sorted(presence.glob(SOURCES, "*.c"))),
    ]
    process = subprocesses.run([*command, *arguments], env=environment("TMPDIR"), capture_output=True, text=True, check=False)
    if process.returncode:
        raise Unavailable(
            f"{command[0]} cannot compile the kernel for {instructions.name}: {process.stderr.strip()[-1000:]}",
            hint="install gcc and the C library's headers (apt install gcc libc6-dev), and run the command again",
        )
    with replacing(target, mode=0o644) as file:
        file.write(draft.read_bytes())
        file.flush()
        os.fsync(file.fileno())
    draft.unlink()


def install(command: Sequence[str]) -> None:
    """Compiles the kernel for each set of this architecture, and removes those of other releases. Raises Unavailable, OSError."""
    folder().mkdir(parents=True, exist_ok=True)
    sets = instruction_sets.of_architecture()
    with ThreadPoolExecutor() as compilers:
        list(compilers.map(functools.partial(compile_to, command), sets, map(library_path, sets)))
    for other in presence.glob(folder().parent, "kernel-*"):
        if other != folder():
            shutil.rmtree(other)
