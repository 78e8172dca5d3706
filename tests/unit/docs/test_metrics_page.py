"""The page on metrics has what a node serves, and alarms and dashboard ask for nothing else."""

import json
import re
from pathlib import Path

import yaml

from tests.doubles.api import FakeNode, a_gitsource, a_node, a_workload, an_instance
from veil.api.metrics.exposition import Metrics

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs" / "reference" / "metrics.md").read_text()
SERIES = re.compile(r"(?:_bucket|_total|_sum|_count)$")


def family(series: str) -> str:
    return SERIES.sub("", series)


def on_page() -> set[str]:
    return {family(name) for name in re.findall(r"^\| `(veil_\w+)", PAGE, re.M)}


async def test_every_metric_is_on_the_page_and_no_other(tmp_path: Path) -> None:
    node = FakeNode(tmp_path)
    for obj in (a_node(), a_workload(), an_instance(), a_gitsource()):
        node.store.put(obj)
    text = Metrics(node.store, tuple, extensions=node.sources.extensions).text().decode()
    served = {family(name) for name in re.findall(r"^# TYPE (veil_\w+)", text, re.M)}
    assert len(served) > 15
    assert served == on_page()
    node.store.close()


def test_alarms_and_dashboard_read_what_there_is() -> None:
    rules = yaml.safe_load((ROOT / "packaging" / "prometheus" / "veil.rules.yaml").read_text())
    board = json.loads((ROOT / "packaging" / "grafana" / "veil.json").read_text())
    asked = [rule["expr"] for group in rules["groups"] for rule in group["rules"]]
    asked += [target["expr"] for panel in board["panels"] for target in panel["targets"]]
    named = {family(name) for expression in asked for name in re.findall(r"\bveil_\w+", expression)}
    assert len(named) > 12
    assert named <= on_page()
