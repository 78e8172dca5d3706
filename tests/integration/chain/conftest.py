"""One anvil for all tests of the chain, a registry of its own for each test."""

import asyncio
from collections.abc import AsyncIterator, Iterator

import pytest

from tests.integration.chain.deployed import Deployed, deployed_on
from veil.cluster.chain.devchain import DevChain

STATES = 600
"""Of how many blocks anvil keeps the state: more than any test goes back."""


@pytest.fixture(scope="session")
def dev_chain(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DevChain]:
    chain = DevChain(tmp_path_factory.mktemp("anvil"), block_time_s=0, keep_states=STATES, persist=False)
    asyncio.run(chain.start())
    yield chain
    asyncio.run(chain.stop())


@pytest.fixture
async def deployed(dev_chain: DevChain) -> AsyncIterator[Deployed]:
    async with deployed_on(dev_chain, Deployed) as found:
        yield found
