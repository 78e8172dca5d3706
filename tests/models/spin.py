"""Runs spin on a model."""

import shutil
import subprocess
from pathlib import Path

SPIN = shutil.which("spin") or shutil.which(Path(__file__).parents[2] / ".setup/spin/usr/bin/spin")


def search(model: Path, folder: Path, options: str, *, optimisation: str = "-O0") -> str:
    """Returns the verifier's report. It keeps a hash of 64 bits for each state."""
    assert SPIN is not None
    shutil.copy(model, folder)
    commands = (
        [SPIN, *(f"-D{option}" for option in options.split()), "-a", model.name],
        ["cc", optimisation, "-w", "-DSAFETY", "-DNOREDUCE", "-DHC4", "-DMEMLIM=8192", "-o", "pan", "pan.c"],
    )
    for command in commands:
        subprocess.run(command, cwd=folder, check=True, capture_output=True)
    return subprocess.run(["./pan", "-E", "-w24", "-m100000"], cwd=folder, check=True, capture_output=True, text=True).stdout
