"""Writes what containers ask for, so that a quota counts for a pod exactly what Veil has promised to its Instance."""

from collections.abc import Sequence

from veil.base.types import Obj
from veil.model.kube_rules.quantity import format_bytes, format_cpu
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import MEMORY_DEFAULT_BYTES


def resources_of(together: Sequence[ContainerResources], *, gpu_resource: str = "") -> Obj:
    """Returns the ``resources`` of a container that has what those ``together`` ask for.

    Without a ``gpu_resource`` it has no GPU.

    Each request is named, also where it is 0: a quota refuses a pod that leaves one out. A limit is the same figure, and is
    absent where one of them asks for none. The request is then that one's: a LimitRange's default limit has to cover it.
    """
    cpu = [container.cpu_milli for container in together]
    disk = [container.disk_bytes for container in together]
    memory = [container.memory_bytes for container in together]
    requests = {
        "cpu": format_cpu(sum(cpu) if all(cpu) else 0),
        "memory": format_bytes(sum(memory) if all(memory) else MEMORY_DEFAULT_BYTES),
        "ephemeral-storage": format_bytes(sum(disk) if all(disk) else 0),
    }
    limits = {name: requests[name] for name, amounts in zip(requests, (cpu, memory, disk), strict=True) if all(amounts)}
    count = sum(container.gpu_count for container in together)
    gpus = {gpu_resource: str(count)} if gpu_resource and count else {}
    return {"requests": requests | gpus, "limits": limits | gpus}
