"""The same file means the same to `veil apply` and to kubectl, or the difference is told."""

import pytest

from veil.model.manifest.dialects import read_otherwise
from veil.model.manifest.parse import load


@pytest.mark.parametrize(
    ("value", "told"),
    [
        ("yes", "yes is text here, and true for kubectl"),
        ("Off", "Off is text here, and false for kubectl"),
        ("0644", "another number for kubectl"),
        ("010", "another number for kubectl"),
        ("1_000", "another number for kubectl"),
        ("0b11", "another number for kubectl"),
    ],
)
def test_what_kubectl_reads_otherwise(value: str, told: str) -> None:
    text = f"a: 1\nb: [{value}]\n"
    (said,) = read_otherwise(text, "x.yaml")
    assert said.startswith("x.yaml:2: ")
    assert told in said
    assert load(text)[0].value["b"] == [value], "as text"
    assert list(read_otherwise(f"b: ['{value}', !!str {value}, \"{value}\"]\nc: |\n  {value}\n", "x.yaml")) == []


@pytest.mark.parametrize("value", ["true", "0", "10", "-1", "1.10", "0x1F", "0o17", "nobody", "a_b", "10.0.0.1", "2001-01-01"])
def test_what_both_read_alike(value: str) -> None:
    assert list(read_otherwise(f"a: {value}", "x.yaml")) == []


def test_what_a_merge_key_brings() -> None:
    text = "kind: Deployment\napiVersion: apps/v1\nspec: {<<: {replicas: 02}}\nx: {<<: [{a: {b: 02}}]}"
    assert [one.split(":")[1] for one in read_otherwise(text, "x.yaml")] == ["4"]


def test_no_number_is_repeated() -> None:
    """It may be a secret."""
    assert "0815" not in "".join(read_otherwise("pin: 0815", "x.yaml"))
