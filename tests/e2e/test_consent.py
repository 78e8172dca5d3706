"""Nodes that ask for consent follow an epoch only after their operators' commands, and announce a weaker limit."""

import json
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec
import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster, new_cluster
from tests.e2e.cluster.full_rounds import IN_A_ROUND
from tests.e2e.cluster.rotation import as_admin, committee_of_all, condition, epochs, hold, key, own_status
from tests.e2e.manual.sessions import Session
from tests.unit.docs.pages import DOCS
from tests.waiting import eventually
from veil.base.types import Figures
from veil.node.free_room.secret_reserve import FILE, SecretReserve

pytestmark = [pytest.mark.e2e, pytest.mark.plain, pytest.mark.timeout(600)]


ALL_MEMORY = SecretReserve(10, Figures(cpu_milli=0, memory_bytes=1 << 50, disk_bytes=0, gpu_count=0))
"""Two nodes find this reserve in their directories, and the third draws its own by the guide."""


@pytest.fixture(scope="module")
def wary() -> Iterator[Cluster]:
    """A cluster whose nodes have an epoch, and no record of consents: as after their update."""
    with new_cluster() as running:
        running.dev("stop")
        for settings in running.directory.glob("nodes/*/node.env"):
            settings.write_text(settings.read_text().replace("VEIL_KEY_EPOCHS=any", "VEIL_KEY_EPOCHS=consented"))
            shutil.rmtree(settings.with_name("consents"))
        for name in ("node-1", "node-2"):
            Path(running.members[name]["directory"], FILE).write_bytes(msgspec.json.encode(ALL_MEMORY))
        running.dev("start")
        yield running


def test_a_secret_reserve_is_open_to_its_own_organisation_alone(
    wary: Cluster, manifest: Callable[..., Path], tmp_path: Path
) -> None:
    def fates() -> set[str]:
        return {one["status"].get("node") or one["status"].get("reason") for one in wary.get("instances")}

    session, third = Session(wary, tmp_path), wary.members["node-3"]["directory"]
    session.run(f"VEIL_DIR={third} KUBECONFIG={third}/api/kubeconfig VEIL_KUBECONFIG={third}/api/kubeconfig")
    restart = {"systemctl restart veil-node": "veil dev stop node-3 && veil dev start node-3"}
    session.follow((DOCS / "how-to/keep-a-secret-reserve.md").read_text(), restart)
    wary.veil("apply", "-f", str(manifest("each", replicas=3, extra="  placement: {antiAffinity: true}")))  # owned by node-1
    eventually(lambda: fates() == {"node-1", "NoNodeFits", "node-3"}, timeout_s=120, what="node-2 alone offers no room")
    assert json.loads(Path(third, FILE).read_text())["amounts"]["memory_bytes"] > 0
    wary.veil("delete", "workload", "each")
    eventually(lambda: not wary.get("workloads") and not fates(), timeout_s=60, what="the workload is gone")


def test_the_chain_proposes_and_nodes_consent(wary: Cluster, manifest: Callable[..., Path], tmp_path: Path) -> None:
    def all_show(kind: str, reason: str) -> None:
        eventually(lambda: {condition(wary, name, kind) for name in wary.members} == {reason}, timeout_s=90, what=reason)

    admin = ("--keystore", str(wary.directory / "admin.key"))
    all_show("KeysReady", "EpochComplete")
    wary.veil("apply", "-f", str(manifest("closed", extra=f"{IN_A_ROUND}\n  confidential: true")))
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
