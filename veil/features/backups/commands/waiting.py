"""Holds what `veil backup` and `veil restore` share: how they wait for a job, and show its steps."""

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import click

from veil.base.output.printable import printable
from veil.client.command_line.connection import parse_duration
from veil.client.command_line.output import progress
from veil.errors import DeadlineExceeded

POLL_S = 0.3

timeout_option = click.option("--timeout", default="0", help="how long to wait, such as 30m (default: until it has ended)")


def until(timeout: str, what: str) -> Callable[[], None]:
    """Returns a check that raises DeadlineExceeded once ``timeout`` is over."""
    limit_s = parse_duration(timeout)
    began_s = time.monotonic()

    def check() -> None:
        if limit_s and time.monotonic() - began_s > limit_s:
            raise DeadlineExceeded(f"{what} has not ended after {timeout}", hint="it goes on: see `veil backup list`")

    return check


@contextmanager
def steps() -> Iterator[Callable[[str], None]]:
    """Yields a function that shows the present step on a terminal. Elsewhere it prints each new step on standard error."""
    last = ""

    def show_step(step: str) -> None:
        nonlocal last
        if step and step != last:
            last = step
            show(step)
            if not sys.stderr.isatty():
                click.echo(printable(step), err=True)

    with progress("starting") as show:
        yield show_step
