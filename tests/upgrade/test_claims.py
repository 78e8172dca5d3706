"""The claims of 0.7.0 keep their data through the update, at whatever step of their adoption the home node is killed.

One cluster, one flow. All nodes stop, and their containers go on. Node 1 is the home node. Node 3 is away from before the update
until all StatefulSets have been deleted and applied again.
"""

import json
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest

from tests.e2e.cluster.backups import backup_secret
from tests.e2e.cluster.dev_cluster import LOG_LINES, PATIENCE_S, ROOT, Cluster, chosen_runtime
from tests.e2e.cluster.machine import running
from tests.slowness import SLOWDOWN
from tests.upgrade.chain_gate import ChainGate, chain_gate
from tests.upgrade.released import ReleasedCluster, released_cluster
from tests.upgrade.user import UP_TIMEOUT_S
from tests.waiting import eventually
from veil.base.types import Obj

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.timeout(300 * SLOWDOWN),
    pytest.mark.skipif(chosen_runtime() == "process", reason="plain processes have no volumes"),
]

CLAIM, BY_CLAIMS = b"!origin", b"by_claims"
"""Only the envelope of a replica's claim has the first word, and only that of an adopted StatefulSet the second."""

STEPS = ((CLAIM, False, []), (BY_CLAIMS, False, [CLAIM]), (BY_CLAIMS, True, [CLAIM, BY_CLAIMS]))
"""The transaction at which the home node is killed, whether that is mined, and what the chain has afterwards."""

ASKED = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}}
RESOURCES = {"requests": {"cpu": "20m", "memory": "16Mi"}, "limits": {"cpu": "200m", "memory": "48Mi"}}
MOUNTS = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
DAILY = {"veil.dev/backup": "daily", "veil.dev/backup-secret": "copies"}


