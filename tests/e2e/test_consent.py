"""Nodes that ask for consent follow an epoch only after their operators' commands, and announce a weaker limit."""

import json
import shutil
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster, chosen_runtime, eventually
from tests.e2e.cluster.rotation import as_admin, committee_of_all, condition, epochs, hold, key, own_status

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(600)]

UP_TIMEOUT_S = 180.0


@pytest.fixture
def wary() -> Iterator[Cluster]:
    """A cluster whose nodes have an epoch, and no record of consents: as after their update."""
    directory = Path(tempfile.mkdtemp(prefix="veil-e2e-")) / "c"
    running, where = Cluster(directory, chosen_runtime()), ("--dir", str(directory))
    try:
        running.veil("dev", "up", "--nodes", "3", "--runtime", running.runtime, *where, timeout_s=UP_TIMEOUT_S)
        running.veil("dev", "stop", *where)
        for settings in directory.glob("nodes/*/node.env"):
            settings.write_text(settings.read_text().replace("VEIL_KEY_EPOCHS=any", "VEIL_KEY_EPOCHS=consented"))
            shutil.rmtree(settings.with_name("consents"))
        running.veil("dev", "start", *where, timeout_s=UP_TIMEOUT_S)
        yield running
    finally:
        running.veil("dev", "down", *where, check=False)
        shutil.rmtree(directory.parent, ignore_errors=True)


def test_the_chain_proposes_and_nodes_consent(wary: Cluster, manifest: Callable[..., Path], tmp_path: Path) -> None:
    def all_show(kind: str, reason: str) -> None:
        eventually(lambda: {condition(wary, name, kind) for name in wary.members} == {reason}, timeout_s=90, what=reason)

    admin = ("--keystore", str(wary.directory / "admin.key"))
    all_show("KeysReady", "EpochComplete")
    wary.veil("apply", "-f", str(manifest("closed", extra="  confidential: true")))
    dealt = hold(wary, committee_of_all(wary, tmp_path))  # on node-1, which so consents
    as_admin(wary, "publish", dealt["directory"])
    key(wary, "consent", dealt["digest"], at="node-2")
    all_show("NextKeysReady", "EpochNotAccepted")
    assert (epochs(wary)[2]["demands"], epochs(wary)[2]["sharesTaken"]) == (0, 0)
    assert "has not accepted epoch 2" in key(wary, "activate", "2", *admin, check=False).stderr

    key(wary, "consent", dealt["digest"], at="node-3")
    all_show("NextKeysReady", "Prepared")
    eventually(lambda: epochs(wary)[2]["demands"] == 1, timeout_s=60, what="demand for the next epoch")
    as_admin(wary, "activate", "2")
    eventually(lambda: all(own_status(wary, name)["keyEpoch"].get("epoch") == 2 for name in wary.members), what="epoch 2")
    wary.veil("scale", "workload/closed", "--replicas", "2")
    wary.veil("rollout", "status", "workload/closed", "--timeout", PATIENCE)
    shown = json.loads(key(wary, "show", "2", "-o", "json").stdout)
    assert shown["organisationsToDecrypt"] == 1, "it has one dealer"
    assert 512 < shown["decisionsLeft"] < shown["decisionsAllowed"] == own_status(wary, "node-1")["keyEpoch"]["decisionsAllowed"]

    policy = ("--dir", wary.members["node-1"]["directory"], *admin)
    wary.veil("policy", "set", "--notice-s", "3600", *policy)
    assert "this weakens minCandidates" in wary.veil("policy", "set", "--min-candidates", "1", *policy).stderr
    all_show("LimitsKept", "WeakeningAnnounced")
    assert json.loads(wary.veil("policy", "get", "-o", "json").stdout)["minCandidates"] == 8
