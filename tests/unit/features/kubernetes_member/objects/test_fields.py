"""Every field that the schema lets a template say changes the objects, is refused, or has a reason here to do neither.

A field that the schema gets fails here until it is in ``every_field`` or in one of these tables.
"""

import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pytest

from tests.unit.features.kubernetes_member.objects.every_field import EVERYTHING_HERE, OBJECTS, every_field
from tests.unit.features.kubernetes_member.objects.instances import container, instance_of, rendered, workload
from veil.base.types import Obj
from veil.errors import VeilError
from veil.features.kubernetes_member.objects.instance import objects_of
from veil.host.agent.plan.references import in_place
from veil.model.manifest.kubernetes.once import once_field
from veil.model.manifest.schemas import schema
from veil.secrecy.objects.split import split

_IN_PLACE = "in_place makes files or variables of it, which count here: tests/unit/model/manifest/test_references.py"
_OF_RESOURCE = ("resource", "containerName", "divisor")
_ALWAYS = "what it can ask for is always so"

REFUSED = {
    *("hostNetwork", "hostPID", "hostIPC", "containers.ports.hostPort", "taskPool.selector", "uplink.address", "uplink.networks"),
    *(f"volumes.{name}" for name in ("hostPath.path", "hostPath.type", "nfs.server", "nfs.path", "nfs.readOnly")),
}
"""test_refusal.py has each but the slot of a pool."""


def _under(prefix: str, *names: str) -> Iterator[str]:
    return (f"{prefix}{name}" for name in names)


_ITEM = ("items.key", "items.path", "items.mode")
_OWN_ITEM = ("items.path", "items.mode", "items.fieldRef.apiVersion", "items.fieldRef.fieldPath")
ELSEWHERE = {
    "runtimeClassName": "another name of runtimeClass",
    **dict.fromkeys(("gpuModel", "gpuMemory"), "a cluster declines them: test_refusal.py"),
    "metadata.labels": "Veil's API shows them; on a pod they would select: test_strangers.py",
    "metadata.annotations": "Veil's API shows them; on a pod they would give rights: test_strangers.py",
    "network": "test_variables.py; NetworkPolicies go by it",
    "volumes.dataset.name": "a cluster declines every dataset",
    "volumes.claim.size": "test_volumes.py",
    "containers.ports.name": "probes get the number",
    "containers.volumeMounts.mountPropagation": "nothing is mounted in a volume later",
    "containers.restartPolicy": "always so, where it is",
    **dict.fromkeys(_under("podFailurePolicy.rules.onPodConditions.", "type", "status"), "test_controllers.py"),
    **dict.fromkeys(_under("successPolicy.rules.", "succeededIndexes", "succeededCount"), "about all replicas together"),
    **dict.fromkeys(_under("podRules.", "subdomain", "setHostnameAsFQDN"), "a full name would show the cluster's own namespace"),
    **dict.fromkeys(("podRules.indexed", "shareProcessNamespace", "containers.volumeMounts.subPathExpr"), "a test below"),
    "dnsPolicy": "the pod's network merges it: test_containers.py",
    **dict.fromkeys(_under("dnsConfig.", "nameservers", "searches", "options.name", "options.value"), "as dnsPolicy"),
    **dict.fromkeys(_under("securityContext.", "seccompProfile.type", "fsGroupChangePolicy"), _ALWAYS),
    **dict.fromkeys(
        _under("containers.securityContext.", "privileged", "allowPrivilegeEscalation", "procMount", "seccompProfile.type"),
        _ALWAYS,
    ),
    **dict.fromkeys(
        (
            *_under("volumes.secret.", "secretName", "optional", "binary", "modes", *_ITEM),
            *_under("volumes.configMap.", "name", "optional", "defaultMode", *_ITEM),
            *_under("volumes.downwardAPI.", "defaultMode", *_OWN_ITEM),
            *_under("volumes.projected.", "defaultMode", *_under("sources.downwardAPI.", *_OWN_ITEM)),
            *_under("volumes.projected.sources.configMap.", "name", "optional", *_ITEM),
            *_under("volumes.projected.sources.secret.", "name", "optional", *_ITEM),
            *_under("containers.envFrom.", "prefix", "configMapRef.name", "configMapRef.optional"),
            *_under("containers.envFrom.secretRef.", "name", "optional"),
            *_under("containers.env.valueFrom.configMapKeyRef.", "name", "key", "optional"),
            *_under("containers.env.valueFrom.secretKeyRef.", "name", "key", "optional"),
            *_under("containers.env.valueFrom.resourceFieldRef.", *_OF_RESOURCE),
            *_under("volumes.downwardAPI.items.resourceFieldRef.", *_OF_RESOURCE),
            *_under("volumes.projected.sources.downwardAPI.items.resourceFieldRef.", *_OF_RESOURCE),
            *_under("containers.env.valueFrom.fieldRef.", "apiVersion", "fieldPath"),
        ),
        _IN_PLACE,
    ),
}
OTHER_VALUES: dict[str, Any] = {
    "runtimeClass": "safer",
    "volumes.persistentVolumeClaim.claimName": "other",
    "podFailurePolicy.rules.onExitCodes.containerName": "c1",
    "containers.securityContext.capabilities.drop": ["ALL"],
    "containers.securityContext.capabilities.add": ["KILL"],
    "containers.imagePullPolicy": "IfNotPresent",
    "imagePullSecrets.name": "one",
}
NAMES_OF_PARTS = {"volumes.name"}
"""Other fields go by these, and no object has them."""


