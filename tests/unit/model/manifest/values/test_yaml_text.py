"""What Veil prints as YAML can be applied again, with `veil apply` and with kubectl."""

import pytest

from veil.client.command_line.output import dump
from veil.model.manifest.dialects import read_otherwise
from veil.model.manifest.parse import load


@pytest.mark.parametrize(
    "text", ["1e3", "1234e56", "0o17", "089", "y", "N", "no", "", "1.10", "plain", "a\nb\n", "a\n\n", " a\nb"]
)
def test_a_text_stays_that_text(text: str) -> None:
    value = {"data": {"y": text}}
    printed = dump(value, "yaml") + "\n"
    assert [one.value for one in load(printed, "m.yaml")] == [value]
    assert list(read_otherwise(printed, "m.yaml")) == []
