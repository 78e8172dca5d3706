"""Finds the Instances to evict: those above a disk limit, and the largest user of a resource that the machine runs out of.

This module checks periodically, and remembers such Instances until the agent has ended them and freed their disk. An Instance
that may run again restarts after a pause, with its init containers and with empty volumes. Any other is marked in a file, so that
the node does not start it after its own restart.

On a node with a share, guests are judged apart, by their own limits and the share. The machine's pressure ends only the owner's.
"""

import asyncio
import logging
from collections.abc import Callable, Mapping
from typing import NamedTuple

from veil.base import presence
from veil.base.types import Clock, ReplicaKey
from veil.errors import ContainerFailed, NotFound, RuntimeUnavailable, VeilError
from veil.host.agent.backoff import BACKOFF_MAX_S, BACKOFF_RESET_S, Trouble, after_failure
from veil.host.agent.machine.disk_account import DiskAccount
from veil.host.agent.machine.disk_use import (
    EVICTED_MIN_BYTES,
    DiskPart,
    Held,
    excess,
    image_shares,
    is_limited,
    measure,
    most_over,
    parts_of,
)
from veil.host.agent.machine.image_gc import ImageGc
from veil.host.agent.machine.pressure import Pressure, is_short, pressures, read_machine
from veil.host.agent.plan.spec import InstancePlan, LogPaths
from veil.host.agent.status import EVICTED
from veil.host.agent.volumes.directories import Volumes
from veil.host.runtime.images.reference import full_name
from veil.host.runtime.ports import Runtime

log = logging.getLogger(__name__)

PERIOD_S = 10.0
"""How often the node looks for Instances to evict: the kubelet's figure."""

GRACE_S = 1
"""How long an evicted container has between SIGTERM and SIGKILL: there is no room for what it writes meanwhile. The kubelet's
figure."""

EVICTED_MIN_PIDS = 64
"""An Instance with fewer process ids than this is not why they run out."""


class Eviction(NamedTuple):
    """Says why an Instance is evicted. ``for_the_node``: it kept to its limits, but the node runs out of something."""

    message: str
    for_the_node: bool


