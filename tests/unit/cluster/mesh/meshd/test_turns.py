"""The lock that saves turns is still a lock."""

import trio

from veil.cluster.mesh.meshd.turns import TURN_EVERY, QuickLock


def test_a_task_that_never_waits_gives_others_a_turn_now_and_then():
    async def main():
        lock, task = QuickLock(), trio.lowlevel.current_task()
        before = task._schedule_points
        for _ in range(3 * TURN_EVERY):
            async with lock:
                pass
        assert task._schedule_points - before == 3

    trio.run(main)


def test_one_task_holds_it_at_a_time():
    steps = []

    async def hold(lock):
        async with lock:
            steps.append("in")
            await trio.lowlevel.checkpoint()
            steps.append("out")

    async def main():
        lock = QuickLock()
        async with trio.open_nursery() as nursery:
            for _ in range(2 * TURN_EVERY):
                nursery.start_soon(hold, lock)

    trio.run(main)
    assert steps == ["in", "out"] * 2 * TURN_EVERY


def test_a_cancelled_task_does_not_get_it():
    async def main():
        with trio.CancelScope() as scope:
            scope.cancel()
            async with QuickLock():
                pass
        assert scope.cancelled_caught

    trio.run(main)
