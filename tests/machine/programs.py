"""Describes the programs that run in the guest, and finds them there as its operator would."""

import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from tests.machine.disk import GUEST
from tests.machine.guest import Guest
from tests.machine.member import User, soon

Obj = dict[str, Any]

STAY = "trap 'exit 0' TERM; sleep 100000 & wait"


def manifest(version: str, kind: str, name: str, **fields: Any) -> Obj:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def container(name: str, script: str = STAY, *, memory: str = "32Mi", cpu: str = "500m", **fields: Any) -> Obj:
    """Its first process has the argument ``first-NAME``."""
    resources = {"requests": {"cpu": "50m"}, "limits": {"cpu": cpu, "memory": memory}}
    command = ["/bin/sh", "-c", script, f"first-{name}"]
    return {"name": name, "image": "docker.io/library/busybox:1.36", "command": command, "resources": resources, **fields}


def deployment(*containers: Obj, volume: Obj | None = None) -> Obj:
    """It has the name of its first container, and ``volume`` at /data."""
    labels, pod = {"app": containers[0]["name"]}, {"containers": containers}
    if volume is not None:
        mounting = [{**one, "volumeMounts": [{"name": "data", "mountPath": "/data"}]} for one in containers]
        pod = {"containers": mounting, "volumes": [{"name": "data", **volume}]}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    return manifest("apps/v1", "Deployment", labels["app"], spec=spec)


def claim(name: str) -> Obj:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "50Mi"}}}
    return manifest("v1", "PersistentVolumeClaim", name, spec=spec)


def service(name: str) -> Obj:
    return manifest("v1", "Service", name, spec={"selector": {"app": name}, "ports": [{"port": 80, "targetPort": 8080}]})


DIARY = [
    claim("diary"),
    service("diary"),
    deployment(
        container(
            "diary",
            "trap 'sleep 5; echo stopped >> /data/log; exit 0' TERM; echo started >> /data/log; sync /data/log /data; "
            "httpd -f -p 8080 -h /data & wait",
            ports=[{"containerPort": 8080, "hostPort": 8080}],
            lifecycle={"preStop": {"exec": {"command": ["/bin/sh", "-c", "echo preStop >> /data/log"]}}},
        ),
        volume={"persistentVolumeClaim": {"claimName": "diary"}},
    ),
]
"""Notes each start and stop in its claim, and shows the notes at a port of the machine."""


def fetched(port: int, path: str, host: str = GUEST) -> str:
    """Returns what the guest answers; nothing if it does not."""
    request = urllib.request.Request(f"http://{GUEST}:{port}/{path}", headers={"Host": host})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=20) as answer:
            return answer.read().decode()
    except urllib.error.HTTPError as refusal:
        refusal.close()
    except OSError:
        pass
    return ""


def notes() -> list[str]:
    return soon(lambda: fetched(8080, "log").split(), "the diary answers")


def pods(user: User, name: str) -> list[Obj]:
    return user.get("pods", "-l", f"app={name}")["items"]


def ready(user: User, name: str) -> list[Obj]:
    return [pod for pod in pods(user, name) if any(one["ready"] for one in pod["status"].get("containerStatuses", ()))]


@contextmanager
def running(user: User, *objects: Obj) -> Iterator[None]:
    """Applies the objects, waits for the Deployment that is last among them, and deletes them afterwards."""
    user.apply(*objects)
    name = objects[-1]["metadata"]["name"]
    try:
        soon(lambda: ready(user, name), f"{name} runs")
        yield
    finally:
        for one in reversed(objects):
            user.veil("delete", one["kind"].lower(), one["metadata"]["name"])


def pid_of(guest: Guest, name: str) -> str:
    """Returns nothing if the container does not run."""
    return guest.run(f"pgrep --oldest -f ' first-{name}$' || true")


def cgroup_of(guest: Guest, name: str) -> str:
    return "/sys/fs/cgroup" + guest.run(f"cat /proc/{pid_of(guest, name)}/cgroup").removeprefix("0::")


def counters(guest: Guest, file: str) -> dict[str, int]:
    return {name: int(count) for name, count in map(str.split, guest.run(f"cat {file}").splitlines())}
