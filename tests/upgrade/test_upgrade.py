"""What a released version stored opens in this one: a cluster loses its power under the old code and comes back under the new.

One cluster, one flow: the released version brings it up and fills it; the power goes in the middle of a rollout; the nodes come
back with the present code, and the keys are rotated. With the last release, the third node comes back with the old code, works
with the others, and is then updated as well.
What runs is judged by the machine's processes, rights by who is refused.

`make test-upgrade` takes every release through that flow. CI does so with the newest.
"""

import asyncio
import json
import os
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psutil
import pytest

from tests.e2e.cluster.chain_state import freeze_chain
from tests.e2e.cluster.dev_cluster import LEASE_S, PATIENCE, ROOT, Cluster
from tests.e2e.cluster.machine import Watched, cut_power, running
from tests.e2e.cluster.rotation import committee_of_all, hold, own_status, switch_to
from tests.readiness import until_ready
from tests.upgrade.released import LAST, RELEASES, ReleasedCluster, each_of, released_cluster, strangers
from tests.upgrade.user import (
    APART,
    NODES,
    TOKEN,
    UP_TIMEOUT_S,
    all_replicas,
    apply,
    containers,
    instances,
    node_dir,
    rights,
    wait_for,
    workload,
)
from tests.waiting import eventually
from veil import __version__
from veil.model.wire import compatibility
from veil.model.wire.compatibility import release_of, version_text

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(900)]

WHOLE_FLOW = list(RELEASES) if os.environ.get("VEIL_TEST_EVERY_RELEASE") else [LAST]


def fill(cluster: Cluster) -> None:
    """What users have: workloads, a sealed one, a namespace that two share, a node out of service."""
    apply(cluster, {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "team"}})
    friend = cluster.members["node-2"]["operator"]
    cluster.veil("rights", "grant", "team", friend, "edit", "request", *node_dir(cluster, "node-1"))
    apply(cluster, workload("steady", replicas=3, placement=APART), workload("rolling", replicas=3))
    apply(cluster, workload("closed", confidential=True))
    apply(cluster, workload("shared", namespace="team"), at="node-2")
    wait_for(cluster, "steady", "rolling", "closed")
    wait_for(cluster, "shared", namespace="team")
    cluster.veil("node", "cordon", "node-3", *node_dir(cluster, "node-3"))


def begin_rollout(cluster: Cluster) -> None:
    """Returns with replicas of the new template and of the old one."""
    apply(cluster, workload("rolling", replicas=3, says="two"))
    eventually(lambda: containers(cluster, "rolling", 2), timeout_s=60, what="the first replica of the new template")
    assert containers(cluster, "rolling", 1), "the rollout was over before the power went"


def come_back(cluster: Cluster, third: ReleasedCluster) -> None:
    """Node 3 with the code of ``third``, the others with the present one, all at a time: a lease is soon over."""
    present = list(NODES)
    if third.source != ROOT:
        third.start_node(present.pop())
    command = [sys.executable, "-m", "veil", "dev", "start", "--dir", str(cluster.directory)]
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    starting = [subprocess.Popen([*command, name], cwd=ROOT, env=environment) for name in present]
    assert {one.wait(timeout=UP_TIMEOUT_S) for one in starting} == {0}, "a node does not start on what the old version left"
    asyncio.run(until_ready(Path(cluster.members["node-3"]["directory"]), UP_TIMEOUT_S))


def code_of(cluster: Cluster, name: str, tree: Path) -> None:
    """The node and its children run the code of ``tree``, and no other."""
    node = psutil.Process(cluster.node(name)["pids"]["node"])
    children = eventually(lambda: len(found := node.children()) >= 3 and found, timeout_s=60, what=f"the children of {name}")
    assert strangers([node, *children], tree) == [], f"{name} runs other code than that of {tree}"


def everything_is_there(cluster: Cluster, granted: Any) -> None:
    """Read through a node with the present code."""
    names = {one["metadata"]["name"] for one in cluster.get("workloads")}
    assert names == {"steady", "rolling", "closed"}
    sealed = cluster.get("workload", "closed")["spec"]["template"]["containers"][0]
    assert sealed["env"][0]["value"] == TOKEN, "the confidential template does not open"
    eventually(lambda: TOKEN in cluster.veil("logs", "workload/closed").stdout, what="the sealed token in the container")
    assert {"default", "team"} <= {one["metadata"]["name"] for one in cluster.get("namespaces")}
    assert rights(cluster) == granted
    assert cluster.get("node", "node-3")["status"]["phase"] == "Cordoned"


