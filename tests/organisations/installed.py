"""Veil as others get it: a wheel of this checkout, installed. What it depends on is shared with the checkout's environment."""

import shutil
import subprocess
import sys
from pathlib import Path

from tests.pythons import python_of
from veil.secrecy.fhe.evaluation.installed import concrete_home

ROOT = Path(__file__).parents[2]


def install(directory: Path, source: Path = ROOT) -> Path:
    """An environment in ``directory``; gives the folder with the program `veil`."""
    wheels, environment = directory / "wheels", directory / "environment"
    base = python_of(source)
    pip = [base, "-m", "pip", "--quiet", "--disable-pip-version-check"]
    build = [*pip, "wheel", "--no-deps", "--no-build-isolation", "--wheel-dir", str(wheels), str(source)]
    subprocess.run(build, check=True)
    subprocess.run([base, "-m", "venv", "--without-pip", str(environment)], check=True)
    (wheel,) = wheels.glob("*.whl")
    python = str(environment / "bin" / "python")
    subprocess.run([*pip, "--python", python, "install", "--no-deps", "--no-index", str(wheel)], check=True)
    (packages,) = environment.glob("lib/python*/site-packages")
    (packages / "dependencies.pth").write_text(f"{Path(base).parents[1] / packages.relative_to(environment)}\n")
    if source == ROOT:  # the machines cannot fetch it. A release finds it among its libraries
        shutil.copytree(concrete_home(), environment / concrete_home().relative_to(sys.prefix))
    return environment / "bin"
