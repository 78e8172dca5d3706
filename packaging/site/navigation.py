"""Gives the site the menu that the manual's index has: a section for each of its headings, with the pages that it links to."""

import posixpath
import re
from pathlib import Path
from typing import Any

INDEX = "docs/README.md"


def on_config(config: Any) -> None:
    """MkDocs calls this with its settings."""
    sources = Path(config["docs_dir"])
    _, *sections = (sources / INDEX).read_text().split("\n## ")
    menu: list[Any] = [{"Overview": "README.md"}, {"Contents": INDEX}]
    for section in sections:
        title, _, text = section.partition("\n")
        menu.append({title: [_entry(sources, page) for page in _linked(INDEX, text)]})
    config["nav"] = menu


def _linked(page: str, text: str) -> list[str]:
    """Returns the pages that ``text`` links to, each once, by their paths in the repository."""
    targets = re.findall(r"\]\(([^)#]+\.md)", text)
    return list(dict.fromkeys(posixpath.normpath(posixpath.join(posixpath.dirname(page), target)) for target in targets))


def _entry(sources: Path, page: str) -> Any:
    """Returns a page, or for a folder's index a section with that folder's pages."""
    if not page.endswith("/README.md"):
        return page
    text = (sources / page).read_text()
    below = [linked for linked in _linked(page, text) if posixpath.dirname(linked) == posixpath.dirname(page)]
    return {text.partition("\n")[0].removeprefix("# "): [page, *below]}
