"""The guide's repository runs: a chart, an overlay, an encrypted password, a migration that fails, and a revert."""

import json
from base64 import b64encode
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import Cluster
from tests.e2e.cluster.permissions import Permission
from tests.integration.gitops.git_servers import Work
from tests.integration.gitops.real_programs import KEY, SECRET, files_of_the_guide, needs_programs
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.permitted(Permission.GIT_FOLDERS), needs_programs]

OVERLAY = "production/kustomization.yaml"


def test_a_failed_migration_keeps_the_old_version_until_the_revert(cluster: Cluster, tmp_path: Path) -> None:
    work, files = Work(tmp_path), files_of_the_guide()
    for name, text in files.items():
        work.text(name, text)
    first = work.push()
    spec = {"url": f"file://{work.bare}", "ref": {"branch": "main"}, "path": "production", "credentials": {"ageKey": KEY}}
    source = {"apiVersion": "veil.dev/v1alpha1", "kind": "GitSource", "metadata": {"name": "shop"}}
    (tmp_path / "source.json").write_text(json.dumps(source | {"spec": spec | {"deletionPolicy": "Delete"}}))
    cluster.veil("apply", "-f", str(tmp_path / "source.json"))
    try:
        eventually(
            lambda: cluster.get("gitsource", "shop").get("status", {}).get("lastAppliedCommit") == first,
            timeout_s=90,
            every_s=2,
            what="the release is healthy",
        )
        assert cluster.get("gitsource", "shop")["status"]["applied"] == 2
        generation = cluster.get("workload", "shop")["metadata"]["generation"]

        work.text(OVERLAY, files[OVERLAY].replace("one, migration: exit 0", "two, migration: echo no table; exit 1"))
        work.push()
        assert "StepFailed" in cluster.veil("gitops", "reconcile", "shop", check=False).stderr
        assert "shop-migrate has failed" in " ".join(cluster.veil("why", "gitsource/shop", check=False).stdout.split())
        assert "no table" in cluster.veil("logs", "job/shop-migrate").stdout
        assert cluster.veil("exec", "deployment/shop", "--", "sh", "-c", "echo $VERSION $PASSWORD").stdout == f"one {SECRET}\n"

        work.git("revert", "--no-commit", "HEAD")
        work.push()
        assert "is applied" in cluster.veil("gitops", "reconcile", "shop").stdout
        assert cluster.get("workload", "shop")["metadata"]["generation"] == generation

        shown = cluster.veil("describe", "gitsource", "shop").stdout
        for node in cluster.members.values():
            shown += "".join(log.read_text(errors="replace") for log in Path(node["directory"]).glob("*.log"))
        assert not [text for text in (KEY, SECRET, b64encode(SECRET.encode()).decode()) if text in shown]
    finally:
        cluster.veil("delete", "gitsource", "shop")
    eventually(lambda: not cluster.get("instances"), what="no replica left: later tests count them")
