"""Conditions and their reasons: words that `veil wait`, scripts and alerts go by.

A word counts when docs/reference/conditions.md names it and the code still says it.
"""

import re
from pathlib import Path

from tests.unit.features.sides import is_for_command_line
from tests.unit.node.conditions.table import health_of
from tests.unit.surface.entries import Entries, Name, facts
from veil.cli.diagnosis.explanations import EXPLANATIONS

ROOT = Path(__file__).parents[3]
PAGE = ROOT / "docs" / "reference" / "conditions.md"
SPEAKERS = ("features", "node", "api", "host/agent", "secrecy/objects", "secrecy/placement", "model/rollout")
"""The parts of Veil that write conditions. The command line only explains them."""


def conditions() -> Entries:
    found: Entries = {}
    for word in sorted(_documented() & _said()):
        explained = EXPLANATIONS.get(word)
        found[Name("conditions", "word", word)] = facts(cause=str(explained.cause) if explained else None)
    for one in health_of().table:
        found[Name("conditions", "Node", one.kind)] = {"true": one.good, "false": one.bad}
    return found


def _documented() -> set[str]:
    return set(re.findall(r"`([A-Z][a-z]\w+)`", PAGE.read_text()))


def _said() -> set[str]:
    paths = [path.relative_to(ROOT) for part in SPEAKERS for path in (ROOT / "veil" / part).rglob("*.py")]
    sources = ((ROOT / path).read_text() for path in paths if not is_for_command_line(path))
    return {word for source in sources for word in re.findall(r'"([A-Z][a-z]\w+)"', source)}
