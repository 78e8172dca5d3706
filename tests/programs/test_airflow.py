"""Airflow's KubernetesPodOperator passes a value from one Pod to the next, and sees a third one fail."""

import json

import pytest

from tests.e2e.cluster.dev_cluster import Cluster
from tests.programs import images
from tests.programs.desk import Desk
from tests.pythons import released_python

pytestmark = [pytest.mark.timeout(900), pytest.mark.usefixtures("with_and_without_pool")]

SIDECAR_IMAGE = "alpine:3.24.4"
"""The provider reads a value by running a shell in a container of this image."""

DAG = """
import os
from airflow.providers.cncf.kubernetes.operators.pod import KubernetesPodOperator
from airflow.sdk import DAG

def pod(name, script, **more):
    return KubernetesPodOperator(
        task_id=name, namespace=os.environ["NAMESPACE"], image="busybox:1.36", cmds=["sh", "-c", script], in_cluster=False, **more
    )

with DAG("sums"):
    first = pod("first", '''echo '{"sum": '$((20 + 22))'}' > /airflow/xcom/return.json''', do_xcom_push=True)
    second = pod("second", "echo twice is $((2 * {{ ti.xcom_pull(task_ids='first')['sum'] }}))")
    first >> second >> pod("third", "echo no input > /dev/termination-log; exit 3", on_finish_action="keep_pod")
"""


def test_a_value_goes_from_pod_to_pod_and_a_failed_one_stays(cluster: Cluster, desk: Desk) -> None:
    images.load(cluster, SIDECAR_IMAGE, images.BASH)
    (dags := desk.home / "airflow" / "dags").mkdir(parents=True)
    (dags / "sums.py").write_text(DAG)
    desk.environment |= {"PYTHONPATH": str(images.PROGRAMS / "airflow"), "NAMESPACE": desk.namespace}
    desk.environment |= {"AIRFLOW__CORE__LOAD_EXAMPLES": "false"}
    desk.run(released_python(), "-m", "airflow", "db", "migrate")
    said = desk.run(released_python(), "-m", "airflow", "dags", "test", "sums", code=1)
    assert "twice is 84" in said, said
    (kept,) = json.loads(desk.run("kubectl", "get", "pods", "-l", "task_id=third,already_checked=True", "-o", "json"))["items"]
    end = kept["status"]["containerStatuses"][0]["state"]["terminated"]
    assert (kept["status"]["phase"], end["exitCode"], end["message"]) == ("Failed", 3, "no input\n")
