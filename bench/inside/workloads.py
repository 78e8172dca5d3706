"""Writes the objects whose Pods are probed: one workload of each kind, with the label ``case``."""

import random
from pathlib import Path

from veil.base.types import Obj
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

PROBE = ["sh", "/probe/probe.sh"]
PODS = {"pod": 1, "named": 1, "deployment": 1, "set": 2, "daemon": 1, "job": 1, "indexed": 2, "cron": 1}
"""How many Pods each case has at least."""

_PIECES = ("$", "$", "$$", "(", ")", "$(", "A", "$(A)", "$(SIGNS)", "$(NONE)", "$(LATER)", "-")
_SIDE = "for kind in /proc/self/ns/*; do readlink $kind; done > /shared/namespaces; touch /dev/shm/side; "
_SIDE += "exec httpd -f -p 8080 -h /shared"


def objects(seed: int) -> list[Obj]:
    """Returns all objects. ``seed`` chooses the texts that are expanded."""
    pod, ending = _pod(seed), {"restartPolicy": "Never"}
    alone: Obj = pod | {"containers": pod["containers"][:1], "initContainers": []}
    named = {"hostname": "chosen", "subdomain": "sub", "setHostnameAsFQDN": True, "shareProcessNamespace": True}
    named["hostAliases"] = [{"ip": "127.0.0.9", "hostnames": ["one", "two.example"]}]
    indexed = {"completionMode": "Indexed", "completions": 2, "parallelism": 2}
    schedule = {"schedule": "* * * * *", "concurrencyPolicy": "Forbid"}
    return [
        manifest("v1", "ConfigMap", "probe", data={"probe.sh": Path(__file__).with_name("probe.sh").read_text()}),
        manifest("v1", "ConfigMap", "values", data={"SIGNS": "$$ $(A) $$(A) $", "EXTENDED": "first"}),
        _service("plain", "deployment"),
        *(
            _service(*pair, clusterIP="None")
            for pair in (("set", "set"), ("ranks", "indexed"), ("sub", "named"), ("empty", "none"))
        ),
        manifest("batch/v1", "CronJob", "cron", spec=schedule | {"jobTemplate": {"spec": _template("cron", alone | ending)}}),
        manifest("v1", "Pod", "pod", spec=pod),
        manifest("v1", "Pod", "named", spec=pod | named),
        lasting("Deployment", "deployment", pod),
        lasting("StatefulSet", "set", alone, serviceName="set", replicas=2, podManagementPolicy="Parallel"),
        lasting("DaemonSet", "daemon", alone),
        manifest("batch/v1", "Job", "job", spec=_template("job", alone | ending)),
        manifest("batch/v1", "Job", "indexed", spec=indexed | _template("indexed", alone | ending | {"subdomain": "ranks"})),
    ]


def _pod(seed: int) -> Obj:
    chance = random.Random(seed)
    texts = ["".join(chance.choices(_PIECES, k=chance.randint(1, 7))) for _ in range(300)]
    shared = {"name": "shared", "mountPath": "/shared"}
    mounts = [shared, *({"name": name, "mountPath": f"/{name}"} for name in ("probe", "downward"))]
    main = container("main", *PROBE, "stay") | {
        "args": ["a$$b", *texts[50:]],
        "envFrom": [{"configMapRef": {"name": "values"}}],
        "env": _variables(texts[:50]),
        "ports": [{"name": "web", "containerPort": 8080}],
        "resources": {"requests": {"memory": "32Mi"}, "limits": {"memory": "64Mi"}},
        "volumeMounts": [*mounts, {"name": "shared", "mountPath": "/part", "subPathExpr": "parts/$(NAME)"}],
        "startupProbe": {
            "exec": {"command": ["sh", "-c", 'echo "$0" > /tmp/probed', "$(A) $$ $(NAME) $(PASSWORD) $(SIGNS)"]},
            "periodSeconds": 2,
            "timeoutSeconds": 60,
            "failureThreshold": 30,
        },
    }
    fields = {"name": "metadata.name", "namespace": "metadata.namespace", "label": "metadata.labels['case']"}
    items = [{"path": path, "fieldRef": {"fieldPath": field}} for path, field in fields.items()]
    return {
        "terminationGracePeriodSeconds": 1,
        "initContainers": [container("first", "touch", "/dev/shm/first")],
        "containers": [main, container("side", "sh", "-c", _SIDE) | {"volumeMounts": [shared]}],
        "volumes": [
            {"name": "shared", "emptyDir": {}},
            {"name": "probe", "configMap": {"name": "probe"}},
            {"name": "downward", "downwardAPI": {"items": items}},
        ],
    }


def _variables(texts: list[str]) -> list[Obj]:
    fields = {"NAME": "metadata.name", "NAMESPACE": "metadata.namespace", "ADDRESS": "status.podIP", "UID": "metadata.uid"}
    fields |= {"ACCOUNT": "spec.serviceAccountName", "INDEX": "metadata.annotations['batch.kubernetes.io/job-completion-index']"}
    fields |= {"NODE": "spec.nodeName", "NUMBER": "metadata.labels['apps.kubernetes.io/pod-index']"}
    figures = {"REQUESTED": "requests.memory", "LIMIT": "limits.memory", "NOT_REQUESTED": "requests.cpu"}
    values = {"A": "a", "PASSWORD": "pa$$word", "EXTENDED": "$(EXTENDED):second", "OF_HOSTNAME": "$(HOSTNAME)"}
    values |= {f"TEXT_{number}": text for number, text in enumerate(texts)} | {"LATER": "later"}
    return [
        *({"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in fields.items()),
        *({"name": name, "valueFrom": {"resourceFieldRef": {"resource": figure}}} for name, figure in figures.items()),
        *({"name": name, "value": value} for name, value in values.items()),
    ]


def container(name: str, *command: str) -> Obj:
    return {"name": name, "image": BUSYBOX_IMAGE, "command": list(command)}


def manifest(version: str, kind: str, name: str, **parts: Obj) -> Obj:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "labels": {"case": name}}, **parts}


def _service(name: str, case: str, **spec: str) -> Obj:
    ports = [{"name": "web", "port": 8080}]
    return manifest("v1", "Service", name, spec={"selector": {"case": case}, "ports": ports, **spec})


def _template(case: str, pod: Obj) -> Obj:
    return {"template": {"metadata": {"labels": {"case": case}}, "spec": pod}}


def lasting(kind: str, case: str, pod: Obj, **spec: object) -> Obj:
    return manifest("apps/v1", kind, case, spec={"selector": {"matchLabels": {"case": case}}, **_template(case, pod), **spec})
