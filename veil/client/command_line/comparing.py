"""Holds what the commands that compare share: their exit codes, and how they print a diff."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import click

from veil.client.command_line.output import print_error
from veil.client.command_line.usage_errors import to_veil_error
from veil.errors import VeilError

DIFFERENT = 1
FAILED = 2
"""An error has at least this exit code: 1 says that something differs."""

_COLOURS = {"+": "green", "-": "red", "@": "cyan"}


class Comparing(click.Command):
    """Gives errors an exit code of 2 or more, as kubectl's diff does, so that a script can tell an error from a difference."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        with _exit_on_error():
            return super().parse_args(ctx, args)

    def invoke(self, ctx: click.Context) -> Any:
        with _exit_on_error():
            return super().invoke(ctx)


@contextmanager
def _exit_on_error() -> Iterator[None]:
    try:
        yield
    except click.UsageError as error:
        print_error(to_veil_error(error))
        raise click.exceptions.Exit(FAILED) from error
    except VeilError as error:
        print_error(error)
        raise click.exceptions.Exit(max(FAILED, error.exit_code)) from error


def show(lines: list[str]) -> None:
    """Prints a diff, in colours on a terminal."""
    for line in lines:
        click.secho(line, fg=_COLOURS.get(line[:1]))
