"""Implements `veil evaluator`, which installs what committee members, and machines that make keys, need besides Veil."""

import os
import sys

import click

from veil.base.processes import subprocesses
from veil.client.command_line.groups import CommandGroup
from veil.errors import ConfigInvalid, Unavailable

NO_COMPILER = "install gcc (apt install gcc libc6-dev), and run `veil evaluator install`"


@click.group(cls=CommandGroup)
def evaluator() -> None:
    """Install the evaluator. Members of a key committee need it, and so do machines that hold a key ceremony."""


@evaluator.command(short_help="install Zama's Concrete and Veil's kernel")
def install() -> None:
    """Install the library of Zama's Concrete beside Veil (90 MB, on x86-64), and compile Veil's faster kernel with gcc.

    Run it again after each update of Veil. A node without an evaluator starts to evaluate within five minutes, and others use a
    new kernel from their next start.
    """
    from veil.secrecy.fhe.evaluation import installed

    if not installed.missing():
        click.echo("the evaluator is already installed", err=True)
        return
    install_evaluator()


def install_evaluator() -> None:
    """Installs what is missing, and says so on standard error. Raises ConfigInvalid, Unavailable."""
    from veil.cli.nodes import concrete_wheel
    from veil.secrecy.fhe.evaluation import installed

    installed.check_processor()
    try:
        if installed.lacks_concrete():
            click.echo("fetching Concrete's library", err=True)
            concrete_wheel.unpack_concrete()
        if installed.lacks_kernel():
            _compile_kernel(is_optional=installed.concrete_exists())
    except OSError as error:
        raise ConfigInvalid(
            f"the evaluator cannot be installed: {error}", hint="run this as the user who installed Veil"
        ) from error
    load_command = [sys.executable, "-c", "from veil.secrecy.fhe.evaluation.engines import load_engines; load_engines()"]
    if subprocesses.run(load_command, env=os.environ, check=False).returncode:
        folder = installed.concrete_home().parent
        raise Unavailable(
            "the evaluator does not load: see the output above", hint=f"remove its folders in {folder}, and try again"
        )
    click.echo("the evaluator is installed", err=True)


def _compile_kernel(*, is_optional: bool) -> None:
    from veil.secrecy.fhe.kernel import build

    try:
        if not (compiler := build.compiler()):
            raise Unavailable("gcc is missing, and it compiles the kernel", hint=NO_COMPILER)
        click.echo("compiling the kernel", err=True)
        build.install(compiler)
    except Unavailable as error:
        if not is_optional:
            raise
        click.echo(f"warning: {error.message}. Concrete evaluates alone, in twice the time or more; {error.hint}", err=True)
