"""References to variables in a template: Kubernetes' rules, but for ``$$``, which shells know."""

import pytest

from veil.agent.plan.expansion import environment, expanded

VARIABLES = {"A": "1", "B_C": "two", "EMPTY": ""}


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        ("--port=$(A)", "--port=1"),
        ("$(A)$(B_C)$(EMPTY).", "1two."),
        ("$(date) $(NONE)", "$(date) $(NONE)"),
        ("$$(A)", "$(A)"),
        ("echo $$ $A ${A}", "echo $$ $A ${A}"),
        ("$(A", "$(A"),
        ("$(echo $(A))", "$(echo $(A))"),
    ],
)
def test_references(text: str, wanted: str) -> None:
    assert expanded(text, VARIABLES) == wanted


def test_variables_know_those_before_them() -> None:
    entries = [("HOST", "db"), ("URL", "http://$(HOST):$(PORT)/$(NODE)"), ("PORT", "80")]
    assert environment(entries, {"NODE": "n1"})["URL"] == "http://db:$(PORT)/n1"
