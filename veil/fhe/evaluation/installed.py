"""Whether what evaluates is installed beside Veil: Zama's Concrete, for members of a key committee and for who makes keys.

It is no dependency of Veil, because Concrete's metadata asks for torch (6 GB with what that asks for), which Veil does not use.
``evaluator.txt`` has Concrete and what it does need, with versions and hashes; `veil evaluator install` installs exactly that.
"""

import re
import sys
from importlib import metadata
from pathlib import Path

from veil.errors import FheUnavailable

PACKAGES = Path(__file__).with_name("evaluator.txt")
"""A requirements file, whole: to be installed without asking for what its packages ask for."""

IMPORTED = ("concrete-python", "pycapnp")
"""Those of them that Veil imports."""

INSTALL = "veil evaluator install"

PYTHONS = ((3, 11), (3, 12))
"""Concrete 2.11 is there for these; a node without it runs with later ones too."""


class EvaluatorMissing(FheUnavailable):
    """What evaluates is not installed on this machine."""


def missing() -> str:
    """What is not here, or is here in a version that evaluates otherwise; empty when nothing is."""
    wanted = dict(re.findall(r"^([\w-]+)==([^\s;]+)", PACKAGES.read_text(), re.MULTILINE))
    return ", ".join(f"{name} {wanted[name]}" for name in IMPORTED if _version(name) != wanted[name])


def check() -> None:
    """Raises EvaluatorMissing."""
    if what := missing():
        check_python(sys.version_info[:2])
        raise EvaluatorMissing(f"what evaluates is not installed here: {what}", hint=f"install it with `{INSTALL}`")


def check_python(version: tuple[int, int]) -> None:
    """Raises EvaluatorMissing where it cannot be installed."""
    if version not in PYTHONS:
        raise EvaluatorMissing(
            f"what evaluates, Zama's Concrete, is not there for Python {version[0]}.{version[1]}",
            hint="install Veil in an environment of Python 3.12 or 3.11",
        )


def _version(name: str) -> str:
    try:
        return metadata.version(name)
    except metadata.PackageNotFoundError:
        return ""
