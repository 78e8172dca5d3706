"""A few of Kubernetes' own conformance tests, which `make test-all` runs. `make test-conformance` runs all."""

import re

import pytest

from bench.virtual_node.clusters import ClusterPair
from bench.virtual_node.conformance import run_suite, unrunnable

pytestmark = pytest.mark.skipif(bool(unrunnable()), reason=str(unrunnable()))

FEW = (
    "Downward API should provide pod name, namespace and IP address as env vars",
    "Secrets should be consumable via the environment",
    "should invoke init containers on a RestartNever pod",
    "Pods should support remote command execution over websockets",
    "should support sysctls",
    "should execute poststart exec hook properly",
)


@pytest.fixture(scope="module")
def outcomes(pair: ClusterPair) -> dict[str, str]:
    return run_suite(pair, "|".join(map(re.escape, FEW)))


@pytest.mark.parametrize("title", FEW)
def test_it_passes(outcomes: dict[str, str], title: str) -> None:
    assert [why for name, why in outcomes.items() if title in name] == [""]
