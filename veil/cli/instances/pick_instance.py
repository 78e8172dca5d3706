"""Picks the instance that a command means: the one that is named, or any of a workload."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from veil.cli.connection import NodeConnection


def running_instance(connection: "NodeConnection", target: str, where: str) -> str:
    """Returns the instance of ``target`` (INSTANCE or workload/NAME); of a workload one that is ready, if any is.

    Raises ConfigInvalid, NotFound.
    """
    from veil.cli.connection import names_of
    from veil.client.kinds import INSTANCES
    from veil.errors import ConfigInvalid, NotFound
    from veil.types import LABEL_WORKLOAD

    if "/" not in target:
        return target
    ((resource, name),) = names_of((target,))
    if resource.kind in ("Instance", "Pod"):
        return str(name)
    if resource.kind not in ("Workload", "Deployment", "StatefulSet", "DaemonSet", "Job"):
        raise ConfigInvalid(f"{target} runs nothing", hint="name an instance, or a workload as workload/NAME")
    with connection.client() as client:
        items = client.list(INSTANCES, where, labels=f"{LABEL_WORKLOAD}={name}")["items"]
    running = sorted((not (one.get("status") or {}).get("ready"), one["metadata"]["name"]) for one in items if _runs(one))
    if not running:
        raise NotFound(f"no instance of {name} runs", hint=f"`veil why workload/{name}` says why")
    return str(running[0][1])


def _runs(instance: dict[str, dict[str, str]]) -> bool:
    return (instance.get("status") or {}).get("phase") == "Running"
