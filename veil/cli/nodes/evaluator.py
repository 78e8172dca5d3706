"""Implements `veil evaluator`: what members of a key committee, and machines that make keys, need besides Veil."""

import importlib.util
import os
import shutil
import sys

import click

from veil import subprocesses
from veil.cli.groups import CommandGroup
from veil.errors import ConfigInvalid, Unavailable
from veil.fhe.evaluation import installed

OPTIONS = ("--no-deps", "--require-hashes", "-r")


@click.group(cls=CommandGroup)
def evaluator() -> None:
    """Install the evaluator. Members of a key committee need it, and so do machines that hold a key ceremony."""


@evaluator.command(short_help="install the evaluator, Zama's Concrete")
def install() -> None:
    """Install the pinned version of Zama's Concrete beside Veil: 650 MB, without torch and CUDA.

    A running node starts to evaluate within five minutes.
    """
    if not installed.missing():
        click.echo("the evaluator is already installed", err=True)
        return
    install_evaluator()


def install_evaluator() -> None:
    """Installs it, and prints the installer's words to standard error. Raises ConfigInvalid, Unavailable."""
    installed.check_python(sys.version_info[:2])
    command = installing(sys.executable, has_pip=importlib.util.find_spec("pip") is not None)
    click.echo(f"$ {' '.join(command)}", err=True)
    if subprocesses.run(command, env=os.environ, stdout=sys.__stderr__, check=False).returncode:
        raise Unavailable("the installation failed: see the output above", hint="you can safely run the command again")
    proof = [sys.executable, "-c", "import veil.fhe.evaluation.epoch_circuits, veil.fhe.concrete_import"]
    if subprocesses.run(proof, env=os.environ, check=False).returncode:
        raise Unavailable("the installed evaluator does not load: see the output above", hint="Concrete needs x86_64 Linux")
    click.echo("the evaluator is installed; `veil key classes` tries it out", err=True)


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
