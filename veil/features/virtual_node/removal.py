"""Removes what the virtual node has made on both sides, before Helm deletes the chart. Claims stay, with their data.

Every step can be repeated. If Veil does not answer, the first one fails and nothing has changed.
"""

import asyncio
import logging
from contextlib import suppress

from veil.client.api import ApiClient
from veil.client.kinds import CORE_NODES, DEPLOYMENTS, PODS, TASKPOOLS, Resource
from veil.errors import NotFound
from veil.features.virtual_node.cluster import delete_object
from veil.features.virtual_node.kinds import COMPONENT, SIGNING_REQUESTS
from veil.features.virtual_node.kubelet.node import is_virtual
from veil.features.virtual_node.remote import RemoteNamespace
from veil.features.virtual_node.settings import VirtualNodeSettings

log = logging.getLogger(__name__)

LOOK_S = 1.0


async def remove(settings: VirtualNodeSettings, client: ApiClient, veil: RemoteNamespace) -> None:
    """Ends the Pods, then stops the virtual node and removes its Node. The Pods' network goes through the virtual node."""
    name = settings.node_name
    node = await client.find(CORE_NODES, settings.node_name)
    if node is not None and not is_virtual(node):
        return
    log.info("ending %d remote Pods", len(await veil.own(PODS)))
    with suppress(NotFound):
        await client.patch(CORE_NODES, name, {"spec": {"unschedulable": True}})
    await _delete_pods(client, name, grace_s=None)
    await _empty(veil, PODS)
    await _stop_virtual_node(client, settings.namespace)
    await _empty(veil, PODS)  # of Pods that tolerate the cordon
    await _empty(veil, TASKPOOLS)
    for resource, leftover in ((CORE_NODES, name), (SIGNING_REQUESTS, COMPONENT)):
        with suppress(NotFound):
            await client.delete(resource, leftover)
    await _delete_pods(client, name, grace_s=0)


async def _delete_pods(client: ApiClient, node_name: str, *, grace_s: int | None) -> None:
    for pod in (await client.list(PODS, fields=f"spec.nodeName={node_name}"))["items"]:
        await delete_object(client, PODS, pod, grace_s=grace_s)


async def _empty(veil: RemoteNamespace, resource: Resource) -> None:
    while left := await veil.own(resource):
        not_deleted = [obj for obj in left if "deletionTimestamp" not in obj["metadata"]]
        await asyncio.gather(*(delete_object(veil.client, resource, obj) for obj in not_deleted))
        await asyncio.sleep(LOOK_S)


async def _stop_virtual_node(client: ApiClient, namespace: str) -> None:
    with suppress(NotFound):
        await client.patch(DEPLOYMENTS, COMPONENT, {"spec": {"replicas": 0}}, namespace, subresource="scale")
    while True:
        pods = await client.list(PODS, namespace, labels=f"app.kubernetes.io/name={COMPONENT}", fields="status.phase=Running")
        if not pods["items"]:
            return
        await asyncio.sleep(LOOK_S)
