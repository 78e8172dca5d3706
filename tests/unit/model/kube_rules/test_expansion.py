"""References to variables in a template: Kubernetes' rules, but for ``$$``, which shells know."""

import pytest

from veil.errors import LimitExceeded
from veil.model.kube_rules.expansion import REPLACED_MAX_CHARS, Expansion, environment, expanded, expanded_words, literal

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
        ("$(A) $$(A", "1 $$(A"),
        ("$(echo $(A))", "$(echo $(A))"),
    ],
)
def test_references(text: str, wanted: str) -> None:
    assert expanded(text, VARIABLES) == wanted


def test_variables_know_those_before_them() -> None:
    entries = [("HOST", "db"), ("URL", "http://$(HOST):$(PORT)/$(NODE)"), ("PORT", "80")]
    assert environment(entries, {"NODE": "n1"})["URL"] == "http://db:$(PORT)/n1"


@pytest.mark.parametrize("text", ["$(A)", "$$(A)", "$(A", "$$(A", "$(A) $($(A"])
def test_a_literal_text_stays_as_it_is(text: str) -> None:
    assert expanded(literal(text), VARIABLES) == text


def test_variables_that_double_each_other_end_at_the_limit() -> None:
    entries = [("V0", "x"), *((f"V{number + 1}", f"$(V{number})$(V{number})") for number in range(24))]
    assert len(environment(entries[:21], {})["V20"]) == 1 << 20
    with pytest.raises(LimitExceeded, match="2 MiB"):
        environment(entries, {})


def test_arguments_share_one_limit() -> None:
    half = {"A": "x" * (REPLACED_MAX_CHARS // 2)}
    assert len(expanded_words(["$(A)"] * 2, half)) == 2
    with pytest.raises(LimitExceeded):
        expanded_words(["$(A)"] * 3, half)


def test_a_text_that_closes_no_reference_is_read_once() -> None:
    """Read to its end from each bracket, it takes hours."""
    text = "$(" * 500_000
    assert expanded(text, VARIABLES) == text


def test_only_a_kubelet_halves_two_signs_outside_a_reference() -> None:
    expansion, text = Expansion(VARIABLES), "pa$$word $$(A) $(A) $(NONE)"
    assert expansion.as_host(text) == "pa$$word $(A) 1 $(NONE)"
    assert expansion.as_kubelet(text) == "pa$word $(A) 1 $(NONE)"
