"""A researcher follows docs/how-to/run-a-study.md with unmodified Flower, and three hospitals keep their rows."""

import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any

import psutil
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from tests.doubles.ports import free_port
from tests.e2e.cluster.dev_cluster import PATIENCE_S, Cluster
from tests.e2e.cluster.images import manifest_of
from tests.e2e.manual.sessions import Session
from tests.uses.hospital_database import SERVER, hospital_database
from tests.uses.python_image import packages_of
from tests.uses.study import EXAMPLE, GUIDE, OFFLINE, PASSWORD, Patients, for_each_site, write_flower_image
from tests.waiting import eventually
from veil.cli.dev_cluster.layout import ORGANISATIONS

pytestmark = pytest.mark.timeout(1800)

CURIOUS_CLIENT = """
from flwr.app import Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from rows import load

app = ClientApp()

@app.query()
def first_row(message, context):
    return Message(RecordDict({"row": MetricRecord({"values": load()[0][0].tolist()})}), reply_to=message)
"""

CURIOUS_SERVER = """
import time
from flwr.app import Message, RecordDict
from flwr.serverapp import ServerApp

app = ServerApp()

@app.main()
def main(grid, context):
    while not (nodes := list(grid.get_node_ids())):
        time.sleep(1)
    for reply in grid.send_and_receive([Message(RecordDict(), node, "query") for node in nodes]):
        print("REFUSED", reply.error.reason) if reply.has_error() else print("ROW", reply.content["row"]["values"][:4])
"""


def curious_app(folder: Path) -> Path:
    """Writes an app that fetches each site's first row."""
    folder.mkdir()
    shutil.copy(EXAMPLE / "app/pyproject.toml", folder)
    (folder / "client.py").write_text(CURIOUS_CLIENT)
    (folder / "server.py").write_text(CURIOUS_SERVER)
    return folder


def record(cluster: Cluster, site: str, event: str, workload: str) -> list[dict[str, str]]:
    said = cluster.veil("dataset", "record", "-o", "json", "--dir", cluster.members[site]["directory"]).stdout
    return [one for one in json.loads(said)["events"] if (one["event"], one["workload"]) == (event, f"clinic/{workload}")]


@pytest.fixture
def sites(cluster: Cluster) -> Iterator[dict[str, Path]]:
    """Yields each node's directory, and takes its rules and approvals away afterwards."""
    directories = {site: Path(cluster.members[site]["directory"]) for site in ORGANISATIONS}
    yield directories
    cluster.dev("start")
    print(cluster.explained())
    cluster.clear("")
    for directory in directories.values():
        (directory / "datasets.yaml").unlink(missing_ok=True)
        (directory / "datasets/approvals.json").unlink(missing_ok=True)


class Study:
    """Has what the guide takes for granted: the image's archive, `flwr`, and each site's rows."""

    def __init__(self, session: Session, folder: Path) -> None:
        self.session, self.folder, self.port = session, folder, free_port()
        flower = packages_of("flower")
        self.patients = Patients()
        for site in ("clinic", "lab"):
            (folder / site / "rows.csv").write_text(self.patients.rows[site])

        write_flower_image(folder / "flower.tar")

        (flwr := folder / "flwr").write_text(f'#!/bin/sh\nPYTHONPATH={flower} exec {flower}/bin/flwr "$@"\n')
        flwr.chmod(0o755)
        session.run(f"PATH=$PATH:{folder}")

    def follow(self, text: str) -> None:
        """All sites share this machine, so each has its dataset's folder in its own home."""
        text = for_each_site(text)
        text = text.replace("path: /srv/tumours", "path: FOLDER").replace("s/CLINIC/", "s|FOLDER|/srv/tumours|; s/CLINIC/")
        places = {"/srv/tumours": "$HOME/tumours", "10.0.0.5": SERVER, "18000": str(self.port)}
        self.session.follow(text, places | {"load flower.tar": f"load {self.folder}/flower.tar"})


def test_flower_on_three_sites_is_as_good_as_the_pooled_rows(
    cluster: Cluster, sites: dict[str, Path], session: Session, tmp_path: Path
) -> None:
    study = Study(session, tmp_path)
    training, heading, ending = GUIDE.partition("## End the study")
    with hospital_database(study.patients.rows["city"], PASSWORD), ExitStack() as stack:
        stack.callback(session.run, "kill $FORWARD")
        study.follow(training)
        study.patients.check_model(tmp_path / "clinic/model.json")
        assert session.run("kubectl logs -l job-name=census").out.splitlines() == ["142 patients"] * 3

        fetched = session.run(f"flwr run {curious_app(tmp_path / 'curious')} study --stream").out
        assert all(f"ROW {rows[0][:4]}" in fetched for rows in study.patients.data["sites"]), "the approval covers a later app"

        rules = sites["city"] / "datasets.yaml"
        rules.write_text(rules.read_text().replace(f"- {SERVER}:5432", ""))
        (stop, *_) = eventually(lambda: record(cluster, "city", "end", "supernode"), what="city stops its SuperNode", every_s=2)
        assert f"withdrawn its permission for connections to {SERVER}:5432" in stop["detail"]

        study.follow(heading + ending)
    assert [len(record(cluster, site, "start", "census")) for site in sites] == [1, 1, 1]


