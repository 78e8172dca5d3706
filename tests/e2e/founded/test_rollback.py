"""A committee member comes back from a snapshot of its disk that was taken while it ran."""

import json
import os
import shutil
import signal
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, UP_S, Cluster, kill
from tests.e2e.cluster.full_rounds import IN_A_ROUND
from tests.e2e.cluster.names import THIRD
from tests.waiting import eventually
from veil.cli.node_backup.contents import FileFate, fate_of
from veil.model.store.journal import id_of

pytestmark = [pytest.mark.e2e, pytest.mark.founded, pytest.mark.lasting, pytest.mark.timeout(900)]


def copy_files(source: Path, target: Path) -> None:
    """Copies the node's own state, without its containers and their disks."""
    for path in source.iterdir():
        if fate_of(path.name) is FileFate.SAVED or path.name.startswith(("journal.db", "store.db", "channel-")):
            if path.is_dir():
                shutil.copytree(path, target / path.name, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.sock"))
            else:
                shutil.copy(path, target)


def test_a_revoked_token_stays_void_and_the_old_share_is_not_used(cluster: Cluster, manifest, tmp_path: Path) -> None:
    directory = Path(cluster.members[THIRD]["directory"])

    def tokens() -> list[str]:
        return [token["name"] for token in json.loads(cluster.veil("token", "list", "-o", "json", at=THIRD).stdout)["items"]]

    def bookmarks() -> list[bytes]:
        written = sorted(directory.parent.glob("*/bookmarks/[!.]*"))  # a draft's name begins with a dot
        return [path.read_bytes() for path in written if path.parents[1] != directory]

    def epoch() -> int:
        return json.loads(cluster.veil("status", "--dir", str(directory), "-o", "json", check=False).stdout)["keys"]["epoch"]

    def reason(kind: str) -> str:
        shown = cluster.veil("get", "node", THIRD, "-o", "json", at=THIRD, check=False).stdout
        conditions = json.loads(shown or "{}").get("status", {}).get("conditions", [])
        return next((condition["reason"] for condition in conditions if condition["type"] == kind), "")

    cluster.veil("token", "create", "--role", "view", "-n", THIRD, at=THIRD)
    (token,) = tokens()
    (snapshot := tmp_path / "snapshot").mkdir()
    os.kill(pid := cluster.node(THIRD)["pids"]["node"], signal.SIGSTOP)
    copy_files(directory, snapshot)
    before = bookmarks()
    os.kill(pid, signal.SIGCONT)
    old_epoch = epoch()
    old_journal = id_of(directory / "journal.db")
    cluster.veil("token", "revoke", token, at=THIRD)
    eventually(lambda: bookmarks() != before, what="a keeper has a later bookmark")

    kill(cluster, THIRD)
    cluster.dev("stop", THIRD)
    for path in directory.glob("*.db-*"):
        path.unlink()
    copy_files(snapshot, directory)
    cluster.veil("dev", "start", THIRD, "--dir", str(cluster.directory), timeout_s=UP_S, check=False)  # new keys can take longer
    eventually(lambda: reason("NotRolledBack") == "RolledBack", timeout_s=60, what="the node has noticed it", every_s=1)
    assert tokens() == []
    assert id_of(directory / "journal.db") != old_journal
    eventually(lambda: epoch() > old_epoch and reason("FheReady") == "InClass", timeout_s=180, what="new keys", every_s=2)
    assert "rolled back" in cluster.veil("doctor", "--dir", str(directory), check=False).stdout

    cluster.veil("apply", "-f", str(manifest("afterwards", extra=IN_A_ROUND)))
    cluster.veil("rollout", "status", "workload/afterwards", "--timeout", PATIENCE)
    cluster.veil("delete", "workload", "afterwards")
    (directory / "rolled-back.log").unlink()
    eventually(lambda: reason("NotRolledBack") == "NoneNoticed", every_s=1)
