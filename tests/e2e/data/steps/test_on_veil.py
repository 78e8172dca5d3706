"""No ordinary step loses data: seeded walks with kubectl, Helm, Git and restic on a cluster, against the model."""

import asyncio
import os
import random
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.cluster.backups import backup_secret
from tests.e2e.cluster.dev_cluster import Cluster, kill
from tests.e2e.cluster.permissions import Permission
from tests.e2e.data.steps.clients import HELM
from tests.e2e.data.steps.manifests import BACKUP_SECRET
from tests.e2e.data.steps.model import KINDS, RESTART
from tests.e2e.data.steps.on_veil import OnVeil
from tests.e2e.data.steps.play import play
from tests.e2e.data.steps.walks import occurring, walks
from tests.seeds import GIVEN, seed_or
from tests.waiting import eventually
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.store.backups.records import rules_name, state_name

SEED = seed_or(216)
"""The usual one has every kind of step."""

LEG_STEPS = int(os.environ.get("LEG_STEPS") or 4)
LEGS = int(os.environ.get("LEGS") or 2)
APPS = 4
DRAWN = walks(SEED, KINDS, apps=APPS, steps=LEG_STEPS, legs=LEGS)

_RECORDS = {
    *(rules_name("Workload", one.app.name) for one in DRAWN),
    *(record for one in DRAWN for claim in one.app.names for record in (rules_name(KIND, claim), state_name(claim))),
}
"""The node would delete these ConfigMaps ten minutes later."""

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.timeout(40 * LEGS * LEG_STEPS),
    pytest.mark.permitted(Permission.BACKUP_FOLDER, Permission.GIT_FOLDERS),
]


@pytest.fixture
def with_copies(cluster: Cluster, tmp_path: Path) -> Iterator[Cluster]:
    """Afterwards nothing of the walks is left: other tests count containers and transactions."""
    if cluster.runtime == "process" or HELM is None:
        pytest.skip("it needs Helm, and containers with volumes")
    (secret := tmp_path / "secret.yaml").write_text(backup_secret(BACKUP_SECRET, cluster))
    before = _containers(cluster)
    cluster.veil("apply", "-f", str(secret))
    yield cluster
    for kind in ("gitsource", "workload", "pvc", "secret", "configmap"):
        names = [one["metadata"]["name"] for one in cluster.get(kind)]
        if names := [name for name in names if "steps" in name or name in _RECORDS]:
            cluster.veil("delete", kind, *names, "--ignore-not-found")
    eventually(lambda: _containers(cluster) <= before, timeout_s=90, what="their containers are gone")


def _containers(cluster: Cluster) -> set[str]:
    return set[str]().union(*cluster.all_containers().values())


async def test_programs_find_the_markers_that_the_model_keeps(with_copies: Cluster, tmp_path: Path) -> None:
    cluster, chance = with_copies, random.Random(SEED)
    assert GIVEN is not None or occurring(DRAWN) == {*KINDS, RESTART, "taken back", "discarded"}

    def used(node: str) -> list[Path]:
        """Returns the directories of a node in which a program has run."""
        return [one.parent for one in Path(cluster.members[node]["directory"]).glob("claims/*/*/ran-steps*")]

    async def restart() -> None:
        node = chance.choice([one for one in sorted(cluster.members) if used(one)])
        print(f"{node} restarts")
        kill(cluster, node)
        await asyncio.to_thread(cluster.veil, "dev", "start", node, "--dir", str(cluster.directory))

    await play(SEED, DRAWN, lambda app: OnVeil(app, tmp_path, cluster), restart)
    unmarked = [one for node in cluster.members for one in used(node) if not (one / "marker").exists()]
    assert not unmarked, f"SEED={SEED}: a program ran on an empty directory between two looks"
    print(f"SEED={SEED}: {sum(len(one.turns) for one in DRAWN)} steps")
