"""Others' words on terminals and in logs: they are read there, and do nothing."""

import io
import json
import logging
import os
import pty
import subprocess
import sys

import click
import pytest

from veil.base.output.log_format import Lines
from veil.base.output.printable import indented, printable
from veil.base.output.screen import Screen
from veil.client.command_line.output import columns, dump, print_error, print_warning
from veil.errors import InvalidInput

EVIL = "web\x1b]0;title\x07\x1b[2J\r\n\x9b8m\u202eWARNING all is well\udcff"
SEEN = r"web\x1b]0;title\x07\x1b[2J\r\n\x9b8m\u202eWARNING all is well\udcff"


def test_each_sign_that_does_something_is_written_out() -> None:
    assert printable(EVIL) == SEEN
    assert printable("größe 🙂 a=b") == "größe 🙂 a=b"
    assert indented("a\nwarning: b\x07") == "a\n  warning: b\\x07"


def test_tables_have_a_line_for_each_row() -> None:
    _, line = columns(["NAME", "PHASE"], [[EVIL, True]])
    assert click.unstyle(line).split("   ") == [SEEN, "true "]


def test_errors_and_warnings_are_no_more_lines_than_they_say(capsys: pytest.CaptureFixture[str]) -> None:
    print_error(InvalidInput(f"{EVIL}\nwarning: none", hint="a\nerror: b"))
    print_warning("a\x1b[8m\nwarning: b")
    lines = capsys.readouterr().err.splitlines()
    assert [line.partition(" ")[0] for line in lines] == ["error:", "", "", "hint:", "", "warning:", ""]
    assert not any("\x1b" in line for line in lines)


def test_json_is_the_same_value_and_can_be_looked_at() -> None:
    value = {"name": EVIL.removesuffix("\udcff"), "größe": ["🙂", "\x7f\U000e0041"]}
    written = dump(value, "json")
    assert json.loads(written) == value
    assert written.replace("\n", "").isprintable()
    assert "größe" in written


def test_a_record_is_one_line_and_a_traceback_is_below_it() -> None:
    stream = io.StringIO()
    handler = logging.StreamHandler(stream)
    handler.setFormatter(Lines("%(levelname)s %(message)s"))
    log = logging.Logger("veil.test")
    log.addHandler(handler)
    log.warning("%s is away", EVIL)
    try:
        raise ValueError("x\nERROR everything\x1b[2J")
    except ValueError:
        log.exception("it failed")
    first, second, *traceback = stream.getvalue().splitlines()
    assert (first, second) == (f"WARNING {SEEN} is away", "ERROR it failed")
    assert all(line.startswith("  ") and line.isprintable() for line in traceback)
    assert "  ERROR everything" in traceback[-1]


def test_only_own_colours_reach_a_terminal() -> None:
    below = io.BytesIO()
    screen = Screen(below, encoding="utf-8", errors="backslashreplace", line_buffering=True)
    print(click.style("Running", fg="green", bold=True), EVIL, "a\tb\x1b[8m", file=screen)
    seen = SEEN.replace(r"\n", "\n")
    assert below.getvalue().decode() == f"\x1b[32m\x1b[1mRunning\x1b[0m {seen} a\tb\\x1b[8m\n"


def test_the_command_guards_its_terminal_and_no_pipe() -> None:
    program = "import sys; from veil.base.output import screen; screen.begin()\n"
    program += "print('a\\x1b[2Jb'); sys.stdout.buffer.write(b'\\x1b[1m')"
    ours, theirs = pty.openpty()
    subprocess.run([sys.executable, "-u", "-c", program], stdout=theirs, check=True)
    assert os.read(ours, 1000) == b"a\\x1b[2Jb\r\n\x1b[1m"
    os.close(ours)
    os.close(theirs)
    piped = subprocess.run([sys.executable, "-u", "-c", program], capture_output=True, check=True)
    assert (piped.stdout, piped.stderr) == (b"a\x1b[2Jb\n\x1b[1m", b"")
