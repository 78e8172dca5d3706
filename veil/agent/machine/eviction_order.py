"""Who is ended when the machine runs out of memory or process ids: whoever takes most of it beyond what was promised.

Else the kernel chooses at the last moment, when nothing on the machine answers any more, and would choose again at once.
"""

from collections.abc import Mapping

from veil.agent.machine.disk_use import EVICTED_MIN_BYTES
from veil.agent.machine.pressure import Pressure
from veil.agent.plan.spec import InstancePlan
from veil.errors import ContainerFailed, NotFound
from veil.runtime.ports import Runtime
from veil.types import ReplicaKey

EVICTED_MIN_PIDS = 64
"""Whoever has fewer is not why they run out."""


async def heaviest(runtime: Runtime, plans: Mapping[ReplicaKey, InstancePlan], short: Pressure) -> tuple[ReplicaKey, str] | None:
    """Of those that run, and why; None where nobody takes enough to matter. Raises VeilError."""
    if short is Pressure.MEMORY:
        least, why = EVICTED_MIN_BYTES, "the node's memory is nearly used up and it held most over its request"
    else:
        least, why = EVICTED_MIN_PIDS, "the node's process ids are nearly used up and it had most of them"
    taken = {key: await _taken(runtime, plan, short) for key, plan in plans.items()}
    worst = max(taken, key=lambda key: (taken[key], key), default=None)
    return (worst, why) if worst is not None and taken[worst] >= least else None


async def _taken(runtime: Runtime, plan: InstancePlan, short: Pressure) -> int:
    """Bytes of memory beyond those that it asked for, or process ids, of which nobody asks for any."""
    taken = 0
    for planned in plan.everything:
        try:
            stats = await runtime.stats(planned.spec.id)
        except (ContainerFailed, NotFound):  # it does not run
            continue
        taken += stats.pids if short is Pressure.PIDS else max(0, stats.memory_bytes - planned.spec.memory_bytes)
    return taken
