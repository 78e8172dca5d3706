import pytest

from veil.errors import InvalidInput
from veil.model.manifest.values.versions import VersionRange, version_of

VERSIONS = [
    "0.2.3",
    "0.2.9",
    "0.3.0",
    "1.0.0-alpha.beta",
    "1.0.0",
    "1.2.0",
    "1.2.3",
    "1.9.0",
    "2.0.0-rc.1",
    "2.0.0",
    "2.1.0",
    "3.0.0",
]


def matching(text: str) -> str:
    wanted = VersionRange(text)
    return " ".join(name for name in VERSIONS if (version := version_of(name)) and version in wanted)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("1.2.3", "1.2.3"),
        ("=1.2.3", "1.2.3"),
        ("1.2", "1.2.0 1.2.3"),
        ("1.x", "1.0.0 1.2.0 1.2.3 1.9.0"),
        ("1.2.*", "1.2.0 1.2.3"),
        ("*", "0.2.3 0.2.9 0.3.0 1.0.0 1.2.0 1.2.3 1.9.0 2.0.0 2.1.0 3.0.0"),
        ("^1.2", "1.2.0 1.2.3 1.9.0"),
        ("^0.2.3", "0.2.3 0.2.9"),
        ("~1.2.1", "1.2.3"),
        ("~> 1.2", "1.2.0 1.2.3"),
        ("~1", "1.0.0 1.2.0 1.2.3 1.9.0"),
        (">1.2", "1.9.0 2.0.0 2.1.0 3.0.0"),
        (">=1.9 <2.1", "1.9.0 2.0.0"),
        (">= 1.9, < 2.1", "1.9.0 2.0.0"),
        ("<=1.2", "0.2.3 0.2.9 0.3.0 1.0.0 1.2.0 1.2.3"),
        ("1.2 - 2.0", "1.2.0 1.2.3 1.9.0 2.0.0"),
        ("0.2 || 3", "0.2.3 0.2.9 3.0.0"),
        (">=1.9.0-0", "1.9.0 2.0.0-rc.1 2.0.0 2.1.0 3.0.0"),
        (">=1.9.0-0 <2.0.0", "1.9.0"),  # a release candidate of 2.0.0 is not meant by "below 2"
        ("^2.0.0-rc.1", "2.0.0-rc.1 2.0.0 2.1.0"),
        ("<*", ""),
    ],
)
def test_what_a_range_holds(text: str, expected: str) -> None:
    assert matching(text) == expected


@pytest.mark.parametrize("text", ["", "main", "1.2.3.4", "^", ">=1.2 and <2", "1.2-rc", "1 ||"])
def test_what_is_no_range(text: str) -> None:
    with pytest.raises(InvalidInput, match="not a range"):
        VersionRange(text)


def test_tags_that_are_versions() -> None:
    assert str(version_of("v1.2.3")) == "1.2.3"
    assert version_of("nightly") is None
