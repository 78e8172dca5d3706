"""For every test: what it makes on this machine goes with the run, examples follow from the seed, no event loop is made unasked.

pytest-asyncio asks for the current loop after each test; where none was ever set, asyncio makes one that nobody closes,
and the collector's ResourceWarning then fails some later, innocent test.
"""

import asyncio
import gc
from collections.abc import AsyncIterator, Generator
from pathlib import Path
from typing import TYPE_CHECKING

import hypothesis
import pytest
from hypothesis.internal.conjecture import providers
from looptime._internal import plugin as looptime_plugin

import veil.cluster.chain.accounts  # noqa: F401 - a test that imported eth_account first would raise the recursion limit of the whole run
from tests import seeds
from tests.guardian.runs import Run, begin
from tests.slowness import SLOWDOWN
from veil.base.processes.memory import collect_rarely

if TYPE_CHECKING:
    from tests.doubles.api import FakeNode

RUN = pytest.StashKey[Run]()

asyncio.set_event_loop(None)

# How long an example takes depends on the machine's load, and a database would bring the examples of earlier runs.
hypothesis.settings.register_profile(
    "seeded", deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow], database=None, derandomize=False
)
hypothesis.settings.load_profile("seeded")
if seeds.GIVEN is None:
    # Hypothesis also draws constants from all modules that happen to be imported, which differ with the tests that ran before.
    providers._get_local_constants = lambda: providers._local_constants

# looptime searches all of pytest-asyncio at each set-up of any fixture, for overrides that no test here has.
looptime_plugin._should_patch = lambda fixturedef, _request: fixturedef.func.__module__ == "pytest_asyncio.plugin"


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    if config.option.hypothesis_seed is None:
        config.option.hypothesis_seed = seeds.SEED


@pytest.hookimpl(tryfirst=True)
def pytest_sessionstart(session: pytest.Session) -> None:
    """Workers of xdist are started later, and belong to the run of the process that starts them."""
    if not hasattr(session.config, "workerinput"):
        session.config.stash[RUN] = begin(session.config._tmp_path_factory.getbasetemp())


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """The tests and their modules live to the end. Looking through them for garbage would take a quarter of the collection."""
    gc.disable()
    try:
        return (yield)
    finally:
        collect_rarely()
        gc.enable()


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Multiplies each test's time limit, unless the command line gives one."""
    if config.getoption("timeout") is None:
        for item in items:
            own = item.get_closest_marker("timeout")
            limit_s = float(own.args[0] if own else config.getini("timeout") or 0)
            item.add_marker(pytest.mark.timeout(limit_s * SLOWDOWN), append=False)


def pytest_unconfigure(config: pytest.Config) -> None:
    if (run := config.stash.get(RUN, None)) is not None:
        run.end()


@pytest.fixture
async def served(tmp_path: Path) -> AsyncIterator[FakeNode]:
    """Starts a node whose API is real, with doubles for the chain and the containers."""
    from tests.doubles.api import FakeNode  # here, so that the other tests do not load the API

    node = FakeNode(tmp_path)
    await node.start()
    yield node
    await node.close()
