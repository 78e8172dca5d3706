"""Holds a real program still, as a busy machine does. What was sent to it meanwhile arrives when it goes on."""

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.waiting import blocking_until

HELD_DEADLINE_S = 0.2
"""Stands for the product's deadline of a step at which the program is held, so that no test waits for the real one."""


@contextmanager
def held(pid: int) -> Iterator[None]:
    """Keeps all threads of the process stopped while the block runs. Blocks for one process must not overlap."""
    os.kill(pid, signal.SIGSTOP)
    try:
        threads = Path(f"/proc/{pid}/task")
        blocking_until(
            lambda: all(") T " in stat.read_text() for stat in threads.glob("*/stat")), every_s=0.001, despite=(OSError,)
        )
        yield
    finally:
        os.kill(pid, signal.SIGCONT)
