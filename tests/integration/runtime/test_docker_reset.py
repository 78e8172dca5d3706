"""`veil node reset` removes one node's containers from a dockerd that others use too."""

import asyncio
from pathlib import Path

import pytest

from tests.integration.runtime.private_dockerd import PrivateDockerd
from tests.unit.node_reset.commands import make_node, reset
from veil.runtime.docker import DockerRuntime
from veil.runtime.images.busybox import BUSYBOX_IMAGE
from veil.runtime.ports import ContainerSpec, ContainerState

pytestmark = pytest.mark.runtime


async def test_only_its_own_containers_go(dockerd: PrivateDockerd, archive: Path, tmp_path: Path) -> None:
    runtimes = []
    for name in ("clinic", "lab"):
        directory = make_node(tmp_path / name, VEIL_NODE_NAME=name, VEIL_RUNTIME="", VEIL_DOCKER_SOCKET=str(dockerd.socket))
        (directory / "journal.db").touch()
        runtimes.append(runtime := DockerRuntime(dockerd.socket, directory / "docker", namespace=f"veil-{name}"))
        await runtime.start_driver()
        await runtime.import_image(BUSYBOX_IMAGE, archive)
        log = directory / "web.log"
        await runtime.create(ContainerSpec(id="web", image=BUSYBOX_IMAGE, command=("sleep", "1000"), stdout=log, stderr=log))
        await runtime.start("web")
    result = await asyncio.to_thread(reset, tmp_path / "clinic", "--yes")
    states = [[container.state for container in await runtime.list()] for runtime in runtimes]
    for runtime in runtimes:
        await runtime.delete("web")
        await runtime.close()
    assert (result.exit_code, states) == (0, [[], [ContainerState.RUNNING]]), result.output
