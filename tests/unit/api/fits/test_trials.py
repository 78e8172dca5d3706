"""A trial asks nodes for what its workload asks, and carries nothing else of it."""

from typing import Any

from tests.doubles.api import a_workload
from veil.api.fits.trials import replicas_at_once, trial_of, workload_of
from veil.base.types import Obj
from veil.model.manifest.validation.validate import validate_object
from veil.model.wire.needs import Feature
from veil.secrecy.objects.canonical import Admitted, make_envelope
from veil.secrecy.objects.split import split

PLACE = "ab" * 16


def valid(template: Obj | None = None, **spec: Any) -> Obj:
    workload = a_workload(**spec)
    workload["spec"]["template"] = {"containers": workload["spec"]["template"]["containers"], **(template or {})}
    return workload_of(validate_object(workload))


def a_claim(place: str = "") -> Obj:
    return {"spec": {"resources": {"requests": {"storage": "3Gi"}}}, "status": {"data": [place]}}


def is_valid(trial: Admitted) -> bool:
    named = {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": trial.parts.name}}
    return bool(validate_object({**named, "spec": trial.spec}))


def test_it_has_the_figures_and_needs_and_none_of_the_words() -> None:
    main = {
        "name": "hidden-main",
        "image": "registry.example/hidden-image:1",
        "command": ["hidden-command"],
        "env": [
            {"name": "A", "value": "hidden-value"},
            {"name": "B", "valueFrom": {"secretKeyRef": {"name": "hidden", "key": "k"}}},
        ],
        "ports": [{"containerPort": 80, "hostPort": 8080}],
        "resources": {"requests": {"cpu": "250m"}, "limits": {"cpu": "1", "memory": "1Gi", "nvidia.com/gpu": 1}},
    }
    sidecar = {"name": "hidden-side", "image": "hidden", "restartPolicy": "Always", "resources": {"requests": {"memory": "64Mi"}}}
    template = {
        "metadata": {"labels": {"app": "hidden"}},
        "containers": [main],
        "initContainers": [sidecar],
        "runtimeClass": "kata",
        "gpuModel": "A100",
    }
    workload = valid(template, confidential=True)
    trial, original = trial_of(workload, "fits-1", 2), split(workload)
    assert trial.parts.resources is not None
    assert original.resources is not None
    assert list(trial.parts.resources.containers.values()) == list(original.resources.containers.values())
    assert trial.parts.resources.needs == original.resources.needs
    assert trial.parts.resources.gpu.model == "A100"
    assert trial.parts.resources.needs.ports == ((8080, "TCP"),)
    assert (trial.parts.runtime_class, trial.parts.labels, trial.spec["trial"]) == ("kata", {}, True)
    assert trial.parts.body is None, "the template of a confidential workload's trial is sealed, too"
    assert "hidden" not in repr(trial)
    assert "hello" not in repr(trial)
    assert is_valid(trial)


def test_it_has_every_rule_for_placement() -> None:
    placement = {
        "policy": "Spread",
        "nodeSelector": {"disk": "ssd"},
        "tolerations": {"dedicated": "gpu"},
        "vouchedLabels": True,
        "apart": [{"by": "Organisation"}],
        "nodeAffinity": [{"matchExpressions": [{"key": "zone", "operator": "Exists"}]}],
    }
    workload = valid(placement=placement)
    trial, original = (make_envelope(parts, uid=bytes(16)) for parts in (trial_of(workload, "fits-1", 2).parts, split(workload)))
    differing = {name for name in trial.__struct_fields__ if getattr(trial, name) != getattr(original, name)}
    assert differing == {"name", "labels", "trial"}


def test_work_is_asked_about_as_it_runs_at_once_and_as_if_it_were_resumed() -> None:
    job = valid({"restartPolicy": "Never"}, replicas=50, parallelism=4, paused=True, ttlSecondsAfterFinished=0)
    assert replicas_at_once(job) == 4
    assert trial_of(job, "fits-1", 4).parts.steering == split(valid()).steering


def test_replicas_of_every_node_get_one_node_each() -> None:
    trial = trial_of(valid(everyNode=True), "fits-1", 3).parts
    assert (trial.anti_affinity, trial.steering.every_node, trial.replicas) == (True, False, 3)


def test_data_needs_room_and_permission_and_is_not_claimed() -> None:
    trial = trial_of(valid({"volumes": [{"name": "data", "claim": {"size": "2Gi"}}]}, ordered=True), "fits-1", 2)
    assert trial.parts.resources is not None
    assert (trial.parts.resources.data_bytes, trial.parts.steering.places) == (2 << 30, ("",))
    assert Feature.CLAIMS in trial.parts.resources.needs.features
    assert "volumes" not in trial.spec["template"]


def test_a_named_claim_needs_room_or_holds_the_replicas_to_its_node() -> None:
    workload = valid({"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "files"}}]}, confidential=True)
    new, bound = trial_of(workload, "fits-1", 1, [a_claim()]).parts, trial_of(workload, "fits-1", 2, [a_claim(PLACE)]).parts
    assert new.resources is not None
    assert bound.resources is not None
    assert (new.resources.data_bytes, new.steering.places) == (3 << 30, ("",))
    assert (bound.resources.data_bytes, bound.steering.places) == (0, (PLACE, PLACE))
    assert "files" not in repr(bound.template)
