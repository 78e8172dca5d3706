"""A console whose server is real, in front of a node whose API is real and whose rest is not."""

from collections.abc import AsyncIterator

import pytest

from tests.doubles.api import FakeNode
from tests.unit.api.console.tab import Tab
from veil.api.console.server import Console
from veil.client.blocking import unix_config

WORDS = {"NoNodeFits": {"cause": "none-fits", "meaning": "No candidate has room.", "todo": "Ask for less."}}


@pytest.fixture
async def console() -> AsyncIterator[Console]:
    console = Console(WORDS)
    yield console
    await console.close()


@pytest.fixture
async def tab(console: Console, served: FakeNode) -> AsyncIterator[Tab]:
    """One with a session."""
    async with Tab(await console.listen()) as tab:
        assert (await tab.sign_in(console.ticket(unix_config(served.socket)))).status == 200
        yield tab
