"""What is read of an index, and which tag a range gets."""

import pytest

from veil.errors import InvalidInput
from veil.features.gitops.fetch.chart_index import IndexEntry, address_in, newest_entry, newest_tag, parsed_index
from veil.features.gitops.render.chart_versions import RANGE_MAX_CHARS, VERSION_MAX_CHARS, ChartRange, chart_version

INDEX = b"""
entries:
  empty:
  db:
  - &first {version: "1.10", digest: ab, urls: &urls [a.tgz, b.tgz], dependencies: [{version: 9.0.0}]}
  - {version: 2.0.0, urls: *urls, digest: null}
  - {<<: *first, version: 3.0.0}
  - {version: 4.0.0}
  - null
"""


def test_an_index_may_have_anchors_and_gaps() -> None:
    entries = parsed_index(INDEX)["db"]
    assert entries == {"1.10": ("a.tgz", "ab"), "2.0.0": ("a.tgz", ""), "3.0.0": ("a.tgz", "ab"), "4.0.0": ("", "")}
    version, warning = newest_entry(entries, "")
    assert (version, "4.0.0" in warning) == ("3.0.0", True)
    assert newest_entry({"nightly": IndexEntry("a.tgz", "")}, "nightly") == ("nightly", "")


@pytest.mark.parametrize(
    "text", [b"", b"<html>", b"a: b", b"entries: [a]", b"entries: {a: *b}", b"{[a]: b}", b"\xff", b"[" * 9999], ids=len
)
def test_what_is_no_index(text: bytes) -> None:
    with pytest.raises(InvalidInput, match="no index"):
        parsed_index(text)


@pytest.mark.parametrize(
    ("wanted", "as_helm", "tag", "is_warned_of"),
    [
        ("*", True, "1.2.3_b", True),
        ("*", False, "v2.0.0", False),
        ("2.x", True, "v2.0.0", False),
        ("1.2", True, "1.2", False),
        ("1.2", False, "1.2.3_b", False),
    ],
)
def test_which_tag_counts(wanted: str, as_helm: bool, tag: str, is_warned_of: bool) -> None:
    chosen, warning = newest_tag(["latest", "1.2", "1.2.3_b", "v2.0.0"], wanted, as_helm=as_helm)
    assert (chosen, bool(warning)) == (tag, is_warned_of)


def test_versions_and_ranges_are_bounded() -> None:
    assert [bool(chart_version("1" * count)) for count in (VERSION_MAX_CHARS, VERSION_MAX_CHARS + 1)] == [True, False]
    with pytest.raises(InvalidInput, match="not a range"):
        ChartRange("1" * RANGE_MAX_CHARS)
    assert "1.0.0" in ChartRange("1".ljust(RANGE_MAX_CHARS))
    with pytest.raises(InvalidInput, match="RANGE_MAX_CHARS"):
        ChartRange("1".ljust(RANGE_MAX_CHARS + 1))


@pytest.mark.parametrize(("server", "query"), [("a.example", "?sig=S"), ("b.example", "?own"), ("a.example:8443", "?own")])
def test_the_query_of_a_repository_goes_only_to_its_server(server: str, query: str) -> None:
    assert address_in("https://a.example/c?sig=S", f"//{server}/x.tgz?own") == f"https://{server}/x.tgz{query}"
