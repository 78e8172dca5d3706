"""Measures how late the event loop runs its tasks: a long computation there holds up rounds, renewals and answers."""

import asyncio

from veil.base.concurrency.loops import on_beat
from veil.base.monitoring import metrics

PERIOD_S = 1.0


async def measure_lag() -> None:
    """Measures the lag every PERIOD_S, for ever."""
    loop = asyncio.get_running_loop()
    while True:
        pause_s = on_beat(PERIOD_S)
        due_s = loop.time() + pause_s
        await asyncio.sleep(pause_s)
        metrics.LOOP_LAG.observe(max(0.0, loop.time() - due_s))
