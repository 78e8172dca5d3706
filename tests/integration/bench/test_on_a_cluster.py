"""The commands of bench/ that measure a development cluster run to their end. A cluster for each would take minutes."""

from collections.abc import Iterator
from contextlib import nullcontext

import pytest

from bench import apply, cost, gitops, rounds
from bench.rounds import Cluster
from bench.scale.cluster import ScaleCluster
from bench.scale.steps import Trial
from tests.integration.bench.short_runs import ON_A_CLUSTER, run
from veil.cli.dev_cluster.layout import Layout
from veil.host.runtime.daemon import why_unavailable

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    if reason := why_unavailable():
        pytest.skip(reason)
    with Cluster("containerd", options=()) as started:
        yield started


@pytest.mark.parametrize("name", ON_A_CLUSTER)
def test_the_command_runs(
    name: str, cluster: Cluster, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    shared = ScaleCluster(Layout(cluster.directory))
    Trial(name=name, cluster=shared, size=0, limit_s=60.0, rest_s=0.0).clear()
    for module in (apply, cost, gitops, rounds):
        monkeypatch.setattr(module, "Cluster", lambda *arguments: nullcontext(cluster))
    monkeypatch.setattr("bench.scale.__main__.scale_cluster", lambda nodes, **options: nullcontext(shared))
    run(name, ON_A_CLUSTER[name], monkeypatch, directory=cluster.directory)
    assert ON_A_CLUSTER[name].prints in capsys.readouterr().out
