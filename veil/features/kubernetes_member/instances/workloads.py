"""Reads and writes what the namespace has of Instances: controllers, pods and Secrets. Nothing is decided here."""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace

import msgspec

from veil.base.types import Obj, ReplicaKey
from veil.client import requests
from veil.client.mirror import Mirror
from veil.errors import AlreadyExists, Conflict, Forbidden, InvalidInput, NotFound
from veil.features.kubernetes_member.instances.views import (
    TEMPLATE,
    ControllerView,
    InstanceView,
    PodView,
    controller_view,
    pod_view,
)
from veil.features.kubernetes_member.kinds import CLAIMS, CONTROLLERS, PODS, SECRETS
from veil.features.kubernetes_member.marks import INSTANCE, PodRole, instance_of
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.features.kubernetes_member.objects.controllers import switch
from veil.features.kubernetes_member.objects.instance import InstanceObjects
from veil.features.kubernetes_member.objects.secret_values import data_for

log = logging.getLogger(__name__)

OURS = PodRole.INSTANCE.selector


class InstanceWorkloads:
    """Follows the controllers and pods of all Instances. Methods that ask the API server raise as the namespace's do."""

    def __init__(self, namespace: KubernetesNamespace) -> None:
        self._namespace = namespace
        self._pods = Mirror(namespace, PODS, OURS)
        self._controllers = {kind: Mirror(namespace, resource, OURS) for kind, resource in CONTROLLERS.items()}
        self.mirrors = (self._pods, *self._controllers.values())
        """The caller has to run each of these mirrors."""

    def subscribe(self, on_change: Callable[[ReplicaKey], None], on_state: Callable[[], None]) -> None:
        def changed(obj: Obj) -> None:
            if (key := instance_of(obj)) is not None:
                on_change(key)

        for mirror in self.mirrors:
            mirror.subscribe(changed, on_state)

    @property
    def is_current(self) -> bool:
        return all(mirror.is_current for mirror in self.mirrors)

    @property
    def is_away(self) -> bool:
        """True if the API server was asked and does not serve. At the start it is neither away nor current."""
        return any(mirror.problem is not None for mirror in self.mirrors)

    def keys(self) -> set[ReplicaKey]:
        return {key for mirror in self.mirrors for obj in mirror.objects.values() if (key := instance_of(obj)) is not None}

    def of(self, key: ReplicaKey) -> InstanceView:
        """Returns what the mirrors have of an Instance. They are a moment behind."""
        controllers = {kind: mirror.objects.values() for kind, mirror in self._controllers.items()}
        return _view(key, controllers, self._pods.objects.values())

    async def fresh(self, key: ReplicaKey) -> InstanceView:
        """Returns what the API server has of an Instance now. Only that proves that something is not there."""
        labels = f"{OURS},{INSTANCE}={key.text}"
        controllers = {
            kind: (await self._namespace.list(resource, labels=labels))["items"] for kind, resource in CONTROLLERS.items()
        }
        return _view(key, controllers, (await self._namespace.list(PODS, labels=labels))["items"])

    async def version(self) -> str:
        """Returns the API server's version, which changes while the node runs."""
        return await self._namespace.version()

    def deleted_pods(self) -> list[PodView]:
        """Returns the pods of all Instances that are being deleted."""
        return [pod_view(pod) for pod in self._pods.objects.values() if pod["metadata"].get("deletionTimestamp")]

    async def create(self, objects: InstanceObjects, template: str) -> bool:
        """Makes an Instance's objects, and lets it run. Returns False if a controller has that name already."""
        for claim in objects.claims:
            await self._put_claim(claim)
        for secret in objects.secrets:
            await self._namespace.apply(SECRETS, secret)
        controller = objects.controller
        kind = objects.controller["kind"]
        metadata = controller["metadata"] | {"annotations": controller["metadata"]["annotations"] | {TEMPLATE: template}}
        try:
            await self._namespace.create(
                CONTROLLERS[kind], controller | {"metadata": metadata, "spec": controller["spec"] | switch(kind, runs=True)}
            )
        except AlreadyExists:
            return False
        return True

    async def refresh_secrets(self, key: ReplicaKey, objects: InstanceObjects) -> None:
        """Gives the values of ``objects`` to the Instance's controller, if it has one. The kubelet then updates the files."""
        controllers = self._controllers[objects.controller["kind"]].objects.values()
        for running in [controller for controller in controllers if instance_of(controller) == key]:
            for secret in objects.secrets:
                data = data_for(running, objects.controller, secret) if secret["type"] == "Opaque" else secret["data"]
                await self._namespace.patch(SECRETS, secret["metadata"]["name"], {"data": data})

    async def _put_claim(self, claim: Obj) -> None:
        """Enlarges or makes a claim, in this order: a full quota refuses to create even a claim that is there."""
        name = claim["metadata"]["name"]
        try:
            await self._namespace.patch(CLAIMS, name, {"spec": {"resources": claim["spec"]["resources"]}})
        except NotFound:
            with contextlib.suppress(AlreadyExists):
                await self._namespace.create(CLAIMS, claim)
        except (Forbidden, InvalidInput) as error:
            log.warning("the claim %s keeps its size: %s", name, error.message)

    async def switch(self, controller: ControllerView, *, runs: bool) -> None:
        """Starts or stops a controller, unless it has changed since it was read: the mirror then reports that change."""
        change = {"metadata": {"resourceVersion": controller.version}, "spec": switch(controller.kind, runs=runs)}
        with contextlib.suppress(Conflict, NotFound):
            await self._namespace.patch(CONTROLLERS[controller.kind], controller.name, change)

    async def delete(self, controller: ControllerView) -> None:
        """Deletes a controller in the foreground: it stays until its pods are gone, so no pod appears after it has vanished."""
        options = {"propagationPolicy": "Foreground", "preconditions": {"uid": controller.uid}}
        call = requests.delete(CONTROLLERS[controller.kind], controller.name, self._namespace.name)
        with contextlib.suppress(Conflict, NotFound):
            await self._namespace.send(replace(call, body=msgspec.json.encode(options)))

    async def abandon(self, controller: ControllerView) -> None:
        """Lets a deleted controller go without its pods, which frees its name."""
        with contextlib.suppress(Conflict):
            await self._namespace.delete(CONTROLLERS[controller.kind], controller.name, uid=controller.uid)

    async def delete_pods(self, pods: Iterable[PodView], grace_s: int | None = None) -> None:
        for pod in pods:
            with contextlib.suppress(Conflict):
                await self._namespace.delete(PODS, pod.name, uid=pod.uid, grace_s=grace_s)

    async def delete_secrets(self, key: ReplicaKey) -> None:
        secrets = await self._namespace.list(SECRETS, labels=f"{OURS},{INSTANCE}={key.text}")
        await asyncio.gather(*(self._namespace.delete(SECRETS, secret["metadata"]["name"]) for secret in secrets["items"]))

    async def with_secrets(self) -> set[ReplicaKey]:
        """Returns the Instances that have Secrets, without reading what is in them."""
        call = requests.listing(SECRETS, self._namespace.name, labels=OURS)
        secrets = await self._namespace.send(
            replace(call, accept="application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1")
        )
        return {key for secret in secrets["items"] or () if (key := instance_of(secret)) is not None}


def _view(key: ReplicaKey, controllers: Mapping[str, Iterable[Obj]], pods: Iterable[Obj]) -> InstanceView:
    text = key.text
    controller_views = [
        controller_view(kind, controller)
        for kind, of_kind in controllers.items()
        for controller in of_kind
        if _is_of(controller, text)
    ]
    return InstanceView(
        controller=next(iter(controller_views), None), pods=tuple(pod_view(pod) for pod in pods if _is_of(pod, text))
    )


def _is_of(obj: Obj, instance: str) -> bool:
    return bool(obj["metadata"]["labels"].get(INSTANCE) == instance)
