"""Veil as others get it, for tests that need machines of their own."""

import shutil
import tempfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.organisations.founders import Founders
from tests.organisations.installed import install
from tests.organisations.organisations import Organisations
from tests.storms.cluster import machines
from veil.host.runtime.daemon import why_unavailable


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if Path(__file__).parent in item.path.parents:
            item.add_marker(pytest.mark.e2e)


@pytest.fixture
def programs() -> Iterator[Path]:
    """The folder with the installed `veil`."""
    if lacking := why_unavailable():
        pytest.skip(f"needs machines of its own: {lacking}")
    directory = Path(tempfile.mkdtemp(prefix="veil-installed-"))
    yield install(directory)
    shutil.rmtree(directory)


@pytest.fixture
def founders(programs: Path) -> Iterator[Founders]:
    with machines("abcdwz") as cluster, closing(Founders(Organisations(cluster, programs))) as people:  # the last has a tiny disk
        yield people
