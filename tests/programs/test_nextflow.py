"""Nextflow runs the manual's pipeline."""

import shutil

import pytest

from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from tests.e2e.manual.sessions import Command, steps
from tests.programs import images
from tests.programs.desk import Desk

pytestmark = [pytest.mark.timeout(900), pytest.mark.usefixtures("with_and_without_pool")]

PAGE = ROOT / "docs/how-to/run-a-pipeline.md"
OPENED = ("java.lang", "java.io", "java.nio", "java.net", "java.util", "java.nio.file.spi", "sun.nio.fs", "sun.nio.ch")
OPENED_FOR_HTTP = ("sun.net.www.protocol.http", "sun.net.www.protocol.https")
JAVA = (
    str(ROOT / ".setup/openjdk/bin/java"),
    *(f"--add-opens=java.base/{one}=ALL-UNNAMED" for one in OPENED + OPENED_FOR_HTTP),
    "-XX:TieredStopAtLevel=1",
)
"""The script `nextflow` starts Java like this. It would download the libraries from its makers' site."""


@pytest.mark.parametrize("kind", ["Pod", "Job"])
def test_the_pipeline_counts_primes_and_leaves_nothing(cluster: Cluster, desk: Desk, kind: str) -> None:
    images.load(cluster, "debian:12", images.BASH)
    shutil.copytree(ROOT / "manifests" / "pipeline", desk.home, dirs_exist_ok=True)
    (desk.home / "kind.config").write_text(f"k8s.computeResourceType = '{kind}'\n")
    desk.environment |= {"NXF_OFFLINE": "true", "NXF_HOME": str(desk.home / "nextflow"), "NXF_DISABLE_CHECK_LATEST": "true"}
    nextflow = (*JAVA, "-cp", f"{ROOT}/.setup/nextflow/*", "nextflow.cli.Launcher")
    command = next(step for step in steps(PAGE.read_text()) if isinstance(step, Command) and step.text.startswith("nextflow"))
    said = desk.run(*nextflow, *command.text.split()[1:], "-c", "kind.config", "--shared", cluster.directory.with_name("shared"))
    assert command.shown.splitlines()[-1] in said.splitlines()
    assert "Unable to cleanup" not in (desk.home / ".nextflow.log").read_text()
    assert not desk.run("kubectl", "get", "jobs", "-o", "name")
