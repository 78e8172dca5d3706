"""Prints tables in columns, objects as JSON or YAML, and errors as one line and a hint.

Colours and progress are for terminals only; what is piped is plain.
"""

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Protocol, runtime_checkable

import click

from veil.base.output.printable import indented, printable, printable_json
from veil.errors import ManifestInvalid, VeilError

_GOOD = {"True", "true", "Running", "Succeeded", "Active", "AllPlaced", "Available"}
_BAD = {
    "False",
    "Failed",
    "Gone",
    "NoNodeFits",
    "PermissionNeeded",
    "Error",
    "FheUnavailable",
    "QuorumMissing",
    "DemandNotInEpoch",
}
_WAITING = {"Pending", "Creating", "Terminating", "Unknown", "Leaving", "Cordoned"}


@runtime_checkable
class _KnowsNames(Protocol):
    """Describes a command's connection to its node, which imports this module."""

    def named(self, text: str) -> str: ...


def print_error(error: VeilError) -> None:
    """Prints ``error: …`` and ``hint: …`` on standard error. Each error of a manifest gets its own line."""
    texts = [str(item) for item in error.errors] if isinstance(error, ManifestInvalid) else [error.message]
    label = click.style("error:", fg="red", bold=True)
    for text in texts:
        click.echo(f"{label} {indented(_named(text))}", err=True)
    if error.hint:
        click.echo(f"{click.style('hint:', fg='cyan')} {indented(_named(error.hint))}", err=True)


def print_warning(text: str) -> None:
    """Prints ``warning: …`` on standard error."""
    click.echo(f"{click.style('warning:', fg='yellow')} {indented(_named(text))}", err=True)


def _named(text: str) -> str:
    """Returns ``text`` with the names of organisations that the running command's node knows."""
    context = click.get_current_context(silent=True)
    return context.obj.named(text) if context and isinstance(context.obj, _KnowsNames) else text


def columns(header: Sequence[str], rows: Sequence[Sequence[Any]], *, indent: str = "") -> list[str]:
    """Returns lines with aligned columns, three spaces apart."""
    texts = [list(map(_text, row)) for row in rows]
    widths = [max(map(len, column)) for column in zip(header, *texts, strict=True)]
    lines = [_line(header, widths, indent)]
    return lines + [_line([*row], widths, indent, styled=True) for row in texts]


def _line(cells: Sequence[str], widths: Sequence[int], indent: str, *, styled: bool = False) -> str:
    padded = [cell.ljust(width) for cell, width in zip(cells, widths, strict=True)]
    printed_cells = [style(cell) if styled else cell for cell in padded]
    return indent + "   ".join(printed_cells).rstrip()


def _text(value: Any) -> str:
    if value is None or value == "":
        return "-"
    return str(value).lower() if isinstance(value, bool) else printable(str(value))


def style(text: str) -> str:
    """Returns a cell in green, red or yellow if its word is a good, a bad or a waiting state."""
    word = text.strip()
    for words, colour in ((_GOOD, "green"), (_BAD, "red"), (_WAITING, "yellow")):
        if word in words:
            return click.style(text, fg=colour)
    return text


def table_rows(table: dict[str, Any], *, wide: bool, namespaces: bool) -> tuple[list[str], list[list[Any]]]:
    """Returns the header and rows of a Table as the API sends it. Columns with a priority appear only if ``wide``."""
    column_indexes = [index for index, column in enumerate(table["columnDefinitions"]) if wide or not column.get("priority")]
    header = (["NAMESPACE"] if namespaces else []) + [
        table["columnDefinitions"][index]["name"].upper() for index in column_indexes
    ]
    rows = []
    for row in table.get("rows") or []:
        namespace = [row["object"]["metadata"].get("namespace", "")] if namespaces else []
        rows.append(namespace + [row["cells"][index] for index in column_indexes])
    return header, rows


def dump(value: Any, form: str) -> str:
    """Returns ``value`` as ``json`` or ``yaml``."""
    if form == "json":
        import json

        return printable_json(json.dumps(value, indent=2, ensure_ascii=False))
    from veil.model.manifest.values.yaml_text import as_yaml

    return as_yaml(value).removesuffix("\n")


def without_notes(obj: dict[str, Any]) -> dict[str, Any]:
    """Returns an object without its managedFields, which only programs read."""
    metadata = {key: value for key, value in obj["metadata"].items() if key != "managedFields"}
    return {**obj, "metadata": metadata}


@contextmanager
def progress(text: str) -> Iterator[Callable[[str], None]]:
    """Shows a spinner with ``text`` on a terminal. It yields a function that replaces the text."""
    if not sys.stderr.isatty():
        yield lambda text: None
        return
    from veil.base.output.terminal import TerminalWriter

    with TerminalWriter(sys.stderr).spinner(text) as show:
        yield show
