"""Escapes untrusted text, so that it cannot control a terminal or forge a line of a log.

A sign that moves the cursor, sets a title or turns the direction of writing is written as Python's ``repr`` writes it. So is the
end of a line: what follows it could pass for a line of Veil's own.
"""


def printable(text: str) -> str:
    """``text`` as one line."""
    return text if text.isprintable() else "".join(one if one.isprintable() else repr(one)[1:-1] for one in text)


def indented(text: str, by: str = "  ") -> str:
    """``text`` with its lines, of which those after the first begin with ``by``."""
    return f"\n{by}".join(map(printable, text.split("\n")))


def printable_json(text: str) -> str:
    """The same JSON, with signs that do something written as JSON has them: they can be in strings alone. Ends of lines stay."""
    if text.replace("\n", "").isprintable():
        return text
    import json  # which most commands do without

    return "".join(one if one.isprintable() or one == "\n" else json.dumps(one)[1:-1] for one in text)
