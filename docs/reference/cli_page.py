"""Makes cli.md from the commands' help texts."""

import textwrap
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

import click

from docs.reference.markdown import MADE, cell
from veil.cli.main import sections, veil

SHARED_FROM = 4
"""An option that this many commands describe alike is explained once."""

INTRODUCTION = f"""# Commands

{MADE} `veil help COMMAND` shows the same.

Commands with `--dir` work with a node's directory, on its machine. The others ask the node that the kubeconfig names:
`--kubeconfig`, else `VEIL_KUBECONFIG`, else `~/.veil/config`; without that file, `$VEIL_DIR/api/kubeconfig`.
`--context` chooses one of its contexts. Both precede the command.

Name an object as `KIND NAME` or `KIND/NAME`. One name alone means a workload, except in `get`, `delete` and `wait --for=delete`.

| exit code | meaning |
|---|---|
| 0 | success |
| 1 | the input is wrong, or the request was refused |
| 2 | a part is down or too slow: the same command may succeed later |
| 3 | a signature, a digest or a certificate is wrong |

These names are the same commands:

| name | also works as |
|---|---|
| `registry` | `cluster` |
| `registry changes` | `cluster scheduled` |
| `registry role` | `role` |
| `namespace rights` | `rights` |
| `node set-operator`, `node set-payee` | `node operator`, `node payee` |
| `node key` | `key generate` |
"""


class OptionHelp(NamedTuple):
    """An option as the help shows it. ``word`` is its first spelling."""

    word: str
    names: str
    text: str


def page() -> str:
    root = click.Context(veil, info_name="veil", **veil.context_settings)
    by_title = {title: [one for name in names for one in _with_those_below(root, name)] for title, names in sections().items()}
    shared = _shared([context for contexts in by_title.values() for context in contexts])
    lines = [INTRODUCTION, "## Shared options", "", "| option | meaning |", "|---|---|"]
    lines += [*(f"| `{cell(option.names)}` | {cell(option.text)} |" for option in shared), ""]
    for title, contexts in by_title.items():
        lines += [f"## {title}", "", *(line for context in contexts for line in _command(context, shared))]
    return "\n".join(lines)


def _with_those_below(parent: click.Context, name: str) -> Iterator[click.Context]:
    """Yields a command and those below it. A group is left out unless its help has more than a summary."""
    assert isinstance(parent.command, click.Group)
    command = parent.command.get_command(parent, name)
    assert command is not None, name
    context = click.Context(command, info_name=name, parent=parent, **command.context_settings)
    if not isinstance(command, click.Group) or len(_paragraphs(command)) > 1:
        yield context
    for below in command.list_commands(context) if isinstance(command, click.Group) else ():
        yield from _with_those_below(context, below)


def _options(context: click.Context) -> list[OptionHelp]:
    records = ((one, one.get_help_record(context)) for one in context.command.params if isinstance(one, click.Option))
    return [OptionHelp(option.opts[0], *record) for option, record in records if record]


def _shared(contexts: list[click.Context]) -> list[OptionHelp]:
    """Returns the most common form of each widely used option."""
    found: dict[str, OptionHelp] = {}
    for option, count in Counter(option for context in contexts for option in _options(context)).most_common():
        if count >= SHARED_FROM:
            found.setdefault(option.word, option)
    return list(found.values())


def _command(context: click.Context, shared: list[OptionHelp]) -> list[str]:
    usage = " ".join([context.command_path, *context.command.collect_usage_pieces(context)[1:]])
    options, paragraphs = _options(context), _paragraphs(context.command)
    if words := [f"`{option.word}`" for option in options if option in shared]:
        paragraphs[-1] += f" Shared options: {', '.join(words)}."
    own = "\n".join(f"- `{option.names}`: {' '.join(option.text.split())}" for option in options if option not in shared)
    return [line for part in (f"### {usage}", *paragraphs, own, _examples(context.command)) if part for line in (part, "")]


def _examples(command: click.Command) -> str:
    """Returns the examples that end the help, as a code block."""
    _, _, examples = (command.epilog or "").partition("Examples:\n")
    return f"```\n{textwrap.dedent(examples)}\n```" if examples else ""


def _paragraphs(command: click.Command) -> list[str]:
    """Returns each paragraph on one line. One that click keeps as it is (\\b) becomes a code block."""
    parts = [part.strip(" \n") for part in (command.help or "").split("\n\n")]
    return [
        "\n".join("    " + line.strip() for line in part.splitlines()[1:]) if part.startswith("\b") else " ".join(part.split())
        for part in parts
    ]
