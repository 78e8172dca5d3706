"""Names are read as admission takes them, whoever has written them."""

import pytest

from veil.model.manifest.schemas import ANCHORED_KINDS, schema
from veil.model.wire.names import (
    DOTTED,
    LABEL,
    LONG_NAME_MAX_CHARS,
    NAME_MAX_CHARS,
    is_dotted,
    is_label,
    is_name_of,
    is_node_name,
)

WRONG = ("", "-a", "a-", ".", "..", "a b", "a\n", "a\x1b", "a/b", 'a"', "a#", "ä", "a_", "٣", "a" * (LONG_NAME_MAX_CHARS + 1))
LONG = "a" * (NAME_MAX_CHARS + 1)


@pytest.mark.parametrize("kind", ANCHORED_KINDS)
def test_names_are_those_of_the_schemas(kind: str) -> None:
    said = schema(kind)["properties"]["metadata"]["properties"]
    assert said["namespace"]["pattern"] == LABEL.replace(r"\Z", "$")
    assert said["name"]["pattern"] == (DOTTED if is_name_of(kind, "a.b") else LABEL).replace(r"\Z", "$")
    assert said["namespace"]["maxLength"] == NAME_MAX_CHARS
    assert [is_name_of(kind, "a" * (said["name"]["maxLength"] + more)) for more in (0, 1)] == [True, False]
    assert is_name_of(kind, "a-1")
    assert not any(is_name_of(kind, text) for text in WRONG)


def test_names_of_containers_and_nodes() -> None:
    assert not any(check(text) for check in (is_label, is_dotted, is_node_name) for text in (*WRONG, LONG))
    assert [check("other.one") for check in (is_label, is_dotted, is_node_name)] == [False, True, True]
    assert is_node_name("Berlin_1.example")
