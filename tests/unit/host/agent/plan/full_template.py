"""A template sets every field of the schema, and `asked` returns the plan that follows from a template."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.host.agent.plan.keys import LABEL_SPEC, DesiredInstance
from veil.host.agent.plan.spec import InstancePlan, LogPaths, Planned, Surroundings, plan_instance
from veil.host.runtime.images.credentials import Logins
from veil.model.wire.objects import Resources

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


def asked(template: dict[str, Any], *, own: bool = True) -> InstancePlan:
    """What follows from a template, but for the digest of it and for secrets, which do not compare."""
    desired = DesiredInstance(
        key=ReplicaKey(ObjectId(bytes(32)), Generation(1), 0),
        own=own,
        namespace="shop",
        workload="web",
        spec=template,
        resources=Resources(containers={}),
    )
    surroundings = Surroundings(
        node="n1",
        log_paths=LogPaths(Path("logs")),
        volumes_home=Path("volumes"),
        network_home=Path("net"),
        nfs=lambda export: Path("/mnt") / export,
    )
    plan = plan_instance(desired, surroundings)
    return replace(plan, containers=_undigested(plan.containers), inits=_undigested(plan.inits), logins=Logins())


def _undigested(those: Sequence[Planned]) -> tuple[Planned, ...]:
    return tuple(replace(one, digest="", spec=replace(one.spec, labels={**one.spec.labels, LABEL_SPEC: ""})) for one in those)
