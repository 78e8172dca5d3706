"""A user copies a claim and restores it, on the node that has it."""

import json
import re
from pathlib import Path

import pytest

from tests.e2e.cluster.backups import NOTES, backup_secret
from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.permissions import Permission
from tests.slowness import SLOWDOWN
from tests.waiting import eventually
from veil.model.store.backups.records import rules_name, state_name

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.timeout(300 * SLOWDOWN),
    pytest.mark.permitted(Permission.BACKUP_FOLDER),
]

CLAIM = "pvc/data-notes-0"


def test_a_copy_with_a_hook_is_restored_and_the_present_data_is_kept_aside(cluster: Cluster, tmp_path: Path) -> None:
    if cluster.runtime == "process":
        pytest.skip("plain processes have no volumes")
    (manifest := tmp_path / "notes.yaml").write_text(backup_secret("notes-copies", cluster) + NOTES)

    def shell(line: str) -> str:
        return cluster.veil("exec", "workload/notes", "--", "sh", "-c", line, check=False).stdout

    def containers() -> set[str]:
        return set[str]().union(*cluster.all_containers().values())

    before = containers()
    cluster.veil("apply", "-f", str(manifest))
    cluster.veil("wait", "--for=condition=Available", "workload/notes", "--timeout", PATIENCE)
    eventually(lambda: cluster.get("pvc", "data-notes-0")["status"]["phase"] == "Bound", timeout_s=90)

    failed = cluster.veil("backup", "now", CLAIM, check=False)
    assert failed.returncode == 1
    assert re.search("the hook ended with 1.*/data/note", failed.stderr), failed.stderr
    refused = cluster.veil("restore", CLAIM, check=False)
    assert refused.returncode == 1
    assert "nothing was changed" in refused.stderr, refused.stderr

    assert shell("echo monday > /data/note && echo done") == "done\n"
    report = json.loads(cluster.veil("backup", "now", CLAIM, "-o", "json").stdout)
    assert (len(report["items"]), report["status"]["failing"]) == (1, False)
    assert shell("echo tuesday > /data/note && echo done") == "done\n"

    assert "restored from" in cluster.veil("restore", CLAIM).stdout
    eventually(lambda: shell("cat /data/note /data/starts") == "monday\nmonday\n", timeout_s=90, what="a start on the copy")
    kept = [path.read_text() for node in cluster.members.values() for path in Path(node["directory"]).glob("claims/*/*/note")]
    assert sorted(kept) == ["monday\n", "tuesday\n"]

    assert shell("rm /data/* && touch /data/note && echo done") == "done\n"
    assert "this backup is empty" in cluster.veil("backup", "now", CLAIM).stderr
    assert shell("echo friday > /data/note && echo done") == "done\n"
    doubted = cluster.veil("restore", CLAIM, check=False)
    assert (doubted.returncode, f"--at {report['items'][0]['id'][:8]}" in doubted.stderr) == (1, True), doubted.stderr
    assert "too late" in cluster.veil("restore", CLAIM, "--cancel", check=False).stderr
    assert shell("cat /data/note") == "friday\n"

    cluster.veil("delete", "-f", str(manifest))
    assert cluster.get("pvc", "data-notes-0")["status"]["veilBackup"]["copies"] == 2, "the rule outlives the StatefulSet"
    cluster.veil("delete", CLAIM)
    cluster.veil("delete", "configmap", rules_name("Workload", "notes"), state_name("data-notes-0"))
    eventually(lambda: containers() <= before, timeout_s=90, what="its container is gone")