def leaves(part: Obj, path: str = "") -> Iterator[tuple[str, Obj]]:
    inner = part.get("items", {}) if part.get("type") == "array" else part
    if "properties" not in inner:
        yield path, part
        return
    for name, below in inner["properties"].items():
        yield from leaves(below, f"{path}.{name}".lstrip("."))


LEAVES = dict(leaves(schema("Workload")["properties"]["spec"]["properties"]["template"]))


def general(path: str) -> str:
    return path.replace("initContainers.", "containers.")


def other_value(value: Any, kind: Obj) -> Any:
    if "enum" in kind:
        return next(other for other in kind["enum"] if other != value)
    if isinstance(value, bool):
        return not value
    if isinstance(value, int):
        return value + 1
    if isinstance(value, str):
        return {"1Mi": "2Mi", "192.0.2.7": "192.0.2.9"}.get(value, f"{value}x")
    return [*value, other_value(value[0], {})] if isinstance(value, list) else {**value, "more": "more"}


def change(part: Any, steps: list[str], path: str) -> bool:
    """Changes the field in the first place that has it."""
    if isinstance(part, list):
        return any(change(one, steps, path) for one in part)
    name, *rest = steps
    if name not in part:
        return False
    if rest:
        return change(part[name], rest, path)
    part[name] = OTHER_VALUES[general(path)] if general(path) in OTHER_VALUES else other_value(part[name], LEAVES[path])
    return True


DESIRED = instance_of(workload(every_field()), objects=OBJECTS, own=True)


def written(template: Obj) -> object:
    """Returns the objects, or why there are none. The template need not be valid, so that one field can change alone."""
    parts = split(workload(template))
    assert parts.template is not None
    assert parts.resources is not None
    try:
        made = objects_of(replace(DESIRED, spec=in_place(parts.template, OBJECTS), resources=parts.resources), EVERYTHING_HERE)
    except VeilError as error:
        return error.message
    return made.controller, made.secrets, made.claims


BEFORE = written(every_field())


@pytest.mark.long(in_ci=True)
def test_every_field_of_the_template_counts() -> None:
    assert isinstance(BEFORE, tuple)
    forgotten = []
    for path in (path for path in LEAVES if general(path) not in {*ELSEWHERE, *REFUSED, *NAMES_OF_PARTS}):
        if path == "once" or once_field(tuple(path.split("."))) or ".sysctls." in path:
            continue
        template = every_field()
        if not change(template, re.split(r"\.(?!com/)", path), path) or written(template) == BEFORE:
            forgotten.append(path)
    assert forgotten == [], "write each into the pod and into every_field, or refuse it by a Feature"


def test_the_tables_name_fields_of_the_schema() -> None:
    assert {*ELSEWHERE, *REFUSED, *OTHER_VALUES, *NAMES_OF_PARTS} - set(map(general, LEAVES)) == set()


def test_a_pod_gets_its_indexed_name_shared_processes_and_expanded_folders() -> None:
    mounts = [{"name": "scratch", "mountPath": "/scratch", "subPathExpr": "$(PART)"}]
    template = {
        "podRules": {"indexed": True},
        "shareProcessNamespace": True,
        "volumes": [{"name": "scratch", "emptyDir": {}}],
        "containers": [container(env=[{"name": "PART", "value": "left"}], volumeMounts=mounts)],
    }
    pod = rendered(template).controller["spec"]["template"]["spec"]
    assert (pod["hostname"], pod["shareProcessNamespace"]) == (f"{DESIRED.workload}-{DESIRED.key.replica}", True)
    assert pod["containers"][0]["volumeMounts"][0]["subPath"] == "left"


def test_a_members_kubelet_gives_the_files_to_the_fs_group() -> None:
    template = {
        "securityContext": {"fsGroup": 1001},
        "volumes": [{"name": "keys", "secret": {"files": {"a": "b"}, "defaultMode": 0o400}}],
        "containers": [container(volumeMounts=[{"name": "keys", "mountPath": "/keys"}])],
    }
    pods = [rendered(template | rules).controller["spec"]["template"]["spec"] for rules in ({"podRules": {}}, {})]
    assert [pod["securityContext"].get("fsGroup") for pod in pods] == [1001, None]


def test_no_pod_is_made_for_a_slot() -> None:
    assert "TaskPool" in written({"containers": [{"name": "a", "image": "b"}], "taskPool": {"selector": ""}})


def test_no_pod_is_made_for_a_pod_with_once() -> None:
    assert "a Pod with once" in str(written({"containers": [{"name": "a", "image": "b"}], "once": True}))


def test_no_pod_is_made_for_a_dataset() -> None:
    volumes = [{"name": "rows", "dataset": {"name": "heart-2026"}}]
    assert written({"containers": [{"name": "a", "image": "b"}], "volumes": volumes}) == "a pod cannot have a dataset"
