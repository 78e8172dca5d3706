"""Runs one pool: has its places found by ordinary rounds, hands them to its workloads, and deletes it.

The workloads' coordinators wait only while this node keeps telling them to. So whatever goes wrong here, their replicas get
rounds of their own a few seconds later.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from veil.base.types import Generation, Obj, ObjectId, ReplicaKey
from veil.errors import VeilError
from veil.features.place_pools.plan import WaitingWorkload, envelope_for, share_out, size_for
from veil.model.wire.objects import Envelope, Resources
from veil.model.wire.placement.rounds import AnyBound, Bound
from veil.model.wire.placement.takeovers import OfferedPlaces, PoolWanted
from veil.secrecy.placement import reasons
from veil.secrecy.placement.log.takeovers import POOL_MAX_S
from veil.secrecy.placement.settings import PlacementSettings

log = logging.getLogger(__name__)

POLL_S = 0.1
WANTED_AGAIN_S = 0.3
"""How often the pool's coordinator is asked until there is a place: it may not have read the pool yet."""

UNDER_WAY = (reasons.PLACING, reasons.APPENDING, reasons.LISTENING)
"""The coordinator reports these reasons for a place that it is still looking for."""

SENDS_PER_OFFER = 3
"""How often the workloads' coordinators are told within ``offer_s``, for which they wait each time."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolHost:
    """Holds the node's settings and functions that a pool uses."""

    settings: PlacementSettings
    create: Callable[[Envelope, Resources], Awaitable[None]]
    delete: Callable[[Obj], Awaitable[object]]
    generation: Callable[[ObjectId], Generation | None]
    """Returns a workload's template generation; None while this node has not read it."""
    placed: Callable[[ReplicaKey], AnyBound | None]
    tell: Callable[[OfferedPlaces | PoolWanted], None]


class PlacePool:
    def __init__(self, host: PoolHost, workloads: Sequence[WaitingWorkload], uid: bytes) -> None:
        self.envelope = envelope_for(workloads, uid)
        self._host = host
        self._workloads = workloads
        self._offers: dict[ObjectId, tuple[Bound, ...]] = {workload.envelope.object_id: () for workload in workloads}
        """The places that are offered to each workload. They are empty until the pool is placed."""
        self.reasons: dict[int, str] = {}
        """What the pool's coordinator last said of each place that has no node."""

    async def run(self) -> None:
        offering = asyncio.create_task(self._keep_offering())
        until_s = asyncio.get_running_loop().time() + POOL_MAX_S - self._hand_out_s
        try:
            async with asyncio.timeout(POOL_MAX_S):
                await self._host.create(self.envelope, size_for(self._workloads))
                self._offers = share_out(self._workloads, places := await self._wait_for_places(until_s))
                log.info("a pool has %d of %d places, for %d workloads", len(places), self.envelope.replicas, len(self._offers))
                self._send_offers()
                await self._wait_until_taken()
        except (VeilError, TimeoutError) as error:
            log.warning("%d workloads get no pool, and are placed one by one: %s", len(self._workloads), str(error) or "too slow")
        finally:
            offering.cancel()
        if self._host.generation(self.envelope.object_id) is not None:
            await delete_pool(self._host, self.envelope)

    async def _keep_offering(self) -> None:
        while True:
            self._send_offers()
            await asyncio.sleep(self._host.settings.offer_s / SENDS_PER_OFFER)

    def _send_offers(self) -> None:
        for workload in self._waiting_workloads():
            workload_id = workload.envelope.object_id
            self._host.tell(OfferedPlaces(object_id=workload_id, places=self._offers[workload_id]))

    def _waiting_workloads(self) -> list[WaitingWorkload]:
        offered = (workload for workload in self._workloads if workload.envelope.object_id in self._offers)
        return [workload for workload in offered if any(self._host.placed(key) is None for key in workload.keys)]

    async def _wait_for_places(self, until_s: float) -> list[Bound]:
        """Waits for the places that the coordinator is looking for. A place without any report gets one round's time."""
        loop = asyncio.get_running_loop()
        settings = self._host.settings
        pool = self.envelope.object_id
        places: dict[int, Bound] = {}
        asked_s = float("-inf")
        unheard_s = loop.time() + settings.commit_s + settings.release_s

        def is_awaited(number: int) -> bool:
            return self.reasons[number] in UNDER_WAY if number in self.reasons else loop.time() < unheard_s

        while loop.time() < until_s and any(
            is_awaited(number) for number in range(self.envelope.replicas) if number not in places
        ):
            if loop.time() >= asked_s + (settings.renew_s if places or self.reasons else WANTED_AGAIN_S):
                asked_s = loop.time()
                self._host.tell(PoolWanted(object_id=pool))
            await asyncio.sleep(POLL_S)
            generation = self._host.generation(pool) or Generation(0)
            placed = {number: self._host.placed(ReplicaKey(pool, generation, number)) for number in range(self.envelope.replicas)}
            places = {number: place for number, place in placed.items() if isinstance(place, Bound)}
        return [*places.values()]

    @property
    def _hand_out_s(self) -> float:
        """How long handing out the places may take.

        A takeover has its answer within ``offer_s``, and its append within ``reserve_s``.
        """
        return self._host.settings.offer_s + self._host.settings.reserve_s

    async def _wait_until_taken(self) -> None:
        self._host.tell(PoolWanted(object_id=self.envelope.object_id))
        for _ in range(round(self._hand_out_s / POLL_S)):
            if not self._waiting_workloads():
                return
            await asyncio.sleep(POLL_S)


async def delete_pool(host: PoolHost, pool: Envelope) -> None:
    """Deletes a pool, which frees the places that nobody took. One that stays is swept later."""
    try:
        await host.delete({"kind": pool.kind, "metadata": {"namespace": pool.namespace, "name": pool.name}})
    except VeilError as error:
        log.warning("the pool %s/%s is deleted later: %s", pool.namespace, pool.name, error.message)
