"""No test draws its own seed: two runs of one commit try the same."""

import re
from pathlib import Path

import pytest
import trio

from tests.unit.chance import seed_chance

TESTS = Path(__file__).parents[2]
UNSEEDED = re.compile(
    r"(?<![\w.])random\.(?:SystemRandom|Random\(\)|rand(?:om|int|range|bytes)\(|getrandbits|choices?\(|sample|shuffle|uniform)"
    r"|\bdefault_rng\(\)|\bsecrets\.(?:randbelow|randbits|choice)\("
)
EXCEPTIONS = {"doubles/ports.py", "unit/suite/test_seeds.py"}
"""Runs side by side must not draw the same ports."""


@pytest.mark.parametrize("line", ["seed = random.randrange(2**32)", "random.Random()", "np.random.default_rng()"])
def test_an_unseeded_draw_is_found(line: str) -> None:
    assert UNSEEDED.search(line)


def test_every_draw_has_a_seed() -> None:
    found = {path.relative_to(TESTS).as_posix() for path in TESTS.rglob("*.py") if UNSEEDED.search(path.read_text())}
    assert found == EXCEPTIONS, "draw from random.Random(SEED), with the SEED of tests/seeds.py"


async def order_of_tasks() -> list[int]:
    order = []

    async def step(number: int, start: trio.Event) -> None:
        await start.wait()  # an event wakes its tasks in the order of their addresses
        for _ in range(32):
            order.append(number)
            await trio.lowlevel.checkpoint()

    async with trio.open_nursery() as nursery:
        start = trio.Event()
        for number in range(8):
            nursery.start_soon(step, number, start)
        await trio.lowlevel.checkpoint()
        start.set()
    return order


def test_the_order_of_trios_tasks_follows_from_the_tests_name(
    request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> None:
    order = trio.run(order_of_tasks)
    seed_chance(request.node.nodeid, monkeypatch)
    assert trio.run(order_of_tasks) == order
    seed_chance("another test", monkeypatch)
    assert trio.run(order_of_tasks) != order
