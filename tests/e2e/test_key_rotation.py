"""Rotating the keys of a living cluster, as docs/how-to/hold-a-ceremony.md says: nothing that runs is touched."""

import json
from collections.abc import Callable
from contextlib import suppress
from itertools import product
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.full_rounds import IN_A_ROUND
from tests.e2e.cluster.rotation import HEAD, PLAIN, committee_of_all, condition, epochs, hold, key, own_status, switch_to
from tests.waiting import eventually
from veil.base.identity import Identity
from veil.base.types import Digest
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import Untrusted
from veil.model.wire.dealers import decode_epoch
from veil.secrecy.ceremony.sealing_keys import SealingKeys

pytestmark = [pytest.mark.e2e, pytest.mark.plain, pytest.mark.timeout(480)]

CONFIDENTIAL = "  confidential: true"


def nodes_of(cluster: Cluster, workload: str) -> dict[str, str]:
    found = [one for one in cluster.get("instances") if one["spec"]["workload"] == workload]
    return {one["metadata"]["name"]: one["status"].get("node", "") for one in found}


def doctor_names_open_marks(cluster: Cluster) -> bool:
    checks = json.loads(cluster.veil("doctor", "-o", "json", check=False).stdout)["checks"]
    return any(one["check"] == "SealedMarks" for one in checks)


def sealing_keys(cluster: Cluster, number: int) -> int:
    """Counts the nodes that have a one-time key for that epoch."""
    return sum(number in SealingKeys(Path(node["directory"])).epochs() for node in cluster.members.values())


def opened_by_identity_keys(cluster: Cluster, number: int) -> int:
    """Counts the shares of an epoch that a thief of all `peer.key` files opens. node-1 has published it, and has all blobs."""
    opened, blobs = 0, BlobStore(Path(cluster.members["node-1"]["directory"], "blobs"))
    epoch = decode_epoch(blobs.read(Digest(bytes.fromhex(epochs(cluster)[number]["digest"]))))
    for node, share in product(cluster.members.values(), epoch.shares):
        sealed, identity = blobs.read(Digest(share)), Identity.load(Path(node["directory"], "peer.key"))
        with suppress(Untrusted):
            opened += bool(identity.open(sealed))
    return opened


def test_keys_are_rotated_under_running_workloads(cluster: Cluster, manifest: Callable[..., Path], tmp_path: Path) -> None:
    """From an epoch as 0.4.0 makes them to one that seals its marks."""

    def run(*, public: int, confidential: int) -> None:
        cluster.veil("apply", "-f", str(manifest("open", replicas=public, extra=f"{IN_A_ROUND}\n  confidential: false")))
        cluster.veil("apply", "-f", str(manifest("closed", replicas=confidential, extra=f"{IN_A_ROUND}\n{CONFIDENTIAL}")))
        for name in ("open", "closed"):
            cluster.veil("wait", f"workload/{name}", "--for=condition=Available", "--timeout", PATIENCE)

    assert own_status(cluster, "node-1")["keyEpoch"]["sealsMarks"], "`veil dev` makes an epoch that seals its marks"
    assert (sealing_keys(cluster, 1), opened_by_identity_keys(cluster, 1)) == (0, 0), "`veil dev` uses one-time keys too"
    committee = committee_of_all(cluster, tmp_path)
    dealt = hold(cluster, committee, "--open-marks")
    assert (dealt["withoutOneTimeKey"], sealing_keys(cluster, dealt["epoch"])) == ([], 3)
    switch_to(cluster, dealt, workloads=0)
    assert (sealing_keys(cluster, dealt["epoch"]), opened_by_identity_keys(cluster, dealt["epoch"])) == (0, 0)
    assert doctor_names_open_marks(cluster)
    run(public=2, confidential=1)
    containers, placed = cluster.all_containers(), nodes_of(cluster, "open")

    dealt = hold(cluster, committee)
    assert dealt["sealsMarks"]
    assert dealt["withoutOneTimeKey"] == dealt["committee"], "the committee file is that of the epoch before"
    refused = key(cluster, "publish", dealt["directory"], check=False)
    assert (refused.returncode, "KEY_ADMIN" in refused.stderr) == (1, True)
    switch_to(cluster, dealt, workloads=2)
    assert not doctor_names_open_marks(cluster)
    assert opened_by_identity_keys(cluster, dealt["epoch"]) == 3
    run(public=4, confidential=2)
    now = cluster.all_containers()
    assert all(before <= now[name] for name, before in containers.items()), "a container was replaced by the rotation"
    assert sum(map(len, now.values())) == 6
    assert nodes_of(cluster, "open").items() >= placed.items()
    for name in cluster.members:
        assert condition(cluster, name, "FheReady") == "InClass"
        assert condition(cluster, name, "NextKeysReady") == "NoNextEpoch"
    for name in ("open", "closed"):
        cluster.veil("delete", "workload", name)
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


def test_a_committee_file_with_errors_is_refused_with_lines(cluster: Cluster, tmp_path: Path) -> None:
    entry = key(cluster, "classes", *PLAIN, at="node-2").stdout
    committee = tmp_path / "committee.yaml"
    committee.write_text(HEAD + entry + entry)
    done = key(cluster, "ceremony", "--committee", str(committee), "--threshold", "2", "--out", str(tmp_path / "e"), check=False)
    assert (done.returncode, done.stdout) == (1, "")
    assert "committee.yaml:9: spec.members[1].peer" in done.stderr
    committee.write_text(HEAD + entry)
    done = key(cluster, "ceremony", "--committee", str(committee), "--threshold", "1", "--out", str(tmp_path / "e"), check=False)
    assert (done.returncode, "no decryption could ever be checked" in done.stderr) == (1, True)
    assert not (tmp_path / "e").exists()
