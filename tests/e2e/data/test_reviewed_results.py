"""A program at another organisation's site puts a marker into all that it controls, and only released files reach its owner."""

import json
import secrets
from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE_S, Cluster
from tests.e2e.cluster.images import manifest_of
from tests.e2e.cluster.knowledge import Knowledge, client_of
from tests.e2e.cluster.names import HOME, NAMESPACE, SECOND, THIRD
from tests.waiting import eventually
from veil.client.kinds import INSTANCES, PODS
from veil.errors import VeilError

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400)]

SITE = SECOND
IMAGE = "veil.dev/busybox:1"
PROGRAM = """
M=$(cat /data/marker); cd /tmp/results
echo $M; echo $M >&2; echo $M > /dev/termination-log; echo $M > /tmp/last-words
echo $M > rows.csv; echo $M > $M; mkdir $M.d; ln -s /data/marker $M.link; mkfifo $M.pipe; echo $M > /proc/self/comm
printf 'mean\\0age' > mean.bin
exit 3
"""


class ReviewedStudy:
    """Acts as reviewer and researcher. Only the dataset has the marker, whose 128 bits occur nowhere by chance."""

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        self.cluster, self.folder, self.knowledge = cluster, folder, Knowledge(cluster)
        self.marker = secrets.token_hex(16)
        self.instance = ""
        self.directory = Path(cluster.members[SITE]["directory"])

    def at_site(self, *arguments: str) -> str:
        return self.cluster.veil("dataset", *arguments, "--dir", str(self.directory)).stdout

    def begin(self) -> None:
        (self.folder / "data").mkdir()
        (self.folder / "data" / "marker").write_text(self.marker)
        rules = {"path": str(self.folder / "data"), "contact": "office", "allow": ["command"], "results": "reviewed"}
        rules |= {
            "owners": [self.cluster.get("namespace", NAMESPACE)["status"]["owner"]],
            "images": [manifest_of(self.cluster, IMAGE)],
        }
        (self.directory / "datasets.yaml").write_text(json.dumps({"datasets": {"marked": rules}}))
        container = {
            "name": "main",
            "image": IMAGE,
            "command": ["sh", "-c", PROGRAM],
            "terminationMessagePath": "/tmp/last-words",
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "volumeMounts": [{"name": "rows", "mountPath": "/data"}, {"name": "results", "mountPath": "/tmp/results"}],
        }
        volumes = [{"name": "rows", "dataset": {"name": "marked"}}, {"name": "results", "emptyDir": {}}]
        spec = {"restartPolicy": "Never", "containers": [container], "volumes": volumes}
        (self.folder / "pod.json").write_text(
            json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "marked"}, "spec": spec})
        )

    def run(self) -> dict[str, Any]:
        """Runs the program, and returns its results as the site lists them, once the researcher knows that they wait."""
        self.cluster.veil("apply", "-f", str(self.folder / "pod.json"))
        eventually(lambda: "ResultsWaiting" in self.said("why", "marked"), timeout_s=PATIENCE_S, what="the results wait")
        (self.instance,) = self.instances()
        (result,) = self.results()
        return result

    def instances(self) -> list[str]:
        listed = self.cluster.get("instances")
        return [instance["metadata"]["name"] for instance in listed if instance["spec"]["workload"] == "marked"]

    def results(self) -> list[dict[str, Any]]:
        return list(json.loads(self.at_site("list", "-o", "json"))["datasets"][0]["results"])

    def delete(self) -> None:
        self.cluster.veil("delete", "pod", "marked", "--ignore-not-found")
        eventually(lambda: not self.results(), timeout_s=PATIENCE_S, what="the results end with their workload")
        eventually(lambda: not self.instances(), timeout_s=PATIENCE_S, what="its home node has forgotten its Instance")

    def said(self, *arguments: str) -> str:
        done = self.cluster.veil(*arguments, check=False)
        return done.stdout + done.stderr

    def fetch(self, name: str) -> tuple[str, dict[str, bytes]]:
        out = self.folder / name
        said = self.said("logs", "marked", "--results", str(out))
        return said, {str(path.relative_to(out / self.instance)): path.read_bytes() for path in out.rglob("*") if path.is_file()}

    def leaks(self) -> list[str]:
        """Returns where the marker is: in an answer of any node's API, or in what the other organisations store or were sent."""
        sources = [
            ("why", self.said("why", "marked").encode()),
            *self._logs(HOME),
            *self._logs(SITE),
            *self.knowledge.answers(SITE),
        ]
        sources += [*self.knowledge.of(HOME), *self.knowledge.of(THIRD), ("record", self.at_site("record").encode())]
        sources += [(str(path), path.read_bytes()) for path in self.directory.glob("*.log")]
        return [name for name, data in sources if self.marker.encode() in data]

    def _logs(self, node: str) -> Iterator[tuple[str, bytes]]:
        asked: list[dict[str, Any]] = [{}, {"previous": True}, {"follow": True}, {"container": "/results"}]
        with client_of(self.cluster, node) as client:
            for resource, name, options in [(PODS, "marked", {}), *((INSTANCES, self.instance, options) for options in asked)]:
                try:
                    yield f"log at {node} {options}", b"".join(client.logs(resource, name, NAMESPACE, **options))
                except VeilError as error:
                    yield f"error at {node} {options}", error.message.encode()


@pytest.fixture
def study(cluster: Cluster, tmp_path: Path) -> Iterator[ReviewedStudy]:
    if cluster.runtime != "containerd":
        pytest.skip("only containerd lets a node limit a program's connections")
    study = ReviewedStudy(cluster, tmp_path)
    study.begin()
    yield study
    study.delete()
    (study.directory / "datasets.yaml").unlink()


def test_only_released_bytes_leave_the_site(study: ReviewedStudy) -> None:
    first = study.run()
    assert study.at_site("review", "marked", first["run"]).count(f"| {study.marker}") == 4, "two streams and two files"
    assert [words.partition(": ")[2] for words in first["leftOut"]] == ["a link or a special file"] * 2
    assert study.leaks() == []
    assert "the site reviews all output" in study.said("logs", "marked")
    study.at_site("review", "marked", first["run"], "--release", "results/mean.bin")
    assert study.fetch("first")[1] == {"results/mean.bin": b"mean\0age"}
    assert f"results/mean.bin sha256:{sha256(b'mean' + bytes(1) + b'age').hexdigest()}" in study.at_site("record")
    assert study.leaks() == []

    study.delete()
    second = study.run()
    assert study.fetch("second")[1] == {}
    study.at_site("review", "marked", second["run"], "--refuse", "it has rows")
    said, files = study.fetch("second")
    assert ("it has rows" in said, files, study.leaks()) == (True, {}, [])

    study.delete()
    study.at_site("review", "marked", study.run()["run"], "--release", "logs/main.log")
    assert {f"log at {HOME} {{'container': '/results'}}"} <= set(study.leaks()), "the search finds a marker that has left"
