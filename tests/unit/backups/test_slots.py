"""Namespaces share a node's slots for restic."""

import asyncio

import pytest

from veil.backups.slots import NamespaceSlots

pytestmark = pytest.mark.looptime


async def starts(count: int, jobs: str) -> list[int]:
    """Returns the hour at which each job of an hour starts. A letter is a namespace, and a capital one a restore."""
    slots, loop = NamespaceSlots(count), asyncio.get_running_loop()

    async def run(job: str) -> int:
        async with slots.taken(job.lower(), urgent=job.isupper()):
            began_s = loop.time()
            await asyncio.sleep(3600)
        return round(began_s / 3600)

    return await asyncio.gather(*map(run, jobs))


@pytest.mark.parametrize(
    ("count", "jobs", "hours"),
    [
        (2, "aab", [0, 1, 0]),
        (2, "AAb", [0, 1, 0]),
        (2, "aaA", [0, 1, 0]),
        (1, "aaabbc", [0, 3, 5, 1, 4, 2]),
        (1, "abC", [0, 2, 1]),
        (4, "aabcd", [0, 0, 0, 0, 1]),
    ],
    ids=["copies leave a slot", "restores too", "also to the own restore", "in turn", "restores first", "more than two"],
)
async def test_when_jobs_start(count: int, jobs: str, hours: list[int]) -> None:
    assert await starts(count, jobs) == hours


async def test_a_job_that_is_cancelled_frees_its_slot_or_its_place_in_the_queue() -> None:
    slots, entered = NamespaceSlots(1), []

    async def run(namespace: str) -> None:
        async with slots.taken(namespace):
            entered.append(namespace)
            await asyncio.sleep(60)

    tasks = [asyncio.create_task(run(namespace)) for namespace in "abc"]
    await asyncio.sleep(1)
    for task in tasks[:2]:
        task.cancel()
    await asyncio.wait_for(tasks[2], 61)
    assert entered == ["a", "c"]