def kill_with_children(pid: int) -> None:
    """Flower starts its children in sessions of their own."""
    for process in (parent := psutil.Process(pid), *parent.children(recursive=True)):
        with suppress(psutil.NoSuchProcess):
            process.kill()


def test_a_supernode_with_trusted_entities_refuses_an_app_from_a_folder(tmp_path: Path) -> None:
    flower, link, own = packages_of("flower"), f"127.0.0.1:{free_port()}", str(free_port())
    environment = OFFLINE | {"PATH": f"{flower}/bin:{os.environ['PATH']}", "PYTHONPATH": str(flower), "FLWR_HOME": str(tmp_path)}
    (tmp_path / "config.toml").write_text(f'[superlink.study]\naddress = "{link}"\ninsecure = true\n')
    key = Ed25519PrivateKey.generate().public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH)
    (trusted := tmp_path / "trusted.yaml").write_text(f"reviewer: {key.decode()}\n")
    servers = (
        ("flower-superlink", "--port", link.partition(":")[2], "--disable-runtime-dependency-installation"),
        ("flower-supernode", "--port", own, "--superlink", link, "--trusted-entities", str(trusted)),
    )
    with ExitStack() as stack:
        for words in servers:
            server = stack.enter_context(subprocess.Popen([*words, "--insecure"], env=environment))
            stack.callback(kill_with_children, server.pid)
        eventually(lambda: subprocess.run(["curl", "-sf", f"{link}/health"]).returncode == 0, every_s=1, timeout_s=120)
        run = ["flwr", "run", str(curious_app(tmp_path / "curious")), "study", "--stream"]
        said = subprocess.run(run, env=environment, capture_output=True, text=True, timeout=2 * PATIENCE_S).stdout
    assert re.search("REFUSED .*verif", said), said


def count_job(name: str) -> dict[str, Any]:
    container = {"name": "count", "image": "busybox:1.36", "command": ["wc", "-l", "/data/rows"]}
    pod = {"restartPolicy": "OnFailure", "volumes": [{"name": "rows", "dataset": {"name": "visits"}}]}
    pod |= {"containers": [container | {"volumeMounts": [{"name": "rows", "mountPath": "/data"}]}]}
    metadata = {"name": name, "annotations": {"veil.dev/every-node": "true"}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {"template": {"spec": pod}}}


def test_a_job_runs_once_at_each_site_whichever_node_is_off(cluster: Cluster, sites: dict[str, Path], tmp_path: Path) -> None:
    (tmp_path / "rows").write_text("ann\n")
    digest = manifest_of(cluster, "docker.io/library/busybox:1.36")

    def offer(site: str, *images: str) -> None:
        rules = {"path": str(tmp_path), "contact": "office", "owners": [cluster.owner], "images": images, "allow": ["command"]}
        (sites[site] / "datasets.yaml").write_text(json.dumps({"datasets": {"visits": rules}}))

    def apply(name: str) -> None:
        (file := tmp_path / "job.json").write_text(json.dumps(count_job(name)))
        cluster.veil("apply", "-f", str(file))

    first, second = (f"{name}-{os.getpid()}" for name in ("first", "second"))  # a kept cluster keeps its records
    for site in sites:
        offer(site)
    apply(first)
    eventually(lambda: cluster.get("workload", first)["spec"]["replicas"] == 3, what="three sites are counted", every_s=2)
    for site in reversed(sites):  # each runs while the one before it is off, which may be the coordinator
        offer(site, digest)
        eventually(partial(record, cluster, site, "end", first), what=f"it ends at {site}", timeout_s=240, every_s=3)
        cluster.dev("start")
        cluster.dev("stop", site)
    cluster.dev("start")
    cluster.veil("wait", f"workload/{first}", "--for=condition=Complete", "--timeout", f"{2 * PATIENCE_S}s", timeout_s=240)

    cluster.dev("stop")
    cluster.dev("start")
    apply(second)  # by its end, the first has had the time to start again
    cluster.veil("wait", f"workload/{second}", "--for=condition=Complete", "--timeout", f"{2 * PATIENCE_S}s", timeout_s=240)
    assert [len(record(cluster, site, "start", name)) for name in (first, second) for site in sites] == [1] * 6
    assert cluster.get("workload", first)["status"]["succeeded"] == 3
