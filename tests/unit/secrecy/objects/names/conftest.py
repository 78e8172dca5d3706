from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.unit.secrecy.objects.names.members import OTHERS, Members
from tests.unit.secrecy.objects.world import World


@pytest.fixture
async def members(tmp_path: Path) -> AsyncIterator[Members]:
    world = World(count=4, operators=OTHERS, hides_names=True, directory=tmp_path)
    try:
        await world.start()
        await (members := Members(world)).sync()
        yield members
    finally:
        await world.close()
