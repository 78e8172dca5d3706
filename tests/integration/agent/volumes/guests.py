"""Runs guests with volumes on a :class:`Machine`."""

import fcntl
import os
import struct
import subprocess
from dataclasses import replace
from typing import Any
from uuid import uuid4

from tests.integration.agent.containerd_machine import Machine, desired
from veil.base.types import NOTHING
from veil.host.agent.plan.keys import DesiredInstance, container_id
from veil.host.runtime.machine.fixed_disk import MIB, FixedDisk
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources

SHUT_DOWN, WITHOUT_FLUSH = 0x8004587D, 2


def with_volumes(number: int, *, own: bool = False, **template: Any) -> DesiredInstance:
    (plain,) = desired(number).values()
    mounts = [{"name": name, "mountPath": f"/{name}"} for name in ("scratch", "data")]
    mounts.append({"name": "data", "mountPath": "/part", "subPath": "part"})
    volumes = [{"name": "scratch", "emptyDir": {}}, {"name": "data", "claim": {"size": "64Mi"}}]
    containers = [{**plain.spec["containers"][0], "volumeMounts": mounts}]
    resources = Resources(containers={"main": ContainerResources(memory_bytes=64 * MIB)})
    return replace(
        plain,
        uid=uuid4().hex,
        own=own,
        resources=resources,
        spec={**plain.spec, "containers": containers, "volumes": volumes, **template},
    )


async def lend(machine: Machine, size_mib: int | None) -> None:
    machine.share = None if size_mib is None else replace(NOTHING, disk_bytes=size_mib * MIB)
    await machine.agent.sync_guest_disk()


async def run(machine: Machine, *instances: DesiredInstance) -> None:
    machine.agent.set_desired({instance.key: instance for instance in instances})
    await machine.until(lambda pids: len(pids) == len(machine.agent.statuses()) == len(instances))


async def shell(machine: Machine, instance: DesiredInstance, script: str) -> str:
    return (await machine.runtime.exec(container_id(instance.key, "main"), ["sh", "-c", script])).output.decode().strip()


async def sizes_mib(machine: Machine, instance: DesiredInstance) -> dict[str, int]:
    rows = [line.split() for line in (await shell(machine, instance, "df -Pam")).splitlines()[1:]]
    return {row[5]: int(row[1]) for row in rows if row[1].isdecimal()}


def shut_down(disk: FixedDisk) -> None:
    """XFS drops all that it has not made durable, and fails every call, as after an I/O error."""
    assert disk.is_mounted()
    handle = os.open(disk.point, os.O_RDONLY)
    fcntl.ioctl(handle, SHUT_DOWN, struct.pack("I", WITHOUT_FLUSH))
    os.close(handle)


def has_quotas(disk: FixedDisk) -> bool:
    """True if the kernel has given the file system project quotas, as Debian's and Ubuntu's do."""
    return "prjquota" in subprocess.check_output(["findmnt", "--output=OPTIONS", disk.point], text=True)
