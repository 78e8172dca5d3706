"""A rollout needs no part of an earlier generation."""

import pytest

from tests.unit.node.records.home import a_home, deployment
from tests.unit.secrecy.objects.sweeping import Sweeps
from tests.unit.secrecy.objects.world import envelope_of, valid
from veil.api.kubernetes.revisions import hash_labels
from veil.client.rollouts import REPLICASETS, revisions_in, rolled_back
from veil.model.manifest.kubernetes.deployments import replica_set
from veil.model.wire.policy import NEW_CLUSTER
from veil.secrecy.objects.sweep import UNCLAIMED_S


@pytest.fixture
async def home():
    async with a_home(NEW_CLUSTER.least_version) as running:
        yield running


@pytest.fixture
async def old_binding(home, tmp_path):
    """Returns a binding of the first generation, after a change of the image and a sweep."""
    sweeps = Sweeps(home.world, tmp_path)
    await home.apply(workload := deployment("hello"))
    binding = home.binding("hello")
    old = envelope_of(home.node)
    workload["spec"]["template"]["spec"]["containers"][0]["image"] = "broken"
    await home.apply(workload)
    assert sweeps.copies(old.template or old.body) == 3
    await sweeps.run(after_s=UNCLAIMED_S)
    assert sweeps.copies(old.template or old.body) == 0
    return binding


async def test_an_old_replica_of_a_stuck_rollout_starts_again(home, old_binding):
    await home.world.restart(1)
    desired = home.desired(old_binding, 1)
    assert (desired.starts, desired.runs, desired.spec["containers"][0]["image"]) == (True, True, "busybox")


async def test_an_undo_writes_the_old_template_again(home, old_binding):
    live = home.store.get("Workload", "default", "hello")
    listed = [replica_set(revision, hash_labels(revision, home.store), 0, {}) for revision in home.store.list("Revision")]
    await home.writer.apply(valid(rolled_back(live, revisions_in(live, {REPLICASETS: listed}), 0)[1]), live)
    home.store.delete("Workload", "default", "hello")
    assert (home.reader.has_read("default"), home.reader.has_read("other")) == (False, True)
    await home.read()
    assert home.reader.has_read("default")
    assert home.store.get("Workload", "default", "hello")["spec"]["template"]["containers"][0]["image"] == "busybox"
