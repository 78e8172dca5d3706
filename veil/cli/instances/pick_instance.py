"""Picks the instance that a command means: the one that is named, or any of a workload."""

from typing import TYPE_CHECKING

from veil.cli.instance_names import instance_called

if TYPE_CHECKING:
    from veil.client.command_line.connection import NodeConnection


def running_instance(connection: NodeConnection, target: str, where: str) -> str:
    """Returns the instance of ``target`` (NAME or KIND/NAME). For a workload it prefers one that is ready.

    Raises ConfigInvalid, NotFound.
    """
    from veil.base.types import LABEL_WORKLOAD
    from veil.client.command_line.connection import names_of
    from veil.client.command_line.missing import ObjectMissing
    from veil.client.kinds import INSTANCES, WORKLOADS
    from veil.errors import ConfigInvalid, NotFound

    resource, name = names_of((target,))[0] if "/" in target else (None, target)
    if resource and resource.kind not in ("Instance", "Pod") and not resource.is_workload:
        raise ConfigInvalid(f"{target} runs nothing", hint="name a Pod or a workload")
    with connection.client() as client:
        if resource == INSTANCES:
            client.get(INSTANCES, name, where)
            return str(name)
        if (resource is None or resource.kind == "Pod") and (instance := instance_called(client, name, where)):
            return str(instance["metadata"]["name"])
        items = client.list(INSTANCES, where, labels=f"{LABEL_WORKLOAD}={name}")["items"]
        if not items and client.find(WORKLOADS, name, where) is None:
            raise ObjectMissing(client, name, where, INSTANCES, WORKLOADS)
    running = sorted((not (item.get("status") or {}).get("ready"), item["metadata"]["name"]) for item in items if _runs(item))
    if not running:
        raise NotFound(f"no Pod of {name} runs", hint=f"`veil why {name}` says why")
    return str(running[0][1])


def _runs(instance: dict[str, dict[str, str]]) -> bool:
    return (instance.get("status") or {}).get("phase") == "Running"
