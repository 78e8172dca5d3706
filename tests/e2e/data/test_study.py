"""The example study runs at three sites of three operators: each on its own data, and only its result leaves."""

import json
import select
import shlex
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from tests.e2e.cluster.images import manifest_of
from tests.e2e.cluster.names import HOME, NAMESPACE, SECOND, THIRD
from tests.waiting import eventually
from veil.host.runtime.images.busybox import busybox_layer, write_image

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(600), pytest.mark.own_node]

STUDY = ROOT / "manifests" / "study.yaml"
PROGRAM = (ROOT / "manifests" / "study" / "count.sh").read_bytes()
DATASET = "heart-2026"
IMAGE, CHANGED_IMAGE = "registry.example/heart/count:1", "registry.example/heart/count:2"
AGES = {HOME: (70,), SECOND: (40, 66, 80), THIRD: (20, 30, 68, 76, 90)}
LAST = THIRD
PATIENCE_S = 180

BYSTANDER = """\
apiVersion: v1
kind: Service
metadata: {name: bystander}
spec: {selector: {app: bystander}, ports: [{port: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: bystander}
spec:
  replicas: 2
  selector: {matchLabels: {app: bystander}}
  template:
    metadata: {labels: {app: bystander}}
    spec:
      nodeSelector: {kubernetes.io/hostname: HOME}
      terminationGracePeriodSeconds: 0
      containers:
        - name: page
          image: veil.dev/busybox:1
          command: [httpd, -f, -p, "8080", -h, /etc]
"""


class Study:
    """Acts as the three operators, and as the owner of the study."""

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        self.cluster, self.folder = cluster, folder
        self.owner: str = cluster.get("namespace", NAMESPACE)["status"]["owner"]

    def at(self, site: str, *arguments: str) -> str:
        return self.cluster.veil(*arguments, "--dir", self.cluster.members[site]["directory"]).stdout

    def load(self, image: str, program: bytes) -> str:
        """Loads the image at every site, as the example's Dockerfile makes it, and returns its digest."""
        archive = self.folder / "image.tar"
        write_image(archive, busybox_layer({"count.sh": program}), {"Entrypoint": ["/bin/sh", "/count.sh"], "Cmd": []})
        for site in AGES:
            self.at(site, "image", "load", str(archive), "--name", image)
        return manifest_of(self.cluster, image)

    def rules_file(self, site: str) -> Path:
        return Path(self.cluster.members[site]["directory"]) / "datasets.yaml"

    def offer(self, site: str, owners: list[str], images: list[str]) -> None:
        """``exec`` lets the test try connections from where the program runs."""
        data = self.folder / site
        data.mkdir()
        (data / "patients.csv").write_text("".join(f"patient {number},{age}\n" for number, age in enumerate(AGES[site])))
        rules = {"path": str(data), "contact": f"data@{site}.example", "owners": owners, "images": images}
        rules |= {"connectTo": [f"{NAMESPACE}/collector"], "allow": ["exec"]}
        self.rules_file(site).write_text(json.dumps({"datasets": {DATASET: rules}}))

    def running(self, workload: str, node: str = "") -> list[str]:
        own = (one for one in self.cluster.get("instances") if one["spec"]["workload"] == workload)
        running = (one for one in own if one.get("status", {}).get("phase") == "Running")
        return [one["metadata"]["name"] for one in running if node in ("", one["status"]["node"])]

    def on_first_node(self, workload: str, count: int) -> list[str]:
        def all_of_them() -> list[str]:
            return found if len(found := self.running(workload, HOME)) == count else []

        return list(eventually(all_of_them, timeout_s=PATIENCE_S, what=f"{workload} runs on {HOME}"))

    def expect_results(self, from_age: int, *sites: str) -> None:
        (collector,) = eventually(lambda: self.running("collector"), timeout_s=PATIENCE_S, what="the collector runs")
        wanted = {result_of(site, from_age) for site in sites}

        def results() -> set[str]:
            return {line for line in self.cluster.veil("logs", collector, check=False).stdout.split() if f"={from_age}&" in line}

        eventually(lambda: results() == wanted, timeout_s=PATIENCE_S, what=f"the collector has exactly {wanted}")

    def notes(self, workload: str, reason: str) -> list[str]:
        """Returns what `veil why` has seen, once the last site alone refuses for ``reason``."""

        def seen() -> list[str]:
            said = json.loads(self.cluster.veil("why", f"workload/{workload}", "-o", "json").stdout)
            alone = (one for one in said if one["reason"] == reason and ";" not in one["message"])
            return next((one["notes"] for one in alone if one["message"].startswith(LAST)), [])

        found: list[str] = eventually(seen, timeout_s=PATIENCE_S, what=f"`veil why` says {reason}")
        return found

    def run(self, instance: str, script: str) -> str:
        return self.cluster.veil("exec", instance, "--", "sh", "-c", script).stdout

    def succeeding(self, instance: str, commands: dict[str, str]) -> set[str]:
        """Runs the commands side by side in the instance, and returns the names of those that succeed."""
        script = "".join(f"({command} >/dev/null 2>&1 && echo {name}) & " for name, command in commands.items()) + "wait"
        return set(self.run(instance, script).split())


