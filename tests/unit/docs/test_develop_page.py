"""The pages for engineers name the Makefile's targets as they are."""

import re
from pathlib import Path

from tests.makefile import TARGETS

ROOT = Path(__file__).parents[3]
INTERNALS = ROOT / "docs" / "internals"
TESTS = ROOT / "tests" / "README.md"


def named(page: Path) -> set[str]:
    return set(re.findall(r"`make ([a-z0-9-]+)`", page.read_text()))


def test_every_named_target_exists() -> None:
    assert not {(page.name, target) for page in (TESTS, *INTERNALS.glob("*.md")) for target in named(page) - set(TARGETS)}


def test_every_test_and_soak_has_its_occasion() -> None:
    proving = {target for target in TARGETS if target.startswith(("test", "soak-"))}
    assert len(proving) >= 10
    assert not proving - named(TESTS)
