"""A StatefulSet with copies, and a Secret that sends them to a folder that all nodes share."""

from tests.e2e.cluster.dev_cluster import Cluster

KEY = "a-key-of-the-namespace-for-tests"

NOTES = """\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: notes}
spec:
  selector: {matchLabels: {app: notes}}
  template:
    metadata: {labels: {app: notes}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: veil.dev/busybox:1
          command: [/bin/sh, -c, "trap 'exit 0' TERM; cat /data/dump >> /data/starts; while true; do sleep 0.2; done"]
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata:
        name: data
        annotations:
          veil.dev/backup: daily
          veil.dev/backup-secret: notes-copies
          veil.dev/backup-hook: cp /data/note /data/dump
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
"""
"""Each start of its container adds the last dump to the file ``starts``."""


def backup_secret(name: str, cluster: Cluster) -> str:
    """Returns the first document of a manifest."""
    data = f"{{RESTIC_REPOSITORY: {cluster.directory / 'backups'}, RESTIC_PASSWORD: {KEY}}}"
    return f"apiVersion: v1\nkind: Secret\nmetadata: {{name: {name}}}\nstringData: {data}\n---\n"
