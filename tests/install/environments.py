"""Makes fresh environments."""

import os
import re
import subprocess
import sys
import time
from importlib.metadata import distributions
from pathlib import Path

from install_coincurve import PIN

ROOT = Path(__file__).parents[2]
CONSTRAINTS = ROOT / "constraints.txt"
COINCURVE = ROOT / "packaging/install_coincurve.py"
COMPILED = {"fastecdsa", "miniupnpc"}
"""The dependencies for which the manual asks for a compiler."""


class Environment:
    """A fresh one, made as docs/how-to/install.md says."""

    def __init__(self, directory: Path, python: str = sys.executable) -> None:
        self.directory = directory
        self.bin = directory / "bin"
        subprocess.run([python, "-m", "venv", "--upgrade-deps", directory], check=True)

    def run(self, program: str, *arguments: str | Path, cwd: Path | None = None, code: int = 0) -> str:
        """With nothing of this checkout's environment. Gives back what was printed."""
        clean = {name: value for name, value in os.environ.items() if not name.startswith(("VEIL_", "PYTHON", "VIRTUAL_ENV"))}
        done = subprocess.run(
            [self.bin / program, *arguments], cwd=cwd or self.directory, env=clean, capture_output=True, text=True, check=False
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def timed(self, what: str, most_mb: int, program: str, *arguments: str | Path) -> None:
        began_s = time.monotonic()
        self.run(program, *arguments)
        took_s = time.monotonic() - began_s
        files = [path.lstat() for path in self.directory.rglob("*")]
        size_mb = sum(file.st_blocks * 512 for file in files) >> 20
        print(f"\n{self.directory.name}: {what} in {took_s:.0f} s, {size_mb} MB", flush=True)
        assert size_mb <= most_mb
        assert self.compiled() <= COMPILED

    def compiled(self) -> set[str]:
        """The packages that pip built here: a published wheel is tagged `manylinux`, never `linux`."""
        wheels = self.directory.glob("lib/*/site-packages/*.dist-info/WHEEL")
        return {wheel.parent.name.partition("-")[0] for wheel in wheels if "-linux_" in wheel.read_text()}


def untested(directory: Path) -> set[str]:
    """Returns the packages of an environment whose versions requirements.txt does not have."""
    tested = (ROOT / "requirements.txt").read_text().split() + PIN.split()
    installed = distributions(path=[str(path) for path in directory.glob("lib/*/site-packages")])
    versions = {re.sub("[_.]", "-", package.name.lower()): package.version for package in installed}
    return {name for name, version in versions.items() if f"{name}=={version}" not in tested} - {"pip", "setuptools"}
