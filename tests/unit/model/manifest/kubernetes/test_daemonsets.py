"""DaemonSets as people write them, and the Workloads that they are."""

from typing import Any

import pytest
import yaml

from veil.errors import ManifestInvalid
from veil.model.manifest.kubernetes import deployments
from veil.model.manifest.kubernetes.daemonsets import daemonset_of, holds, ignored, schema, workload_of
from veil.model.manifest.validation.validate import default, read, validate_object
from veil.model.wire.steering import Steering
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.split import split

AGENT = """
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  minReadySeconds: 5
  revisionHistoryLimit: 3
  selector: {matchLabels: {app: agent}}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 50%}
  template:
    metadata: {labels: {app: agent}}
    spec:
      containers:
      - {name: agent, image: "agent:1"}
"""


def stored(workload: dict[str, Any]) -> dict[str, Any]:
    return {**workload, "spec": Admitted.of(validate_object(workload)).spec}


def test_it_is_on_every_node_once() -> None:
    workload = workload_of(yaml.safe_load(AGENT))
    parts = split(validate_object(workload))
    assert (parts.anti_affinity, parts.steering) == (True, Steering(every_node=True, min_ready_s=5))
    assert workload["spec"]["strategy"] == {"type": "RollingUpdate", "maxUnavailable": "50%", "maxSurge": 0}
    assert (holds(workload), deployments.holds(workload)) == (True, False)
    assert not list(ignored(workload)), "nobody misses what revisionHistoryLimit does"


def test_what_was_written_is_shown_and_changes_nothing_when_it_is_written_again() -> None:
    live = stored(workload_of(yaml.safe_load(AGENT)))
    shown = daemonset_of(live)
    written = yaml.safe_load(AGENT)["spec"]
    for name in ("minReadySeconds", "revisionHistoryLimit", "selector"):
        assert shown["spec"][name] == written[name], name
    assert shown["spec"].keys() <= schema()["properties"]["spec"]["properties"].keys()
    assert stored(workload_of(shown))["spec"] == live["spec"]


def test_a_workload_says_it_by_itself() -> None:
    spec: dict[str, Any] = {"everyNode": True, "template": {"containers": [{"name": "a", "image": "b"}]}}
    workload = {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": "w"}, "spec": spec}
    assert stored(default(workload))["spec"]["placement"]["antiAffinity"] is False
    spec["placement"] = {"antiAffinity": True}
    with pytest.raises(ManifestInvalid, match="everyNode already implies it"):
        validate_object(workload)


def test_errors_name_what_was_written() -> None:
    with pytest.raises(ManifestInvalid, match=r"spec\.updateStrategy\.type: unsupported value"):
        read(AGENT.replace("type: RollingUpdate", "type: OnDelete"))
    with pytest.raises(ManifestInvalid, match=r"spec\.updateStrategy\.rollingUpdate\.maxUnavailable"):
        read(AGENT.replace("50%", "half"))
