"""The usual retry, in virtual time."""

import asyncio
from typing import Any

import pytest

from veil.base.concurrency.retries import retrying

pytestmark = pytest.mark.looptime


@pytest.mark.parametrize(
    ("retried", "options", "expected_s"),
    [
        (KeyError, {"attempts": 5}, [0, 1, 3, 7, 11]),
        (KeyError, {"within_s": 5}, [0, 1, 3, 7]),
        (KeyError, {"when": lambda error: error.args[0] < 2}, [0, 1]),
        (OSError, {}, [0]),
    ],
)
async def test_pauses_grow_until_it_gives_up(retried: type[Exception], options: dict[str, Any], expected_s: list[int]) -> None:
    loop = asyncio.get_running_loop()
    began_s, tried_s, reported = loop.time(), [], []

    async def fail() -> None:
        tried_s.append(loop.time() - began_s)
        raise KeyError(len(tried_s))

    with pytest.raises(KeyError, match=str(len(expected_s))):
        await retrying(retried, first_s=1, most_s=4, on_retry=reported.append, **options)(fail)
    assert tried_s == pytest.approx(expected_s, rel=0.21)
    assert len(reported) == len(expected_s) - 1
