"""Watches the node's Lease, and stops its fenced Instances while it is silent.

Any number of guards may do so side by side. A guard first takes the Lease, which fails if the node has just renewed it. It then
stops each Instance as it has listed it, and only while the Lease is still taken. If the node returns within that one request, an
Instance is stopped needlessly, and the node starts it again.
"""

import asyncio
import logging
import math
from typing import Protocol

from veil.base.types import Clock, Obj
from veil.client import requests
from veil.client.kinds import Resource
from veil.errors import Conflict, NotFound, VeilError
from veil.features.kubernetes_member.guard.silence import NodeSilence, is_taken
from veil.features.kubernetes_member.kinds import CONTROLLERS, JOBS, LEASES, PODS
from veil.features.kubernetes_member.marks import FENCED, LEASE_NAME, PodRole
from veil.features.kubernetes_member.namespace import NamespaceObjects

log = logging.getLogger(__name__)

PERIOD_S = 2.0
LOOK_MAX_S = 15.0
"""A check that takes longer is cancelled. The next one continues with the Instances that still run."""

_FENCED = f"{PodRole.INSTANCE.selector},{FENCED}=true"
_JOB_ENDS = {"Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"}


class GuardedNamespace(NamespaceObjects, Protocol):
    """Also sends the requests that need fewer rights than a patch or a deletion of each object."""

    name: str

    async def send(self, call: requests.Call) -> Obj: ...


class LeaseGuard:
    """Guards one namespace."""

    def __init__(self, namespace: GuardedNamespace, clock: Clock) -> None:
        self._namespace = namespace
        self._clock = clock
        self._silence = NodeSilence()
        self._swept_s = -math.inf
        """When the guard last found nothing more to stop, since the node fell silent."""
        self._said = ""

    async def run(self) -> None:
        """Looks at the Lease until it is cancelled."""
        while True:
            try:
                async with asyncio.timeout(LOOK_MAX_S):
                    await self._check_lease()
            except (VeilError, TimeoutError) as error:
                self._silence.blind()
                self._say(logging.WARNING, f"the guard cannot do its work: {str(error.__cause__ or error) or 'no answer'}")
            await asyncio.sleep(PERIOD_S)

    async def _check_lease(self) -> None:
        lease = await self._namespace.find(LEASES, LEASE_NAME)
        now_s = self._clock.monotonic_s()
        if not self._silence.look(lease, now_s):
            self._swept_s = -math.inf
            self._say(logging.INFO, "watching the node's Lease")
        elif await self._take(lease) and now_s - self._swept_s >= self._silence.lease_s:
            if await self._stop_instances():
                await self._remove_placeholders()
                self._swept_s = now_s
            self._say(logging.WARNING, "the node is silent for longer than its lease: its fenced Instances stay stopped")

    async def _take(self, lease: Obj | None) -> bool:
        """Makes the guard the Lease's holder. Returns False if the Lease has changed since it was read."""
        if lease is None or is_taken(lease):
            return True
        change = {"metadata": _unchanged(lease), "spec": {"holderIdentity": PodRole.GUARD.value}}
        try:
            await self._namespace.patch(LEASES, LEASE_NAME, change)
        except Conflict:
            return False
        except VeilError, asyncio.CancelledError:
            self._silence.unwritable()
            raise
        return True

    async def _stop_instances(self) -> bool:
        """Returns True if none is left to stop. An Instance that cannot be stopped does not keep the others running."""
        is_done = True
        refusal = None
        for resource in CONTROLLERS.values():
            for obj in filter(_runs, (await self._namespace.list(resource, labels=_FENCED))["items"]):
                lease = await self._namespace.find(LEASES, LEASE_NAME)
                if lease is not None and not is_taken(lease):
                    return False
                try:
                    await self._stop(resource, obj)
                except Conflict, NotFound:
                    is_done = False
                except VeilError as error:
                    refusal = error
        if refusal is not None:
            raise refusal
        return is_done

    async def _stop(self, resource: Resource, obj: Obj) -> None:
        if resource is JOBS:
            spec: dict[str, int] = {"suspend": True}
            subresource = ""
        else:
            spec = {"replicas": 0}
            subresource = "scale"
        name = obj["metadata"]["name"]
        change = {"metadata": _unchanged(obj), "spec": spec}
        await self._namespace.send(requests.patch(resource, name, change, self._namespace.name, subresource=subresource))
        log.info("stopped %s %s", resource.kind, name)

    async def _remove_placeholders(self) -> None:
        query = {"labelSelector": PodRole.PLACEHOLDER.selector}
        await self._namespace.send(requests.Call(method="DELETE", path=PODS.path(self._namespace.name), query=query))

    def _say(self, level: int, text: str) -> None:
        if text != self._said:
            log.log(level, "%s", text)
        self._said = text


def _unchanged(obj: Obj) -> Obj:
    """Returns the metadata with which a patch fails if the object has changed since it was read."""
    return {"resourceVersion": obj["metadata"]["resourceVersion"]}


def _runs(obj: Obj) -> bool:
    """True unless it is stopped, or is a Job whose result is decided."""
    conditions = (obj.get("status") or {}).get("conditions") or ()
    has_ended = any(condition["type"] in _JOB_ENDS and condition["status"] == "True" for condition in conditions)
    return not has_ended and not obj["spec"].get("suspend") and obj["spec"].get("replicas") != 0
