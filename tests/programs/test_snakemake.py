"""Snakemake runs a workflow as Jobs, whose files go through an object store that runs on Veil too."""

import re

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, ROOT, Cluster
from tests.programs import images
from tests.programs.desk import Desk
from tests.pythons import released_python
from tests.waiting import eventually

pytestmark = [pytest.mark.timeout(900), pytest.mark.usefixtures("with_and_without_pool")]

PACKAGES = images.PROGRAMS / "snakemake"
IN_JOBS = ("AWS_ENDPOINT_URL=http://minio:9000", "PIP_NO_INDEX=1", "PIP_NO_DEPS=1", "PIP_FIND_LINKS=/packages/wheels")
"""Each Job begins by installing the storage plugin with pip."""

WORKFLOW = """
localrules: show

rule show:
    input: "sum"
    shell: "echo the sum is $(cat {input})"

rule add:
    input: expand("{n}.square", n=[3, 4])
    output: "sum"
    shell: "awk '{{ sum += $1 }} END {{ print sum }}' {input} > {output}"

rule square:
    output: "{n}.square"
    shell: "echo $(({wildcards.n} ** 2)) > {output}"
"""

OPTIONS = """
--executor kubernetes --jobs 2 --container-image snakemake:9 --seconds-between-status-checks 1
--default-resources mem_mb=500 disk_mb=100 --default-storage-provider s3 --default-storage-prefix s3://results
"""


@pytest.fixture(scope="module", autouse=True)
def _images(cluster: Cluster) -> None:
    images.load(cluster, "minio:2025", {"/bin/minio": ROOT / ".setup/minio/bin/minio"}, ["MINIO_UPDATE=off"])
    images.load_python(cluster, "snakemake:9", PACKAGES, IN_JOBS)


def test_a_workflow_adds_squares_and_leaves_no_job(desk: Desk) -> None:
    desk.run("kubectl", "create", "deployment", "minio", "--image=minio:2025", "--port=9000", "--", "minio", "server", "/data")
    desk.run("kubectl", "rollout", "status", "deployment/minio", "--timeout", PATIENCE)
    eventually(lambda: "API:" in desk.run("kubectl", "logs", "deployment/minio"), what="the object store")
    (desk.home / "Snakefile").write_text(WORKFLOW)
    with desk.start("kubectl", "port-forward", "deployment/minio", ":9000") as forward:
        try:
            (address,) = re.findall(r"127.0.0.1:\d+", next(iter(forward.stdout or ())))
            desk.environment |= {"PYTHONPATH": str(PACKAGES), "AWS_ENDPOINT_URL": f"http://{address}"}
            desk.environment |= {f"SNAKEMAKE_STORAGE_S3_{key}_KEY": "minioadmin" for key in ("ACCESS", "SECRET")}
            said = desk.run(released_python(), "-m", "snakemake", *OPTIONS.split(), "--kubernetes-namespace", desk.namespace)
        finally:
            forward.kill()
    assert "the sum is 25" in said
    eventually(lambda: not desk.run("kubectl", "get", "jobs,secrets", "-o", "name"), what="the end of its objects")
