"""Keeps a TaskPool in Veil for each list of hosts, so that Pods which run to completion need no placement of their own."""

import asyncio
import hashlib
import logging

import msgspec

from veil.client.kinds import TASKPOOLS, WORKLOADS
from veil.errors import VeilError
from veil.types import Obj
from veil.virtual_node.cluster import delete_object
from veil.virtual_node.kinds import COMPONENT
from veil.virtual_node.remote import RemoteNamespace
from veil.virtual_node.settings import VirtualNodeSettings

log = logging.getLogger(__name__)

LOOK_S = 20.0


def wanted_pools(settings: VirtualNodeSettings, mark: str) -> dict[str, Obj]:
    """Returns the specs by name. Another slot or list gives another name, because a change of them would fail running tasks."""
    values, pools = settings.pool, {}
    for organisations in {one.organisations for one in settings.namespaces.values()} if values.enabled else ():
        fixed = {"slot": values.slot} | ({"placement": {"organisations": organisations}} if organisations else {})
        digest = hashlib.sha256(msgspec.json.encode([mark, fixed], order="sorted")).hexdigest()
        pools[f"pool-{digest[:12]}"] = fixed | {"minSlots": values.min_slots, "maxSlots": values.max_slots}
    return pools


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
    statuses = [one.get("status", {}) for one in await veil.own(WORKLOADS)] if outdated else []
    busy = {status["taskPool"]["name"] for status in statuses if "taskPool" in status and "ended" not in status}
    for name in outdated.keys() - busy:
        await delete_object(veil.client, TASKPOOLS, outdated[name])
    return not outdated.keys() & busy
