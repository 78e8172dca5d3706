"""Fixtures for the tests of writes."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.unit.api.verbs.home_node import HomeNode, home_node


@pytest.fixture
async def home(tmp_path: Path) -> AsyncIterator[HomeNode]:
    async with home_node(tmp_path) as node:
        yield node
