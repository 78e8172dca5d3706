"""Runs this checkout's Veil in the emulated environment that `make-arm64` has made."""

import os
import subprocess
from pathlib import Path

ROOT = Path(__file__).parents[2]
PYTHON = ROOT / ".setup/arm64/venv/bin/python"
DEBIAN = ROOT / ".setup/arm64/root"


def environment() -> dict[str, str]:
    """Returns this process's variables, with the compiler for arm64 as `gcc`."""
    return os.environ | {"PATH": f"{PYTHON.parent}{os.pathsep}{os.environ['PATH']}"}


def on_arm64(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([PYTHON, *arguments], cwd=ROOT, env=environment(), capture_output=True, text=True)