def result_of(site: str, from_age: int) -> str:
    return f"site={site}&from={from_age}&patients={len(AGES[site])}&older={sum(age >= from_age for age in AGES[site])}"


@pytest.fixture
def study(cluster: Cluster, tmp_path: Path) -> Iterator[Study]:
    if cluster.runtime != "containerd":
        pytest.skip("only containerd lets a node limit a program's connections")
    before, study = cluster.all_containers(), Study(cluster, tmp_path)
    yield study
    for kind, names in {
        "workload": ("count", "recount", "collector", "bystander"),
        "service": ("collector", "bystander"),
    }.items():
        cluster.veil("delete", kind, *names, "--ignore-not-found")
    for site in AGES:
        study.rules_file(site).unlink(missing_ok=True)
    eventually(lambda: cluster.all_containers() == before, timeout_s=PATIENCE_S, what="all containers are gone")


def test_three_sites_compute_on_their_own_data_and_run_only_what_they_have_approved(study: Study, tmp_path: Path) -> None:
    cluster = study.cluster
    assert len({member["operator"] for member in cluster.members.values()}) == 3
    digest, changed = study.load(IMAGE, PROGRAM), study.load(CHANGED_IMAGE, PROGRAM.replace(b"from_age=65", b"from_age=75"))
    for site in AGES:
        study.offer(site, *(([], [digest]) if site == LAST else ([study.owner], [digest, changed])))
    (tmp_path / "bystander.yaml").write_text(BYSTANDER.replace("HOME", HOME))
    cluster.veil("apply", "-f", str(STUDY), "-f", str(tmp_path / "bystander.yaml"))

    study.expect_results(65, HOME, SECOND)
    refused, whom, command = study.notes("count", "OwnerNotApproved")
    assert refused == f"{LAST} has not approved the owner {study.owner} for {DATASET}"
    assert whom == f"ask the operator of {LAST}, {cluster.members[LAST]['operator']}: data@{LAST}.example"
    study.at(LAST, *shlex.split(command.partition(": veil ")[2]))
    study.expect_results(65, *AGES)

    recount = STUDY.read_text().split("---")[0].replace(IMAGE, CHANGED_IMAGE).replace(": count", ": recount")
    (tmp_path / "recount.yaml").write_text(recount)
    cluster.veil("apply", "-f", str(tmp_path / "recount.yaml"))
    nothing_else_leaves(study)
    study.expect_results(75, HOME, SECOND)
    assert study.notes("recount", "ImageNotApproved")[:2] == [
        f"{LAST} has not approved the image {CHANGED_IMAGE} for {DATASET}",
        whom,
    ]
    assert changed in study.at(LAST, "dataset", "list")
    assert f"{NAMESPACE}/recount" not in study.at(LAST, "dataset", "record")
    study.at(LAST, "dataset", "approve", DATASET, f"{CHANGED_IMAGE}@{changed}")
    study.expect_results(75, *AGES)

    for site in AGES:
        runs = [part for part in study.at(site, "dataset", "record").split("\n\n") if "A program started on the data" in part]
        for facts in ((f"{NAMESPACE}/count", digest), (f"{NAMESPACE}/recount", changed)):
            assert any(all(fact.lower() in run.lower() for fact in (*facts, study.owner)) for run in runs), (site, runs)
    assert not any(DATASET.encode().hex() in entry["data"] for entry in cluster.logs()), "the chain has only a digest"


def nothing_else_leaves(study: Study) -> None:
    """One bystander shows that the other answers on that node. The listeners on the machine are the test's own.

    The node accepts a connection to a Service before it decides, so only an answer counts there.
    """
    (program,), (first, second) = study.on_first_node("count", 1), study.on_first_node("bystander", 2)
    service = eventually(lambda: study.run(first, "nslookup -type=a bystander | grep -A1 ^Name: || true")).split()[-1]
    gateway = study.run(first, "ip route").split("default via ")[1].split()[0]
    tries = {
        "service": f"timeout 3 wget -O /dev/null http://{service}:8080/hosts",
        "pod": f"timeout 3 wget -O /dev/null http://{study.run(second, 'hostname -i').strip()}:8080/hosts",
    }
    eventually(lambda: study.succeeding(first, tries) == set(tries), timeout_s=PATIENCE_S, what="a bystander reaches the other")
    with socket.create_server((gateway, 0)) as machine, socket.socket(type=socket.SOCK_DGRAM) as resolver:
        resolver.bind((gateway, 0))
        tries["name"] = f"timeout 3 nslookup -type=a rows.example {gateway}:{resolver.getsockname()[1]}"
        tries |= {"machine": f"timeout 3 nc {gateway} {machine.getsockname()[1]} -e true", "write": "touch /data/left"}
        assert study.succeeding(program, tries | {"read": "cat /data/patients.csv"}) == {"read"}
        assert select.select([machine, resolver], [], [], 0)[0] == [], "nothing has arrived on the machine"
