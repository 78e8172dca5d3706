"""Checks that Zama's Concrete is installed beside Veil: members of a key committee need it, and so does a key ceremony.

It is no dependency of Veil, because Concrete's metadata asks for torch (6 GB with what that asks for), which Veil does not use.
``evaluator.txt`` has Concrete and what it does need, with versions and hashes; `veil evaluator install` installs exactly that.
"""

import re
import sys
from importlib import metadata
from pathlib import Path

from veil.errors import FheUnavailable

PACKAGES = Path(__file__).with_name("evaluator.txt")
"""This requirements file is complete: pip installs it without the dependencies that its packages name."""

IMPORTED = ("concrete-python", "pycapnp")
"""Veil imports these of the packages."""

INSTALL = "veil evaluator install"

PYTHONS = ((3, 11), (3, 12))
"""Concrete 2.11 exists for these versions of Python; a node without it runs with later ones too."""


class EvaluatorMissing(FheUnavailable):
    """Concrete is not installed on this machine."""


def missing() -> str:
    """Names the packages that are missing, or have a version that evaluates otherwise; empty if there are none."""
    wanted = dict(re.findall(r"^([\w-]+)==([^\s;]+)", PACKAGES.read_text(), re.MULTILINE))
    return ", ".join(f"{name} {wanted[name]}" for name in IMPORTED if _version(name) != wanted[name])


def check() -> None:
    """Raises EvaluatorMissing unless the packages are installed in their versions."""
    if what := missing():
        check_python(sys.version_info[:2])
        raise EvaluatorMissing(f"the evaluator is not installed here: {what}", hint=f"install it with `{INSTALL}`")


def check_python(version: tuple[int, int]) -> None:
    """Raises EvaluatorMissing if Concrete cannot be installed for this version of Python."""
    if version not in PYTHONS:
        raise EvaluatorMissing(
            f"the evaluator, Zama's Concrete, is not available for Python {version[0]}.{version[1]}",
            hint="install Veil in an environment of Python 3.12 or 3.11",
        )


def _version(name: str) -> str:
    try:
        return metadata.version(name)
    except metadata.PackageNotFoundError:
        return ""
