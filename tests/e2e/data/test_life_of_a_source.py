"""Hooks of a failure and of a deletion run once, as containers, and the password that they use reaches no lasting file."""

import hashlib
import json
import os
import secrets
import subprocess
from base64 import b64encode
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import Cluster
from tests.e2e.cluster.permissions import Permission
from tests.integration.gitops.git_servers import Work
from tests.integration.gitops.real_programs import KEY, encrypted, needs_programs
from tests.waiting import eventually
from veil.host.runtime.machine.mounts import mounts

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(900), pytest.mark.permitted(Permission.GIT_FOLDERS), needs_programs]

HOOKS = {
    "alarm": {"argocd.argoproj.io/hook": "SyncFail"},
    "before": {"helm.sh/hook": "pre-delete"},
    "after": {"argocd.argoproj.io/hook": "PostDelete"},
}
CLAIM = """{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: hook-runs},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}}"""


def manifest(name: str, script: str, hook: dict[str, str] | None = None) -> str:
    """Returns a hook's Job or a Deployment. It has the diary, and the password as a variable, an argument and a file."""
    container = {
        "name": "main",
        "image": "veil.dev/busybox:1",
        "command": ["sh", "-c", script, "$(WORD)"],
        "envFrom": [{"secretRef": {"name": "word", "optional": True}}],
        "volumeMounts": [{"name": "diary", "mountPath": "/diary"}, {"name": "word", "mountPath": "/word"}],
        "resources": {"requests": {"cpu": "50m", "memory": "32Mi"}},
    }
    volumes = [
        {"name": "diary", "persistentVolumeClaim": {"claimName": "hook-runs"}},
        {"name": "word", "secret": {"secretName": "word", "optional": True}},
    ]
    pod = {"containers": [container], "volumes": volumes, "terminationGracePeriodSeconds": 1}
    if hook:
        job = {"backoffLimit": 0, "template": {"spec": pod | {"restartPolicy": "Never"}}}
        return json.dumps({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "annotations": hook}, "spec": job})
    spec = {"selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": pod}}
    return json.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})


def files_with(directory: Path, *texts: str) -> list[str]:
    """Searches the files on disks for the texts, also in hexadecimal, and once and twice in base64 at each offset."""
    forms = [text.encode() for text in texts]
    for _ in range(2):
        forms += [b64encode(form[offset:])[:-4] for form in forms for offset in range(3)]
    forms += [form.hex().encode() for form in forms]
    in_memory, files = {point for point, kind in mounts() if kind in ("tmpfs", "ramfs", "nsfs")}, []
    for folder, inner, names in os.walk(directory):
        inner[:] = [name for name in inner if Path(folder, name) not in in_memory]
        paths = [Path(folder, name) for name in names if name != "share.img"]  # it is searched where it is mounted
        files += [path for path in paths if path.is_file() and not path.is_symlink() and path not in in_memory]
    command = ["xargs", "-0", "grep", "-lsF", b"-e" + b"\n".join(forms)]
    search = subprocess.run(command, input="\0".join(map(str, files)), capture_output=True, text=True, check=False)
    return search.stdout.splitlines()


def test_hooks_run_at_their_events_and_no_file_has_the_password(cluster: Cluster, tmp_path: Path) -> None:
    work, password = Work(tmp_path), secrets.token_hex(16)
    work.text(
        "word.yaml", encrypted(f"apiVersion: v1\nkind: Secret\nmetadata: {{name: word}}\nstringData: {{WORD: '{password}'}}")
    )
    work.text("server.json", manifest("server", "sleep 9999; true"))
    for name, hook in HOOKS.items():
        work.text(f"{name}.json", manifest(name, f"echo {name}:${{#WORD}} >> /diary/lines", hook))
    work.push()
    spec = {"url": f"file://{work.bare}", "ref": {"branch": "main"}, "credentials": {"ageKey": KEY}, "deletionPolicy": "Delete"}
    source = {"apiVersion": "veil.dev/v1alpha1", "kind": "GitSource", "metadata": {"name": "life"}, "spec": spec}
    (tmp_path / "reader.yaml").write_text(f"---\n{CLAIM}\n---\n{manifest('reader', 'sleep 9999')}")
    (tmp_path / "source.json").write_text(json.dumps(source))

    def printed(deployment: str, script: str) -> list[str]:
        return cluster.veil("exec", f"deployment/{deployment}", "--", "sh", "-c", script, check=False).stdout.split()

    def workloads() -> set[str]:
        return {workload["metadata"]["name"] for workload in cluster.get("workloads")}

    slowly = {"timeout_s": 240, "every_s": 4}
    cluster.veil("apply", "-f", str(tmp_path / "reader.yaml"))
    try:
        eventually(lambda: printed("reader", "echo here"), what="the reader runs", **slowly)
        cluster.veil("apply", "-f", str(tmp_path / "source.json"))
        # Only a digest is printed: the cluster's capture records what a command sends back.
        script = "{ echo $WORD; cat /word/WORD; echo; grep -ao $WORD /proc/1/cmdline; } | sha256sum"
        digest = hashlib.sha256(f"{password}\n".encode() * 3).hexdigest()
        eventually(lambda: digest in printed("server", script), what="the server has its password", **slowly)
        assert not workloads() & HOOKS.keys()

        work.text("migrate.json", manifest("migrate", "exit 1", {"argocd.argoproj.io/hook": "PreSync"}))
        work.push()
        cluster.veil("gitops", "reconcile", "life", check=False)
        eventually(lambda: printed("reader", "cat /diary/lines") == ["alarm:32"], what="the alarm has run", **slowly)
        assert any(path.endswith("meta.db") for path in files_with(cluster.directory, "veil.dev/runtime.started"))
        assert files_with(cluster.directory, password, KEY) == []

        cluster.veil("delete", "gitsource", "life", "--no-wait")
        eventually(lambda: not workloads() & {"server", "migrate", *HOOKS}, what="all is removed", **slowly)
        eventually(lambda: not cluster.get("gitsources"), what="the source is gone", **slowly)
        assert printed("reader", "cat /diary/lines") == ["alarm:32", "before:32", "after:0"]
        assert files_with(cluster.directory, password, KEY) == []
    finally:
        cluster.veil("delete", "gitsource", "life", check=False)
        cluster.veil("delete", "-f", str(tmp_path / "reader.yaml"))
    eventually(lambda: not cluster.get("instances"), what="no replica left: later tests count them", **slowly)
