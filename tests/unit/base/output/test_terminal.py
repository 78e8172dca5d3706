"""Spinners, steps and boxed tables show others' words as they are."""

import io
import sys
from collections.abc import Callable

import pytest

from veil.base.output.printable import printable
from veil.base.output.terminal import BoxedTable, StyledText, TerminalWriter
from veil.cli.dev_cluster.steps import Steps
from veil.client.command_line.output import progress
from veil.features.backups.commands.waiting import steps


class Tty(io.StringIO):
    def isatty(self) -> bool:
        return True


def backup_step(text: str) -> None:
    with steps() as tell:
        tell(text)


def waiting(text: str) -> None:
    with progress(text):
        pass


def step(text: str) -> None:
    with Steps().step(text):
        pass


def note(text: str) -> None:
    Steps().note(text)


def table(text: str) -> None:
    TerminalWriter(sys.stderr).table(BoxedTable(text, (text, ""), [(text, StyledText(text, "red"))], caption=text))


@pytest.mark.parametrize("text", [r"a \[link=https://example.org/]b", r"a \[/x]", "[/bold] :smile:", "a\x1b[2J\nb"])
@pytest.mark.parametrize(("show", "times"), [(backup_step, 1), (waiting, 1), (step, 2), (note, 1), (table, 5)])
def test_no_text_is_markup(show: Callable[[str], None], times: int, text: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stderr", terminal := Tty())
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("COLUMNS", "200")
    show(text)
    shown = terminal.getvalue()
    assert shown.count(printable(text)) >= times
    assert ("\x1b]8;" in shown, "\x1b[2J" in shown) == (False, False)
