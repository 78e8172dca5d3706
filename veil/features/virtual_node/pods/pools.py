"""Keeps a TaskPool in Veil for each list of hosts, so that Pods which run to completion need no placement of their own."""

import asyncio
import hashlib
import logging

import msgspec

from veil.base.types import LABEL_WORKLOAD, Obj
from veil.client.kinds import INSTANCES, TASKPOOLS, WORKLOADS
from veil.errors import VeilError
from veil.features.virtual_node.cluster import delete_object
from veil.features.virtual_node.kinds import COMPONENT, POOL_LABEL
from veil.features.virtual_node.pods.status import cause_of, condition
from veil.features.virtual_node.remote import RemoteNamespace
from veil.features.virtual_node.settings import OpenedNamespace, PoolValues, VirtualNodeSettings

log = logging.getLogger(__name__)

LOOK_S = 20.0


def wanted_pools(settings: VirtualNodeSettings, mark: str) -> dict[str, Obj]:
    """Returns the specs of the wanted TaskPools, by name."""
    values = settings.pool
    pools = {}
    for opened in settings.namespaces.values() if values.enabled else ():
        name = _pool_name(values, opened, mark)
        spec = {
            "selector": f"{POOL_LABEL}={name}",
            "slot": values.slot,
            "minSlots": values.min_slots,
            "maxSlots": values.max_slots,
        }
        pools[name] = spec | ({"placement": {"organisations": opened.organisations}} if opened.organisations else {})
    return pools


def pool_labels(pod: Obj, values: PoolValues, opened: OpenedNamespace, mark: str) -> dict[str, str]:
    """Returns the remote Pod's labels. A server gets none, because it would keep its slot from others for good."""
    is_task = values.enabled and pod["spec"].get("restartPolicy", "Always") != "Always"
    return {POOL_LABEL: _pool_name(values, opened, mark)} if is_task else {}


async def why_no_slot(remote: Obj, veil: RemoteNamespace) -> str:
    """Returns why a slot has no host in the pool for which the remote Pod waits; empty if all have one."""
    pool = remote["metadata"].get("labels", {}).get(POOL_LABEL)
    if pool is None or condition(remote, "PodScheduled"):  # it has a cause of its own
        return ""
    slots = (await veil.client.list(INSTANCES, veil.name, labels=f"{LABEL_WORKLOAD}={pool}"))["items"]
    return next((cause_of(slot) for slot in slots if not slot.get("status", {}).get("node")), "")


def _pool_name(values: PoolValues, opened: OpenedNamespace, mark: str) -> str:
    """Returns the pool's name.

    Another slot or list of hosts gives another pool, because a change of them would fail running tasks.
    """
    fixed = msgspec.json.encode([mark, values.slot, opened.organisations], order="sorted")
    return f"pool-{hashlib.sha256(fixed).hexdigest()[:12]}"


async def settle_pools(settings: VirtualNodeSettings, veil: RemoteNamespace) -> None:
    """Returns once Veil has the wanted pools and no others of this virtual node."""
    while True:
        try:
            if await _settle(wanted_pools(settings, veil.mark), veil):
                return
        except VeilError as error:
            log.warning("the TaskPools cannot be written, so each Pod gets a placement: %s", error.message)
        await asyncio.sleep(LOOK_S)


async def _settle(wanted: dict[str, Obj], veil: RemoteNamespace) -> bool:
    for name, spec in wanted.items():
        pool = veil.marked(TASKPOOLS, {"metadata": {"name": name}, "spec": spec})
        await veil.client.apply(TASKPOOLS, pool, manager=COMPONENT, force=True)
    outdated = {pool["metadata"]["name"]: pool for pool in await veil.own(TASKPOOLS) if pool["metadata"]["name"] not in wanted}
    statuses = [workload.get("status", {}) for workload in await veil.own(WORKLOADS)] if outdated else []
    busy = {status["taskPool"]["name"] for status in statuses if "taskPool" in status and "ended" not in status}
    for name in outdated.keys() - busy:
        await delete_object(veil.client, TASKPOOLS, outdated[name])
    return not outdated.keys() & busy
