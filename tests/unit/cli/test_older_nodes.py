"""A chart's wishes stay accepted when the command is newer than its node."""

import json
from unittest.mock import Mock

import pytest

from tests.unit.model.manifest.kubernetes.charts import REGION, TOGETHER, manifest, spread
from veil.cli.older_nodes import as_known_to
from veil.model.manifest.placement import rules_in
from veil.model.manifest.validation.validate import read


@pytest.mark.parametrize(("version", "rules"), [("0.5.0", []), ("0.6.0", ["together", "placement.apart"])])
def test_an_older_node_gets_no_field_that_it_would_refuse(
    version: str, rules: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    (obj,) = read(json.dumps(manifest(spread(REGION), notes=TOGETHER)))
    client = Mock(version=lambda: {"gitVersion": f"v1.34.0+veil-{version}"})
    assert rules_in(as_known_to(client, obj)["spec"]) == rules
    assert capsys.readouterr().err.count("is ignored") == 2 - len(rules)
