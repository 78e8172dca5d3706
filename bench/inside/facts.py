"""Runs the probe in one cluster, and replaces the names and addresses that each run draws anew."""

import json
import re
import tempfile
from collections.abc import Callable
from functools import partial
from typing import TypeVar

from tenacity import Retrying, retry_if_not_result, stop_after_delay, wait_fixed

from bench.inside.workloads import PODS, PROBE, objects
from bench.virtual_node.clusters import is_ready
from veil.base.types import Obj
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

Facts = dict[str, dict[str, str]]
"""The values by case and name."""

T = TypeVar("T")
Kubectl = Callable[..., str]

NAMESPACE = "inside"
READY_DEADLINE_S = 900.0

_ADDRESS = re.compile(r"\b(?!127\.)\d+\.\d+\.\d+\.\d+\b")
_WITH_DRAWN_NAMES = ("deployment", "daemon", "job", "indexed", "cron")
_DEBUG = r"""printf 'name\t%s\n' "$(hostname)"; printf 'shares /dev/shm\t%s\n' "$(ls /dev/shm | xargs)"
printf 'shares localhost\t%s\n' "$(wget -q -O - http://127.0.0.1:8080/namespaces | grep -cF "$(readlink /proc/self/ns/ipc)")"
printf 'process 1\t%s\n' "$(cat /proc/1/comm)"; printf 'files of the target\t%s\n' "$(cat /proc/1/root/tmp/pid)"
"""


def probed(in_cluster: Kubectl, seed: int) -> Facts:
    """Returns what the first Pod of each case sees."""
    kubectl = partial(in_cluster, f"--namespace={NAMESPACE}")
    apply(kubectl, NAMESPACE, objects(seed))
    return _facts_in(kubectl)


def apply(kubectl: Kubectl, namespace: str, items: list[Obj]) -> None:
    """Applies ``items``, after the namespace and its account."""
    before = [{"kind": "Namespace", "metadata": {"name": namespace}}, {"kind": "ServiceAccount", "metadata": {"name": "default"}}]
    with tempfile.NamedTemporaryFile("w") as file:
        json.dump({"apiVersion": "v1", "kind": "List", "items": [*({"apiVersion": "v1", **obj} for obj in before), *items]}, file)
        file.flush()
        kubectl("apply", "--server-side", f"--filename={file.name}")


def _facts_in(kubectl: Kubectl) -> Facts:
    """Waits for the Pods of all cases, and probes them."""
    pods = until(partial(_ready_pods, kubectl))
    addresses = {pod["status"]["podIP"]: "POD ADDRESS" for of_case in pods.values() for pod in of_case}
    facts = {}
    for case, (pod, *_) in pods.items():
        name = pod["metadata"]["name"]
        output = kubectl("exec", name, "--container=main", "--", *PROBE)
        if case == "set":
            output += kubectl("exec", name, "--", *PROBE, "dns")
        output = output.replace(pod["metadata"]["uid"], "UID").replace(pod["spec"]["nodeName"], "NODE")
        output = output.replace(name, "POD") if case in _WITH_DRAWN_NAMES else output
        facts[case] = _read(output, addresses | {pod["status"]["podIP"]: "OWN ADDRESS"})
    kubectl("debug", "pod", f"--image={BUSYBOX_IMAGE}", "--container=debug", "--target=main", "--", "sh", "-c", _DEBUG)
    until(lambda: kubectl("get", "pod/pod", "--output=jsonpath={.status.ephemeralContainerStatuses[*].state.terminated}"))
    return facts | {"debug": _read(kubectl("logs", "pod", "--container=debug"), {})}


def until(check: Callable[[], T]) -> T:
    """Looks rarely, because each look starts kubectl."""
    retrying = Retrying(retry=retry_if_not_result(bool), wait=wait_fixed(5), stop=stop_after_delay(READY_DEADLINE_S))
    return retrying(check)


def _ready_pods(kubectl: Kubectl) -> dict[str, list[Obj]]:
    """Returns the Pods by case; nothing until each case has enough."""
    pods: dict[str, list[Obj]] = {case: [] for case in PODS}
    for pod in json.loads(kubectl("get", "pods", "--output=json"))["items"]:
        if is_ready(pod) and pod["status"].get("podIP"):
            pods[pod["metadata"]["labels"]["case"]].append(pod)
    return pods if all(len(pods[case]) >= count for case, count in PODS.items()) else {}


def _read(output: str, addresses: dict[str, str]) -> dict[str, str]:
    facts = {}
    for line in _ADDRESS.sub(lambda match: addresses.get(match[0], "OTHER ADDRESS"), output).splitlines():
        name, _, value = line.partition("\t")
        facts[name] = "|".join(sorted(value.split("|"))) if name.startswith("dns") else value
    return facts
