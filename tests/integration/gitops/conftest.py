"""A repository, the servers that show it, and a way to fetch from them."""

import functools
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from pathlib import Path

import aiohttp
import pytest

from bench.git_server import certificates
from tests.integration.gitops.chart_servers import ChartServer, serving
from tests.integration.gitops.git_servers import HttpsServer, SshServer, Work, ssh_server
from veil.features.gitops.fetch.checkout import checkout
from veil.features.gitops.fetch.fetchd import FetchAnswer
from veil.features.gitops.fetch.remote import connections


@pytest.fixture
def work(tmp_path: Path) -> Work:
    return Work(tmp_path)


@pytest.fixture(scope="session")
def certificate_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("certificates")
    certificates(folder)
    return folder


@pytest.fixture
def https(work: Work, certificate_folder: Path) -> Iterator[HttpsServer]:
    server = HttpsServer(work.bare.parent, certificate_folder)
    with server.serving():
        yield server


@pytest.fixture
def sshd(request: pytest.FixtureRequest, work: Work, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SshServer]:
    """Its parameter: whether it lets clients ask for version 2 of the protocol."""
    with ssh_server(work.bare.parent, tmp_path_factory.mktemp("ssh"), version_2=getattr(request, "param", True)) as server:
        yield server


@pytest.fixture
def charts() -> Iterator[ChartServer]:
    with serving() as server:
        yield server


@pytest.fixture
async def session() -> AsyncIterator[aiohttp.ClientSession]:
    async with connections() as one:
        yield one


@pytest.fixture
def scratch_base(tmp_path: Path) -> Path:
    return tmp_path / "scratch"


@pytest.fixture
def fetched(scratch_base: Path) -> Callable[..., Awaitable[FetchAnswer]]:
    """:func:`checkout` with a folder."""
    return functools.partial(checkout, folder=scratch_base)