def rights_hold(cluster: Cluster) -> None:
    """The friend may change, the stranger may not, nor the friend once the right is taken back."""
    changed = workload("shared", namespace="team", says="two")
    apply(cluster, changed, at="node-2")
    assert apply(cluster, workload("intruder", namespace="team"), at="node-3", check=False).returncode == 1
    friend = cluster.members["node-2"]["operator"]
    cluster.veil("rights", "revoke", "team", friend, "edit", "request", *node_dir(cluster, "node-1"))
    late = apply(cluster, workload("late", namespace="team"), at="node-2", check=False)
    assert late.returncode == 1, "a right that was taken back still counts"


@dataclass(frozen=True, slots=True)
class Kept:
    """What has to be there again."""

    containers: dict[str, set[tuple[str, str]]]
    """By workload: (node, container id)."""
    rights: Any


def before(old: ReleasedCluster) -> Kept:
    """All that the released version does, until it loses its power."""
    for name in NODES:
        code_of(old, name, old.source)
    fill(old)
    kept = Kept({name: containers(old, name) for name in ("steady", "closed", "shared")}, rights(old))
    assert {node for node, _ in kept.containers["steady"]} == set(NODES)
    begin_rollout(old)
    freeze_chain(old.directory)
    cut_power(old.directory)
    return kept


def all_nodes_work_together(third: ReleasedCluster, new: Cluster) -> None:
    """Each decides, runs and renews with the others. The operator of node 3 applies by the command of ``third``."""
    new.veil("node", "uncordon", "node-3", *node_dir(new, "node-3"))
    eventually(lambda: new.get("node", "node-3")["status"]["phase"] == "Active", what="node-3 takes replicas again")
    apply(new, workload("mixed", replicas=3, placement=APART))
    theirs = {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "theirs"}}
    apply(third, theirs, workload("other", namespace="theirs", replicas=3, placement=APART), at="node-3")
    wait_for(new, "mixed")
    placed, since_s = containers(new, "mixed"), time.monotonic()
    assert {node for node, _ in placed} == set(NODES), "the versions do not place on each other"
    rights_hold(new)
    others_are_read_and_end(third)
    time.sleep(max(0.0, LEASE_S + 2 - (time.monotonic() - since_s)))
    assert containers(new, "mixed") == placed, "a lease between the versions was not renewed"
    assert {one["phase"] for one in instances(new, "mixed").values()} == {"Running"}


def others_are_read_and_end(third: ReleasedCluster) -> None:
    """What the operator of node 3 has on all nodes."""
    read = ("logs", "workload/other", "-n", "theirs")
    eventually(lambda: third.veil(*read, at="node-3").stdout.count("one none") == len(NODES), what="the logs of all, at node 3")
    assert {node for node, _ in containers(third, "other")} == set(NODES)
    third.veil("delete", "workload", "other", "-n", "theirs", at="node-3")


def a_node_is_updated_under_its_containers(new: Cluster, name: str) -> None:
    """They go on. A machine so busy that the node is away for a lease has its replicas elsewhere, as it should."""
    there, replicas, since_s = running(new.directory)[name], all_replicas(new), time.monotonic()
    os.kill(new.node(name)["pids"]["node"], signal.SIGKILL)
    new.veil("dev", "start", "--dir", str(new.directory), timeout_s=UP_TIMEOUT_S)
    code_of(new, name, ROOT)
    if time.monotonic() - since_s < LEASE_S:
        assert running(new.directory)[name] == there, "a container was replaced by the update of its node"
    eventually(lambda: all_replicas(new) == replicas, timeout_s=60, what=f"each of {replicas} once, not {all_replicas(new)}")


def the_extensible_form_replaces_no_container(new: Cluster) -> None:
    """Sixteen long labels need that form and an annex. The workloads keep the sealed parts and demands of the release."""
    labels = {f"example.org/label-{number}": "v" * 63 for number in range(16)}
    both = [workload("steady", replicas=3, placement=APART, minReadySeconds=0), workload("closed", confidential=True)]
    for one in both:
        one["metadata"]["labels"] = labels
    began_with = new.get("clusterpolicy", "cluster")["spec"].get("leastVersion", "")
    if not compatibility.EXTENSIBLE_FORMS.is_in(
        release_of(began_with)
    ):  # clusters of 0.4.0 and later have that form from their start
        refused = apply(new, both[0], check=False)
        assert (refused.returncode, "--least-version 0.4.0" in refused.stderr) == (1, True), refused.stderr
    there, templates = running(new.directory), template_generations(new)
    wanted = version_text(max(release_of(began_with), compatibility.EXTENSIBLE_FORMS.since))
    least = (
        "policy",
        "set",
        "--least-version",
        __version__ if began_with == LAST else wanted,  # the last step of an update from the last release
        "--keystore",
        str(new.directory / "admin.key"),
        *node_dir(new, "node-1"),
    )
    eventually(lambda: new.veil(*least, check=False).returncode == 0, timeout_s=60, what="all members say their version")
    eventually(lambda: apply(new, *both, check=False).returncode == 0, timeout_s=60, what="the node follows the policy")
    for name in NODES:
        selected = ("get", "workloads", "-l", f"example.org/label-15={'v' * 63}", "-o", "name")
        eventually(lambda: len(new.veil(*selected, at=name).stdout.split()) == 2, what=f"{name} selects by the labels")  # noqa: B023
        assert template_generations(new, name) == templates
    assert running(new.directory) == there, "the first write in the extensible form replaced a container"


