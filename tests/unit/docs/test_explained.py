"""The manual leaves fields and corner cases to `veil explain` and `veil help`, so these have to answer."""

import re
from collections.abc import Iterator

import pytest
from click.testing import CliRunner

from tests.unit.docs.pages import PAGES
from veil.cli.main import veil
from veil.manifest.schemas import Schema, schema


def undescribed(part: Schema, path: str) -> Iterator[str]:
    for name, below in part.get("items", part).get("properties", {}).items():
        if not below.get("description"):
            yield f"{path}.{name}"
        yield from undescribed(below, f"{path}.{name}")


@pytest.mark.parametrize("kind", ["Workload", "Instance", "GitSource"])
def test_every_field_has_a_description(kind: str) -> None:
    parts = schema(kind)["properties"]
    assert [*undescribed(parts["spec"], "spec"), *undescribed(parts["status"], "status")] == []


def test_what_pages_refer_to_is_there() -> None:
    named = {words for page in PAGES for words in re.findall(r"`veil ((?:explain|help) [\w. -]+)`", page.read_text())}
    without_gaps = sorted(words for words in named if not re.search(r"KIND|FIELD|COMMAND", words))
    assert len(without_gaps) > 30
    assert [words for words in without_gaps if CliRunner().invoke(veil, words.split()).exit_code] == []
