"""The quick look at an object says what jsonschema says: never yes to what is wrong, and yes to what people write."""

import copy
from typing import Any

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from veil.manifest.schemas import FILE_KINDS, KINDS, schema
from veil.manifest.validation.quick_check import conforms
from veil.manifest.validation.schema_errors import schema_errors

ODD = st.sampled_from(
    [None, True, False, 0, 1, -1, 1.0, 1.5, 2**70, "", "x", "a\n", "-a", "1", "100m", "64Mi", "é" * 300, [], {}]
)
SAMPLES = {
    "address": ["192.0.2.7", "2001:db8::7"],
    "base64": ["YWJj"],
    "cpu": ["100m", 1, 0.5],
    "bytes": ["64Mi", 1 << 20],
    "count": ["1", 2],
    "cidr": ["10.0.0.0/8", "2001:db8::/32"],
    "duration": ["1m", "1h30m"],
    "cron": ["*/5 * * * *", "@daily"],
    "time-zone": ["Europe/Berlin", "UTC"],
    "git-url": ["https://git.example.org/shop.git", "file:///srv/shop.git"],
    "version-range": ["^1.2", ">=1.2 <2"],
    "peer-id": ["12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5"],
}
WORDS = (
    "a",
    "a-b",
    "A_1",
    "/a",
    "example.org/a",
    "1.5",
    "0x" + "ab" * 20,
    "ab" * 32,
    "2026-12-18T10:00:00Z",
    "https://a.example",
)


def matching(part: Any) -> st.SearchStrategy[Any]:
    """Mostly what the schema asks for, with all its optional fields now and then."""
    if part is True or part == {}:
        return ODD
    if "const" in part or "enum" in part:
        return st.sampled_from([part["const"]] if "const" in part else part["enum"])
    kind = part.get("type", "string")
    kinds = [kind] if isinstance(kind, str) else kind
    return st.one_of([_of_type(one, part) for one in kinds])


def _of_type(kind: str, part: Any) -> st.SearchStrategy[Any]:
    if kind == "object":
        named = {name: matching(below) for name, below in part.get("properties", {}).items() if below is not False}
        required = {name: named.pop(name) for name in part.get("required", ()) if name in named}
        known = st.fixed_dictionaries(required, optional=named)
        if isinstance(part.get("additionalProperties"), dict):
            return st.dictionaries(st.sampled_from(WORDS), matching(part["additionalProperties"]), max_size=2)
        return known
    if kind == "array":
        return st.lists(matching(part.get("items", True)), min_size=part.get("minItems", 0), max_size=2)
    if "format" in part:
        return st.sampled_from([one for one in SAMPLES[part["format"]] if _is_of(one, kind)])
    if kind == "string":
        return st.sampled_from(WORDS)
    if kind in ("integer", "number"):
        return st.integers(part.get("minimum", 0), min(part.get("maximum", 9), part.get("minimum", 0) + 9))
    return st.booleans() if kind == "boolean" else st.none()


def _is_of(value: Any, kind: str) -> bool:
    return isinstance(value, {"string": str, "integer": int}.get(kind, (int, float)))


def places(value: Any) -> list[tuple[Any, Any]]:
    """Everything in ``value`` that can be replaced: what it is in, and its key there."""
    keys = list(value) if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else []
    return [(value, key) for key in keys] + [place for key in keys for place in places(value[key])]


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("kind", [*KINDS, *FILE_KINDS])
def test_it_agrees_with_jsonschema(kind: str) -> None:
    seen = {True: 0, False: 0}

    @settings(max_examples=25, deadline=None)
    @given(matching(schema(kind)), st.data())
    def agrees(right: Any, data: st.DataObject) -> None:
        assert conforms(right, schema(kind)) == (schema_errors(right, kind) == [])
        seen[conforms(right, schema(kind))] += 1
        obj = copy.deepcopy(right)
        assume(places(obj))
        place, key = data.draw(st.sampled_from(places(obj)))
        if isinstance(place, dict) and data.draw(st.booleans()):
            place[data.draw(st.sampled_from(["x", "", "a b", key]))] = place.pop(key)
        else:
            place[key] = data.draw(ODD)
        assert conforms(obj, schema(kind)) == (schema_errors(obj, kind) == [])
        seen[conforms(obj, schema(kind))] += 1

    agrees()
    assert all(seen.values()), f"only one answer was tried: {seen}"


def test_a_keyword_that_it_does_not_know_is_no_yes() -> None:
    assert conforms("a", {"type": "string"})
    assert not conforms("a", {"type": "string", "contentEncoding": "base64"})


def test_what_only_jsonschema_can_say_is_left_to_it() -> None:
    assert not conforms([{}, []], {"uniqueItems": True})
    assert not conforms(1.0, {"enum": [1]})