def template_generations(cluster: Cluster, node: str = "") -> dict[str, str]:
    listed = json.loads(cluster.veil("get", "workloads", "-o", "json", at=node).stdout)["items"]
    return {one["metadata"]["name"]: one["metadata"]["annotations"]["veil.dev/template-generation"] for one in listed}


def rotation_to_sealed_marks_replaces_no_container(new: Cluster) -> None:
    """Afterwards the release's workloads get more replicas, by the demands and sealed parts that were made for the new epoch."""
    assert own_status(new, "node-1")["keyEpoch"]["epoch"] == 1, "the release's epoch has served until now"
    there, files = running(new.directory), new.directory.parent
    switch_to(new, hold(new, committee_of_all(new, files)), workloads=len(new.get("workloads", "-A")["items"]))
    assert own_status(new, "node-1")["keyEpoch"]["sealsMarks"]
    wanted = {"rolling": 5, "closed": 2}
    for name, replicas in wanted.items():
        new.veil("scale", f"workload/{name}", "--replicas", str(replicas))
    eventually(lambda: {name: len(containers(new, name)) for name in wanted} == wanted, timeout_s=90, what="the new replicas")
    now = running(new.directory)
    assert all(set(ids) <= set(now[name]) for name, ids in there.items()), "a container was replaced by the rotation"


def all_can_be_changed_and_deleted(new: Cluster, kept: Kept) -> None:
    apply(new, workload("steady", replicas=2, placement=APART), workload("closed", replicas=2, confidential=True, says="two"))
    assert "is rolled out" in new.veil("rollout", "status", "workload/closed", "--timeout", PATIENCE).stdout
    eventually(lambda: len(containers(new, "steady")) == 2, timeout_s=60, what="two replicas of three")
    assert containers(new, "steady") < kept.containers["steady"], "scaling replaced what ran"
    new.veil("delete", "workload", "shared", "-n", "team")
    new.veil("delete", "workload", "steady", "closed", "rolling", "mixed")
    eventually(lambda: not any(running(new.directory).values()), timeout_s=60, what="no container left")
    new.veil("delete", "namespace", "team")


def all_goes_on(new: Cluster, kept: Kept) -> None:
    """What ran runs again, what was stored is there, and the rollout ends."""
    for name, there in kept.containers.items():
        eventually(lambda: containers(new, name) == there, timeout_s=60, what=f"{name} runs where it ran: {there}")  # noqa: B023
    everything_is_there(new, kept.rights)
    assert "is rolled out" in new.veil("rollout", "status", "workload/rolling", "--timeout", PATIENCE).stdout
    eventually(lambda: len(containers(new, "rolling")) == 3, timeout_s=30, what="the last container of the old template ends")
    assert len(containers(new, "rolling", 2)) == 3, "the rollout has not ended"


def after(third: ReleasedCluster, new: Cluster, kept: Kept) -> None:
    """All that the present version finds and does."""
    with Watched(new.directory) as watched:
        come_back(new, third)
        code_of(new, "node-1", ROOT)
        code_of(new, "node-3", third.source)
        all_goes_on(new, kept)
        all_nodes_work_together(third, new)
    assert watched.looks
    assert not watched.twins, f"ran twice, in so many looks: {watched.twins}"
    a_node_is_updated_under_its_containers(new, "node-3")
    the_extensible_form_replaces_no_container(new)
    rotation_to_sealed_marks_replaces_no_container(new)
    all_can_be_changed_and_deleted(new, kept)


@pytest.mark.parametrize("release", each_of(WHOLE_FLOW))
def test_a_cluster_of_a_released_version_goes_on(release: str) -> None:
    with released_cluster(release) as old:
        third = old if release == LAST else ReleasedCluster(old.directory, old.runtime, ROOT)
        after(third, Cluster(old.directory, old.runtime), before(old))