class Evictions:
    """Finds and remembers the Instances to evict.

    ``plans`` returns those that run here, and ``wake`` is called with each that has to go.
    """

    def __init__(
        self,
        runtime: Runtime,
        clock: Clock,
        logs: LogPaths,
        volumes: Volumes,
        *,
        plans: Callable[[], Mapping[ReplicaKey, InstancePlan]],
        images: ImageGc,
        wake: Callable[[ReplicaKey], None],
    ) -> None:
        self._runtime = runtime
        self._clock = clock
        self._logs = logs
        self._volumes = volumes
        self._marks = logs.root.with_name("evicted")
        self._plans = plans
        self._images = images
        self.account = DiskAccount(volumes.guests, clock)
        self.crowding_bytes: dict[ReplicaKey, int] = {}
        """What each guest holds besides its claims, while the share's disk is short."""
        self._wake = wake
        self._pending: dict[ReplicaKey, Eviction] = {}
        self._pauses: dict[ReplicaKey, Trouble] = {}
        self._for_the_node: set[ReplicaKey] = set()
        """These Instances were last ended because the node ran out of something."""
        self._marked: dict[str, str] = {}
        self.within_requests_bytes = 0
        """What Instances held of the host's disk that was promised to them, when it was last looked at."""

    async def run(self) -> None:
        """Looks for Instances to evict every PERIOD_S, until it is cancelled."""
        while True:
            await asyncio.sleep(PERIOD_S)
            try:
                await self.look()
            except RuntimeUnavailable:
                log.debug("disk use cannot be measured: the runtime does not answer")
            except (VeilError, OSError) as error:
                log.warning("disk use cannot be measured: %s", error)

    async def look(self) -> None:
        """Looks once for Instances to evict. Raises VeilError, OSError."""
        parts = await self._look_at_guests() + await self._look_at_disk()
        self.within_requests_bytes = sum(part.within_bytes for part in parts if not part.is_lent)
        scarce = pressures(read_machine(await self._runtime.disk())) - {Pressure.DISK}
        for pressure in sorted(scarce):
            plans = self._present(in_share=False)
            if self._none_is_leaving(plans) and (heaviest := await _heaviest(self._runtime, plans, pressure)) is not None:
                worst, message = heaviest
                self._evict(worst, Eviction(message, for_the_node=True))

    def _present(self, *, in_share: bool) -> dict[ReplicaKey, InstancePlan]:
        """Returns the guests of the node's share, or all other Instances. It leaves out those that wait after an eviction."""
        has_share = self._volumes.guests.lent_bytes() is not None
        return {
            key: plan
            for key, plan in self._plans().items()
            if (has_share and not plan.own) == in_share and not self.is_paused(key)
        }

    async def _look_at_disk(self) -> list[DiskPart]:
        disk_is_short = is_short(await self._runtime.disk())
        if disk_is_short:
            await self._images.collect()
            disk_is_short = is_short(await self._runtime.disk())
        plans = self._present(in_share=False)
        measured = await self._enforce_limits({key: plan for key, plan in plans.items() if disk_is_short or is_limited(plan)})
        if disk_is_short and self._none_is_leaving(plans):
            images = await image_shares(self._runtime, plans)
            if (worst := most_over(measured, images)) is not None:
                message = "the node's disk is nearly full and this Pod was furthest above its request"
                self._evict(worst, Eviction(f"{message}, with its image" if images[worst] else message, for_the_node=True))
        return parts_of((plan, held) for _, plan, held in measured)

    async def _look_at_guests(self) -> list[DiskPart]:
        plans = self._present(in_share=True)
        size_bytes = self._volumes.guests.lent_bytes()
        specs = [planned.spec for plan in plans.values() for planned in plan.everything]
        for spec in specs:
            if presence.exists(spec.stdout.parent):  # it got its image, perhaps before the share or from an earlier agent
                self._images.of_guests.setdefault(full_name(spec.image), self._clock.monotonic_s())
        await self._images.collect_of_guests([spec.image for spec in specs], size_bytes)
        allowed_bytes = self.account.allowed_bytes()
        if size_bytes is None:
            self.crowding_bytes = {}
            return []
        short = self.account.is_short(size_bytes)
        measured = await self._enforce_limits(
            {key: plan for key, plan in plans.items() if short or is_limited(plan) or not self._volumes.guest_folder(key.text)}
        )
        parts = parts_of((plan, held) for _, plan, held in measured)
        self.crowding_bytes = {key: held.disk_bytes for key, _, held in measured if short}
        used = {volume.source for plan in plans.values() for volume in plan.volumes}
        self.account.note(parts, await self._volumes.guest_claims.idle(used))
        if not plans or not self._none_is_leaving(plans):
            return parts
        if short and self.account.needs_eviction() and (worst := most_over(measured, {})) is not None:
            why = "the disk that the node lends is nearly full and this Pod was furthest above its request"
            self._evict(worst, Eviction(why, for_the_node=True))
        elif sum((images := await image_shares(self._runtime, plans, self._images.of_guests)).values()) > allowed_bytes:
            why = "the guests' images are larger than the disk that the node lends, and this Pod had the largest"
            self._evict(max(images, key=lambda key: (images[key], key)), Eviction(why, for_the_node=True))
        return parts

    def _none_is_leaving(self, plans: Mapping[ReplicaKey, InstancePlan]) -> bool:
        """True if no eviction is under way. One that is may free enough, so the next waits for it."""
        return not any(key in self._pending or self.is_paused(key) for key in plans)

    async def _enforce_limits(self, plans: Mapping[ReplicaKey, InstancePlan]) -> list[tuple[ReplicaKey, InstancePlan, Held]]:
        """Returns what the Instances hold, and evicts those that hold more than they may."""
        measured = []
        for key, plan in plans.items():
            if key not in self._pending and not self.is_paused(key):
                held = await self._measure(key, plan)
                measured.append((key, plan, held))
                if message := excess(plan, held):
                    self._evict(key, Eviction(message, for_the_node=False))
        return measured

    async def _measure(self, key: ReplicaKey, plan: InstancePlan) -> Held:
        return await measure(self._runtime, plan, self._logs, key.text, self._volumes.guest_folder(key.text))

    async def disk_bytes(self, key: ReplicaKey) -> int:
        """Returns what an Instance holds, with what stays when it ends.

        Raises NotFound for one that is not here, VeilError, OSError.
        """
        plan = self._plans().get(key)
        if plan is None:
            raise NotFound(f"{key.text} is not here")
        held = await self._measure(key, plan)
        return held.disk_bytes + sum(held.claims.values())

    def pending(self, key: ReplicaKey) -> Eviction | None:
        """Returns why an Instance has to go now; None if it may stay."""
        return self._pending.get(key)

    def record(self, key: ReplicaKey, eviction: Eviction) -> Trouble:
        """Notes an eviction, and returns when to restart: later each time, unless it went well for long in between."""
        self._pending.pop(key, None)
        now_s = self._clock.now_s()
        before = self._pauses.get(key)
        if before is not None and now_s - before.until_s > BACKOFF_RESET_S:
            before = None
        pause = after_failure(before, reason=EVICTED, message=eviction.message, now_s=now_s)
        self._for_the_node.discard(key)
        if eviction.for_the_node:
            self._for_the_node.add(key)
            pause = Trouble(reason=EVICTED, message=eviction.message, attempts=1, until_s=now_s + BACKOFF_MAX_S)
        self._pauses[key] = pause
        return pause

    def adopt(self) -> None:
        """Reads the marks that an earlier agent has left. Blocks."""
        if presence.is_dir(self._marks):
            self._marked = {path.name: path.read_text() for path in self._marks.iterdir()}

    def mark(self, key: ReplicaKey, eviction: Eviction) -> None:
        """Marks an Instance in a file as not to be started again. Blocks. Raises OSError."""
        self._marks.mkdir(parents=True, exist_ok=True, mode=0o700)
        (self._marks / key.text).write_text(eviction.message)
        self._marked[key.text] = eviction.message

    def is_paused(self, key: ReplicaKey) -> bool:
        """True if an evicted Instance waits for its restart. Meanwhile nobody needs its images."""
        pause = self._pauses.get(key)
        return pause is not None and pause.holds(self._clock.now_s())

    @property
    def given_up(self) -> frozenset[ReplicaKey]:
        """The Instances that wait here only because the node ran out of something: another node may take them."""
        return frozenset(key for key in self._for_the_node if self.is_paused(key))

    def marked(self, key: ReplicaKey) -> str:
        """Returns why an Instance is not started again; empty for one that was not evicted for good."""
        return self._marked.get(key.text, "")

    def forget(self, key: ReplicaKey) -> None:
        self._pending.pop(key, None)
        self._pauses.pop(key, None)
        self._for_the_node.discard(key)

    def remove(self, instance: str) -> None:
        """Removes an Instance's mark, if it has one."""
        self._marked.pop(instance, None)
        (self._marks / instance).unlink(missing_ok=True)

    def instances(self) -> set[str]:
        """Returns the Instances that have a mark here."""
        return set(self._marked)

    def _evict(self, key: ReplicaKey, eviction: Eviction) -> None:
        log.warning("%s is evicted: %s", key.text, eviction.message)
        self._pending[key] = eviction
        self._wake(key)


