"""Decides whether a Pod may leave its cluster. Pure.

Veil's API then refuses the fields that no Pod may have there (:mod:`veil.model.manifest.fates.fields`).
"""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.features.virtual_node.kinds import CLASS
from veil.features.virtual_node.settings import OpenedNamespace, VirtualNodeSettings

FILE_VOLUMES = ("configMap", "secret", "downwardAPI", "projected")

_VOLUMES = {*FILE_VOLUMES, "emptyDir", "persistentVolumeClaim"}
_DATASETS = "dataset.veil.dev"


def containers_of(pod: Obj) -> list[Obj]:
    return [*pod["spec"].get("initContainers", ()), *pod["spec"]["containers"]]


def admit(pod: Obj, settings: VirtualNodeSettings) -> OpenedNamespace:
    """Returns the rules of the Pod's namespace. Raises InvalidInput with every obstacle."""
    if any(owner["kind"] == "DaemonSet" for owner in pod["metadata"].get("ownerReferences", ())):
        raise InvalidInput("this node is no machine, and runs no DaemonSet: give that the nodeSelector kubernetes.io/os=linux")
    namespace = pod["metadata"]["namespace"]
    if (opened := settings.opened(namespace)) is None:
        raise InvalidInput(closed(namespace))
    if obstacles := list(_obstacles(pod, settings)):
        raise InvalidInput("; ".join(obstacles))
    return opened


def closed(namespace: str) -> str:
    """Returns the message for a namespace that the chart has not opened."""
    return f"the namespace {namespace} is not opened for Veil: ask an administrator to add it to the chart's value `namespaces`"


def joins_network(pod: Obj, opened: OpenedNamespace) -> bool:
    """True if the Pod gets an address in its cluster.

    A Pod with a dataset gets none, because its site allows no such connection.
    """
    return bool(opened.organisations) and not has_dataset(pod)


def has_dataset(pod: Obj) -> bool:
    return any(map(_is_dataset, pod["spec"].get("volumes", ())))


def _obstacles(pod: Obj, settings: VirtualNodeSettings) -> Iterator[str]:
    spec = pod["spec"]
    if spec.get("runtimeClassName", "" if settings.taint else CLASS) != CLASS:
        yield f"a Pod leaves its cluster only if it asks to: set runtimeClassName: {CLASS}, or keep the Pod off this node"
    shared = [name for name in ("hostNetwork", "hostPID", "hostIPC") if spec.get(name)]
    if any(port.get("hostPort") for container in containers_of(pod) for port in container.get("ports", ())):
        shared.append("hostPort")
    for name in shared:
        yield f"{name} would use another organisation's machine: remove it"
    for volume in spec.get("volumes", ()):
        if not (volume.keys() & _VOLUMES or _is_dataset(volume)):
            kind = ", ".join(volume.keys() - {"name"})
            yield f"the volume {volume['name']} ({kind}) stays in this cluster: use an emptyDir, or a claim of the class {CLASS}"


def _is_dataset(volume: Obj) -> bool:
    return bool(volume.get("csi", {}).get("driver") == _DATASETS)


def unhonoured(pod: Obj, remote: Obj) -> Iterator[str]:
    """Yields what a Pod asks for in vain, although it runs as ``remote``."""
    spec = pod["spec"]
    if any(container.get("stdin") or container.get("tty") for container in spec["containers"]):
        yield "a container's own program gets no input or terminal: use kubectl exec"
    if spec.get("setHostnameAsFQDN"):
        yield "the host name has no domain, despite setHostnameAsFQDN"
    if [container["image"] for container in spec["containers"]] != [
        container["image"] for container in remote["spec"]["containers"]
    ]:
        yield "the Pod keeps the images with which it started: delete it, and create it again"
