"""Finds out what happens after a Pod is applied: a start that fails, use above a request, a second version, selectors."""

import json
from collections.abc import Iterator
from functools import partial

from bench.inside.facts import Facts, Kubectl, apply, until
from bench.inside.workloads import container, lasting, manifest
from bench.virtual_node.clusters import is_ready
from veil.base.types import Obj

NAMESPACE = "later"

_POLICIES = ("Never", "OnFailure", "Always")
_WRONG = container("wrong", "no-such-program")
_QUICK = {"terminationGracePeriodSeconds": 1}
_ONCE = _QUICK | {"restartPolicy": "Never"}
_SERVERS = {"servers": 2, "set": 2, "ranks": 2, "daemon": 1}
"""How many Pods each workload that serves has at least."""

_HUNGRY = "dd if=/dev/zero of=/dev/null bs=60M count=1 && dd if=/dev/zero of=/tmp/held bs=1M count=8 && sleep 25"
_SERVE = r"""mkdir -p /www/cgi-bin; printf '#!/bin/sh\necho; echo $(hostname) $REMOTE_ADDR\n' > /www/cgi-bin/who
chmod +x /www/cgi-bin/who; exec httpd -f -p 0.0.0.0:8080 -h /www"""
_FIRST = "mkdir -m 700 /data/own; echo first > /data/own/file; chmod 600 /data/own/file; ln -s /etc/passwd /data/link"
_SECOND = r"""echo second >> /data/own/file; touch /data/own/new /scratch/new; cat /data/own/file
stat -c '%n %a %u:%g' /data/own /data/own/* /etc/passwd /scratch /scratch/new
cd /config; readlink key; readlink ..data | tr 0-9 0 | cut -c 1-22; stat -L -c '%a %u:%g' key"""

_ASK = "for try in $(seq 24); do timeout 20 wget -q -O - http://{}:8080/cgi-bin/who; done; true"


def happened(in_cluster: Kubectl) -> Facts:
    """Returns what has happened in each case."""
    kubectl = partial(in_cluster, f"--namespace={NAMESPACE}")
    apply(kubectl, NAMESPACE, [*_failing(), *_hungry(), *_first_version(), *_serving()])
    return {
        "start": dict(_starts(kubectl)),
        "request": {f"{name} ends": _end_of(kubectl, name) for name in ("above-request", "above-limit")},
        "volume": _second_version(kubectl),
        "selector": dict(_selected(kubectl)),
    }


def _failing() -> Iterator[Obj]:
    for policy in _POLICIES:
        spec = _QUICK | {"restartPolicy": policy}
        yield manifest("v1", "Pod", f"main-{policy.lower()}", spec=spec | {"containers": [_WRONG]})
        inits = {"initContainers": [_WRONG], "containers": [container("main", "true")]}
        yield manifest("v1", "Pod", f"init-{policy.lower()}", spec=spec | inits)
    for policy in _POLICIES[:2]:
        template = {"spec": _QUICK | {"restartPolicy": policy, "containers": [_WRONG]}}
        yield manifest("batch/v1", "Job", f"job-{policy.lower()}", spec={"backoffLimit": 1, "template": template})
    job = {"backoffLimit": 0, "template": {"spec": _ONCE | {"containers": [_WRONG]}}}
    schedule = {"schedule": "* * * * *", "concurrencyPolicy": "Forbid", "failedJobsHistoryLimit": 9}
    yield manifest("batch/v1", "CronJob", "cron", spec=schedule | {"jobTemplate": {"spec": job}})


def _starts(kubectl: Kubectl) -> Iterator[tuple[str, str]]:
    for name in (f"{place}-{policy.lower()}" for place in ("main", "init") for policy in _POLICIES):
        yield f"{name} ends", _end_of(kubectl, name)
    for name in ("main-never", "init-never"):
        yield f"{name} is listed as", kubectl("get", "pod", name, "--no-headers").split()[2]
    for name in ("job-never", "job-onfailure"):
        failed = "--output=jsonpath={.status.conditions[?(@.type=='Failed')].reason}"
        yield f"{name} fails", until(partial(kubectl, "get", "job", name, failed))
    yield "a CronJob goes on", str(until(lambda: kubectl("get", "jobs", "--output=name").count("/cron-") > 1))


def _end_of(kubectl: Kubectl, name: str) -> str:
    """Waits until a Pod has ended or was restarted, and describes the end of its first container."""

    def end() -> str:
        status = json.loads(kubectl("get", "pod", name, "--output=json"))["status"]
        first, *_ = status.get("initContainerStatuses") or status.get("containerStatuses") or [{}]
        is_over = status["phase"] in ("Succeeded", "Failed")
        last = first.get("state" if is_over else "lastState", {}).get("terminated")
        if not last or not (is_over or first["restartCount"]):
            return ""
        named = "no-such-program" in last.get("message", "")
        return f"{status['phase']}: {last['reason']}, {last['exitCode']}{', names the program' * named}"

    return until(end)


