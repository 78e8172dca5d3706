"""Checks what this machine has for evaluating: members of a key committee need it, and so does a key ceremony.

`veil evaluator install` adds two things. Concrete's library exists for x86-64 alone. The kernel (:mod:`veil.secrecy.fhe.kernel`)
needs gcc.
"""

import platform
import sys
from pathlib import Path

from veil.base import presence
from veil.errors import FheUnavailable
from veil.secrecy.fhe.kernel import build, instruction_sets

CONCRETE_PACKAGE = Path(__file__).with_name("concrete.txt")
"""This requirements file pins the package that has the library."""

CONCRETE_FOLDER = "concrete_python.libs"
"""The package has the library in this folder. It links no Python, so the library of any wheel serves every Python."""

CONCRETE_LIBRARY = "libConcretelangRuntime"

INSTALL = "veil evaluator install"


class EvaluatorMissing(FheUnavailable):
    """This machine lacks the evaluator's programs, or a processor that can run them."""


def concrete_home() -> Path:
    """Returns the folder into which CONCRETE_FOLDER is unpacked."""
    return Path(sys.prefix, "libexec", "veil", "concrete-2.11.0")


def concrete_library() -> Path | None:
    return next(presence.glob(concrete_home() / CONCRETE_FOLDER, f"{CONCRETE_LIBRARY}*.so"), None)


def concrete_exists() -> bool:
    """True if Zama builds Concrete for this machine's architecture."""
    return platform.machine() == "x86_64"


def lacks_concrete() -> bool:
    return concrete_exists() and concrete_library() is None


def lacks_kernel() -> bool:
    return build.fastest_compiled() is None


def missing() -> str:
    """Names what `veil evaluator install` would add; empty if that is nothing."""
    parts = {"Concrete's library": lacks_concrete(), "the compiled kernel": lacks_kernel()}
    return " and ".join(name for name, is_missing in parts.items() if is_missing)


def check() -> None:
    """Raises EvaluatorMissing unless this machine can evaluate. Where Concrete exists, the kernel does not run without it."""
    check_processor()
    if lacks_concrete() if concrete_exists() else lacks_kernel():
        raise EvaluatorMissing(f"the evaluator is not installed here: {missing()}", hint=f"install it with `{INSTALL}`")


def check_processor() -> None:
    """Raises EvaluatorMissing for a processor on which neither engine runs."""
    if instruction_sets.of_processor():
        return
    if concrete_exists():
        raise EvaluatorMissing(
            "this processor lacks AVX2 or FMA, which the evaluator needs",
            hint="give a virtual machine the host's processor (QEMU: -cpu host, Proxmox: the type host), or use a newer machine",
        )
    raise EvaluatorMissing(f"the evaluator does not run on {platform.machine()}", hint="use a machine with x86-64 or arm64")


def check_concrete(purpose: str) -> None:
    """Raises EvaluatorMissing unless Concrete runs here. ``purpose`` says what needs it."""
    check()
    if not concrete_exists():
        raise EvaluatorMissing(
            f"{purpose} needs Concrete, which exists for x86-64 alone", hint="use a machine with x86-64 for it"
        )
