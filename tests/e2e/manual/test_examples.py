"""Every file of manifests/ does what its first line says."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, ROOT, Cluster
from tests.e2e.cluster.names import HOME
from tests.e2e.cluster.permissions import Permission
from tests.e2e.cluster.sites import ask
from tests.integration.gitops.git_servers import Work
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]

EXAMPLES = ROOT / "manifests"
ELSEWHERE = {
    "spread.yaml": "docs/how-to/try-a-founded-cluster.md",
    "too-big.yaml": "docs/tutorial.md",
    "visits.yaml": "tests/e2e/test_services.py",
    "study.yaml": "tests/e2e/data/test_study.py",
    "study": "tests/e2e/data/test_study.py",
    "flower": "tests/uses/test_hospitals.py",
    "training": "tests/uses/test_training.py",
    "edge.yaml": "docs/how-to/run-a-node-at-the-edge.md",
    "keys": "tests/unit/secrecy/ceremony/test_keyplan.py",
    "pipeline": "tests/programs/test_nextflow.py",
}
"""Names the test, or the page that a test types. Key plans and Nextflow's own files are no objects of a cluster."""


def test_no_example_is_left_out() -> None:
    for example in EXAMPLES.iterdir():
        assert example.name in (ROOT / ELSEWHERE.get(example.name, __file__)).read_text(), f"no test runs {example}"


@contextmanager
def applied(cluster: Cluster, *files: str | Path) -> Iterator[None]:
    options = [f"--filename={EXAMPLES / file}" for file in files]
    assert "warning" not in cluster.veil("apply", *options).stderr
    try:
        yield
    finally:
        cluster.veil("delete", *options)
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


