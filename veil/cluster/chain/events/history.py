"""Reads a registry's whole history: once for programs that run no node, and again after a reorg too deep to undo."""

import asyncio
import logging
from collections.abc import Callable

from veil.base.concurrency.task_set import cancel_and_wait
from veil.cluster.chain.events.projector import follow
from veil.cluster.chain.ports import BlockEvents, Chain
from veil.errors import DeadlineExceeded
from veil.model.store.projection import Projection
from veil.model.store.writer import TooDeep

READ_TIMEOUT_S = 120.0
"""How long the chain may give no answer while all of a registry's history is read."""

logger = logging.getLogger(__name__)


async def keep_up(chain: Chain, projection: Projection, hear: Callable[[BlockEvents], None] = lambda block: None) -> None:
    """Keeps ``projection`` up to date as :func:`veil.cluster.chain.events.projector.follow` does, through reorgs of any depth.

    While the history is read again, the projection stays as it was, so that nothing seems to have disappeared.
    """
    while True:
        try:
            await follow(chain, projection, hear)
        except TooDeep as error:
            logger.warning("%s: reading the registry's history again", error.message)
            fresh = await read_registry(chain)
            try:
                projection.become(fresh)
            finally:
                fresh.close()


async def read_registry(chain: Chain, *, timeout_s: float = READ_TIMEOUT_S) -> Projection:
    """Returns a projection in memory, as of now; it is not kept up to date. The caller closes it.

    Raises ChainUnavailable, HeadMismatch, DeadlineExceeded.
    """
    head = await chain.head()
    projection = Projection(None, chain.cluster)
    following = asyncio.create_task(follow(chain, projection))
    reaching_head = until_read(chain, projection, lambda: projection.head()[0] >= head.rv, silence_s=timeout_s)
    waiting = asyncio.create_task(reaching_head)
    try:
        await asyncio.wait((following, waiting), return_when=asyncio.FIRST_COMPLETED)
        if following.done():
            following.result()
        await waiting
    except BaseException as error:
        projection.close()
        if isinstance(error, DeadlineExceeded):
            text = f"the registry's history cannot be read: no answer came for {timeout_s:g} s"
            raise DeadlineExceeded(text, hint=error.hint) from error
        raise
    finally:
        await cancel_and_wait(following, waiting)
    return projection


async def until_read(
    chain: Chain, projection: Projection, holds: Callable[[], bool], *, silence_s: float, longest_s: float = float("inf")
) -> None:
    """Returns once ``holds`` is true of ``projection``, which follows ``chain``.

    Raises DeadlineExceeded when nothing was read for ``silence_s``, or after ``longest_s``.
    """
    now = asyncio.get_running_loop().time
    deadline_s = now() + longest_s
    while True:
        looked_s = chain.looked_s
        try:
            return await projection.wait_until(holds, min(silence_s, deadline_s - now()))
        except DeadlineExceeded:
            if chain.looked_s == looked_s or now() >= deadline_s:
                raise
