"""Lists the repository's pages."""

from pathlib import Path

ROOT = Path(__file__).parents[3]
DOCS = ROOT / "docs"
PAGES = sorted([*ROOT.glob("*.md"), *DOCS.rglob("*.md"), ROOT / "controllers" / "README.md", ROOT / "tests" / "README.md"])
