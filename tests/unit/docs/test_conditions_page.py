"""The page on conditions names every reason that the code can give, and no other."""

import re

import pytest

from tests.unit.docs.reasons import ROOT, reasons
from veil.cli.diagnosis.explanations import EXPLANATIONS

PAGE = (ROOT / "docs" / "reference" / "conditions.md").read_text()
SOURCES = ("veil/secrecy/placement/reasons.py", "veil/host/agent/status.py", "veil/model/rollout/status.py")


@pytest.mark.parametrize("source", SOURCES)
def test_every_reason_is_explained(source: str) -> None:
    found = reasons(source)
    assert len(found) >= 8
    assert not {reason for reason in found if f"`{reason}`" not in PAGE}


def test_every_explanation_is_listed_once() -> None:
    tables = PAGE.split("## Reasons")[1].split("## Node")[0]
    assert sorted(re.findall(r"`([A-Z]\w+)`", tables)) == sorted(EXPLANATIONS)


def test_every_condition_of_a_node_is_explained() -> None:
    source = "".join(path.read_text() for path in (ROOT / "veil" / "node" / "parts").glob("*.py"))
    named = re.findall(r'Condition\("(\w+)", "(\w+)", "(\w+)"', source)
    assert len(named) >= 6
    verdicts = {
        reason
        for part in ("node", "features/web_sites", "features/kubernetes_member")
        for path in (ROOT / "veil" / part).rglob("*.py")
        for reason in re.findall(r'Verdict\(\s*(?:True|False), "(\w+)"', path.read_text())
    }
    assert {"NotInCommittee", "InClass", "EpochMissing"} <= verdicts
    assert not {word for words in [*named, verdicts, ("ClassUnreachable",)] for word in words if f"`{word}`" not in PAGE}
