"""Every field that the schema lets a template say changes what the runtime is asked for: none is taken and forgotten.

A field that the schema gets has to be in ``FULL``, or in ``ELSEWHERE`` with where it counts.
"""

import copy
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from veil.agent.plan.keys import LABEL_SPEC, DesiredInstance
from veil.agent.plan.spec import InstancePlan, LogPaths, Planned, plan_instance
from veil.errors import InvalidInput
from veil.manifest.schemas import schema
from veil.runtime.images.credentials import Logins
from veil.types import Generation, ObjectId, ReplicaKey
from veil.wire.objects import Resources

_FIGURES = {
    "initialDelaySeconds": 1,
    "periodSeconds": 20,
    "timeoutSeconds": 2,
    "successThreshold": 1,
    "failureThreshold": 4,
    "terminationGracePeriodSeconds": 5,
}
_ACTIONS: list[dict[str, Any]] = [
    {"exec": {"command": ["true"]}},
    {"httpGet": {"port": 80, "path": "/", "scheme": "HTTP", "httpHeaders": [{"name": "a", "value": "b"}]}},
    {"tcpSocket": {"port": 80}},
    {"grpc": {"port": 80, "service": "a"}},
]
VOLUMES = ("disk", "config", "secret", "host", "rows", "films")
_PROCESS: dict[str, Any] = {
    "image": "app:1",
    "imagePullPolicy": "Always",
    "command": ["serve"],
    "args": ["all"],
    "env": [{"name": "a", "value": "b"}],
    "workingDir": "/srv",
    "volumeMounts": [
        *({"name": name, "mountPath": f"/{name}", "readOnly": False} for name in VOLUMES),
        {"name": "config", "mountPath": "/one", "subPath": "a", "mountPropagation": "None"},
    ],
    "readOnlyRootFilesystem": False,
    "securityContext": {"runAsUser": 1, "runAsGroup": 2, "runAsNonRoot": False},
}


def _container(name: str, shift: int) -> dict[str, Any]:
    """With three probes; over four containers each probe has each action."""
    probes = ("startupProbe", "readinessProbe", "livenessProbe")
    made = {**_PROCESS, "name": name}
    made |= {probe: {**_FIGURES, **_ACTIONS[(number + shift) % 4]} for number, probe in enumerate(probes)}
    return made


LOGIN = '{"auths": {"registry.example": {"username": "ann", "password": "sesame"}}}'
PORTS = [{"name": "web", "containerPort": 80, "hostPort": 8080, "protocol": "TCP"}]
SIDECARS_PORTS = [{"name": "proxy", "containerPort": 81, "hostPort": 8081, "protocol": "TCP"}]
FULL: dict[str, Any] = {
    "restartPolicy": "Always",
    "identity": "Number",
    "backoffLimit": 4,
    "activeDeadlineSeconds": 60,
    "runtimeClass": "gvisor",
    "securityContext": {"runAsUser": 3, "runAsGroup": 4, "runAsNonRoot": False, "fsGroup": 5},
    "terminationGracePeriodSeconds": 3,
    "hostNetwork": False,
    "hostPID": False,
    "hostIPC": False,
    "hostAliases": [{"ip": "192.0.2.7", "hostnames": ["a"]}],
    "dnsPolicy": "ClusterFirst",
    "dnsConfig": {"nameservers": ["192.0.2.8"], "searches": ["b"], "options": [{"name": "ndots", "value": "2"}]},
    "network": "bridge",
    "volumes": [
        {"name": "disk", "emptyDir": {"medium": "Disk", "sizeLimit": "1Mi"}},
        {"name": "diskx", "emptyDir": {"medium": "Disk"}},
        {"name": "rows", "claim": {"size": "1Mi"}},
        {"name": "config", "config": {"files": {"a": "b"}}},
        {"name": "secret", "secret": {"files": {"config.json": LOGIN}, "defaultMode": 0o400}},
        {"name": "host", "hostPath": {"path": "/srv", "type": "Directory"}},
        {"name": "films", "nfs": {"server": "nas", "path": "/films", "readOnly": False}},
    ],
    "imagePullSecrets": [{"name": "secret"}],
    "initContainers": [
        {**_PROCESS, "name": "first"},
        *({**_container(f"s{shift}", shift), "restartPolicy": "Always", "ports": SIDECARS_PORTS} for shift in range(4)),
    ],
    "containers": [
        {**_container("a", 0), "ports": PORTS},
        _container("b", 1),
        {name: value for name, value in _container("c", 2).items() if name != "securityContext"},
        _container("d", 3),
    ],
}
_IN_PLACE = "contents stand in its place before the agent is asked: test_references.py"
_SECURITY = "test_security.py"
_ALWAYS = "what it can ask for is always so"
ELSEWHERE = {
    "runtimeClassName": "another name of runtimeClass",
    "securityContext.supplementalGroups": _SECURITY,
    **{f"{kind}.securityContext.capabilities.": _SECURITY for kind in ("containers", "initContainers")},
    **{
        f"{where}securityContext.{name}": _ALWAYS
        for where in ("", "containers.", "initContainers.")
        for name in ("privileged", "allowPrivilegeEscalation", "procMount", "seccompProfile", "fsGroupChangePolicy")
    },
    **{f"volumes.secret.{name}": _IN_PLACE for name in ("secretName", "items", "optional")},
    **{f"volumes.{name}.": _IN_PLACE for name in ("configMap", "projected", "persistentVolumeClaim", "downwardAPI")},
    **{f"{kind}.{name}.": _IN_PLACE for kind in ("containers", "initContainers") for name in ("env.valueFrom", "envFrom")},
    "metadata.labels": "for tools, as the labels of its pods: test_kubectl.py",
    **{f"{kind}.ports.name": "for people" for kind in ("containers", "initContainers")},
    **{f"{kind}.lifecycle.": "test_after_start.py, test_before_stop.py" for kind in ("containers", "initContainers")},
    "initContainers.restartPolicy": "always so, where it is: test_sidecars.py",
    "podFailurePolicy.": "test_job_policies.py, test_tries.py",
    "successPolicy.": "about all replicas together: test_work.py",
    "fencing": "decided before the agent is asked: test_fencing.py",
    "metadata.annotations": "for people: another one is another generation",
    **{
        f"{kind}.resources.": "come beside the template, as Resources: test_decisions.py"
        for kind in ("containers", "initContainers")
    },
}


