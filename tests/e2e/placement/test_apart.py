"""A site has one replica in each of three organisations, and answers every request while one of them leaves."""

from collections import Counter
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.names import HOME, SECOND, THIRD
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.own_node]

SITE = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: shared-site}
spec:
  replicas: 3
  selector: {matchLabels: {app: shared-site}}
  template:
    metadata: {labels: {app: shared-site}}
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: veil.dev/organisation
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {matchLabels: {app: shared-site}}
      terminationGracePeriodSeconds: 5
      containers:
        - name: web
          image: veil.dev/busybox:1
          command: [/bin/sh, -c, 'mkdir -p /www; echo ok > /www/index.html; trap "exit 0" TERM; httpd -f -p 8080 -h /www & wait']
          ports: [{containerPort: 8080}]
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
          lifecycle: {preStop: {exec: {command: [sleep, "3"]}}}
          resources: {requests: {cpu: 50m, memory: 32Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: shared-site}
spec:
  selector: {app: shared-site}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: v1
kind: Pod
metadata: {name: visitor}
spec:
  nodeSelector: {kubernetes.io/hostname: HOME}
  terminationGracePeriodSeconds: 0
  containers:
    - name: visitor
      image: veil.dev/busybox:1
      command:
        - /bin/sh
        - -c
        - |
          until wget -qO- http://shared-site/ 2>/dev/null; do sleep 0.2; done
          while :; do wget -qO- http://shared-site/ 2>&1 || echo failed; sleep 0.1; done
      resources: {requests: {cpu: 100m, memory: 32Mi}}
"""


def ready_by_node(cluster: Cluster) -> Counter[str]:
    own = [one["status"] for one in cluster.get("instances") if one["spec"]["workload"] == "shared-site"]
    return Counter(status["node"] for status in own if status.get("ready"))


def test_a_site_survives_an_organisation_that_leaves(cluster: Cluster, tmp_path: Path) -> None:
    def visits() -> list[str]:
        return cluster.veil("logs", "workload/visitor", check=False).stdout.splitlines()

    (file := tmp_path / "site.yaml").write_text(SITE.replace("HOME", HOME))
    assert "warning" not in cluster.veil("apply", "-f", str(file)).stderr
    eventually(lambda: ready_by_node(cluster).total() == 3, timeout_s=90, what="three replicas are ready")
    assert ready_by_node(cluster) == {HOME: 1, SECOND: 1, THIRD: 1}
    eventually(visits, timeout_s=60, what="the visitor reaches the site")
    leaving = (SECOND, "--dir", cluster.members[SECOND]["directory"])
    try:
        cluster.veil("node", "drain", *leaving, "--timeout", PATIENCE)
        eventually(lambda: ready_by_node(cluster).total() == 3, timeout_s=90, what="three replicas are ready again")
        after, before = ready_by_node(cluster), len(visits())
        eventually(lambda: len(visits()) > before + 5, timeout_s=60, what="the visitor goes on")
    finally:
        cluster.veil("node", "uncordon", *leaving)
    assert (set(after), sorted(after.values())) == ({HOME, THIRD}, [1, 2])
    assert set(visits()) == {"ok"}
    eventually(lambda: cluster.get("node", SECOND)["status"]["phase"] == "Active", what=f"{SECOND} takes replicas again")
    cluster.veil("delete", "-f", str(file))
    eventually(lambda: not any(cluster.all_containers().values()), timeout_s=60, what="no container left")
