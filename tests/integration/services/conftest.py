"""Gives a test a machine that serves sites."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.integration.services.site_machine import Machine, a_machine


@pytest.fixture
async def machine(tmp_path: Path) -> AsyncIterator[Machine]:
    async with a_machine(tmp_path) as made:
        yield made
