"""Escapes untrusted text, so that it cannot control a terminal or forge a line of a log.

A character that moves the cursor, sets a title or changes the direction of writing is written as Python's ``repr`` writes it. So
is a line break: what follows it could pass for a line of Veil's own.
"""

import re

_BLANK = re.compile(r"[\u034f\u115f\u1160\u17b4\u17b5\u180b-\u180f\u2800\u3164\ufe00-\ufe0f\uffa0\U000e0100-\U000e01ef]")
"""Matches what Python calls printable and a screen does not show: Unicode's default-ignorable code points, and blank Braille."""


def printable(text: str) -> str:
    """Returns ``text`` as one line, with each unprintable character escaped."""
    return text if text.isprintable() else "".join(char if char.isprintable() else repr(char)[1:-1] for char in text)


def visible(text: str) -> str:
    """Returns ``text`` as :func:`printable` does, and also escapes the characters in which data could pass a reader unseen."""
    return _BLANK.sub(lambda match: ascii(match[0])[1:-1], printable(text))


def indented(text: str, by: str = "  ") -> str:
    """Returns ``text`` with each line escaped, and with ``by`` before each line after the first."""
    return f"\n{by}".join(map(printable, text.split("\n")))


def printable_json(text: str) -> str:
    """Returns the same JSON, with unprintable characters as JSON escapes. They can occur only in strings. Line breaks stay."""
    if text.replace("\n", "").isprintable():
        return text
    import json  # imported here, because most commands do not need it

    return "".join(char if char.isprintable() or char == "\n" else json.dumps(char)[1:-1] for char in text)
