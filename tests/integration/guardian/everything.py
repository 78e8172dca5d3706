"""Makes one of everything that tests make on a machine, says so, and waits to be killed: as a run of pytest, or by itself."""

import asyncio
import os
import sys
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

from bench.mesh.wires import wires
from tests.integration.agent.containerd_machine import Machine, desired
from veil.cluster.chain.devchain import DevChain
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, build_busybox
from veil.host.runtime.machine.mounts import mount_tmpfs
from veil.host.runtime.ports import ContainerSpec
from veil.host.runtime.process import ProcessRuntime

READY = "ready"


@pytest.mark.timeout(0)
async def test_everything(tmp_path: Path) -> None:
    await make(tmp_path)


async def make(directory: Path) -> None:
    """Never returns."""
    with wires() as network:
        network.add()
        (disk := directory / "disk").mkdir()
        mount_tmpfs(disk, 1 << 20)
        await DevChain(directory / "chain").start()
        await _run_without_runtime(directory / "processes")
        private = PrivateContainerd(Path(tempfile.mkdtemp(), "d"), directory / "containerd.log")
        await private.start()
        machine = Machine(private, directory)
        build_busybox(directory / "busybox.tar")
        await machine.runtime.start_driver()
        await machine.runtime.import_image(BUSYBOX_IMAGE, directory / "busybox.tar")
        await machine.agent.start()
        machine.agent.set_desired({key: replace(one, spec=one.spec | {"network": "bridge"}) for key, one in desired(1).items()})
        await machine.until(len)
        Path(tempfile.gettempdir(), READY).touch()
        await asyncio.Event().wait()


async def _run_without_runtime(directory: Path) -> None:
    """A process in a session of its own, which knows nothing of the folder."""
    runtime = ProcessRuntime(directory)
    await runtime.start_driver()
    quiet = Path(os.devnull)
    await runtime.create(ContainerSpec(id="one", image="", command=("sleep", "1000"), stdout=quiet, stderr=quiet))
    await runtime.start("one")
    await runtime.close()


if __name__ == "__main__":
    asyncio.run(make(Path(sys.argv[1])))
