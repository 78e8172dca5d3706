"""What the generated pages share."""

import re

MADE = "`make docs` writes this page from the code."


def cell(text: str) -> str:
    return " ".join(text.split()).replace("|", "\\|")


def table(rows: list[list[str]]) -> str:
    """Returns the lines of a table whose head is the first row."""
    return "".join(f"| {' | '.join(row)} |\n" for row in (rows[0], ["---"] * len(rows[0]), *rows[1:]))


def prose(text: str, *, to_docs: str = "..") -> str:
    """Returns a text for the terminal as Markdown: signs mean nothing outside backticks, and pages that it names are links.

    ``to_docs`` leads from the page to the folder docs.
    """

    def plain(part: str) -> str:
        escaped = re.sub(r"[\\*\[]|(?<!\w)_", r"\\\g<0>", part).replace("<", "&lt;")
        return re.sub(r"\bdocs/([a-z/-]+\.md)(#[a-z0-9-]+)?", rf"[\1]({to_docs}/\1\2)", escaped)

    return "".join(part if part.startswith("`") else plain(part) for part in re.split(r"(`[^`]*`)", text))


def anchor(heading: str) -> str:
    """Returns the name that GitHub and the site give to a heading."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
