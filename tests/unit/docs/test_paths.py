"""Files and folders that the pages name are there."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[3]
FOLDERS = "bench|contracts|controllers|docs|manifests|schemas|tests|veil"
NAMED = re.compile(rf"`((?:{FOLDERS})/(?:[^`\s]*/|[^`\s]*\.(?:json|md|py|sol|yaml))?)`")


def test_every_path_that_a_page_names_exists() -> None:
    pages = [ROOT / "README.md", ROOT / "controllers" / "README.md", ROOT / "tests" / "README.md", *(ROOT / "docs").rglob("*.md")]
    named = {(page.name, path) for page in pages for path in NAMED.findall(page.read_text())}
    assert len(named) >= 50
    assert not {(page, path) for page, path in named if not any(ROOT.glob(path))}


def test_the_picture_of_the_architecture_page_has_every_part_and_package() -> None:
    page = (ROOT / "docs" / "internals" / "architecture.md").read_text()
    drawn = {part: set(re.findall(r"(\w+)/", rest)) for part, rest in re.findall(r"^│ (\w+)/(.*?)^[├└]", page, re.M | re.S)}
    parts = [path.parent for path in (ROOT / "veil").glob("*/__init__.py")]
    assert drawn == {one.name: {room.parent.name for room in one.glob("*/__init__.py")} for one in parts}
