"""Another organisation: it runs workloads through a plain node, and keeps all that it is told."""

import asyncio
import json
from contextlib import suppress
from pathlib import Path

import psutil

from tests.kubernetes.stories.grounds import Grounds
from tests.kubernetes.stories.waiting import until
from veil.base.types import Obj
from veil.client.blocking import BlockingClient, unix_config
from veil.client.kinds import CLAIMS, EVENTS, INGRESSES, INSTANCES, NODES, PLACEMENTS, WORKLOADS, Resource
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

GRACE_S = 2
SERVE = """
trap "exit 0" TERM
mkdir -p /tmp/www && echo "$VEIL_NODE" > /tmp/www/index.html && httpd -p 8080 -h /tmp/www
echo "hello from $VEIL_NODE"
while true; do sleep 3600 & wait; done
"""
CHEAPEST: Obj = {"policy": "LowestCost"}


def on(node: str) -> Obj:
    return {"nodeSelector": {"kubernetes.io/hostname": node}}


def workload(name: str, placement: Obj, *, script: str = SERVE, replicas: int = 1, cpu: str = "50m", **template: object) -> Obj:
    """Returns a workload whose container has its name, and whose process has it as ``$0``."""
    container = {
        "name": name,
        "image": BUSYBOX_IMAGE,
        "command": ["/bin/sh", "-c", script, f"story-{name}"],
        "ports": [{"containerPort": 8080}],
        "resources": {"requests": {"cpu": cpu, "memory": "16Mi"}},
    }
    whole = {"containers": [container], "terminationGracePeriodSeconds": GRACE_S, **template}
    spec = {"replicas": replicas, "placement": placement, "template": whole}
    return {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": name}, "spec": spec}


def copies(name: str) -> list[str]:
    """Returns the nodes at which a process of the workload lives. The kernel says so, not Veil."""
    found = []
    for process in psutil.process_iter(["cmdline"]):
        with suppress(psutil.Error):
            if (process.info["cmdline"] or [""])[-1] == f"story-{name}":
                found.append(process.environ().get("VEIL_NODE", ""))
    return sorted(set(found) - {""})


class Tenant:
    def __init__(self, grounds: Grounds) -> None:
        self.machine = grounds.plain.machines[0]
        self.told: Path = self.machine.directory / "told.txt"
        """Has every answer that the tenant has got."""
        self._last: dict[str, str] = {}

    def veil(self, *arguments: str, code: int | None = 0) -> str:
        answer = asyncio.run(self.machine.veil(*arguments, timeout_s=180))
        self._keep(" ".join(arguments), answer.out + answer.err)
        assert code in (None, answer.code), f"veil {' '.join(arguments)}: {answer}"
        return answer.out

    def apply(self, *objects: Obj) -> None:
        file = self.machine.directory / "applied.yaml"
        file.write_text("\n---\n".join(map(json.dumps, objects)))
        self.veil("apply", "-f", str(file))

    def list(self, resource: Resource) -> list[Obj]:
        with self._client() as client:
            items = client.list(resource, "default" if resource.namespaced else "")["items"]
        self._keep(resource.plural, json.dumps(items))
        return list(items)

    def instances(self, name: str) -> list[Obj]:
        return [one for one in self.list(INSTANCES) if one["metadata"]["name"].startswith(f"{name}-")]

    def status(self, name: str) -> Obj:
        """Returns that of the workload's one Instance, once it has one."""
        return next((one.get("status", {}) for one in self.instances(name)), {})

    def until_ready(self, name: str, *nodes: str) -> Obj:
        """Returns the Instance's status, once it is ready at one of ``nodes``."""

        def look() -> Obj | None:
            status = self.status(name)
            return status if status.get("ready") and status.get("node") in nodes else None

        return until(f"{name} is ready at {' or '.join(nodes)}", look)

    def node(self, name: str) -> Obj:
        return next((one.get("status", {}) for one in self.list(NODES) if one["metadata"]["name"] == name), {})

    def look_around(self) -> str:
        """Asks for all that a curious member can get, and returns what `veil why` says."""
        for resource in (NODES, WORKLOADS, INSTANCES, PLACEMENTS, CLAIMS, EVENTS):
            self.list(resource)
        return "".join(self.veil("why", f"workload/{one['metadata']['name']}", code=None) for one in self.list(WORKLOADS))

    def delete_all(self) -> None:
        with self._client() as client:
            for resource in (INGRESSES, WORKLOADS, CLAIMS):
                for one in self.list(resource):
                    client.delete(resource, one["metadata"]["name"], "default")
        until("no Instance is left", lambda: not self.list(INSTANCES))

    def _client(self) -> BlockingClient:
        return BlockingClient(unix_config(self.machine.node_directory / "api.sock"))

    def _keep(self, question: str, answer: str) -> None:
        if self._last.get(question) != answer:
            self._last[question] = answer
            with self.told.open("a") as file:
                print(answer, file=file)
