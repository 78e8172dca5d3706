"""Namespaces share a node's slots."""

import asyncio

import pytest

from veil.base.concurrency.slots import NamespaceSlots, namespace_share
from veil.errors import DeadlineExceeded

pytestmark = pytest.mark.looptime


async def starts(count: int, jobs: str) -> list[int]:
    """Returns the hour at which each job of an hour starts. A letter is a namespace, and a capital one a restore."""
    slots, loop = NamespaceSlots(count, "the job"), asyncio.get_running_loop()

    async def run(job: str) -> int:
        async with slots.hold(job.lower(), at_most_s=7200, urgent=job.isupper()):
            began_s = loop.time()
            await asyncio.sleep(3600)
        return round(began_s / 3600)

    return await asyncio.gather(*map(run, jobs))


@pytest.mark.parametrize(
    ("count", "jobs", "hours"),
    [
        (2, "aab", [0, 1, 0]),
        (2, "AAb", [0, 1, 0]),
        (2, "aaAb", [0, 2, 1, 0]),
        (1, "aaabbc", [0, 3, 5, 1, 4, 2]),
        (1, "abC", [0, 2, 1]),
        (4, "aabcd", [0, 0, 0, 0, 1]),
    ],
    ids=["copies leave a slot", "restores too", "and both together", "in turn", "restores first", "more than two"],
)
async def test_when_jobs_start(count: int, jobs: str, hours: list[int]) -> None:
    assert await starts(count, jobs) == hours


async def test_a_job_that_is_cancelled_frees_its_slot_or_its_place_in_the_queue() -> None:
    slots, entered = NamespaceSlots(1, "the job"), []

    async def run(namespace: str) -> None:
        async with slots.hold(namespace, at_most_s=100):
            entered.append(namespace)
            await asyncio.sleep(60)

    tasks = [asyncio.create_task(run(namespace)) for namespace in "abc"]
    await asyncio.sleep(1)
    for task in tasks[:2]:
        task.cancel()
    await asyncio.wait_for(tasks[2], 61)
    assert entered == ["a", "c"]


def test_a_share_leaves_half_as_many_to_the_next_namespace() -> None:
    assert [namespace_share(count) for count in (1, 2, 3, 4, 5, 12)] == [1, 1, 2, 2, 3, 8]


async def test_a_free_slot_goes_to_the_namespace_that_holds_the_fewest() -> None:
    slots, entered = NamespaceSlots(5, "the job"), []

    async def run(namespace: str, lasts_s: int) -> None:
        async with slots.hold(namespace, at_most_s=100):
            entered.append(namespace)
            await asyncio.sleep(lasts_s)

    await asyncio.gather(*map(run, "aabbcac", (9, 9, 9, 9, 1, 1, 1)))
    assert entered[5:] == ["c", "a"]


async def test_a_slot_is_held_for_a_bounded_time_of_which_waiting_is_no_part() -> None:
    slots = NamespaceSlots(1, "the job")

    async def run(lasts_s: int, own_limit_s: int | None = None) -> None:
        async with slots.hold("a", at_most_s=10), asyncio.timeout(own_limit_s):
            await asyncio.sleep(lasts_s)

    late, in_time, own = await asyncio.gather(run(11), run(9), run(9, 1), return_exceptions=True)
    assert (type(late), in_time, type(own), slots.would_wait("a")) == (DeadlineExceeded, None, TimeoutError, False)
    assert "the job did not end within 10 s" in str(late)
