"""Gives the site the menu of the manual's index, with a section for each of its headings, and has searches prefer guides."""

import posixpath
import re
from pathlib import Path
from typing import Any

INDEX = "docs/README.md"

GUIDE_BOOST = 4
"""The reference has many short sections, which would otherwise fill the first screen of results."""


def on_config(config: Any) -> None:
    """MkDocs calls this with its settings."""
    sources = Path(config["docs_dir"])
    _, *sections = (sources / INDEX).read_text().split("\n## ")
    menu: list[Any] = [{"Overview": "README.md"}, {"Contents": INDEX}]
    for section in sections:
        title, _, text = section.partition("\n")
        menu.append({title: [_entry(sources, page) for page in _linked(INDEX, text)]})
    config["nav"] = menu


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    """MkDocs calls this for each page."""
    if page.file.src_uri.startswith("docs/how-to/"):
        page.meta["search"] = {"boost": GUIDE_BOOST}
    return markdown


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
