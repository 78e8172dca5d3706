"""What the generated pages share."""

MADE = "`make docs` writes this page from the code."


def cell(text: str) -> str:
    return " ".join(text.split()).replace("|", "\\|")
