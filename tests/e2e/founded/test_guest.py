"""What a tenant meets among other organisations that lend their shares on the default terms."""

import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import psutil
import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.names import HOME, NODES, SECOND, THIRD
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

SIZED = """
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: sized}
spec:
  replicas: %d
  placement: {nodeSelector: %s}
  template:
    terminationGracePeriodSeconds: 0
    containers: [{name: main, image: "busybox:1.36", command: [sleep, "1000"], resources: {requests: {memory: %dMi}}}]
"""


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


def test_both_partners_keep_data(cluster: Cluster, tmp_path: Path) -> None:
    (file := tmp_path / "pair.yaml").write_text(DATABASE.replace("pair", "guests"))
    cluster.veil("apply", "-f", str(file))
    cluster.veil("rollout", "status", "workload/guests", "--timeout", PATIENCE)
    assert fates(cluster) == {SECOND, THIRD}


@pytest.mark.parametrize("label", ["kubernetes.io/hostname", "veil.dev/organisation"])
def test_a_tenant_chooses_one_partner(cluster: Cluster, manifest: Callable[..., Path], label: str) -> None:
    placement = json.dumps({"nodeSelector": {label: SECOND}})
    cluster.veil("apply", "-f", str(manifest("chosen", extra=f"  placement: {placement}")))
    assert eventually(lambda: fates(cluster) & {*NODES, "FewCandidates", "NoCandidates"}) == {SECOND}


def test_what_fits_for_a_guest_does_not_follow_the_owners_load(cluster: Cluster, tmp_path: Path) -> None:
    as_owner = ("--kubeconfig", cluster.status()["organisations"][1]["kubeconfig"])
    unit_mib = psutil.virtual_memory().total // len(NODES) // 12 >> 20
    (question := tmp_path / "question.yaml").write_text(SIZED % (16, json.dumps({"veil.dev/organisation": SECOND}), unit_mib))
    (load := tmp_path / "load.yaml").write_text(SIZED % (1, "{}", 2 * unit_mib))

    def fitting() -> int:
        answer = cluster.veil("fits", "-f", str(question), "--timeout", PATIENCE, check=False).stdout
        return int(re.findall(r"(\d+) of 16 replicas fit", answer)[0])

    before = fitting()
    cluster.veil(*as_owner, "apply", "-f", str(load))
    try:
        cluster.veil(*as_owner, "wait", "workload/sized", "--for=condition=Available", "--timeout", PATIENCE)
        assert [node for node, containers in cluster.all_containers().items() if containers] == [SECOND], "own nodes come first"
        assert 4 <= fitting() == before <= 6
    finally:
        cluster.veil(*as_owner, "delete", "-f", str(load))
