"""A folder of a repository is what runs: counted on the containers, through every accident of a day."""

import contextlib
import json
from collections import Counter
from collections.abc import Iterator
from typing import Any

import psutil
import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE_S, Cluster, restart_node
from tests.e2e.cluster.names import HOME, THIRD
from tests.e2e.cluster.permissions import Permission
from tests.integration.gitops.git_servers import Work
from tests.waiting import eventually
from veil.cluster.chain.events.logs import topic_of
from veil.model.wire.objects import KINDS

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240), pytest.mark.permitted(Permission.GIT_FOLDERS)]

NAMESPACE = "team"
ACTING = THIRD
"""The namespace's first home node. The user asks its own."""

PHASES = ("fetch", "plan", "apply", "removal", "status")
"""In which the acting node is killed: each takes half a minute."""

OLD, NEW = ("old-1", "old-2"), ("new-1", "new-2")


def manifest(name: str, word: str = "first") -> str:
    return f"""\
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: {name}
spec:
  template:
    terminationGracePeriodSeconds: 1
    containers:
      - name: main
        image: veil.dev/busybox:1
        command: ["/bin/sh", "-c", "trap 'exit 0' TERM; echo {word}; while true; do sleep 0.2; done"]
        resources:
          requests:
            cpu: 50m
            memory: 32Mi
"""


class Followed:
    """A repository, and the cluster that follows it."""

    def __init__(self, cluster: Cluster, work: Work) -> None:
        self.cluster, self.work = cluster, work

    def push(self, **texts: str) -> str:
        """Manifests by name, below ``site``; the commit."""
        for name, text in texts.items():
            self.work.text(f"site/{name}.yaml", text)
        return self.work.push()

    def status(self) -> Any:
        found = self.cluster.veil("get", "gitsource", "site", "-n", NAMESPACE, "-o", "json", check=False, at=self.asked)
        return json.loads(found.stdout).get("status", {}) if found.returncode == 0 else {}

    asked = ACTING
    """Conditions are known to the node that acts."""

    def reason(self) -> str:
        return next((one["reason"] for one in self.status().get("conditions", []) if one["type"] == "Ready"), "")

    def applies(self, commit: str) -> None:
        """Until the commit is applied."""
        eventually(lambda: self.status().get("lastAppliedCommit") == commit, timeout_s=60, what=f"{commit[:7]} is applied")

    def containers(self) -> set[str]:
        return {one for ids in self.cluster.all_containers().values() for one in ids}

    def runs(self, count: int, *, kept: set[str], new: int) -> set[str]:
        """Until there are so many containers: ``new`` ones, the others of ``kept``."""

        def found() -> set[str]:
            now = self.containers()
            return now if (len(now), len(now - kept)) == (count, new) else set()

        return set(eventually(found, timeout_s=60, what=f"{count} containers, {new} of them new"))


@pytest.fixture(scope="module")
def followed(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Followed]:
    """In a namespace whose home nodes are all three, so that each can act for the source."""
    tmp_path = tmp_path_factory.mktemp("gitops")
    nodes = sorted(cluster.get("nodes"), key=lambda one: one["metadata"]["name"] != ACTING)
    homes = "".join(f"\n    - {one['status']['peerID']}" for one in nodes)
    head = "apiVersion: veil.dev/v1alpha1\nkind: "
    (tmp_path / "namespace.yaml").write_text(f"{head}Namespace\nmetadata: {{name: {NAMESPACE}}}\nspec:\n  homePeers:{homes}\n")
    cluster.veil("apply", "-f", str(tmp_path / "namespace.yaml"))
    for node in nodes:
        if node["metadata"]["name"] != HOME:
            own = cluster.members[HOME]["directory"]
            cluster.veil("rights", "grant", NAMESPACE, node["status"]["operator"], "edit", "request", "--dir", own)
    made = Followed(cluster, Work(tmp_path))
    made.push(a=manifest("a"), b=manifest("b"))
    spec = f"{{url: 'file://{made.work.bare}', ref: {{branch: main}}, path: site, interval: 1s}}"
    (tmp_path / "source.yaml").write_text(f"{head}GitSource\nmetadata: {{name: site, namespace: {NAMESPACE}}}\nspec: {spec}\n")
    cluster.veil("apply", "-f", str(tmp_path / "source.yaml"))
    yield made
    cluster.veil("delete", "gitsource", "site", "-n", NAMESPACE)
    cluster.veil("delete", "workload", "--all", "-n", NAMESPACE)
    eventually(lambda: not made.containers(), timeout_s=60, what="no container left")


