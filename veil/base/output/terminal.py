"""Draws spinners and boxed tables. Only this module imports rich.

rich moves the cursor, so it bypasses :mod:`veil.base.output.screen`, and it reads brackets in a ``str`` as markup. So it gets
each text as a printable ``Text``, and colours come only from :class:`StyledText`.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import NamedTuple, TextIO

from rich.console import Console
from rich.table import Table
from rich.text import Text

from veil.base.output.printable import printable
from veil.base.output.screen import unguarded


class StyledText(NamedTuple):
    """Holds a text and its style, such as ``bold red``."""

    text: str
    style: str


@dataclass(slots=True)
class BoxedTable:
    """Holds the texts of a table."""

    title: str
    columns: tuple[str, ...]
    rows: list[tuple[str | StyledText, ...]] = field(default_factory=list)
    caption: str = ""
    lines: bool = False
    """True if lines separate the rows."""
    unwrapped: int = 0
    """How many of the first columns keep each cell on one line."""

    def add_row(self, *cells: str | StyledText) -> None:
        self.rows.append(cells)


class TerminalWriter:
    """Writes to one stream; with colours and movement only if that is a terminal."""

    def __init__(self, stream: TextIO) -> None:
        self._console = Console(file=unguarded(stream))

    def line(self, *parts: str | StyledText, soft_wrap: bool = False) -> None:
        """Prints ``parts`` with spaces between them. ``soft_wrap`` leaves breaking the line to the terminal."""
        self._console.print(Text(" ").join(map(_text, parts)), soft_wrap=soft_wrap)

    def table(self, table: BoxedTable) -> None:
        title = _text(StyledText(table.title, "bold"))
        caption = _text(StyledText(table.caption, "dim italic"))
        rich_table = Table(title=title, caption=caption, title_justify="left", caption_justify="left", show_lines=table.lines)
        for index, column in enumerate(table.columns):
            rich_table.add_column(_text(column), no_wrap=index < table.unwrapped)
        for row in table.rows:
            rich_table.add_row(*map(_text, row))
        self._console.print(rich_table)

    @contextmanager
    def spinner(self, text: str) -> Iterator[Callable[[str], None]]:
        """Shows ``text`` while the block runs. Yields a function that replaces the text."""
        with self._console.status(_text(text)) as status:
            yield lambda new_text: status.update(_text(new_text))


def _text(part: str | StyledText) -> Text:
    return Text(printable(part)) if isinstance(part, str) else Text(printable(part.text), style=part.style)
