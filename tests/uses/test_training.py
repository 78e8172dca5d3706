"""A researcher follows docs/how-to/train-a-model.md with unmodified torchrun, while lenders take their machines back."""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, ROOT, Cluster
from tests.e2e.manual.sessions import Session
from tests.uses.torch_image import ENVIRONMENT, write_torch_image
from tests.waiting import eventually
from veil.cli.dev_cluster.layout import ORGANISATIONS

pytestmark = pytest.mark.timeout(5400)

GUIDE = (ROOT / "docs/how-to/train-a-model.md").read_text()
EXAMPLE = ROOT / "manifests" / "training"
OWNER, *LENDERS = ORGANISATIONS
STEPS = 600
START_S = 400
"""Each node fetches the image, and each rank imports PyTorch twice."""


def between(first: str, last: str) -> str:
    """Returns the guide from one text up to another."""
    return GUIDE[GUIDE.index(first) : GUIDE.index(last)]


@pytest.fixture(scope="module")
def archive(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    write_torch_image(file := tmp_path_factory.mktemp("image") / "trainer.tar", "trainer:1")
    yield file
    file.unlink()


@pytest.fixture
def site(cluster: Cluster, session: Session, archive: Path) -> Iterator[Session]:
    """The owner's site keeps checkpoints. Afterwards nothing of the story is left, and the lenders lend again."""
    try:
        session.follow(between("## Keep checkpoints", "## Start the ranks"), {"load trainer.tar": f"load {archive}"})
        yield session
    finally:
        cluster.veil("node", "uncordon", OWNER, check=False)
        for lender in LENDERS:
            cluster.veil("lend", "--to", "all", "--notice", "5m", at=lender)
        cluster.veil("delete", "-f", str(EXAMPLE), "--ignore-not-found", "--timeout", PATIENCE)
        cluster.veil("delete", "configmap/train", "secret/checkpoints", "--ignore-not-found")
        cluster.veil("image", "remove", "trainer:1", "-n", OWNER, "--dir", cluster.members[OWNER]["directory"])


def ranks(cluster: Cluster) -> list[dict[str, str]]:
    """Returns each rank's name and status, by number."""
    found = [instance for instance in cluster.get("instances") if instance["spec"]["workload"] == "train"]
    found.sort(key=lambda instance: instance["spec"]["replica"])
    return [{"name": instance["metadata"]["name"], "node": "", **instance.get("status", {})} for instance in found]


def logged_steps(cluster: Cluster, words: str) -> list[int]:
    """Returns the steps that follow ``words`` in the present log of rank 0."""
    log = "".join(cluster.veil("logs", rank["name"], check=False).stdout for rank in ranks(cluster)[:1])
    return [int(step) for step in re.findall(rf"{words} step (\d+)", log)]


def wait_for_steps(cluster: Cluster, words: str, least: int) -> int:
    """Returns the last such step, once it is at least ``least``."""
    steps = eventually(
        lambda: [step for step in logged_steps(cluster, words) if step >= least],
        timeout_s=START_S,
        every_s=5,
        what=f"rank 0 logs `{words} step {least}` or later",
    )
    return int(steps[-1])


def lacks_room(cluster: Cluster) -> bool:
    return any(found["class"] == "none-fits" for found in json.loads(cluster.veil("why", "train", "-o", "json").stdout))


def test_a_run_goes_on_from_its_checkpoint_when_lenders_take_their_machines_back(cluster: Cluster, site: Session) -> None:
    site.follow(between("## Start the ranks", "Once the nodes have"))
    wait_for_steps(cluster, "saved", 10)
    name = {"train-1-0": ranks(cluster)[0]["name"]}
    site.follow(between("Once the nodes have", "## A lender takes"), name)
    assert sorted(rank["node"] for rank in ranks(cluster)) == sorted(ORGANISATIONS)

    saved = wait_for_steps(cluster, "saved", 10)
    site.follow(between("## A lender takes", "Veil moves"))
    saved = wait_for_steps(cluster, "saved", wait_for_steps(cluster, "resumes after", saved) + 10)
    assert {rank["node"] for rank in ranks(cluster)} == {OWNER, "city"}

    cluster.veil("node", "cordon", OWNER)
    cluster.veil("lend", "--to", "none", "--notice", "10s", at="city")
    eventually(lambda: lacks_room(cluster), timeout_s=START_S, every_s=5, what="`veil why` says that no node has room")
    eventually(lambda: "city" not in {rank["node"] for rank in ranks(cluster)}, timeout_s=90, every_s=5, what="city is free")
    cluster.veil("lend", "--to", "all", at="lab")
    wait_for_steps(cluster, "resumes after", saved)
    assert "lab" in {rank["node"] for rank in ranks(cluster)}

    wait_for_steps(cluster, "saved", STEPS)
    site.follow(between("Veil moves", "The model is"), name)
    assert cluster.get("pvc", "checkpoints")["status"]["veilNode"] == OWNER


def test_no_rank_starts_while_only_two_have_room(cluster: Cluster, tmp_path: Path) -> None:
    """The ranks are only placed here, so they get an image that every node has."""
    (manifest := tmp_path / "ranks.yaml").write_text((EXAMPLE / "ranks.yaml").read_text().replace("trainer:1", "busybox:1.36"))
    share = json.loads(cluster.veil("lend", "-o", "json", at="lab").stdout)["share"]["cpu"]
    try:
        cluster.veil("node", "cordon", OWNER)
        cluster.veil("lend", "--to", "none", at="city")
        cluster.veil("lend", "cpu=250m", at="lab")
        cluster.veil("apply", "-f", str(manifest))
        eventually(lambda: lacks_room(cluster), timeout_s=START_S, every_s=2, what="`veil why` says that no node has room")
        assert [rank["node"] for rank in ranks(cluster)] == ["", "", ""]

        cluster.veil("lend", "--to", "all", at="city")
        eventually(lambda: all(rank["node"] for rank in ranks(cluster)), timeout_s=START_S, every_s=2, what="all have a node")
    finally:
        cluster.veil("delete", "-f", str(manifest), "--ignore-not-found", "--timeout", PATIENCE)
        cluster.veil("node", "uncordon", OWNER)
        cluster.veil("lend", "--to", "all", at="city")
        cluster.veil("lend", f"cpu={share}", at="lab")


def test_the_bench_reduces_between_two_nodes() -> None:
    command = [sys.executable, "-m", "bench.all_reduce", "--python", ENVIRONMENT / "bin/python", "--pairs=2", "--mib=1", "--json"]
    speeds = json.loads(subprocess.run([*command, "--mbit=8"], check=True, stdout=subprocess.PIPE, cwd=ROOT).stdout)
    assert all(0 < speeds[f"{way}_mb_per_s"] < 2 for way in ("veil", "direct")), "both ways lead over the limited link"
