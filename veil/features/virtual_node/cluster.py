"""The virtual node reads and writes its owner's Kubernetes through one object."""

import logging
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass, replace

import msgspec

from veil.base.types import Clock, Obj, rfc3339
from veil.client import requests
from veil.client.answers import Change
from veil.client.api import ApiClient
from veil.client.kinds import EVENTS, PODS, Resource
from veil.client.mirror import WATCH_S, Mirror
from veil.errors import Conflict, NotFound, VeilError
from veil.features.virtual_node.kinds import COMPONENT

log = logging.getLogger(__name__)

EVENT_REPEAT_S = 1800.0
"""A cause that lasts is reported again after this time, because Kubernetes keeps an Event for an hour."""

EVENT_MAX_CHARS = 1024


@dataclass(frozen=True, slots=True)
class WatchScope:
    """Gives a :class:`Mirror` the objects of one namespace, or of all, that a field selector chooses."""

    client: ApiClient
    namespace: str = ""
    fields: str = ""

    async def list(self, resource: Resource, *, labels: str = "") -> Obj:
        return await self.client.list(resource, self.namespace, labels=labels, fields=self.fields)

    def watch(self, resource: Resource, *, since: str, labels: str = "") -> AsyncIterator[Change]:
        return self.client.watch(resource, self.namespace, since=since, labels=labels, fields=self.fields, timeout_s=WATCH_S)


async def delete_object(client: ApiClient, resource: Resource, obj: Obj, *, grace_s: int | None = None) -> None:
    """Deletes ``obj`` if it is still there, and never a successor of its name."""
    metadata = obj["metadata"]
    options: Obj = {"preconditions": {"uid": metadata["uid"]}} | ({} if grace_s is None else {"gracePeriodSeconds": grace_s})
    call = requests.delete(resource, metadata["name"], metadata.get("namespace", ""))
    with suppress(NotFound, Conflict):
        await client.send(replace(call, body=msgspec.json.encode(options)))


class OwnKubernetes:
    """Holds the client of the owner's API server, and the Pods that are bound to the Node, by uid."""

    def __init__(self, client: ApiClient, node_name: str, clock: Clock) -> None:
        self.client = client
        self.clock = clock
        self.pods = Mirror(WatchScope(client, fields=f"spec.nodeName={node_name}"), PODS, key="uid")
        self._node_name = node_name
        self._reported_s: dict[tuple[str, str, str], float] = {}
        """When each Event was written, oldest first."""

    async def report(self, obj: Obj, reason: str, message: str, *, kind: str = "Pod", normal: bool = False) -> None:
        """Writes an Event about ``obj``, unless it has a recent one with this reason and message. A failure is only logged."""
        metadata = obj["metadata"]
        now_s = self.clock.now_s()
        while self._reported_s and self._reported_s[oldest := next(iter(self._reported_s))] < now_s - EVENT_REPEAT_S:
            del self._reported_s[oldest]
        if (key := (metadata["uid"], reason, message[:EVENT_MAX_CHARS])) in self._reported_s:
            return
        event = {
            "metadata": {"generateName": f"{metadata['uid']}-"},
            "involvedObject": {"apiVersion": "v1", "kind": kind}
            | {field: metadata[field] for field in ("namespace", "name", "uid")},
            "type": "Normal" if normal else "Warning",
            "reason": reason,
            "message": message[:EVENT_MAX_CHARS],
            "source": {"component": COMPONENT, "host": self._node_name},
            "count": 1,
            **dict.fromkeys(("firstTimestamp", "lastTimestamp"), rfc3339(now_s)),
        }
        try:
            await self.client.create(EVENTS, event, metadata["namespace"])
        except VeilError as error:
            log.info("the Event %s of %s cannot be written: %s", reason, metadata["name"], error.message)
        else:
            self._reported_s[key] = now_s
