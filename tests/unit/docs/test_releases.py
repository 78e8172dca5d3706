"""The manual describes today's product: only the changelog and the pages on upgrades and compatibility name releases.

Today's release counts too. "Before" it means the older ones, and the next release makes it one of them.
"""

import re

import pytest

from tests.unit.docs.pages import DOCS, PAGES, ROOT
from veil import __version__

COMPATIBILITY = DOCS / "reference" / "compatibility.md"
UPGRADES = [DOCS / "how-to" / "upgrade.md", DOCS / "reference" / "older-releases.md"]
FROM_THE_CODE = [*DOCS.glob("reference/kinds/*.md"), DOCS / "reference/reasons.md", DOCS / "reference/client.md"]
"""These say which least version a field or a reason needs."""
RELEASES = re.findall(r"^\| ([\d.]+) \|", COMPATIBILITY.read_text().split("## Releases")[1].split("\n## ")[0], re.M)


def named(text: str) -> list[str]:
    """Returns the releases in the text. Two numbers alone are a figure, unless the word before them says otherwise."""
    whole = re.findall(r"\d+(?:\.\d+)+", text)
    short = re.findall(r"\b(?:before|since|releases?|versions?|Veil)\s+(\d+(?:\.\d+)+)", text, re.I)
    return [one for one in whole if one in RELEASES] + [one for one in short if f"{one}.0" in RELEASES]


def test_the_table_of_releases_ends_with_todays() -> None:
    assert (RELEASES[0], RELEASES[-1]) == ("0.1.0", __version__)


@pytest.mark.parametrize("release", RELEASES[1:])
def test_a_release_begins_with_a_summary_and_the_way_to_its_steps(release: str) -> None:
    summary = (ROOT / "CHANGELOG.md").read_text().split(f"\n## {release} ")[1].split("\n\n")[1]
    assert summary[0].isalpha()
    assert any(f"({page.relative_to(ROOT)}" in summary for page in UPGRADES)
    assert any(f"to {release}" in page.read_text().lower() for page in UPGRADES)


def test_no_other_page_names_a_release() -> None:
    others = set(PAGES) - {COMPATIBILITY, *UPGRADES, ROOT / "CHANGELOG.md", *FROM_THE_CODE}
    found = {str(page.relative_to(ROOT)): releases for page in others if (releases := named(page.read_text()))}
    assert not found, "move what still holds to docs/reference/compatibility.md"


@pytest.mark.parametrize(
    ("text", "releases"),
    [
        ("It needs 0.6.0.", ["0.6.0"]),
        ("Releases before\n0.5 made such keys", ["0.5"]),
        ("0.5 s to 10.0.1.0/24, with restic 0.18.1", []),
    ],
)
def test_a_release_is_told_from_other_numbers(text: str, releases: list[str]) -> None:
    assert named(text) == releases