async def _heaviest(
    runtime: Runtime, plans: Mapping[ReplicaKey, InstancePlan], pressure: Pressure
) -> tuple[ReplicaKey, str] | None:
    """Returns the Instance that takes most memory or process ids beyond its request, and why; None if none takes enough.

    Without an eviction the kernel chooses a victim at the last moment, when nothing on the machine answers any more, and would
    choose again at once. Raises VeilError.
    """
    if pressure is Pressure.MEMORY:
        least = EVICTED_MIN_BYTES
        why = "the node's memory is nearly used up and this Pod was furthest above its request"
    else:
        least = EVICTED_MIN_PIDS
        why = "the node's process ids are nearly used up and this Pod had the most"
    taken = {key: await _excess_use(runtime, plan, pressure) for key, plan in plans.items()}
    worst = max(taken, key=lambda key: (taken[key], key), default=None)
    return (worst, why) if worst is not None and taken[worst] >= least else None


async def _excess_use(runtime: Runtime, plan: InstancePlan, pressure: Pressure) -> int:
    """Returns the bytes of memory that an Instance uses beyond its request, or all its process ids, which have no request."""
    taken = 0
    for planned in plan.everything:
        try:
            stats = await runtime.stats(planned.spec.id)
        except ContainerFailed, NotFound:  # it does not run
            continue
        reserved_bytes = planned.spec.memory_bytes or planned.spec.memory_request_bytes
        taken += stats.pids if pressure is Pressure.PIDS else max(0, stats.memory_bytes - reserved_bytes)
    return taken
