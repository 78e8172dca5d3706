"""Reads which disputes a registry has had, and what became of them: their ids are in the events only."""

import asyncio

from veil.base.types import Digest
from veil.cluster.chain.events.history import READ_TIMEOUT_S
from veil.cluster.chain.ports import EMPTY_HEAD, BlockEvents, Chain, DisputeClosed, DisputeOpened, EvidenceAdded, Rollback
from veil.cluster.chain.records import DisputeStatus
from veil.errors import DeadlineExceeded

DisputeEvent = DisputeOpened | EvidenceAdded | DisputeClosed


async def read_disputes(chain: Chain, *, timeout_s: float = READ_TIMEOUT_S) -> dict[Digest, DisputeStatus]:
    """Returns each dispute's status by its id, oldest first.

    The events are checked up to the present head, so an endpoint can neither hide a dispute nor close one.

    Raises ChainUnavailable, HeadMismatch, DeadlineExceeded.
    """
    statuses: dict[Digest, DisputeStatus] = {}
    for event in await _events(chain, timeout_s):
        if isinstance(event, DisputeOpened):
            statuses[event.dispute] = DisputeStatus.OPEN
        elif isinstance(event, DisputeClosed):
            statuses[event.dispute] = event.status
    return statuses


async def read_evidence(chain: Chain, dispute: Digest) -> list[DisputeOpened | EvidenceAdded]:
    """Returns the events with evidence for ``dispute``, oldest first, including those from before it was rejected or lapsed.

    Raises as :func:`read_disputes` does.
    """
    events = await _events(chain, READ_TIMEOUT_S)
    return [event for event in events if event.dispute == dispute and not isinstance(event, DisputeClosed)]


async def _events(chain: Chain, timeout_s: float) -> list[DisputeEvent]:
    head = await chain.head()
    if head == EMPTY_HEAD:
        return []
    blocks: list[BlockEvents] = []
    try:
        async with asyncio.timeout(timeout_s):
            async for change in chain.follow(from_block=0, from_head=EMPTY_HEAD):
                if isinstance(change, Rollback):
                    blocks = [block for block in blocks if block.block.number <= change.to_block]
                elif isinstance(change, BlockEvents):
                    if any(isinstance(event, DisputeEvent) for event in change.events):
                        blocks.append(change)
                    if change.head.rv >= head.rv:
                        break
    except TimeoutError as error:
        raise DeadlineExceeded(
            f"the registry's history was not read in {timeout_s:g} s", hint="see whether the RPC endpoint answers (`veil doctor`)"
        ) from error
    return [event for block in blocks for event in block.events if isinstance(event, DisputeEvent)]
