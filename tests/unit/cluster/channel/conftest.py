"""Sets up the fixture ``founders`` in virtual time. The mark ``looptime`` covers only a test's body.

In real time the set-up would sleep for a second, and the channels' timers would be due by a clock that the test does not move.
"""

from collections.abc import Generator

import looptime
import pytest


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(
    fixturedef: pytest.FixtureDef[object], request: pytest.FixtureRequest
) -> Generator[None, object, object]:
    if fixturedef.argname != "founders":
        return (yield)
    runner = request.getfixturevalue("_function_scoped_runner")  # pytest-asyncio has no public fixture for the test's loop
    with looptime.enabled(strict=True, loop=runner.get_loop()):
        return (yield)
