"""Which object keeps an Instance's pod, and how a Job tries again."""

from dataclasses import replace

import pytest

from tests.unit.features.kubernetes_member.objects.instances import HERE, container, instance_of, pod_of, rendered, workload
from veil.base.types import Obj
from veil.features.kubernetes_member import marks
from veil.features.kubernetes_member.objects.controllers import switch
from veil.features.kubernetes_member.objects.instance import objects_of
from veil.features.kubernetes_member.objects.jobs import WITHOUT_END

DATA: Obj = {
    "identity": "Number",
    "volumes": [{"name": "data", "claim": {"size": "1Gi"}}],
    "containers": [container(volumeMounts=[{"name": "data", "mountPath": "/data"}])],
}
KINDS = {"Deployment": {}, "Job": {"restartPolicy": "Never"}, "StatefulSet": DATA}
DRAIN = [{"type": "DisruptionTarget", "status": "True"}]


def codes(action: str, operator: str, *values: int, **named: str) -> Obj:
    return {"action": action, "onExitCodes": {**named, "operator": operator, "values": list(values)}}


def rules_for(*rules: Obj, **template: object) -> list[Obj]:
    objects = rendered({"restartPolicy": "Never", "podFailurePolicy": {"rules": list(rules)}, **template})
    found: list[Obj] = objects.controller["spec"]["podFailurePolicy"]["rules"]
    return found


@pytest.mark.parametrize("kind", KINDS)
def test_an_instance_is_one_stopped_object_with_its_marks(kind: str) -> None:
    desired = instance_of(workload(KINDS[kind]))
    objects = objects_of(desired, HERE)
    controller = objects.controller
    assert controller["kind"] == kind
    assert switch(kind, runs=False).items() <= controller["spec"].items()
    assert switch(kind, runs=True) in ({"suspend": False}, {"replicas": 1})
    for obj in (controller, controller["spec"]["template"], *objects.secrets):
        assert marks.instance_of(obj) == desired.key
        assert marks.instance_labels(desired.key).items() <= obj["metadata"]["labels"].items()
    assert objects_of(replace(desired, reserved=True, starts=False, runs=False), HERE) == objects


@pytest.mark.parametrize(("template", "label"), [({}, "true"), ({"fencing": "lease"}, "true"), ({"fencing": "none"}, None)])
def test_the_guard_finds_what_is_fenced(template: Obj, label: str | None) -> None:
    assert rendered(template).controller["metadata"]["labels"].get(marks.FENCED) == label


def test_a_replica_with_data_keeps_its_name_and_number_over_generations() -> None:
    def controller(namespace: str = "team", name: str = "db", **numbers: int) -> Obj:
        return objects_of(instance_of(workload(DATA, name, namespace), objects=None, **numbers), HERE).controller

    first = controller(generation=1, replica=2)
    assert first["metadata"]["name"] == controller(generation=2, replica=2)["metadata"]["name"]
    assert first["metadata"]["name"] not in (one["metadata"]["name"] for one in (controller(), controller("other", replica=2)))
    assert first["spec"]["ordinals"] == {"start": 2}
    assert len(controller(name="d" * 50)["metadata"]["name"]) <= 52


@pytest.mark.parametrize(("version", "name"), [("", None), ("v1.33.9-eks-1", None), ("v1.34.0", "web-1"), ("v1.100.0", "web-1")])
def test_a_replica_with_data_has_its_hostname_where_the_cluster_can_give_it(version: str, name: str | None) -> None:
    assert pod_of(rendered(DATA, replace(HERE, version=version))).get("hostnameOverride") == name


@pytest.mark.parametrize(
    ("template", "policy", "limit"),
    [
        ({"restartPolicy": "Never"}, "Never", 0),
        ({"restartPolicy": "Never", "backoffLimit": 2}, "Never", 2),
        ({"restartPolicy": "OnFailure", "backoffLimit": 0}, "Never", 0),
        ({"restartPolicy": "OnFailure", "backoffLimit": 2}, "Never", 2),
        ({"restartPolicy": "OnFailure"}, "OnFailure", WITHOUT_END),
        ({"restartPolicy": "OnFailure", "podFailurePolicy": {"rules": [codes("FailJob", "In", 3)]}}, "Never", WITHOUT_END),
    ],
)
def test_a_job_has_as_many_tries_as_on_a_machine_and_a_drain_takes_none(template: Obj, policy: str, limit: int) -> None:
    objects = rendered(template)
    job = objects.controller["spec"]
    assert (pod_of(objects)["restartPolicy"], job["backoffLimit"]) == (policy, limit)
    if policy == "Never":
        assert job["podFailurePolicy"]["rules"][0] == {"action": "Ignore", "onPodConditions": DRAIN}
    else:
        assert "podFailurePolicy" not in job


def test_a_template_may_count_drains() -> None:
    assert rules_for({"action": "FailJob", "onPodConditions": DRAIN}) == [{"action": "Count", "onPodConditions": DRAIN}]


def test_exit_codes_are_written_as_kubernetes_takes_them() -> None:
    asked = [
        codes("Ignore", "In", 9, 0, 3, 3, 4294967295),
        codes("FailJob", "In", 0),
        codes("FailJob", "In", 1, containerName="absent"),
        codes("FailJob", "NotIn", 300),
    ]
    assert rules_for(*asked)[1:] == [codes("Ignore", "In", 3, 9), codes("FailJob", "NotIn", 0)]


def test_the_end_of_a_sidecar_meets_no_rule() -> None:
    inits = [container("first"), container("side", restartPolicy="Always")]
    found = rules_for(codes("FailJob", "NotIn", 1), initContainers=inits)[1:]
    assert found == [codes("FailJob", "NotIn", 1, containerName=name) for name in ("main", "first")]


def test_the_deadline_is_that_of_all_tries() -> None:
    assert rendered({"restartPolicy": "Never", "activeDeadlineSeconds": 7}).controller["spec"]["activeDeadlineSeconds"] == 7
