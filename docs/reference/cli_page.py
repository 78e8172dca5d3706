"""Makes cli.md from the commands' help texts."""

import re
from collections.abc import Iterator

import click

from docs.reference.markdown import MADE, cell
from veil.cli.main import veil

_SENTENCE_END = re.compile(r"(?<!e\.g)\. ")


def page() -> str:
    context = click.Context(veil, info_name="veil", **veil.context_settings)
    found = dict(_below(veil, context))
    contents = ["| command | what it does |", "|---|---|"]
    contents += [f"| [`{path}`](#{path.replace(' ', '-')}) | {_first_sentence(command)} |" for path, command in found.items()]
    introduction = f"""# Commands

{MADE} `veil COMMAND --help` shows the same.

`veil` talks to the node that the kubeconfig names: `--kubeconfig`, else `VEIL_KUBECONFIG`, else `~/.veil/config`. `--context`
chooses one of its contexts. Both stand before the command. `-o json` gives what a program can read.

| exit code | means |
|---|---|
| 0 | done |
| 1 | what was given is wrong, or the answer is "no" |
| 2 | a part is down or was too slow: the same command may succeed later |
| 3 | something is not what it claims to be: a signature, a digest, a certificate |
"""
    sections = [_command(path, command, context) for path, command in found.items()]
    return "\n".join([introduction, *contents, "", *sections])


def _below(group: click.Group, context: click.Context) -> Iterator[tuple[str, click.Command]]:
    """All commands that do something, by their path."""
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        assert command is not None, name
        below = click.Context(command, info_name=name, parent=context, **command.context_settings)
        if isinstance(command, click.Group):
            yield from _below(command, below)
        elif not command.hidden:
            yield below.command_path, command


def _command(path: str, command: click.Command, context: click.Context) -> str:
    usage = " ".join([path, *command.collect_usage_pieces(click.Context(command, info_name=path, **command.context_settings))])
    text = [f"## {path}", "", f"    {usage}", "", _paragraphs(command.help or ""), ""]
    options = [option for option in command.params if isinstance(option, click.Option) and not option.hidden]
    if options:
        text += ["| option | |", "|---|---|", *(_option(option, context) for option in options), ""]
    return "\n".join(text)


def _option(option: click.Option, context: click.Context) -> str:
    names, text = option.get_help_record(context) or ("", "")
    return f"| `{cell(names)}` | {cell(text)} |"


def _first_sentence(command: click.Command) -> str:
    return cell(_SENTENCE_END.split(_paragraphs(command.help or "").split("\n")[0])[0].rstrip("."))


def _paragraphs(text: str) -> str:
    """Each on one line; what click is told to leave alone (\\b) as it is."""
    paragraphs = [part.strip("\n") for part in text.replace("\r", "").split("\n\n")]
    kept = [
        "\n".join("    " + line.strip() for line in part.splitlines()[1:]) if part.startswith("\b") else " ".join(part.split())
        for part in paragraphs
    ]
    return "\n\n".join(kept)
