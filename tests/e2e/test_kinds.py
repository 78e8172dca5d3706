"""Kubernetes' own kinds, as people write them: work that ends, a replica on every node, replicas whose data stays."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, PATIENCE_S, Cluster
from tests.e2e.cluster.names import NODES
from tests.slowness import SLOWDOWN
from tests.waiting import eventually

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.timeout(180 * SLOWDOWN),
    pytest.mark.own_node,
]

STAYS = 'trap "exit 0" TERM; while :; do sleep 0.2; done'
KINDS = f"""
apiVersion: batch/v1
kind: Job
metadata: {{name: sum}}
spec:
  completions: 2
  parallelism: 2
  template:
    spec:
      restartPolicy: Never
      containers: [{{name: main, image: "busybox:1.36", command: [sh, -c, "echo part $JOB_COMPLETION_INDEX"]}}]
---
apiVersion: batch/v1
kind: Job
metadata: {{name: broken}}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: OnFailure
      containers: [{{name: main, image: "busybox:1.36", command: [sh, -c, "exit 3"]}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {{name: agent}}
spec:
  selector: {{matchLabels: {{app: agent}}}}
  template:
    metadata: {{labels: {{app: agent}}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{{name: main, image: "busybox:1.36", command: [sh, -c, '{STAYS}']}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: files}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 10Mi}}}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: busybox:1.36
        command: [sh, -c, 'hostname >> /srv/began; cat /srv/began; {STAYS}']
        volumeMounts: [{{name: files, mountPath: /srv, subPath: sites/one}}]
      volumes: [{{name: files, persistentVolumeClaim: {{claimName: files}}}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: db}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: db}}}}
  template:
    metadata: {{labels: {{app: db}}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: busybox:1.36
        command: [sh, -c, 'hostname >> /data/began; cat /data/began; {STAYS}']
        volumeMounts: [{{name: data, mountPath: /data}}]
  volumeClaimTemplates:
  - metadata: {{name: data}}
    spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 10Mi}}}}}}
"""


def test_kubernetes_own_kinds_do_what_they_say(cluster: Cluster, tmp_path: Path) -> None:
    environment = {**os.environ, "HOME": str(tmp_path), "KUBECONFIG": str(cluster.directory / "kubeconfig")}

    def kubectl(*arguments: str) -> str:
        done = subprocess.run(["kubectl", *arguments], capture_output=True, text=True, env=environment, timeout=2 * PATIENCE_S)
        assert done.returncode == 0, (arguments, done.stdout, done.stderr)
        return done.stdout

    def homes(app: str = "db") -> dict[str, str]:
        """The replicas by their number, and their nodes."""
        pods = json.loads(kubectl("get", "pods", "-l", f"app={app}", "-o", "json"))["items"]
        return {pod["metadata"]["name"][-1]: pod["spec"]["nodeName"] for pod in pods}

    (tmp_path / "kinds.yaml").write_text(KINDS)
    cluster.veil("apply", "-f", str(tmp_path / "kinds.yaml"))
    kubectl("wait", "job/sum", "--for=condition=complete", "--timeout", PATIENCE)
    kubectl("wait", "job/broken", "--for=condition=failed", "--timeout", PATIENCE)
    assert "BackoffLimitExceeded" in cluster.veil("why", "workload/broken").stdout

    kubectl("rollout", "status", "daemonset/agent", "--timeout", PATIENCE)
    agents = [one["status"]["node"] for one in cluster.get("instances") if one["spec"]["workload"] == "agent"]
    assert sorted(agents) == sorted(NODES)

    kubectl("rollout", "status", "statefulset/db", "--timeout", PATIENCE)
    before = homes()
    kubectl("rollout", "restart", "statefulset/db")
    kubectl("rollout", "status", "statefulset/db", "--timeout", PATIENCE)
    assert homes() == before
    for number in ("0", "1"):
        eventually(lambda: kubectl("logs", f"db-{number}") == f"db-{number}\n" * 2, what="what both generations wrote")  # noqa: B023

    kubectl("rollout", "status", "deployment/web", "--timeout", PATIENCE)
    (home,) = set(homes("web").values())
    kubectl("delete", "deployment", "web")
    cluster.veil("apply", "-f", str(tmp_path / "kinds.yaml"))
    kubectl("rollout", "status", "deployment/web", "--timeout", PATIENCE)
    assert set(homes("web").values()) == {home}
    eventually(lambda: kubectl("logs", "deployment/web").count("web-") >= 3, what="what the Deployment before wrote")

    kubectl("run", "tool", "--image=veil.dev/busybox:1", "--command", "--", "sleep", "1000")
    kubectl("wait", "pod/tool", "--for=condition=Ready", "--timeout", PATIENCE)
    assert kubectl("exec", "tool", "--", "hostname") == "tool\n"
    kubectl("delete", "pod", "tool")
    kubectl("delete", "-f", str(tmp_path / "kinds.yaml"))
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")
    assert kubectl("get", "pvc", "-l", "app=db", "-o", "name").split() == [f"persistentvolumeclaim/data-db-{n}" for n in "01"]
    kubectl("delete", "pvc", "-l", "app=db")