def test_what_is_in_git_is_what_runs(followed: Followed) -> None:
    work = followed.work
    followed.applies(work.git("rev-parse", "HEAD"))
    first = followed.runs(2, kept=set(), new=2)
    followed.applies(followed.push(a=manifest("a", "second")))
    second = followed.runs(2, kept=first, new=1)

    followed.push(a=manifest("a").replace("kind", "   kind"), b=manifest("b", "second"))
    eventually(lambda: followed.reason() == "ManifestInvalid", what="the broken file is reported")
    assert followed.containers() == second
    work.git("mv", "site/b.yaml", "site/renamed.yaml")
    followed.applies(followed.push(a=manifest("a", "second"), renamed=manifest("b")))
    assert followed.containers() == second, "mending a file or another name for one changed what runs"

    work.git("rm", "-q", "site/renamed.yaml")
    followed.applies(work.push())
    left = followed.runs(1, kept=second, new=0)
    work.text("site/c.yaml", manifest("c"))
    commit = work.commit("--amend")
    work.git("push", "-q", "--force", "origin", "main")
    followed.applies(commit)
    followed.runs(2, kept=left, new=1)


class Writes:
    """What the chain was told, counted in the registry's logs."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._known = len(cluster.logs())
        self._names = {cluster.workload_id(name, NAMESPACE).hex(): name for name in ("changed", "kept", *OLD, *NEW)}

    def of(self, event: str) -> Counter[str]:
        """Since this was made: how often each workload was in an event."""
        logs = [[topic.removeprefix("0x") for topic in log["topics"]] for log in self._cluster.logs()[self._known :]]
        wanted = [topics[2] for topics in logs if topics[0] == topic_of(event).hex() and int(topics[3], 16) == KINDS["Workload"]]
        return Counter(self._names[one] for one in wanted if one in self._names)


def reached(phase: str, node: psutil.Process, writes: Writes) -> bool:
    """Whether the node is in this phase of a sync, seen from the outside."""
    if phase in ("fetch", "plan"):
        return _fetches(node) == (phase == "fetch")
    if phase == "apply":
        return bool(writes.of("ObjectApplied"))
    return len(writes.of("ObjectDeleting") | writes.of("ObjectDeleted")) >= (1 if phase == "removal" else len(OLD))


def _fetches(node: psutil.Process) -> bool:
    for process in node.children(recursive=True):
        with contextlib.suppress(psutil.NoSuchProcess):
            if "veil.features.gitops.fetch.fetchd" in process.cmdline():
                return True
    return False


@pytest.mark.parametrize("phase", PHASES)
def test_the_next_home_node_goes_on_where_one_was_killed(followed: Followed, phase: str) -> None:
    """Killed while it changes one object, makes two and removes two: nothing is applied twice, no removal is forgotten."""
    cluster, work = followed.cluster, followed.work
    followed.asked = ACTING
    before = {"changed": manifest("changed"), "kept": manifest("kept"), **{one: manifest(one) for one in OLD}}
    followed.applies(followed.push(**before))
    for path in (work.folder / "site").iterdir():
        if path.stem not in before:
            path.unlink()
    followed.applies(work.push())
    eventually(lambda: len(followed.containers()) == 4, timeout_s=60, what="four containers")
    node = psutil.Process(cluster.node(ACTING)["pids"]["node"])
    writes = Writes(cluster)
    for one in OLD:
        (work.folder / "site" / f"{one}.yaml").unlink()
    commit = followed.push(changed=manifest("changed", "second"), **{one: manifest(one) for one in NEW})
    if phase == "plan":
        eventually(lambda: reached("fetch", node, writes), what="the commit is fetched", every_s=0.005)
    eventually(lambda: reached(phase, node, writes), what=f"the phase {phase}", every_s=0.005)
    node.kill()
    followed.asked = HOME
    try:
        followed.applies(commit)
    finally:
        assert restart_node(cluster, ACTING).wait(timeout=PATIENCE_S) == 0
    followed.asked = ACTING
    followed.applies(commit)
    eventually(lambda: len(followed.containers()) == 4, timeout_s=60, what="four containers")
    names = [one["metadata"]["name"] for one in cluster.get("workloads", "-n", NAMESPACE)["items"]]
    assert sorted(names) == ["changed", "kept", *NEW]
    assert writes.of("ObjectApplied") == dict.fromkeys(["changed", *NEW], 1)
    assert writes.of("ObjectDeleted") == dict.fromkeys(OLD, 1)