def leaves(part: dict[str, Any], path: str = "") -> Iterator[tuple[str, dict[str, Any]]]:
    inner = part.get("items", {}) if part.get("type") == "array" else part
    if "properties" not in inner:
        yield path, part
        return
    for name, below in inner["properties"].items():
        yield from leaves(below, f"{path}.{name}".lstrip("."))


LEAVES = dict(leaves(schema("Workload")["properties"]["spec"]["properties"]["template"]))


def changed(value: Any, kind: dict[str, Any]) -> Any:
    """Another value that the field may have."""
    if "enum" in kind:
        return next(other for other in kind["enum"] if other != value)
    if isinstance(value, bool):
        return not value
    if isinstance(value, int):
        return value + 1
    if "address" in (kind.get("format"), kind.get("items", {}).get("format")):
        return [*value, "192.0.2.9"] if isinstance(value, list) else "192.0.2.9"
    if isinstance(value, str):
        return "2Mi" if value == "1Mi" else f"{value}x"
    return [*value, "more"] if isinstance(value, list) else {**value, "more": "more"}


def change(part: Any, path: list[str], kind: dict[str, Any]) -> bool:
    """Change the field in the first place that has it."""
    if isinstance(part, list):
        return any(change(one, path, kind) for one in part)
    name, *rest = path
    if name not in part:
        return False
    if rest:
        return change(part[name], rest, kind)
    part[name] = changed(part[name], kind)
    return True


def asked(template: dict[str, Any]) -> InstancePlan:
    """What follows from a template, but for the digest of it and for secrets, which do not compare."""
    desired = DesiredInstance(
        key=ReplicaKey(ObjectId(bytes(32)), Generation(1), 0),
        own=True,
        namespace="shop",
        workload="web",
        spec=template,
        resources=Resources(containers={}),
    )
    plan = plan_instance(
        desired,
        node="n1",
        log_paths=LogPaths(Path("logs")),
        volumes_home=Path("volumes"),
        network_home=Path("net"),
        nfs=lambda export: Path("/mnt") / export,
    )
    return replace(plan, containers=_undigested(plan.containers), inits=_undigested(plan.inits), logins=Logins())


def _undigested(those: Sequence[Planned]) -> tuple[Planned, ...]:
    return tuple(replace(one, digest="", spec=replace(one.spec, labels={**one.spec.labels, LABEL_SPEC: ""})) for one in those)


@pytest.mark.parametrize("path", [path for path in LEAVES if not path.startswith(tuple(ELSEWHERE))])
def test_every_field_of_the_template_counts(path: str) -> None:
    template = copy.deepcopy(FULL)
    if path in ("network", "hostNetwork"):  # with ports there is a network anyway
        for container in (*template["containers"], *template["initContainers"]):
            container.pop("ports", None)
    before = asked(template)
    assert change(template, path.split("."), LEAVES[path]), f"put {path} into FULL, so that it is shown to count"
    if path in ("volumes.name", "imagePullSecrets.name") or path.endswith(
        "subPath"
    ):  # what goes by that name is not found any more
        with pytest.raises(InvalidInput):
            asked(template)
        return
    assert asked(template) != before, f"{path} is taken and changes nothing"
