"""A Job's template that has every field which a cluster takes, and the objects that it names."""

import json
from dataclasses import replace

from tests.unit.features.kubernetes_member.objects.instances import HERE, SETTINGS, container
from veil.base.types import Obj
from veil.model.manifest.references import Objects

EVERYTHING_HERE = replace(HERE, settings=replace(SETTINGS, runtime_classes=(("runc", ""), ("safe", "kata"), ("safer", "snp"))))
LOGIN = json.dumps({"auths": {"ghcr.io": {"username": "ann", "password": "sesame"}}})

_TEXTS: Obj = {"texts": {"a": "first", "b": "second"}, "binary": {}}
_OTHER: Obj = {"texts": {"a": "third", "b": "fourth"}, "binary": {}}
OBJECTS: Objects = {
    "ConfigMap": {"one": _TEXTS, "other": _OTHER},
    "Secret": {"one": _TEXTS, "other": _OTHER},
    "PersistentVolumeClaim": {"one": {"size": "1Gi", "uid": "1" * 32}, "other": {"size": "1Gi", "uid": "2" * 32}},
}

_FIGURES = {"initialDelaySeconds": 1, "periodSeconds": 20, "timeoutSeconds": 2, "successThreshold": 1, "failureThreshold": 4}
_ACTIONS: list[Obj] = [
    {"exec": {"command": ["true"]}},
    {"httpGet": {"port": 80, "path": "/", "scheme": "HTTP", "httpHeaders": [{"name": "a", "value": "b"}]}},
    {"tcpSocket": {"port": 80}},
    {"grpc": {"port": 80, "service": "a"}},
]
_HOOKS: list[Obj] = [*_ACTIONS[:2], {"sleep": {"seconds": 1}}, _ACTIONS[0]]
_ITEMS = [{"key": "a", "path": "deep/file", "mode": 0o400}]
_LABELS = [{"path": "labels", "mode": 0o400, "fieldRef": {"fieldPath": "metadata.labels"}}]
_VOLUMES: list[Obj] = [
    {"name": "disk", "emptyDir": {"medium": "Disk", "sizeLimit": "1Mi"}},
    {"name": "config", "config": {"files": {"a": "b", "b": "c"}}},
    {"name": "login", "secret": {"files": {"config.json": LOGIN}, "defaultMode": 0o400}},
    {"name": "secret", "secret": {"secretName": "one", "items": _ITEMS}},
    {"name": "map", "configMap": {"name": "one", "items": [*_ITEMS, {"key": "b", "path": "b"}], "defaultMode": 0o440}},
    {"name": "own", "downwardAPI": {"items": [*_LABELS, _LABELS[0] | {"path": "more"}]}},
    {"name": "shared", "persistentVolumeClaim": {"claimName": "one", "readOnly": False}},
    {"name": "all", "projected": {"sources": [{"configMap": {"name": "one"}}, {"downwardAPI": {"items": _LABELS}}]}},
]
_PROCESS: Obj = {
    "image": "ghcr.io/team/app:1",
    "imagePullPolicy": "Always",
    "command": ["serve"],
    "args": ["all"],
    "env": [{"name": "a", "value": "b"}, {"name": "c", "valueFrom": {"secretKeyRef": {"name": "one", "key": "a"}}}],
    "envFrom": [{"prefix": "MAP_", "configMapRef": {"name": "one"}}],
    "workingDir": "/srv",
    "volumeMounts": [
        *({"name": volume["name"], "mountPath": f"/{volume['name']}", "readOnly": False} for volume in _VOLUMES),
        {"name": "disk", "mountPath": "/part", "subPath": "a", "mountPropagation": "HostToContainer"},
    ],
    "readOnlyRootFilesystem": False,
    "securityContext": {"runAsUser": 1, "runAsGroup": 2, "runAsNonRoot": False, "capabilities": {"drop": ["KILL"], "add": []}},
}


def _lasting(name: str, shift: int) -> Obj:
    """Over four containers each probe and hook has each action."""
    figures = {"cpu": 1, "memory": "1Mi", "ephemeral-storage": "1Mi", "nvidia.com/gpu": 1}
    made = container(name, **_PROCESS, resources={"limits" if shift else "requests": figures})
    made["ports"] = [{"name": "web", "containerPort": 80, "protocol": "TCP"}]
    made["lifecycle"] = {"postStart": _HOOKS[shift], "preStop": _HOOKS[shift]}
    made["readinessProbe"] = _FIGURES | _ACTIONS[shift]
    return made | dict.fromkeys(("startupProbe", "livenessProbe"), made["readinessProbe"] | {"terminationGracePeriodSeconds": 5})


def every_field() -> Obj:
    """Returns the template. None of its parts is shared with another."""
    exits = {"action": "FailJob", "onExitCodes": {"containerName": "c0", "operator": "In", "values": [3]}}
    template = {
        "metadata": {"labels": {"app": "web"}},
        "restartPolicy": "Never",
        "identity": "Instance",
        "backoffLimit": 4,
        "podFailurePolicy": {"rules": [exits]},
        "activeDeadlineSeconds": 60,
        "terminationGracePeriodSeconds": 3,
        "fencing": "lease",
        "runtimeClass": "safe",
        "securityContext": {"runAsUser": 3, "runAsGroup": 4, "runAsNonRoot": False, "fsGroup": 5, "supplementalGroups": [6]},
        "hostAliases": [{"ip": "192.0.2.7", "hostnames": ["a"]}],
        "volumes": _VOLUMES,
        "imagePullSecrets": [{"name": "login"}],
        "initContainers": [
            container("first", **_PROCESS),
            *(_lasting(f"s{n}", n) | {"restartPolicy": "Always"} for n in range(4)),
        ],
        "containers": [*(_lasting(f"c{n}", n) for n in range(4)), container("plain")],
    }
    apart: Obj = json.loads(json.dumps(template))
    return apart
