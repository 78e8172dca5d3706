"""For every unit test. Chance follows from the seed. In virtual time nothing works in threads. No memory goes back to the system.
No command finds a real node of this machine.

The clock runs on while a thread works, the further the busier the machine is, and whatever waits for that thread is late. So what
would go to a thread is done at once. A node gives memory back after each piece of large work, which takes a process as large as
pytest's longer than that work.
"""

import asyncio
import sys
from collections.abc import Callable, Generator
from functools import lru_cache
from pathlib import Path
from typing import ParamSpec, TypeVar

import nacl.bindings
import pytest

from tests.unit.chance import seed_chance
from tests.unit.sample import is_sampled
from veil.cli.registry import administration

QUIET_TURNS = 2
"""Turns of the event loop without anything to do before virtual time moves. looptime's own number is 42, for what threads may
bring. Half of the time of all unit tests went into them."""

_open_signed_once = lru_cache(maxsize=1024)(nacl.bindings.crypto_sign_open)
"""All nodes of a simulation check the same bytes under the same key. A wrong signature raises, and so is checked each time."""

P = ParamSpec("P")
T = TypeVar("T")


async def _at_once(function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    await asyncio.sleep(0)
    return function(*args, **kwargs)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    with pytest.MonkeyPatch.context() as patch:
        seed_chance(collector.nodeid, patch)
        return (yield)


def pytest_itemcollected(item: pytest.Item) -> None:
    if item.get_closest_marker("looptime") is not None:
        item.add_marker(pytest.mark.looptime(noop_cycles=QUIET_TURNS))
    cases = getattr(item, "callspec", None)
    if cases is not None and any(cases.indices.values()):
        for mark in list(item.iter_markers("simulation")):
            item.add_marker(pytest.mark.long(**mark.kwargs))
    long_marks = list(item.iter_markers("long"))
    if long_marks and is_sampled(item.nodeid, long_marks):
        item.add_marker(pytest.mark.sampled)


@pytest.fixture(autouse=True)
def _surroundings(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Does all that the module's first line says. Each further fixture for all tests would cost seconds."""
    seed_chance(request.node.nodeid, monkeypatch)
    monkeypatch.setattr(nacl.bindings, "crypto_sign_open", _open_signed_once)
    if request.node.get_closest_marker("looptime") is not None:
        monkeypatch.setattr(asyncio, "to_thread", _at_once)
    for name in ("veil.secrecy.placement.pad_work", "veil.node.epochs.keeper"):
        if (module := sys.modules.get(name)) is not None:
            monkeypatch.setattr(module, "give_back", lambda: None)
    monkeypatch.setattr(administration, "USUAL_ENV_FILE", Path("/nonexistent"))
