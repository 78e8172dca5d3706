"""Implements `veil evaluator`: what members of a key committee, and machines that make keys, need besides Veil."""

import importlib.util
import shutil
import subprocess
import sys

import click

from veil.cli.groups import CommandGroup
from veil.errors import ConfigInvalid, Unavailable
from veil.fhe.evaluation import installed

OPTIONS = ("--no-deps", "--require-hashes", "-r")


@click.group(cls=CommandGroup)
def evaluator() -> None:
    """Install what evaluates: for members of a key committee, and for machines that make keys."""


@evaluator.command()
def install() -> None:
    """Install Zama's Concrete beside Veil, in the pinned versions: 650 MB, without torch and CUDA.

    A node that runs begins to evaluate within five minutes.
    """
    if not installed.missing():
        click.echo("what evaluates is installed already", err=True)
        return
    installed.check_python(sys.version_info[:2])
    command = installing(sys.executable, has_pip=importlib.util.find_spec("pip") is not None)
    click.echo(f"$ {' '.join(command)}", err=True)
    if subprocess.run(command, check=False).returncode:
        raise Unavailable("the installation failed: what was said is above", hint="the command can be run again as it is")
    proof = [sys.executable, "-c", "import veil.fhe.evaluation.epoch_circuits, veil.fhe.concrete_import"]
    if subprocess.run(proof, check=False).returncode:
        raise Unavailable("what was installed does not load: what was said is above", hint="Concrete needs x86_64 Linux")
    click.echo("what evaluates is installed; `veil key classes` tries it out", err=True)


def installing(python: str, *, has_pip: bool) -> list[str]:
    """Returns the command that installs into the environment of ``python``. Raises ConfigInvalid where there can be none."""
    if has_pip:
        return [python, "-m", "pip", "install", *OPTIONS, str(installed.PACKAGES)]
    if uv := shutil.which("uv"):
        return [uv, "pip", "install", "--python", python, *OPTIONS, str(installed.PACKAGES)]
    raise ConfigInvalid(
        f"there is neither pip in the environment of {python} nor uv on the PATH",
        hint=f"run `{python} -m ensurepip`, then this again",
    )
