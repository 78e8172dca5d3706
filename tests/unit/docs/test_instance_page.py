"""The manual names every condition and reason of Instances, and each has a test in ``instance_proofs.yaml``."""

import ast
import re
from pathlib import Path

import yaml

from tests.syntax import nodes_of
from tests.unit.docs.proofs import missing
from tests.unit.docs.reasons import reasons

ROOT = Path(__file__).parents[3]
CONDITIONS = (ROOT / "docs" / "reference" / "conditions.md").read_text()
PROOFS: dict[str, list[str]] = yaml.safe_load((ROOT / "tests" / "unit" / "docs" / "instance_proofs.yaml").read_text())


def test_every_reason_is_listed_and_has_a_test() -> None:
    found = reasons("veil/host/agent/status.py")
    assert len(found) >= 15
    assert not {reason for reason in found if f"`{reason}`" not in CONDITIONS}
    assert not {reason for reason in found if not any("::test_" in proof for proof in PROOFS.get(reason, ()))}


def test_every_test_that_is_named_for_a_reason_speaks_of_it() -> None:
    """By the reason itself or by its constant, in the test or in what it is parametrized with."""
    silent = set()
    for reason in reasons("veil/host/agent/status.py"):
        constant = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", reason).upper()
        sources = [_source(*proof.split("::")) for proof in PROOFS[reason] if "::" in proof]
        if not any(reason in source or constant in source for source in sources):
            silent.add(reason)
    assert not silent


def test_every_condition_is_there() -> None:
    source = (ROOT / "veil" / "node" / "instances" / "reports.py").read_text()
    shown = set(re.findall(r'\("(Placed|Ready|\w+Checked)", ', source))
    assert len(shown) == 3
    assert not {f"| `{name}` |" for name in shown if f"| `{name}` |" not in CONDITIONS}


def test_every_test_that_is_named_exists() -> None:
    named = [proof for proofs in PROOFS.values() for proof in proofs]
    assert len(named) >= 60
    assert not missing(named)


def _source(file: str, name: str) -> str:
    """Returns the source of one test, with its decorators."""
    text = (ROOT / file).read_text()
    for node in nodes_of(text):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name == name:
            first = min([node.lineno, *(decorator.lineno for decorator in node.decorator_list)])
            return "\n".join(text.splitlines()[first - 1 : node.end_lineno])
    return ""
