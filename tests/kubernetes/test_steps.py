"""The model of `tests/e2e/data/steps/` is right: the same walks hold on a real Kubernetes."""

import os
from pathlib import Path

import pytest

from bench.kubernetes.cluster import Kubernetes
from bench.kubernetes.storage import VOLUMES, add_storage
from tests.e2e.data.steps.clients import HELM, Clients
from tests.e2e.data.steps.model import IN_KUBERNETES
from tests.e2e.data.steps.play import play
from tests.e2e.data.steps.walks import walks
from tests.seeds import SEED

STEPS = int(os.environ.get("LEGS") or 1) * int(os.environ.get("LEG_STEPS") or 10)
APPS = 4


@pytest.mark.timeout(300 + 20 * STEPS)
@pytest.mark.skipif(HELM is None, reason="there is no helm")
async def test_programs_find_the_markers_that_the_model_keeps(cluster: Kubernetes, tmp_path: Path) -> None:
    drawn = walks(SEED, IN_KUBERNETES, apps=APPS, steps=STEPS)
    turns = [turn for walk in drawn for turn in walk.turns]
    new_claims = sum(len({*outcome.writes, *outcome.awaited}) + (step.kind == "fill") for step, outcome in turns)
    add_storage(cluster, VOLUMES + new_claims)  # other tests have used the first ones
    await play(SEED, drawn, lambda app: Clients(app, tmp_path, cluster.directory / "admin.conf", cluster.control.wire.inside))
    print(f"SEED={SEED}: {len(turns)} steps")
