from collections.abc import AsyncIterator

import pytest

from tests.unit.node.owners.homes import Homes, two_homes


@pytest.fixture
async def homes() -> AsyncIterator[Homes]:
    async with two_homes() as made:
        yield made
