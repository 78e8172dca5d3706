"""A set of tasks reports failures, and leaves no task behind."""

import asyncio

import pytest

from veil.base.concurrency.task_set import TaskSet

pytestmark = pytest.mark.looptime


async def fail() -> None:
    raise KeyError("broken")


async def test_a_failure_is_logged_and_ends_no_other_task(caplog: pytest.LogCaptureFixture) -> None:
    tasks = TaskSet()
    tasks.start(fail(), name="first")
    other = tasks.start(asyncio.sleep(5, "done"))
    await tasks.wait()
    assert other.result() == "done"
    assert caplog.messages == ["the task 'first' failed"]
    assert not tasks


async def test_an_owner_can_handle_failures_itself(caplog: pytest.LogCaptureFixture) -> None:
    errors: list[BaseException] = []
    tasks = TaskSet(errors.append)
    tasks.start(fail())
    await tasks.wait()
    assert [type(error) for error in errors] == [KeyError]
    assert caplog.messages == []


async def test_closing_waits_for_the_cleanup_of_each_task() -> None:
    async def work() -> None:
        try:
            await asyncio.Future()
        finally:
            await asyncio.sleep(5)

    tasks = TaskSet()
    task = tasks.start(work())
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(tasks.wait(), 1)
    assert not task.cancelling()
    await tasks.close()
    assert task.cancelled()
    assert not tasks
