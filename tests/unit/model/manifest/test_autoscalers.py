"""Autoscalers as people write them: what is refused, what is warned of, and the two versions of Kubernetes."""

from typing import Any

import pytest

from veil.api.kubernetes.autoscalers import targets
from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.model.manifest.autoscalers import KIND, cpu_metric, scales
from veil.model.manifest.kubernetes.autoscaling import ours_of_v1, shown_as_v1
from veil.model.manifest.validation.rules import remarks
from veil.model.manifest.validation.validate import validate_object


def written(version: str = "v2", **spec: Any) -> Obj:
    given = {"scaleTargetRef": {"kind": "Deployment", "name": "web"}, "maxReplicas": 3, **spec}
    return {"apiVersion": f"autoscaling/{version}", "kind": KIND, "metadata": {"name": "web"}, "spec": given}


def memory(**target: Any) -> Obj:
    return {"type": "Resource", "resource": {"name": "memory", "target": {"type": "AverageValue", **target}}}


@pytest.mark.parametrize(
    ("obj", "words"),
    [
        (written(minReplicas=4), "spec.maxReplicas: is below minReplicas"),
        (written(minReplicas=0), "spec.minReplicas: must be at least 1"),
        (written(scaleTargetRef={"kind": "DaemonSet", "name": "a"}), "supported are Deployment, StatefulSet, Workload"),
        (written(metrics=[{"type": "Resource"}]), "needs the field resource"),
        (written(metrics=[memory(averageUtilization=5)]), "needs the field averageValue"),
        (written(metrics=[memory(averageValue=0)]), "must be more than 0"),
        (written(metrics=[memory(averageValue="5MB")]), 'did you mean "M"'),
        (written(behavior={"scaleUp": {"tolerance": "-1"}}), "must be a share"),
        (written("v1", targetCPUUtilizationPercentage=0), "spec.targetCPUUtilizationPercentage: must be at least 1"),
        (written("v2beta2"), 'must be "autoscaling/v2" or "autoscaling/v1"'),
    ],
)
def test_what_is_refused(obj: Obj, words: str) -> None:
    with pytest.raises(ManifestInvalid) as refused:
        validate_object(obj)
    assert words in str(refused.value)


def test_what_can_never_act_is_accepted_with_a_warning() -> None:
    obj = validate_object(written(metrics=[cpu_metric(90), cpu_metric(91), {"type": "Pods", "pods": {"metric": {}}}]))
    assert [path[2] for path, _ in remarks(obj)] == [1, 2]


@pytest.mark.parametrize("spec", [{}, {"metrics": [cpu_metric(5)]}, {"metrics": [memory(averageValue="1Mi"), cpu_metric(5)]}])
def test_the_first_version_reads_back_what_it_shows(spec: Obj) -> None:
    obj = validate_object(written(**spec))
    assert ours_of_v1(shown_as_v1(obj))["spec"] == obj["spec"]
    shown = shown_as_v1(obj)
    shown["spec"]["targetCPUUtilizationPercentage"] = 7
    assert ours_of_v1(shown)["spec"]["metrics"] == [cpu_metric(7), *spec.get("metrics", [])[:-1]]


@pytest.mark.parametrize("metrics", [7, [7], [{"type": []}], [{"type": "Resource", "resource": 1}]])
def test_a_spec_that_came_past_admission_can_be_listed(metrics: object) -> None:
    assert isinstance(targets({"metrics": metrics}, [{}]), str)
    assert shown_as_v1(written(metrics=metrics))["spec"]["maxReplicas"] == 3


@pytest.mark.parametrize(
    ("spec", "kinds"),
    [
        ({}, ["Deployment", "Workload"]),
        ({"ordered": True}, ["StatefulSet", "Workload"]),
        ({"everyNode": True}, []),
        ({"template": {"restartPolicy": "Never"}}, []),
        ({"template": {"identity": "Name"}}, []),
    ],
)
def test_only_a_free_number_of_replicas_is_scaled(spec: Obj, kinds: list[str]) -> None:
    named = {kind: written(scaleTargetRef={"kind": kind, "name": "web"}) for kind in ("Deployment", "StatefulSet", "Workload")}
    assert [kind for kind, one in named.items() if scales(one, {"metadata": {"name": "web"}, "spec": spec})] == kinds
