"""Links between pages lead somewhere, the index has every page, and pages that programs name are there."""

import re
from collections.abc import Iterator
from pathlib import Path

from tests.unit.docs.pages import DOCS, PAGES, ROOT

IN_RELEASED_HINTS = {
    "how-to/back-up-a-node.md",
    "how-to/keep-a-secret-reserve.md",
    "how-to/publish-a-port.md",
    "how-to/pull-from-a-private-registry.md",
    "how-to/run-a-node-as-a-service.md",
    "reference/kustomization.md",
}
"""Released programs name these pages in their hints."""


def prose(page: Path) -> str:
    return re.sub(r"^```.*?^```", "", page.read_text(), flags=re.S | re.M)


def anchors(page: Path) -> set[str]:
    """Returns the names that GitHub gives to the page's headings."""
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in re.findall(r"^#+ (.*)", prose(page), re.M)}


def links(page: Path) -> Iterator[tuple[Path, str]]:
    """Yields the file and the anchor of each link inside the repository."""
    for target in re.findall(r'(?:\]\(|src=")(?!\w+:)([^)"\s]+)', re.sub(r"`[^`\n]*`", "", prose(page))):
        name, _, anchor = target.partition("#")
        yield (page.parent / name).resolve() if name else page, anchor


def broken(page: Path) -> list[str]:
    return [
        f"{path.name}#{anchor}" for path, anchor in links(page) if not path.exists() or (anchor and anchor not in anchors(path))
    ]


def test_every_link_leads_somewhere() -> None:
    assert not {str(page.relative_to(ROOT)): found for page in PAGES if (found := broken(page))}


def test_a_missing_page_and_a_missing_heading_are_found(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    page.write_text("# Run `veil`, twice\n[a](#run-veil-twice) [b](#run) [c](gone.md) [d](https://example.org)\n")
    assert broken(page) == ["page.md#run", "gone.md#"]


def test_the_index_has_every_page() -> None:
    listed = {path for index in ("README.md", "reference/kinds/README.md") for path, _ in links(DOCS / index)}
    assert {str(page.relative_to(DOCS)) for page in DOCS.rglob("*.md") if page not in listed} == {"README.md"}


def test_the_source_names_todays_pages() -> None:
    sources = [path for folder in ("veil", "controllers", "bench") for path in (ROOT / folder).rglob("*.py")]
    sources += [*ROOT.glob("schemas/*.json"), *ROOT.glob("manifests/**/*.yaml"), *ROOT.glob("packaging/**/*.service")]
    named = {name for path in sources for name in re.findall(r"\bdocs/([a-z/-]+\.md)", path.read_text())}
    assert len(named) >= 10
    assert not {name for name in named | IN_RELEASED_HINTS if not (DOCS / name).exists()}
