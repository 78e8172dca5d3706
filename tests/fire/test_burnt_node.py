"""Nodes with data are lost, and their workloads run elsewhere on the last copy. `make fire` runs this. The fire comes last."""

import json
import shutil
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.cluster import postgres_image
from tests.e2e.cluster.backups import NOTES, backup_secret
from tests.e2e.cluster.dev_cluster import Cluster
from tests.e2e.cluster.machine import cut_power
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(900)]

IMAGE = "veil.dev/postgres:1"
BLOG = f"""\
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: blog
  annotations:
    veil.dev/backup: daily
    veil.dev/backup-keep: "2"
    veil.dev/backup-hook: pg_dump -f /data/dump.new && mv /data/dump.new /data/dump.sql
    veil.dev/backup-hook-container: db
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 300Mi}}}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: blog}}
spec:
  strategy: {{type: Recreate}}
  selector: {{matchLabels: {{app: blog}}}}
  template:
    metadata: {{labels: {{app: blog}}}}
    spec:
      containers:
        - name: db
          image: {IMAGE}
          command: [/bin/sh, -ec]
          args:
            - |
              [ -d /data/pg ] || initdb --no-sync --no-locale -D /data/pg
              rm -f /data/pg/postmaster.pid
              exec postgres -D /data/pg -k /tmp -c listen_addresses= -c shared_buffers=16MB
          readinessProbe: {{exec: {{command: [pg_isready]}}, periodSeconds: 2, timeoutSeconds: 5}}
          resources: {{requests: {{memory: 256Mi}}}}
          volumeMounts: [{{name: data, mountPath: /data}}]
      volumes: [{{name: data, persistentVolumeClaim: {{claimName: blog}}}}]
"""


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    directory = Path(tempfile.mkdtemp(prefix="veil-fire-")) / "c"
    running = Cluster(directory, "containerd")
    try:
        running.veil("dev", "up", "--nodes", "3", "--runtime", "containerd", "--dir", str(directory), timeout_s=300)
        running.veil("node", "cordon", "node-1", "--dir", running.members["node-1"]["directory"])  # the home node is to survive
        yield running
    finally:
        for log in directory.glob("nodes/*/node.log"):
            print(log, *log.read_text(errors="replace").splitlines()[-40:], sep="\n")
        running.veil("dev", "down", "--dir", str(directory), check=False)
        shutil.rmtree(directory.parent, ignore_errors=True)


def sql(cluster: Cluster, statement: str) -> str:
    return cluster.veil("exec", "workload/blog", "--", "psql", "-Atc", statement, check=False).stdout


def test_a_node_that_comes_back_neither_runs_on_its_data_nor_copies_it(cluster: Cluster, tmp_path: Path) -> None:
    (manifest := tmp_path / "notes.yaml").write_text(backup_secret("notes-copies", cluster) + NOTES)

    def shell(line: str) -> str:
        return cluster.veil("exec", "workload/notes", "--", "sh", "-c", line, check=False).stdout

    cluster.veil("apply", "-f", str(manifest))
    cluster.veil("wait", "--for=condition=Available", "workload/notes", "--timeout=100s")
    old = eventually(lambda: cluster.get("pvc", "data-notes-0")["status"].get("veilNode"), timeout_s=90)
    shell("echo monday > /data/note")
    cluster.veil("backup", "now", "pvc/data-notes-0")
    shell("echo stale > /data/note")
    cut_power(disk := Path(cluster.members[old]["directory"]))
    eventually(lambda: "veil restore" in cluster.veil("why", "workload/notes", check=False).stdout, timeout_s=300, every_s=2)
    cluster.veil("restore", "pvc/data-notes-0", timeout_s=300)
    eventually(lambda: shell("cat /data/note /data/starts") == "monday\nmonday\n", timeout_s=90, what="one start, on the copy")

    cluster.veil("dev", "start", old, "--dir", str(cluster.directory), timeout_s=300)
    eventually(lambda: not cluster.containers(old), timeout_s=120, what="the old node removes its container")
    assert [path.read_text() for path in disk.glob("claims/*/*/starts")] == [""], "a start would have added the dump"
    shell("echo tuesday > /data/note")
    cluster.veil("backup", "now", "pvc/data-notes-0")
    cluster.veil("restore", "pvc/data-notes-0")
    eventually(lambda: shell("cat /data/note") == "tuesday\n", timeout_s=90, what="the newest copy is the new node's")
    cluster.veil("delete", "-f", str(manifest))


def test_the_blog_runs_elsewhere_with_the_posts_of_its_copy(cluster: Cluster, tmp_path: Path) -> None:
    postgres_image.build(image := tmp_path / "postgres.tar")
    for name in ("node-2", "node-3"):
        cluster.veil("image", "load", str(image), "--name", IMAGE, "--dir", cluster.members[name]["directory"])
    (manifest := tmp_path / "blog.yaml").write_text(backup_secret("veil-backup", cluster) + BLOG)
    cluster.veil("apply", "-f", str(manifest))
    cluster.veil("wait", "--for=condition=Available", "workload/blog", "--timeout=100s")
    assert "INSERT 0 2" in sql(cluster, "create table posts (title text); insert into posts values ('first'), ('second')")
    cluster.veil("backup", "now", "pvc/blog")
    assert "INSERT 0 1" in sql(cluster, "insert into posts values ('too late')")

    burnt = cluster.get("pvc", "blog")["status"]["veilNode"]
    cut_power(disk := Path(cluster.members[burnt]["directory"]))
    shutil.rmtree(disk)
    burnt_s = time.monotonic()

    def why() -> str:
        return cluster.veil("why", "workload/blog", check=False).stdout

    eventually(lambda: "veil restore pvc/blog" in why(), timeout_s=300, every_s=2, what="`veil why` names the command")
    listed = json.loads(cluster.veil("backup", "list", "pvc/blog", "-o", "json").stdout)
    assert (len(listed["items"]), listed["notes"]) == (1, [])
    said = why()
    assert listed["items"][0]["time"] in said
    print(said, f"after {time.monotonic() - burnt_s:.0f} s")

    done = cluster.veil("restore", "pvc/blog", timeout_s=300)
    print(done.stderr, done.stdout)
    assert cluster.get("pvc", "blog")["status"]["veilNode"] not in ("", burnt)
    posts = eventually(lambda: sql(cluster, "select title from posts order by 1"), timeout_s=120, what="the blog answers")
    assert posts == "first\nsecond\n"
    assert "second" in cluster.veil("exec", "workload/blog", "--", "cat", "/data/dump.sql").stdout
    print(f"the blog answers {time.monotonic() - burnt_s:.0f} s after the fire")
    assert len(json.loads(cluster.veil("backup", "now", "pvc/blog", "-o", "json").stdout)["items"]) == 2
