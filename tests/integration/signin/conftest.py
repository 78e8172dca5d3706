"""One real provider for all tests, and a node for each."""

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from tests.oidc.office import Office, open_office
from tests.oidc.provider import RunningProvider, running_provider


@pytest.fixture(scope="session")
def provider(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningProvider]:
    with running_provider(tmp_path_factory.mktemp("provider")) as running:
        yield running


@pytest.fixture
async def office(provider: RunningProvider, tmp_path: Path) -> AsyncIterator[Office]:
    provider.change(groups={"ada": ["shop"]}, outage=None, key="first")
    async with open_office(tmp_path, provider.settings) as opened:
        yield opened
