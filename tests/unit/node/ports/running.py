"""Runs some loops of a whole node."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from unittest.mock import AsyncMock, patch

from tests.unit.secrecy.access.whole_node import Whole
from veil.node import node
from veil.node.duties import Duties


@asynccontextmanager
async def running(whole: Whole, prefix: str) -> AsyncIterator[None]:
    """Starts the node's work as the node does. Of its loops, only those run whose names begin with ``prefix``."""
    parts, duties = whole.node, Duties(whole.node)
    parts.forward.loops = duties.loops()
    with patch.object(parts.replicas.placement, "start", AsyncMock()), patch.object(parts.replicas.hosting, "start", AsyncMock()):
        await node._start_work(parts, duties)
    chosen = [work for name, work in node._tasks(parts, duties) if name.startswith(prefix) or name == "mesh changes"]
    tasks = [asyncio.ensure_future(work()) for work in chosen]
    try:
        yield
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
