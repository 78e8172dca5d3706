"""Pods that nobody owns as people write them, and the Workloads that they are."""

from typing import Any

import pytest
import yaml

from veil.errors import ManifestInvalid
from veil.model.manifest.kubernetes import deployments, jobs
from veil.model.manifest.kubernetes.bare_pods import holds, pod_of, workload_of
from veil.model.manifest.kubernetes.forms import ignored_fields
from veil.model.manifest.validation.validate import read, validate_object
from veil.model.wire.steering import Steering
from veil.secrecy.objects.split import split

RUN = """
apiVersion: v1
kind: Pod
metadata:
  creationTimestamp: null
  labels: {run: web}
  name: web
spec:
  containers:
  - {image: "nginx:1", name: web, resources: {}}
  dnsPolicy: ClusterFirst
  restartPolicy: Always
status: {}
"""
"""What `kubectl run web --image=nginx:1` sends."""


def pod(**spec: Any) -> dict[str, Any]:
    written: dict[str, Any] = yaml.safe_load(RUN)
    return {**written, "spec": {**written["spec"], **spec}}


def test_it_is_a_workload_of_one_replica_that_has_its_name() -> None:
    workload = validate_object(workload_of(pod()))
    assert (holds(workload), deployments.holds(workload)) == (True, False)
    assert workload["spec"]["template"]["identity"] == "Name"
    assert (workload["metadata"]["labels"], workload["spec"]["template"].get("metadata")) == ({"run": "web"}, None)
    assert workload["spec"]["confidential"] is True
    shown = pod_of(workload)
    assert (shown["apiVersion"], shown["kind"], shown["metadata"]["name"]) == ("v1", "Pod", "web")
    assert shown["metadata"]["labels"] == {"run": "web"}
    assert shown["spec"]["containers"][0]["image"] == "nginx:1"
    assert shown["spec"]["dnsPolicy"] == "ClusterFirst", "what means nothing here is shown again"
    assert not {"identity", "template"} & shown["spec"].keys()


def test_one_that_ends_runs_once() -> None:
    workload = validate_object(workload_of(pod(restartPolicy="Never")))
    assert (holds(workload), jobs.holds(workload)) == (True, False)
    assert split(workload).steering == Steering(parallelism=1, once=True)
    assert "backoffLimit" not in workload["spec"]["template"]


def test_its_programs_are_told_the_annotations_that_they_ask_for() -> None:
    asks = {"name": "TEAM", "valueFrom": {"fieldRef": {"fieldPath": "metadata.annotations['team']"}}}
    written = pod(containers=[{"name": "web", "image": "nginx:1", "env": [asks]}])
    written["metadata"]["annotations"] = {"team": "shop", "kubectl.kubernetes.io/last-applied-configuration": "{}"}
    assert workload_of(written)["spec"]["template"]["metadata"]["annotations"] == {"team": "shop"}


@pytest.mark.parametrize(
    ("written", "message"),
    [
        (pod(containers=[{"name": "web", "image": 7}]), r"spec\.containers\[0\]\.image"),
        (pod(nodeName="node-1"), r"spec\.nodeName"),
        (pod(contaners=[]), r"spec\.contaners"),
        ({**pod(), "spec": {}}, r"spec"),
    ],
)
def test_errors_name_what_was_written(written: dict[str, Any], message: str) -> None:
    with pytest.raises(ManifestInvalid, match=message) as raised:
        read(yaml.safe_dump(written), "pod.yaml")
    assert "template" not in str(raised.value)


def test_what_is_ignored_is_named_where_it_was_written() -> None:
    (found,) = ignored_fields(validate_object(workload_of(pod(priorityClassName="high"))))
    assert found[0] == ("spec", "priorityClassName")


def test_two_cannot_have_one_name() -> None:
    workload = workload_of(pod())
    workload["spec"]["replicas"] = 2
    with pytest.raises(ManifestInvalid, match="cannot have one name"):
        validate_object(workload)


@pytest.mark.parametrize(
    ("volume", "strategy"), [({"persistentVolumeClaim": {"claimName": "files"}}, {"type": "Recreate"}), ({"emptyDir": {}}, None)]
)
def test_a_pod_on_a_claim_ends_before_its_successor_starts(volume: dict[str, Any], strategy: object) -> None:
    written = yaml.safe_load(RUN)
    written["spec"]["volumes"] = [{"name": "files", **volume}]
    workload = validate_object(written)
    assert workload["spec"].get("strategy") == strategy
    assert workload_of(pod_of(workload))["spec"].get("strategy") == strategy