def _hungry() -> Iterator[Obj]:
    small = {"cpu": "10m", "memory": "24Mi", "ephemeral-storage": "1Mi"}
    for name, resources in (("above-request", {"requests": small}), ("above-limit", {"limits": {"memory": "24Mi"}})):
        main = container("main", "sh", "-c", _HUNGRY) | {"resources": resources}
        yield manifest("v1", "Pod", name, spec=_ONCE | {"containers": [main]})


def _first_version() -> Iterator[Obj]:
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}}
    yield manifest("v1", "PersistentVolumeClaim", "data", spec=claim)
    yield manifest("v1", "ConfigMap", "config", data={"key": "value"})
    yield _version("first", _FIRST)


def _version(name: str, script: str, **context: int) -> Obj:
    volumes: dict[str, Obj] = {"data": {"persistentVolumeClaim": {"claimName": "data"}}, "scratch": {"emptyDir": {}}}
    volumes |= {"config": {"configMap": {"name": "config"}}}
    mounts = [{"name": volume, "mountPath": f"/{volume}"} for volume in volumes]
    spec = {
        "securityContext": context,
        "containers": [container("main", "sh", "-c", script) | {"volumeMounts": mounts}],
        "volumes": [{"name": volume, **source} for volume, source in volumes.items()],
    }
    return manifest("v1", "Pod", name, spec=_ONCE | spec)


def _second_version(kubectl: Kubectl) -> dict[str, str]:
    _end_of(kubectl, "first")
    kubectl("delete", "pod", "first")
    apply(kubectl, NAMESPACE, [_version("second", _SECOND, runAsUser=1000, runAsGroup=1000, fsGroup=2000)])
    ended = _end_of(kubectl, "second")
    lines = kubectl("logs", "second").splitlines()
    return {"second version ends": ended} | {f"second version's line {number}": line for number, line in enumerate(lines)}


def _serving() -> Iterator[Obj]:
    pod = _QUICK | {"containers": [container("main", "sh", "-c", _SERVE) | {"ports": [{"containerPort": 8080}]}]}
    yield lasting("Deployment", "servers", pod, replicas=2)
    yield lasting("StatefulSet", "set", pod, replicas=2, serviceName="set")
    yield lasting("DaemonSet", "daemon", pod)
    template = {"metadata": {"labels": {"case": "ranks"}}, "spec": pod | _ONCE}
    yield manifest(
        "batch/v1", "Job", "ranks", spec={"completionMode": "Indexed", "completions": 2, "parallelism": 2, "template": template}
    )
    yield manifest("v1", "Pod", "client", spec=_QUICK | {"containers": [container("main", "sleep", "3600")]})


def _selected(kubectl: Kubectl) -> Iterator[tuple[str, str]]:
    """Yields whether a Service with each label of a Pod leads to the Pods that `kubectl get` lists for that label."""
    pods = until(partial(_ready_servers, kubectl))
    selectors = {
        f"{case}-{number}": {"case": case, label: value}
        for case in _SERVERS
        for number, (label, value) in enumerate(sorted(pods[case][0]["metadata"]["labels"].items()))
    }
    ports = [{"port": 8080}]
    services = [manifest("v1", "Service", f"by-{name}", spec={"selector": by, "ports": ports}) for name, by in selectors.items()]
    apply(kubectl, NAMESPACE, services)
    client = until(partial(kubectl, "get", "pod", "client", "--output=jsonpath={.status.podIP}"))
    for name, selector in selectors.items():
        case = selector["case"]
        listed = [pod for pod in pods[case] if selector.items() <= pod["metadata"]["labels"].items()]
        answers = until(partial(_answers, kubectl, f"by-{name}", len(listed)))
        hosts = {kubectl("exec", pod["metadata"]["name"], "--", "hostname").strip() for pod in listed}
        label = max(selector.keys() - {"case"}, default="case")
        if {host for host, _ in answers} != hosts:
            yield f"{case} by {label}", f"{answers}, not {hosts}"
        elif not label.startswith("veil.dev/"):  # Kubernetes has nothing to compare with, so only a wrong result is a fact
            yield f"{case} by {label}", "its Pods"
        if label == "case":
            yield f"{case} sees", "its client" if {address for _, address in answers} == {client} else str(answers)


def _ready_servers(kubectl: Kubectl) -> dict[str, list[Obj]]:
    """Returns the Pods that serve, by case; nothing until all are ready."""
    listed = json.loads(kubectl("get", "pods", f"--selector=case in ({','.join(_SERVERS)})", "--output=json"))["items"]
    pods = {case: [pod for pod in listed if pod["metadata"]["labels"]["case"] == case] for case in _SERVERS}
    return pods if all(map(is_ready, listed)) and all(len(pods[case]) >= count for case, count in _SERVERS.items()) else {}


def _answers(kubectl: Kubectl, service: str, least: int) -> set[tuple[str, ...]]:
    """Returns which hosts answer, and whom each sees; nothing while fewer than ``least`` do."""
    answers = {tuple(line.split()) for line in kubectl("exec", "client", "--", "sh", "-c", _ASK.format(service)).splitlines()}
    return answers if len(answers) >= least else set()
