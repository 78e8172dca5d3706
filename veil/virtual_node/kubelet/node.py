"""Registers the Node and renews its Lease. The Node shows the owner's budget, and nothing that is measured."""

import asyncio
import logging
from datetime import UTC, datetime

from veil import __version__
from veil.client.kinds import CORE_NODES
from veil.client.requests import JSON_PATCH, Call
from veil.errors import ConfigInvalid, VeilError
from veil.types import Obj, rfc3339
from veil.virtual_node.cluster import OwnKubernetes
from veil.virtual_node.kinds import COMPONENT, LEASES, NODE_LABEL
from veil.virtual_node.remote import RemoteNamespace
from veil.virtual_node.settings import VirtualNodeSettings

log = logging.getLogger(__name__)

KUBELET_PORT = 10250
RENEW_S = 10.0
LEASE_S = 40

_TAINT = {"key": NODE_LABEL, "value": "true", "effect": "NoSchedule"}


class NodeRegistration:
    """Keeps the Node there and ready, also while Veil is away: Kubernetes would evict Pods that still run."""

    def __init__(self, settings: VirtualNodeSettings, cluster: OwnKubernetes, veil: RemoteNamespace) -> None:
        self._settings = settings
        self._client = cluster.client
        self._clock = cluster.clock
        self._veil = veil
        self._written: Obj = {}
        """The status as the API server stored it, with quantities in its spelling."""

    async def run(self) -> None:
        """Renews until it is cancelled."""
        while True:
            await asyncio.sleep(RENEW_S)
            try:
                await self.renew()
            except VeilError as error:
                log.warning("the Node cannot be renewed: %s", error.message)

    async def renew(self) -> None:
        """Raises ConfigInvalid if a machine has the Node's name."""
        name, node = self._settings.node_name, await self._registered()
        conditions = self._conditions(node["status"].get("conditions", []))
        if node["status"] != self._written or conditions != node["status"].get("conditions"):
            status = await self._description() | {"conditions": conditions}
            change = [{"op": "replace", "path": "/status", "value": status}]
            self._written = (await self._client.patch(CORE_NODES, name, change, form=JSON_PATCH, subresource="status"))["status"]
        owner = {"apiVersion": "v1", "kind": "Node", "name": name, "uid": node["metadata"]["uid"]}
        now = datetime.fromtimestamp(self._clock.now_s(), UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        lease = {
            "apiVersion": LEASES.api_version,
            "kind": LEASES.kind,
            "metadata": {"name": name, "namespace": "kube-node-lease", "ownerReferences": [owner]},
            "spec": {"holderIdentity": name, "leaseDurationSeconds": LEASE_S, "renewTime": now},
        }
        await self._client.apply(LEASES, lease, manager=COMPONENT, force=True)

    async def _registered(self) -> Obj:
        """The Node has no label kubernetes.io/os, which keeps most DaemonSets away."""
        name, wanted = self._settings.node_name, [_TAINT] if self._settings.taint else []
        if (node := await self._client.find(CORE_NODES, name)) is None:
            labels = {NODE_LABEL: "true", "kubernetes.io/hostname": name, "type": "virtual-kubelet"}
            labels |= {"node.kubernetes.io/exclude-from-external-load-balancers": "true"}
            return await self._client.create(
                CORE_NODES, {"metadata": {"name": name, "labels": labels}, "spec": {"taints": wanted}}
            )
        if not is_virtual(node):
            raise ConfigInvalid(f"the cluster has another Node {name}", hint="choose another `nodeName` in the chart's values")
        taints = node["spec"].get("taints", [])
        if (_TAINT in taints) == self._settings.taint:
            return node
        node["spec"]["taints"] = [one for one in taints if one["key"] != NODE_LABEL] + wanted
        return await self._client.update(CORE_NODES, node)

    async def _description(self) -> Obj:
        version = (await self._client.send(Call(method="GET", path="/version")))["gitVersion"]
        return {
            "capacity": self._settings.budget,
            "allocatable": self._settings.budget,
            "addresses": [{"type": "InternalIP", "address": self._settings.address}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": KUBELET_PORT}},
            "nodeInfo": {
                "kubeletVersion": version,
                "containerRuntimeVersion": f"veil://{__version__}",
                "operatingSystem": "linux",
            },
        }

    def _conditions(self, present: list[Obj]) -> list[Obj]:
        problem, now = self._veil.pods.problem, rfc3339(self._clock.now_s())
        said = {
            "Ready": ("True", "VirtualNodeReady", "the virtual node is running"),
            "VeilUnreachable": ("True", problem.reason, problem.message) if problem else ("False", "Connected", "Veil answers"),
        }
        for kind in ("MemoryPressure", "DiskPressure", "PIDPressure", "NetworkUnavailable"):
            said[kind] = ("False", "NoMachine", "this Node is no machine")
        conditions = {one["type"]: one for one in present}
        for kind, (status, reason, message) in said.items():
            if conditions.get(kind, {}).get("status") != status:
                conditions[kind] = {"type": kind, "status": status, "lastTransitionTime": now, "lastHeartbeatTime": now}
            conditions[kind] = conditions[kind] | {"reason": reason, "message": message}
        return list(conditions.values())


def is_virtual(node: Obj) -> bool:
    """True if a virtual node has made this Node."""
    return NODE_LABEL in node["metadata"].get("labels", {})
