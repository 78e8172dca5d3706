"""Instances that use the disk."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from tests.doubles.runtime import Behaviour
from veil.host.agent.plan.keys import DesiredInstance
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources

MB = 1 << 20


def asking(wanted: DesiredInstance, disk_bytes: int, name: str = "main") -> DesiredInstance:
    """The same with this much ephemeral-storage for a container."""
    figures = ContainerResources(cpu_milli=50, memory_bytes=MB, disk_bytes=disk_bytes)
    return replace(wanted, resources=Resources(containers={**wanted.resources.containers, name: figures}))


def writing(host: Any, number: int, size: int, **template: Any) -> DesiredInstance:
    command = ("write", str(size))
    host.machine.behaviours[command] = Behaviour(written_bytes=size)
    made: DesiredInstance = host.instance(number, command=command, **template)
    return made


def mounting(wanted: DesiredInstance, *volumes: Mapping[str, Any]) -> DesiredInstance:
    (container,) = wanted.spec["containers"]
    mounts = [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes]
    return replace(wanted, spec={**wanted.spec, "containers": [{**container, "volumeMounts": mounts}], "volumes": [*volumes]})
