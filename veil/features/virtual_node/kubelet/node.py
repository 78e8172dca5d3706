"""Registers the Node and renews its Lease. The Node shows the owner's budget, and nothing that is measured."""

import asyncio
import logging
from datetime import UTC, datetime

from veil import __version__
from veil.base.types import Obj, rfc3339
from veil.client.kinds import CORE_NODES
from veil.client.requests import JSON_PATCH, Call
from veil.errors import ConfigInvalid, VeilError
from veil.features.virtual_node.cluster import OwnKubernetes
from veil.features.virtual_node.kinds import COMPONENT, LEASES, NODE_LABEL
from veil.features.virtual_node.kubelet.certificate import ServingCertificate
from veil.features.virtual_node.remote import RemoteNamespace
from veil.features.virtual_node.settings import VirtualNodeSettings

log = logging.getLogger(__name__)

KUBELET_PORT = 10250
RENEW_S = 10.0
LEASE_S = 40

_TAINT = {"key": NODE_LABEL, "value": "true", "effect": "NoSchedule"}
_NO_MACHINE = {
    "type": "virtual-kubelet",
    "node.kubernetes.io/exclude-from-external-load-balancers": "true",
    "kubernetes.azure.com/managed": "false",
}
"""These labels tell a cloud's controllers that the Node is none of their machines. They delete such a Node while it is silent."""


class NodeRegistration:
    """Keeps the Node registered and ready, even while Veil does not answer: Kubernetes would evict Pods that still run."""

    def __init__(
        self, settings: VirtualNodeSettings, cluster: OwnKubernetes, veil: RemoteNamespace, certificate: ServingCertificate
    ) -> None:
        self._certificate = certificate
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
        """Registers the Node, and renews its status and its Lease. Raises ConfigInvalid if a machine has the Node's name."""
        name = self._settings.node_name
        node = await self._registered()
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
        """Creates or updates the Node, and returns it. It gets no label kubernetes.io/os, so most DaemonSets stay away."""
        name = self._settings.node_name
        if (node := await self._client.find(CORE_NODES, name)) is None:
            return await self._client.create(CORE_NODES, self._with_settings({"metadata": {"name": name}, "spec": {}}))
        if not is_virtual(node):
            raise ConfigInvalid(f"the cluster has another Node {name}", hint="choose another `nodeName` in the chart's values")
        wanted = self._with_settings(node)
        return node if wanted == node else await self._client.update(CORE_NODES, wanted)

    def _with_settings(self, node: Obj) -> Obj:
        """Returns the Node with the chart's settings, and keeps what an administrator has set.

        Raises ConfigInvalid for another providerID, which Kubernetes never changes.
        """
        settings = self._settings
        spec = dict(node["spec"])
        labels = _NO_MACHINE | {"kubernetes.io/hostname": settings.node_name} | node["metadata"].get("labels", {})
        labels |= settings.node_labels | {NODE_LABEL: labels.get(NODE_LABEL, "true")}
        if (_TAINT in spec.get("taints", ())) != settings.taint:
            others = [taint for taint in spec.get("taints", ()) if taint["key"] != NODE_LABEL]
            spec["taints"] = [*others, _TAINT] if settings.taint else others
        if settings.provider_id and spec.setdefault("providerID", settings.provider_id) != settings.provider_id:
            raise ConfigInvalid(
                f"the Node has the providerID {spec['providerID']}, which cannot change",
                hint=f"keep that value, or run `kubectl delete node {settings.node_name}`",
            )
        return node | {"metadata": node["metadata"] | {"labels": labels}, "spec": spec}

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
        problem = self._veil.pods.problem
        now = rfc3339(self._clock.now_s())
        wanted = {
            "Ready": ("True", "VirtualNodeReady", "the virtual node is running"),
            "VeilUnreachable": ("True", problem.reason, problem.message) if problem else ("False", "Connected", "Veil answers"),
        }
        unsigned = self._certificate.problem
        wanted["CertificateUnsigned"] = ("True", *unsigned) if unsigned else ("False", "Signed", "the cluster has signed it")
        for kind in ("MemoryPressure", "DiskPressure", "PIDPressure", "NetworkUnavailable"):
            wanted[kind] = ("False", "NoMachine", "this Node is no machine")
        conditions = {condition["type"]: condition for condition in present}
        for kind, (status, reason, message) in wanted.items():
            if conditions.get(kind, {}).get("status") != status:
                conditions[kind] = {"type": kind, "status": status, "lastTransitionTime": now, "lastHeartbeatTime": now}
            conditions[kind] = conditions[kind] | {"reason": reason, "message": message}
        return list(conditions.values())


def is_virtual(node: Obj) -> bool:
    """True if a virtual node has made this Node."""
    return NODE_LABEL in node["metadata"].get("labels", {})
