"""For every unit test. Chance follows from the seed. In virtual time nothing works in threads. No memory goes back to the system.

The clock runs on while a thread works, the further the busier the machine is, and whatever waits for that thread is late. So what
would go to a thread is done at once. A node gives memory back after each piece of large work, which takes a process as large as
pytest's longer than that work.
"""

import asyncio
import os
import random
import sys
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from typing import ParamSpec, TypeVar

import pytest

from tests.seeds import SEED
from veil.memory import collect_rarely

QUIET_TURNS = 2
"""Turns of the event loop without anything to do before virtual time moves. looptime's own number is 42, for what threads may
bring. Half of the time of all unit tests went into them."""

P = ParamSpec("P")
T = TypeVar("T")


async def _at_once(function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    await asyncio.sleep(0)
    return function(*args, **kwargs)


@contextmanager
def _seeded(name: str) -> Iterator[None]:
    """Replaces the system's entropy, from which identities and the jitter of pauses come. A failure then repeats."""
    draw = random.Random(f"{SEED} {name}").randbytes
    random.seed(draw(16))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "urandom", draw)
        patch.setattr(random, "_urandom", draw)  # the source of `secrets`
        yield


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    with _seeded(collector.nodeid):
        return (yield)


@pytest.fixture(autouse=True)
def _seeded_entropy(request: pytest.FixtureRequest) -> Iterator[None]:
    with _seeded(request.node.nodeid):
        yield


def pytest_itemcollected(item: pytest.Item) -> None:
    if item.get_closest_marker("looptime") is not None:
        item.add_marker(pytest.mark.looptime(noop_cycles=QUIET_TURNS))
    cases = getattr(item, "callspec", None)
    if cases is not None and any(cases.indices.values()) and item.get_closest_marker("simulation") is not None:
        item.add_marker(pytest.mark.long)


def pytest_collection_finish() -> None:
    """Thousands of collected tests and their modules live to the end, so the collector need not look through them."""
    collect_rarely()


@pytest.fixture(autouse=True)
def _no_threads(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if request.node.get_closest_marker("looptime") is not None:
        monkeypatch.setattr(asyncio, "to_thread", _at_once)


@pytest.fixture(autouse=True)
def _keeps_its_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("veil.placement.pad_work", "veil.node.epochs.keeper"):
        if (module := sys.modules.get(name)) is not None:
            monkeypatch.setattr(module, "give_back", lambda: None)