def _workload(kind: str, name: str, node: str, container: Obj, pod: Obj, **spec: Any) -> Obj:
    main = {"name": name, "image": "veil.dev/busybox:1", "command": ["sh", "-c", "trap 'exit 0' TERM; sleep 100000 & wait $!"]}
    pod = {"containers": [main | container], "nodeSelector": {"kubernetes.io/hostname": node}, **pod}
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    spec |= {"selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def statefulset(name: str, node: str, replicas: int = 1, annotations: Obj | None = None) -> Obj:
    claims = [{"metadata": {"name": "data", "annotations": annotations or {}}, "spec": ASKED}]
    return _workload("StatefulSet", name, node, MOUNTS, {}, replicas=replicas, volumeClaimTemplates=claims)


def deployment(name: str, node: str) -> list[Obj]:
    """Returns one with requests and limits, and the claim that it names."""
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": ASKED}
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
    return [claim, _workload("Deployment", name, node, MOUNTS | {"resources": RESOURCES}, {"volumes": volumes})]


SETS = [
    statefulset("used", "node-1"),
    statefulset("shrunk", "node-2"),
    statefulset("copied", "node-2", annotations=DAILY),
    statefulset("away", "node-3"),
]
STORED = [*SETS, *deployment("web", "node-2")]
"""What 0.7.0 has when the update begins."""


class Owner:
    """Works with kubectl at node 1. A program's marker is its own name."""

    def __init__(self, directory: Path) -> None:
        self._environment = {**os.environ, "HOME": str(directory.parent), "KUBECONFIG": str(directory / "kubeconfig")}

    def kubectl(self, *words: str, given: str = "", check: bool = True) -> subprocess.CompletedProcess[str]:
        command = ["kubectl", *words]
        done = subprocess.run(command, input=given, capture_output=True, text=True, env=self._environment, timeout=2 * PATIENCE_S)
        assert done.returncode == 0 or not check, (words, done.stdout, done.stderr)
        return done

    def get(self, *words: str) -> Any:
        return json.loads(self.kubectl("get", *words, "-o", "json").stdout)

    def apply(self, *objects: Obj) -> subprocess.CompletedProcess[str]:
        return self.kubectl("apply", "-f", "-", given=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def shell(self, program: str, line: str) -> str:
        """Returns the output of ``line``, as soon as the program runs."""

        def ran() -> str:
            return self.kubectl("exec", program, "--", "sh", "-c", f"{line}; echo .", check=False).stdout

        return str(eventually(ran, timeout_s=90, what=f"{program} runs", every_s=0.5)).removesuffix(".\n").strip()

    def mark(self, *programs: str) -> None:
        for program in programs:
            self.shell(program, f"echo {program} > /data/marker")
        self.finds_markers(*programs)

    def finds_markers(self, *programs: str) -> None:
        assert [self.shell(program, "cat /data/marker") for program in programs] == list(programs)

    def bound_claims(self) -> set[str]:
        return {one["metadata"]["name"] for one in self.get("pvc")["items"] if one["status"]["phase"] == "Bound"}


@pytest.fixture
def old() -> Iterator[ReleasedCluster]:
    with released_cluster("0.7.0") as cluster:
        yield cluster
        for name, node in cluster.members.items():  # pytest shows this if the test has failed
            print(name, *(Path(node["directory"]) / "node.log").read_text().splitlines()[-LOG_LINES:], sep="\n")


def kill(cluster: Cluster, name: str, how: signal.Signals = signal.SIGKILL) -> None:
    """Returns once the node's process has ended."""
    recorded = json.loads((cluster.directory / "cluster.json").read_text())["processes"]
    node = psutil.Process(next(one["pid"] for one in recorded if one["role"] == f"{name}/node"))
    node.send_signal(how)
    eventually(lambda: not _lives(node), what=f"{name} ends")


def _lives(process: psutil.Process) -> bool:
    try:
        return bool(process.status() != psutil.STATUS_ZOMBIE or process.num_threads() > 1)
    except psutil.NoSuchProcess:
        return False


def directories(cluster: Cluster) -> set[Path]:
    """Returns those of all claims, on all nodes."""
    return {path for path in cluster.directory.glob("nodes/*/claims/*/*") if path.is_dir()}


def copies(cluster: Cluster, verb: str) -> list[str]:
    """Returns the IDs of those that have the marker: the daily rule may have made one before."""
    listed = json.loads(cluster.veil("backup", verb, "pvc/data-copied-0", "-o", "json").stdout)["items"]
    return [one["id"] for one in listed if one["sizeBytes"]]


def fill(old: Cluster, owner: Owner) -> str:
    """Stores all with 0.7.0, and returns the copy that it has made."""
    owner.kubectl("apply", "-f", "-", given=backup_secret("copies", old))
    owner.apply(*(statefulset("shrunk", "node-2", 2) if one["metadata"]["name"] == "shrunk" else one for one in STORED))
    owner.mark("used-0", "shrunk-0", "shrunk-1", "copied-0", "away-0", "deployment/web")
    eventually(lambda: len(owner.bound_claims()) == 6, timeout_s=60, what="0.7.0 has recorded where all data is")
    owner.apply(*STORED)
    made = copies(old, "now")[0]
    owner.shell("copied-0", "touch /data/after-the-copy")
    eventually(lambda: sum(map(len, running(old.directory).values())) == 5, timeout_s=60, what="shrunk-1 ends")
    return made


def the_home_node_is_killed_at_each_step(new: ReleasedCluster, gate: ChainGate) -> None:
    def anchored() -> list[bytes]:
        events = "".join(one["data"] for one in new.logs())
        return [word for word in (CLAIM, BY_CLAIMS) if word.hex() in events]

    settings = Path(new.members["node-1"]["directory"]) / "node.env"
    direct = settings.read_text()
    settings.write_text(direct.replace(new.chain["rpc"], gate.url))
    kill(new, "node-1")
    kill(new, "node-2")
    new.start_node("node-2")
    for word, is_mined, expected in STEPS:
        with gate.stopping_at(word, is_mined=is_mined) as stop:
            new.start_node("node-1")
            assert stop.reached.wait(PATIENCE_S), f"the home node sends no transaction with {word!r}"
            kill(new, "node-1")
        eventually(lambda: anchored() == expected, what=f"the chain has {expected}, and no more")  # noqa: B023
    settings.write_text(direct)
    new.veil("dev", "start", "node-1", "--dir", str(new.directory), timeout_s=UP_TIMEOUT_S)


def all_is_adopted(new: Cluster, owner: Owner, made: str) -> None:
    owner.finds_markers("used-0", "shrunk-0", "copied-0", "deployment/web")
    assert owner.bound_claims() == {"web", *(f"data-{one}" for one in ("used-0", "shrunk-0", "shrunk-1", "copied-0", "away-0"))}
    assert made in copies(new, "list")

    def templates() -> list[str]:
        return [one["metadata"]["annotations"]["veil.dev/template-generation"] for one in owner.get("workloads")["items"]]

    before = templates()
    owner.apply(*STORED)
    assert templates() == before, "the manifests that 0.7.0 has stored count as changed"


def the_statefulsets_are_made_again(new: Cluster, owner: Owner) -> None:
    """Nodes 1 and 2 start their replicas on the data. That of node 3 waits, because no node has heard its release."""
    names = [one["metadata"]["name"] for one in SETS]
    warned = owner.kubectl("delete", "statefulset", *names).stderr
    assert re.findall(r"(node-\d) removes their data in 7 days", warned) == ["node-3"]

    def theirs() -> set[str]:
        there = running(new.directory)
        return {name for node in ("node-1", "node-2") for id in there[node] for name in names if id.endswith(f"-{name}")}

    eventually(lambda: not theirs(), timeout_s=60, what="the programs of the deleted StatefulSets end")
    assert "a replica waits" in owner.apply(*SETS).stderr
    owner.finds_markers("used-0", "shrunk-0", "copied-0")


def the_third_node_is_updated(new: Cluster, owner: Owner) -> None:
    new.veil("dev", "start", "--dir", str(new.directory), timeout_s=UP_TIMEOUT_S)
    owner.kubectl("scale", "statefulset/shrunk", "--replicas=2")
    owner.finds_markers("shrunk-0", "shrunk-1", "copied-0", "away-0", "deployment/web")


def the_copy_restores(new: Cluster, owner: Owner, made: str) -> None:
    assert owner.shell("copied-0", "ls /data").split() == ["after-the-copy", "marker"]
    assert "restored from" in new.veil("restore", "pvc/data-copied-0", "--at", made).stdout
    assert owner.shell("copied-0", "ls /data; cat /data/marker").split() == ["marker", "copied-0"]


def test_claims_keep_their_data_through_the_update(old: ReleasedCluster) -> None:
    new, owner = ReleasedCluster(old.directory, old.runtime, ROOT), Owner(old.directory)
    made = fill(old, owner)
    programs = running(old.directory)
    kill(old, "node-3", signal.SIGTERM)
    with chain_gate(old.chain["rpc"]) as gate:
        the_home_node_is_killed_at_each_step(new, gate)
    all_is_adopted(new, owner, made)
    now, data = running(old.directory), directories(old)
    assert all(programs[node].items() <= now[node].items() for node in ("node-1", "node-2")), "a program was restarted"
    the_statefulsets_are_made_again(new, owner)
    the_third_node_is_updated(new, owner)
    assert directories(old) == data, "a replica was given another directory"
    the_copy_restores(new, owner, made)
