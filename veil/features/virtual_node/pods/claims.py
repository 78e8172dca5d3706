"""Provisions the StorageClass `veil`: a claim in Veil for each PersistentVolume, until Kubernetes releases that volume."""

import asyncio
from contextlib import suppress
from math import ceil

from veil.base.concurrency.work_queue import WorkQueue
from veil.base.types import Obj
from veil.client.kinds import CORE_CLAIMS
from veil.client.mirror import Mirror
from veil.errors import AlreadyExists, InvalidInput, NotFound, VeilError
from veil.features.virtual_node.cluster import OwnKubernetes, WatchScope, delete_object
from veil.features.virtual_node.kinds import CLASS, DRIVER, NODE_LABEL, VOLUMES, remote_name
from veil.features.virtual_node.remote import RemoteNamespace
from veil.features.virtual_node.settings import VirtualNodeSettings
from veil.features.virtual_node.translation.admission import closed
from veil.model.kube_rules.quantity import amount


class Provisioner:
    """Deletes data only for a volume that Kubernetes has released with the policy Delete, and never because of an absence."""

    def __init__(self, settings: VirtualNodeSettings, cluster: OwnKubernetes, veil: RemoteNamespace) -> None:
        self._settings = settings
        self._cluster = cluster
        self._veil = veil
        self._claims = Mirror(WatchScope(cluster.client), CORE_CLAIMS, key="uid")
        self._volumes = Mirror(WatchScope(cluster.client), VOLUMES, f"{NODE_LABEL}={settings.node_name}", key="uid")
        self._queue = WorkQueue("claims", self._reconcile)
        for mirror in (self._claims, self._volumes):
            mirror.subscribe(lambda obj: self._queue.add(obj["metadata"]["uid"]))

    async def run(self) -> None:
        """Works until it is cancelled."""
        self._queue.start()
        try:
            await asyncio.gather(self._claims.run(), self._volumes.run())
        finally:
            await self._queue.close()

    async def _reconcile(self, uid: str) -> None:
        if (claim := self._claims.objects.get(uid)) and self._waits_for_us(claim):
            try:
                await self._provision(claim)
            except VeilError as error:
                await self._cluster.report(claim, "ProvisioningFailed", error.message, kind=CORE_CLAIMS.kind)
                raise
        elif (volume := self._volumes.objects.get(uid)) and _is_given_up(volume):
            with suppress(NotFound):
                await self._veil.client.delete(CORE_CLAIMS, volume["spec"]["csi"]["volumeHandle"], self._veil.name)
            await delete_object(self._cluster.client, VOLUMES, volume)

    def _waits_for_us(self, claim: Obj) -> bool:
        annotations = claim["metadata"].get("annotations", {})
        selected = (
            annotations.get("volume.kubernetes.io/storage-provisioner"),
            annotations.get("volume.kubernetes.io/selected-node"),
        )
        is_open = not claim["spec"].get("volumeName") and "deletionTimestamp" not in claim["metadata"]
        return is_open and selected == (DRIVER, self._settings.node_name)

    async def _provision(self, claim: Obj) -> None:
        metadata = claim["metadata"]
        spec = claim["spec"]
        if self._settings.opened(metadata["namespace"]) is None:
            raise InvalidInput(closed(metadata["namespace"]))
        if spec["storageClassName"] != CLASS:  # another class may promise to retain the data
            raise InvalidInput(f"the virtual node serves only the StorageClass {CLASS}: name it in the claim")
        if spec.get("volumeMode") == "Block" or spec.keys() & {"dataSource", "dataSourceRef", "selector"}:
            raise InvalidInput("a volume in Veil is an empty directory: remove volumeMode, dataSource and selector")
        size = str(ceil(amount(spec["resources"]["requests"]["storage"])))
        wanted = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
        with suppress(AlreadyExists):
            await self._veil.create(CORE_CLAIMS, {"metadata": {"name": remote_name(metadata["uid"])}, "spec": wanted})
        with suppress(AlreadyExists):
            await self._cluster.client.create(VOLUMES, _volume_for(claim, self._settings.node_name))


def _is_given_up(volume: Obj) -> bool:
    return (volume["status"].get("phase"), volume["spec"]["persistentVolumeReclaimPolicy"]) == ("Released", "Delete")


def _volume_for(claim: Obj, node_name: str) -> Obj:
    metadata = claim["metadata"]
    spec = claim["spec"]
    on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node_name]}
    return {
        "metadata": {
            "name": f"pvc-{metadata['uid']}",
            "labels": {NODE_LABEL: node_name},
            "annotations": {"pv.kubernetes.io/provisioned-by": DRIVER},
        },
        "spec": {
            "accessModes": spec["accessModes"],
            "capacity": {"storage": spec["resources"]["requests"]["storage"]},
            "claimRef": {name: metadata[name] for name in ("namespace", "name", "uid")},
            "csi": {"driver": DRIVER, "volumeHandle": remote_name(metadata["uid"])},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
            "persistentVolumeReclaimPolicy": "Delete",
            "storageClassName": spec["storageClassName"],
        },
    }
