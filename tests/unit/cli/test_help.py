"""What `veil` prints when a person asks for help or mistypes a command."""

import shlex
from collections.abc import Callable, Iterator

import click
import pytest

from tests.unit.cli.invocation import Ran
from veil import __version__
from veil.cli.main import run, sections, veil

SHORT_HELP_MAX = 45
MOST_USED = ("apply", "get", "describe", "logs", "why", "delete", "exec", "scale", "rollout status", "port-forward")

Typed = Callable[[str], Ran]


@pytest.fixture
def typed(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Typed:
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.delenv("VEIL_DIR", raising=False)
    return lambda line: Ran(run(line.split()), *capsys.readouterr())


def contexts(context: click.Context | None = None) -> Iterator[click.Context]:
    context = context or click.Context(veil, info_name="veil", terminal_width=78, **veil.context_settings)
    yield context
    group = context.command
    for name in group.list_commands(context) if isinstance(group, click.Group) else ():
        assert isinstance(group, click.Group)
        command = group.get_command(context, name)
        assert command is not None
        yield from contexts(click.Context(command, info_name=name, parent=context))


def test_every_command_has_one_whole_line_in_its_list() -> None:
    listed = {name: text for commands in sections().values() for name, (_, text) in commands.items()}
    for context in contexts():
        if context.parent is not None:
            name = str(context.info_name)
            text = context.command.short_help if context.parent.parent else listed[name]
            assert text, context.command_path
            assert len(text) <= SHORT_HELP_MAX, context.command_path
            assert [name, text] in [line.split(maxsplit=1) for line in context.parent.get_help().splitlines()]


def test_the_most_used_commands_have_examples_that_parse() -> None:
    with_examples = {one.command_path: one for one in contexts() if "Examples:" in (one.command.epilog or "")}
    assert {f"veil {name}" for name in MOST_USED} <= with_examples.keys()
    for path, context in with_examples.items():
        lines = [line.strip() for line in context.get_help().partition("Examples:\n")[2].splitlines()]
        commands = [line for line in lines if not line.startswith("#")]
        assert commands
        for line in commands:
            assert line.startswith(f"{path} ")
            context.command.make_context(path, shlex.split(line.removeprefix(path)))


@pytest.mark.parametrize(
    ("line", "same"),
    [
        ("", "--help"),
        ("help", "--help"),
        ("node", "node --help"),
        ("help node init", "node init --help"),
        ("help role", "role --help"),
    ],
)
def test_ways_to_ask_for_help(typed: Typed, line: str, same: str) -> None:
    ran = typed(line)
    assert ran == typed(same)
    assert (ran.code, ran.out.startswith("Usage: veil "), ran.err) == (0, True, "")


def test_the_version_needs_no_node(typed: Typed) -> None:
    assert typed("--version") == typed("version --client") == (0, f"veil {__version__}\n", "")


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("aply", "`veil apply`"),
        ("help aply", "`veil apply`"),
        ("node rgister", "`veil node register`"),
        ("dev stat", "`veil dev start`"),
        ("registry role grnt", "`veil registry role grant`"),
        ("up", "`veil dev up`"),
        ("install", "`veil gitops install` or `veil evaluator install` or `veil chain install`"),
    ],
)
def test_a_mistyped_command_gets_the_nearest_one(typed: Typed, line: str, meant: str) -> None:
    ran = typed(line)
    assert (ran.code, f"hint: did you mean {meant}?" in ran.err) == (1, True), ran.err


def test_a_word_like_no_command_gets_the_list(typed: Typed) -> None:
    assert typed("zzz") == (1, "", "error: there is no command `veil zzz`\nhint: `veil --help` lists the commands\n")


def test_an_option_of_veil_itself_is_shown_its_place(typed: Typed) -> None:
    assert "goes before the command: `veil --kubeconfig … COMMAND`" in typed("get nodes --kubeconfig file").err


def test_a_missing_option_names_its_variable(typed: Typed) -> None:
    assert "hint: give --dir or set VEIL_DIR" in typed("registry status").err


def test_missing_choices_are_on_one_line(typed: Typed) -> None:
    error, _hint = typed("completion").err.splitlines()
    assert error.endswith("bash, zsh, fish")
