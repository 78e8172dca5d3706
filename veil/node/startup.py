"""A node, its chain and its container runtime can start in any order.

The node waits for its runtime. It waits for its chain only the first time: later it starts from its last state, and checks the
chain when that answers.
"""

import asyncio
import logging
from collections.abc import Callable, Coroutine
from functools import partial
from pathlib import Path
from typing import Any

from tenacity import AsyncRetrying, RetryCallState, retry_if_exception_type, wait_random_exponential

from veil.base.concurrency.retries import retrying
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.durable import replace_file
from veil.errors import ChainUnavailable, ConfigInvalid, RuntimeUnavailable, VeilError
from veil.node.chain_follower import ChainFollower
from veil.node.parts.local_resources import LocalResources

log = logging.getLogger(__name__)

START_RETRY_MAX_S = 5.0
LOG_AGAIN_S = 30.0

CHAIN_WAIT_S = 5.0
"""How long a node that knows its chain waits for it, before it starts without."""

CHECK_AGAIN_S = 2.0

KNOWN_CHAIN = "known-chain"
"""This file has the chain's id and the registry's address of the last start."""


async def start_chain(local: LocalResources, stop: asyncio.Event) -> bool:
    """Starts the chain's client, or has it assume the known chain. Returns False if ``stop`` was set. Raises ConfigInvalid."""
    path = local.settings.directory / KNOWN_CHAIN
    chain = local.chain
    if local.small and local.small.seats:  # its endpoint needs the mesh, which starts later
        chain.assume(local.small.chain_id)
        return True
    known_id = _known_chain(path, chain.registry)
    try:
        async with asyncio.timeout(None if known_id is None else CHAIN_WAIT_S):
            if not await until_available(partial(_check, local), stop):
                return False
    except (TimeoutError, ConfigInvalid) as error:
        # An endpoint that is still fetching its chain has no registry yet.
        if known_id is None or (isinstance(error, ConfigInvalid) and chain.chain_id != known_id):
            raise
        log.warning("starting without the chain, from this node's last state")
        chain.assume(known_id)
    if chain.chain_id != known_id:
        try:
            replace_file(path, f"{chain.chain_id} {chain.registry}\n".encode())
        except OSError as error:
            log.warning("%s: %s; the next start will wait for the chain", path, error.strerror)
    return True


async def check_assumed_chain(local: LocalResources, follower: ChainFollower) -> None:
    """Returns once the checks of a start have passed. Until then the follower shows why they fail."""

    def show_error(error: VeilError) -> None:
        follower.error = error

    if local.chain.endpoints.are_unchecked:
        await retrying(VeilError, first_s=CHECK_AGAIN_S, most_s=CHECK_AGAIN_S, on_retry=show_error)(_check, local)
        follower.error = None


async def _check(local: LocalResources) -> None:
    await local.signer.check()
    await local.chain.start()


def _known_chain(path: Path, registry: str) -> int | None:
    """Returns the chain's id, if the last start had this registry."""
    try:
        chain_id, address = path.read_text().split()
        return int(chain_id) if address.lower() == registry.lower() else None
    except OSError, ValueError:
        return None


async def until_available(start: Callable[[], Coroutine[Any, Any, None]], stop: asyncio.Event) -> bool:
    """Calls ``start`` until the chain or the runtime is available. Returns False if ``stop`` was set meanwhile."""
    starting = asyncio.create_task(_retry_start(start))
    stopping = asyncio.create_task(stop.wait())
    try:
        await asyncio.wait((starting, stopping), return_when=asyncio.FIRST_COMPLETED)
        if not starting.done():
            return False
        starting.result()
        return True
    finally:
        await cancel_and_wait(starting, stopping)


class _WaitLogger:
    """Logs what the node waits for: at first, when the reason changes, and every LOG_AGAIN_S."""

    def __init__(self) -> None:
        self._last_logged = ("", float("-inf"))

    def __call__(self, state: RetryCallState) -> None:
        error = state.outcome.exception() if state.outcome is not None else None
        if not isinstance(error, VeilError):
            return
        message, logged_s = self._last_logged
        now_s = asyncio.get_running_loop().time()
        if error.message != message or now_s - logged_s >= LOG_AGAIN_S:
            self._last_logged = (error.message, now_s)
            log.warning("waiting: %s; %s", error.message, error.hint or "the node keeps trying")


async def _retry_start(start: Callable[[], Coroutine[Any, Any, None]]) -> None:
    async for attempt in AsyncRetrying(
        retry=retry_if_exception_type((ChainUnavailable, RuntimeUnavailable)),
        wait=wait_random_exponential(multiplier=0.2, max=START_RETRY_MAX_S),
        before_sleep=_WaitLogger(),
        reraise=True,
    ):
        with attempt:
            await start()
