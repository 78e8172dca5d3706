"""An agent on a private containerd for each test."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.integration.agent.containerd_machine import Machine
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE


@pytest.fixture
def own_machines() -> bool:
    """A file overrides this to hide the machine from its guests."""
    return False


@pytest.fixture
async def machine(private: PrivateContainerd, archive: Path, tmp_path: Path, own_machines: bool) -> AsyncIterator[Machine]:
    made = Machine(private, tmp_path, own_machines=own_machines)
    await made.runtime.start_driver()
    await made.runtime.import_image(BUSYBOX_IMAGE, archive)
    await made.agent.start()
    yield made
    made.agent.set_desired({})
    async with asyncio.timeout(30):
        while await made.runtime.list():
            await asyncio.sleep(0.02)
    await made.agent.close()
    await made.networks.clear()
    await made.runtime.close()
    made.journal.close()
    made.volumes.guests.disk.remove()
