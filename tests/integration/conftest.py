"""A private containerd and an image for the tests that want the real thing."""

import asyncio
import os
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from tests.integration.runtime.image_registry import Registry, serving
from veil.host.runtime import daemon
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, build_busybox


@pytest.fixture(scope="session", autouse=True)
def _given_containerd() -> Iterator[None]:
    """VEIL_TEST_CONTAINERD names a folder whose containerd and shim run instead of the machine's."""
    with pytest.MonkeyPatch.context() as patch:
        if given := os.environ.get("VEIL_TEST_CONTAINERD"):
            for program in ("containerd", "containerd-shim-runc-v2"):
                if not Path(given, program).is_file():
                    pytest.skip(f"VEIL_TEST_CONTAINERD has no {program}: `make test-containerd` builds it with Go")
            patch.setenv("PATH", str(Path(given).absolute()), prepend=os.pathsep)
        yield


@pytest.fixture(scope="session")
def archive(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The busybox image as an OCI layout."""
    path = tmp_path_factory.mktemp("image") / "busybox.tar"
    assert build_busybox(path) == BUSYBOX_IMAGE
    return path


@pytest.fixture(scope="module")
def private(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PrivateContainerd]:
    """Runs for the tests of one module; skips them with the reason where containerd cannot run."""
    if (reason := daemon.why_unavailable()) is not None:
        pytest.skip(reason)
    directory = tmp_path_factory.mktemp("ctrd")
    one = PrivateContainerd(directory / "d", directory / "containerd.log")
    asyncio.run(one.start())
    try:
        yield one
    finally:
        asyncio.run(one.stop())


@pytest.fixture
async def registry(archive: Path) -> AsyncIterator[Registry]:
    async with serving(archive) as one:
        yield one
