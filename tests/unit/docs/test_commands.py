"""Every `veil` command that a page for readers shows is one: its verb and options exist, and it lacks nothing that is needed."""

import re

import click
import pytest

from tests.organisations.pages import DOCS, PAGES, Block, blocks
from veil.cli.main import veil

WITH_COMMANDS = [*PAGES, "reference/compatibility.md", "reference/gitsource.md"]

EXPORTED = "VEIL_DIR"
"""The pages export it once; commands that read it need no ``--dir``."""


def wrong(words: list[str], *, whole: bool = True) -> str:
    """What `veil` would say of these words; empty for nothing. ``whole``: it may not lack arguments either."""
    command: click.Command = veil
    context = click.Context(command, info_name="veil")
    if words[:1] == ["--kubeconfig"]:
        words = words[2:]
    while isinstance(command, click.Group):
        if not words:
            return "a verb is missing" if whole else ""
        found = command.get_command(context, words[0])
        if found is None:
            return f"{words[0]} is no verb of {context.command_path}"
        command, context, words = found, click.Context(found, info_name=words[0], parent=context), words[1:]
    try:
        values, left, _ = command.make_parser(context).parse_args(list(words))
    except click.UsageError as error:
        return error.format_message()
    if left:
        return f"too many words: {left}"
    for parameter in command.params:
        value = values.get(parameter.name)
        if isinstance(parameter.type, click.Choice) and isinstance(value, str):
            try:
                parameter.type.convert(value, parameter, context)
            except click.BadParameter as error:
                return error.format_message()
        if (
            whole
            and parameter.required
            and value in (None, (), click.core.UNSET)
            and getattr(parameter, "envvar", None) != EXPORTED
        ):
            return f"{parameter.name} is missing"
    return ""


@pytest.mark.parametrize("page", WITH_COMMANDS)
def test_commands_are_as_today_s_program_takes_them(page: str) -> None:
    found = [(block, words, wrong(words)) for block in blocks(page) for words in block.commands()]
    assert not [f"{block}: veil {' '.join(words)}: {why}" for block, words, why in found if why]


@pytest.mark.parametrize("page", WITH_COMMANDS)
def test_commands_in_sentences_exist(page: str) -> None:
    prose = re.sub(r"^```.*?^```", "", (DOCS / page).read_text(), flags=re.S | re.M)
    said = "".join(f"{one}\n" for one in re.findall(r"`(veil [a-z][^`\n]*)`", prose))
    found = Block(page, 0, "", False, said).commands()
    assert not [f"veil {' '.join(words)}: {why}" for words in found if (why := wrong(words, whole=False))]


@pytest.mark.parametrize(
    "words",
    [
        ["node", "rnu"],
        ["node", "approve"],
        ["key", "ceremony", "--comittee", "x"],
        ["cluster", "deploy"],
        ["wait", "x", "y", "--for"],
    ],
)
def test_a_wrong_one_is_found(words: list[str]) -> None:
    assert wrong(words)
