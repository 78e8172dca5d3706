"""Unpacks Concrete's library beside Veil, from the pinned wheel. The rest of that package is five times as large."""

import importlib.util
import os
import shutil
import sys
import tempfile
from pathlib import Path

from veil.base.processes import subprocesses
from veil.errors import ConfigInvalid, Unavailable
from veil.secrecy.fhe.evaluation import installed

WHEEL_PYTHON = "3.11"
"""The library comes from the wheel for this version of Python, whichever version runs Veil."""


def unpack_concrete() -> None:
    """Fetches the wheel from pip's index, and keeps its library. Raises ConfigInvalid, Unavailable, OSError."""
    home = installed.concrete_home()
    home.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=home) as scratch:
        command = fetching(sys.executable, Path(scratch), has_pip=importlib.util.find_spec("pip") is not None)
        if subprocesses.run(command, env=os.environ, stdout=sys.__stderr__, check=False).returncode:
            raise Unavailable("Concrete cannot be fetched: see the output above", hint="you can safely run the command again")
        unpacked = Path(scratch, installed.CONCRETE_FOLDER)
        for path in unpacked.iterdir():  # a power cut must not leave empty files under the name that counts as installed
            with path.open("rb") as file:
                os.fsync(file.fileno())
        unpacked.rename(home / installed.CONCRETE_FOLDER)


def fetching(python: str, target: Path, *, has_pip: bool) -> list[str]:
    """Returns the command that unpacks the wheel into ``target``. Raises ConfigInvalid without pip and uv."""
    options = ["--quiet", "--target", str(target), "--python-version", WHEEL_PYTHON, "--only-binary", ":all:"]
    options += ["--no-deps", "--require-hashes", "-r", str(installed.CONCRETE_PACKAGE)]
    if has_pip:
        return [python, "-m", "pip", "install", "--no-compile", "--disable-pip-version-check", *options]
    if uv := shutil.which("uv"):
        return [uv, "pip", "install", "--python", python, *options]
    raise ConfigInvalid(
        f"there is neither pip in the environment of {python} nor uv on the PATH",
        hint=f"run `{python} -m ensurepip`, then this again",
    )
