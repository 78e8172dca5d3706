"""What a tenant meets among other organisations that have given it no permission."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import psutil
import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.names import HOME, NODES, SECOND, THIRD
from tests.e2e.cluster.permissions import Permission
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.founded]

DATABASE = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: pair}
spec:
  replicas: 2
  selector: {matchLabels: {app: pair}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  template:
    metadata: {labels: {app: pair}}
    spec:
      terminationGracePeriodSeconds: 0
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: pair}}}
      containers: [{name: main, image: "busybox:1.36", command: [sleep, "1000"], volumeMounts: [{name: data, mountPath: /data}]}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
"""


class NotYetSo(AssertionError):
    """Only this is an expected failure. A command that fails, or a wait that gives up, fails the test."""


@pytest.fixture(autouse=True)
def _nothing_stays(cluster: Cluster) -> Iterator[None]:
    yield
    cluster.veil("delete", "workloads", "--all")
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


def fates(cluster: Cluster) -> set[str]:
    """Returns each replica's node, or the reason why it has none."""
    statuses = [instance.get("status", {}) for instance in cluster.get("instances")]
    return {status.get("node") or status.get("reason", "") for status in statuses}


def test_each_organisation_has_a_namespace_that_only_it_writes(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    organisations = cluster.status()["organisations"]
    assert [organisation["name"] for organisation in organisations] == list(NODES)
    for organisation in organisations[1:]:
        as_it, file = ("--kubeconfig", organisation["kubeconfig"]), str(manifest("own"))
        cluster.veil(*as_it, "apply", "-f", file)
        cluster.veil(
            *as_it, "wait", "workload/own", "-n", organisation["namespace"], "--for=condition=Available", "--timeout", PATIENCE
        )
        assert cluster.veil(*as_it, "apply", "-f", file, "-n", HOME, check=False).returncode == 1
        cluster.veil(*as_it, "delete", "-f", file)


@pytest.mark.own_node
def test_a_claim_that_waits_names_the_missing_permission(cluster: Cluster, tmp_path: Path) -> None:
    (file := tmp_path / "pair.yaml").write_text(DATABASE)
    cluster.veil("apply", "-f", str(file))
    eventually(lambda: fates(cluster) == {HOME, "PermissionNeeded"}, timeout_s=60, what="one replica runs, and one waits")

    def explanation() -> str:
        return " ".join(text.split()) if "PermissionNeeded" in (text := cluster.veil("why", "workload/pair").stdout) else ""

    text = eventually(explanation)
    for words in (SECOND, THIRD, Permission.ASK_FREELY.format(account=cluster.owner).partition("=")[2]):
        assert words in text
    assert "room" not in text


@pytest.mark.permitted(Permission.ASK_FREELY)
def test_with_that_permission_both_partners_keep_data(cluster: Cluster, tmp_path: Path) -> None:
    (file := tmp_path / "pair.yaml").write_text(DATABASE.replace("pair", "guests"))
    cluster.veil("apply", "-f", str(file))
    cluster.veil("rollout", "status", "workload/guests", "--timeout", PATIENCE)
    assert fates(cluster) == {SECOND, THIRD}


@pytest.mark.xfail(strict=True, raises=NotYetSo, reason="a node offers all that is free, so choosing it would reveal its load")
@pytest.mark.parametrize("label", ["kubernetes.io/hostname", "veil.dev/organisation"])
def test_a_tenant_chooses_one_partner(cluster: Cluster, manifest: Callable[..., Path], label: str) -> None:
    placement = json.dumps({"nodeSelector": {label: SECOND}})
    cluster.veil("apply", "-f", str(manifest("chosen", extra=f"  placement: {placement}")))
    if (fate := eventually(lambda: fates(cluster) & {SECOND, "FewCandidates", "NoCandidates"})) != {SECOND}:
        raise NotYetSo(fate)


@pytest.mark.xfail(strict=True, raises=NotYetSo, reason="sysinfo(2) answers for the whole machine")
def test_a_guest_does_not_read_the_lenders_memory(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    cluster.veil("apply", "-f", str(manifest("curious")))
    cluster.veil("wait", "workload/curious", "--for=condition=Available", "--timeout", PATIENCE)
    printed = cluster.veil("exec", "workload/curious", "--", "free", "-k").stdout
    if str(psutil.virtual_memory().total // 1024) in printed.split():
        raise NotYetSo(printed)