def running(folder: Path, kind: str, name: str, script: str, *, shared: Path | None = None) -> Path:
    """Writes a Job or a Deployment with the label app=``name``."""
    container = {"name": "main", "image": "busybox:1.36", "command": ["sh", "-c", script]}
    container |= {"resources": {"requests": {"cpu": "10m", "memory": "8Mi"}}}
    pod = {"containers": [container], "terminationGracePeriodSeconds": 0, "restartPolicy": "Never" if kind == "Job" else "Always"}
    if shared:
        container["volumeMounts"] = [{"name": "shared", "mountPath": "/shared"}]
        pod["volumes"] = [{"name": "shared", "hostPath": {"path": str(shared)}}]
    labels = {"app": name}
    spec = {"template": {"metadata": {"labels": labels}, "spec": pod}}
    group, spec = ("batch", spec) if kind == "Job" else ("apps", spec | {"selector": {"matchLabels": labels}})
    path = folder / f"{name}.json"
    path.write_text(json.dumps({"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}))
    return path


def await_log(cluster: Cluster, name: str, text: str) -> None:
    eventually(lambda: text in cluster.veil("logs", f"workload/{name}", check=False).stdout, timeout_s=60, what=f"{name}: {text}")


def places(cluster: Cluster) -> int:
    return len({instance["status"]["placement"]["leaf"] for instance in cluster.get("instances")})


def test_the_winner_reads_a_sealed_template(cluster: Cluster) -> None:
    with applied(cluster, "confidential.yaml"):
        await_log(cluster, "confidential", "started with a token of 26 characters")


@pytest.mark.own_node
@pytest.mark.first
def test_the_web_server_answers_at_its_host_port(cluster: Cluster) -> None:
    with applied(cluster, "web.yaml"):
        cluster.veil("wait", "workload/web", "--for=condition=Available", "--timeout", PATIENCE)
        assert subprocess.check_output(["curl", "-s", "http://127.0.0.1:8080"], text=True).startswith("served by web-")


def test_the_clock_prints_the_time(cluster: Cluster, tmp_path: Path) -> None:
    with applied(cluster, "cronjob.yaml"):
        kubectl = ["kubectl", f"--kubeconfig={cluster.directory}/kubeconfig", f"--cache-dir={tmp_path}"]
        subprocess.run([*kubectl, "create", "job", "now", "--from=cronjob/clock"], check=True)
        await_log(cluster, "now", " UTC ")
        cluster.veil("delete", "job", "now")


def test_a_new_namespace_runs_an_example(cluster: Cluster) -> None:
    with applied(cluster, "namespace.yaml"):
        cluster.veil("apply", "-f", str(EXAMPLES / "confidential.yaml"), "-n", "team-a")
        cluster.veil("wait", "workload/confidential", "-n", "team-a", "--for=condition=Available", "--timeout", PATIENCE)
        cluster.veil("delete", "workload", "confidential", "-n", "team-a")


def test_the_autoscaler_keeps_two_replicas_at_least(cluster: Cluster, tmp_path: Path) -> None:
    with applied(cluster, running(tmp_path, "Deployment", "web", "exec sleep 1000"), "autoscaler.yaml"):
        eventually(lambda: sum(map(len, cluster.all_containers().values())) == 2, timeout_s=60, what="two replicas", every_s=1)


def test_the_store_is_a_site_and_then_answers_only_its_front_end(cluster: Cluster, tmp_path: Path) -> None:
    if cluster.runtime != "containerd":
        pytest.skip("plain processes have the machine's network")

    def site() -> str:
        with suppress(OSError):
            return ask(Path(cluster.members[HOME]["directory"]), "store.example.org")
        return ""

    def answers() -> list[str]:
        asking = ("--", "sh", "-c", "timeout 3 wget -qO- http://store:8080")
        return [cluster.veil("exec", f"workload/{name}", *asking, check=False).stdout for name in ("front", "other")]

    clients = [running(tmp_path, "Deployment", name, "exec sleep 1000") for name in ("front", "other")]
    with applied(cluster, "service.yaml", "ingress.yaml", *clients):
        assert eventually(site, timeout_s=60, what="the site") == "stored"
        eventually(lambda: answers() == ["stored\n", "stored\n"], what="both reach the store")
        cluster.veil("apply", "-f", str(EXAMPLES / "networkpolicy.yaml"))
        eventually(lambda: answers() == ["stored\n", ""], what="only the front end reaches the store")
        cluster.veil("delete", "networkpolicy", "store")


def test_a_task_runs_in_a_slot_of_the_pool(cluster: Cluster, tmp_path: Path) -> None:
    with applied(cluster, "taskpool.yaml", running(tmp_path, "Job", "task", "echo done")):
        await_log(cluster, "task", "done")
        assert (len(cluster.get("instances")), places(cluster)) == (2, 1)


@pytest.mark.permitted(Permission.SHARED_FOLDER)
def test_a_task_of_the_pipeline_reads_the_shared_folder(cluster: Cluster, tmp_path: Path) -> None:
    """The slot is made smaller: on two cores, none of three nodes has a whole one."""
    if cluster.runtime != "containerd":
        pytest.skip("plain processes have no volumes")
    (shared := cluster.directory / "shared").joinpath("input").write_text("1007 primes\n")
    text = (EXAMPLES / "pipeline/pool.yaml").read_text()
    (pool := tmp_path / "pool.yaml").write_text(text.replace("/srv/pipelines", str(shared)).replace("cpu: 1,", "cpu: 100m,"))
    with applied(cluster, pool, running(tmp_path, "Job", "step", "cat /shared/input", shared=shared)):
        await_log(cluster, "step", "1007 primes")
        assert (len(cluster.get("instances")), places(cluster)) == (2, 1)


@pytest.mark.permitted(Permission.GIT_FOLDERS)
def test_the_shop_follows_its_repository(cluster: Cluster, tmp_path: Path) -> None:
    work = Work(tmp_path)
    work.text("deploy/hello.yaml", (EXAMPLES / "hello.yaml").read_text())
    work.push()
    text = (EXAMPLES / "gitsource.yaml").read_text()
    (source := tmp_path / "source.yaml").write_text(text.replace("file:///tmp/shop", f"file://{work.bare}"))
    cluster.veil("apply", "-f", str(source))
    await_log(cluster, "hello", "hello from")
    cluster.veil("delete", "gitsource", "shop")
    cluster.veil("delete", "workload", "hello")
