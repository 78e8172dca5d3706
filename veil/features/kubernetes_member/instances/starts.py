"""Lets an Instance's pod be made: isolates it, makes or starts its controller, and keeps its network informed."""

import logging
from collections.abc import Collection
from dataclasses import dataclass, field, replace
from typing import NamedTuple, Protocol

from veil.base.types import Clock, ReplicaKey
from veil.errors import ContainerFailed, Forbidden, ImageUnavailable, InvalidInput, ManifestInvalid, Refused, Unavailable
from veil.features.kubernetes_member.instances.decisions import holds_claims
from veil.features.kubernetes_member.instances.hindrances import NO_POD_S, Hindrance, Obstacle
from veil.features.kubernetes_member.instances.image_pins import ImagePins
from veil.features.kubernetes_member.instances.views import InstanceView
from veil.features.kubernetes_member.instances.workloads import InstanceWorkloads
from veil.features.kubernetes_member.network.pod_network import GatewayNetwork
from veil.features.kubernetes_member.objects.claims import claim_name
from veil.features.kubernetes_member.objects.instance import objects_of
from veil.features.kubernetes_member.objects.surroundings import PodSurroundings
from veil.host.agent.backoff import REFUSED_FIRST_S, REFUSED_MAX_S, Trouble, after_failure
from veil.host.agent.machine.image_pulls import EveryImage, ImagePolicy
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.spec import InstancePlan
from veil.host.agent.status import (
    CONTAINER_CREATING,
    CONTAINER_ERROR,
    IMAGE_PULL,
    NETWORK_UNAVAILABLE,
    OBJECT_MISSING,
    VOLUME_UNAVAILABLE,
    WAITING_FOR_CLAIM,
)
from veil.host.agent.volumes.directories import VolumeKind

log = logging.getLogger(__name__)

RESUME_S = 3.0
"""How long a stopped controller stays so before it is started.

The guard stops it when the node was frozen, and the node's first look at its leases after that may withdraw the permission.
"""

WAIT_S = 1.0
"""How often a waiting Instance checks whether the pods or the name that it waits for are gone, or its images are pinned."""


class InstanceNetworks(Protocol):
    """Names the part of :class:`veil.features.kubernetes_member.network.networks.PodNetworks` that the agent uses."""

    async def prepare(self, desired: DesiredInstance) -> GatewayNetwork: ...

    async def set_address(self, key: ReplicaKey, address: str) -> None: ...

    async def remove(self, key: ReplicaKey) -> None: ...

    async def remove_others(self, keys: Collection[ReplicaKey]) -> None: ...

    def notice(self, key: ReplicaKey) -> str: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class PodSetup:
    """Holds what a node gives to the pods of its Instances."""

    surroundings: PodSurroundings
    networks: InstanceNetworks
    image_policy: ImagePolicy = field(default_factory=EveryImage)


class StartDelay(NamedTuple):
    """Says when to look again, and why the Instance waits. Without a ``reason`` its pod is on its way."""

    again_s: float
    reason: str = ""
    message: str = ""
    hindrance: Hindrance | None = None


class PodStarts:
    """Starts Instances that may start, and pauses after each refusal. Methods raise RuntimeUnavailable and OSError."""

    def __init__(self, workloads: InstanceWorkloads, clock: Clock, setup: PodSetup) -> None:
        self._workloads = workloads
        self._clock = clock
        self.setup = setup
        self._networks = setup.networks
        self._pins = ImagePins(setup.surroundings.registry_hosts)
        self._prepared: dict[ReplicaKey, DesiredInstance] = {}
        self._addresses: dict[ReplicaKey, str] = {}
        self._stopped_s: dict[ReplicaKey, float] = {}
        self._troubles: dict[ReplicaKey, Trouble] = {}

    async def start(self, desired: DesiredInstance, plan: InstancePlan, template: str, view: InstanceView) -> StartDelay:
        """Makes or starts the controller, unless it has to wait. Raises InvalidInput for a template that no node can run."""
        key = desired.key
        now_s = self._clock.now_s()
        if (trouble := self._troubles.get(key)) is not None and trouble.holds(now_s):
            return self._delay(key)
        if desired.lacks_key:
            return StartDelay(WAIT_S, OBJECT_MISSING, "a ConfigMap or Secret has lost a key that it needs")
        if desired.awaits_objects or any(pod.is_deleted and pod.is_awaited(now_s) for pod in view.pods):
            return StartDelay(WAIT_S)
        claims = {claim_name(volume) for volume in plan.volumes if volume.kind is VolumeKind.CLAIM}
        if claims and holds_claims(self._workloads.deleted_pods(), claims):
            return StartDelay(WAIT_S, VOLUME_UNAVAILABLE, "an earlier Pod may still use one of its volumes")
        if view.controller is not None:
            since_s = self._stopped_s.setdefault(key, self._clock.monotonic_s())
            if (left_s := since_s + RESUME_S - self._clock.monotonic_s()) > 0:
                return StartDelay(left_s)
        try:
            network = await self._prepare(desired)
        except ContainerFailed as error:
            self._fail(key, NETWORK_UNAVAILABLE, error.message)
            return self._delay(key)
        if view.controller is None:
            return await self._create(desired, plan, template, network)
        await self._workloads.switch(view.controller, runs=True)
        return StartDelay(WAIT_S)

    async def _create(self, desired: DesiredInstance, plan: InstancePlan, template: str, network: GatewayNetwork) -> StartDelay:
        key = desired.key
        try:
            if (pins := self._pins.of(key, plan)) is None:
                return self._delay(key)._replace(again_s=WAIT_S) if key in self._troubles else StartDelay(WAIT_S)
        except ImageUnavailable as error:
            self._fail(key, IMAGE_PULL, error.message)
            return self._delay(key)
        surroundings = replace(self.setup.surroundings, with_network=network.applied, node_address=network.address, pins=pins)
        if any(volume.kind is VolumeKind.CLAIM for volume in plan.volumes):  # only a StatefulSet depends on the version
            surroundings = replace(surroundings, version=await self._workloads.version())
        try:
            objects = objects_of(desired, surroundings)
        except Forbidden as error:
            log.warning("%s: %s", key.text, error.message)
            self._fail(key, CONTAINER_ERROR, error.message)
            return self._delay(key)
        except Unavailable:
            return StartDelay(WAIT_S, WAITING_FOR_CLAIM)
        try:
            is_made = await self._workloads.create(objects, template)
        except (Refused, InvalidInput) as error:
            # The message of an invalid object quotes the template.
            self.refused(key, plan, error.message if isinstance(error, Refused) else _fields_of(error))
            return self._delay(key)
        return StartDelay(WAIT_S, hindrance=None if is_made else Hindrance(Obstacle.NO_POD, NO_POD_S))

    def refused(self, key: ReplicaKey, plan: InstancePlan, why: str) -> None:
        """Notes that Kubernetes does not accept an Instance now. Only the log says ``why``: it may tell how full the quota is."""
        log.warning("the cluster refuses %s: %s", key.text, why)
        self._fail(key, CONTAINER_CREATING, f"container {plan.everything[0].name} is being created")

    def _fail(self, key: ReplicaKey, reason: str, message: str) -> None:
        before = self._troubles.get(key)
        now_s = self._clock.now_s()
        self._troubles[key] = after_failure(
            before, reason=reason, message=message, now_s=now_s, first_s=REFUSED_FIRST_S, most_s=REFUSED_MAX_S
        )

    def _delay(self, key: ReplicaKey) -> StartDelay:
        trouble = self._troubles[key]
        is_pull_failure = trouble.reason == IMAGE_PULL  # as after a kubelet's failed pull, the Instance stays
        hindrance = Hindrance(Obstacle.REFUSED, NO_POD_S if trouble.reason == NETWORK_UNAVAILABLE else 0.0)
        return StartDelay(
            trouble.until_s - self._clock.now_s(), trouble.reason, trouble.message, None if is_pull_failure else hindrance
        )

    async def _prepare(self, desired: DesiredInstance) -> GatewayNetwork:
        network = await self._networks.prepare(desired)
        if desired.sealed_spec is not None and not desired.lacks_key:
            await self._refresh(desired, network)
        self._prepared[desired.key] = desired
        return network

    async def _refresh(self, desired: DesiredInstance, network: GatewayNetwork) -> None:
        surroundings = replace(self.setup.surroundings, with_network=network.applied, node_address=network.address)
        try:
            await self._workloads.refresh_secrets(desired.key, objects_of(desired, surroundings))
        except (Refused, InvalidInput) as error:
            log.warning("%s keeps its last ConfigMaps and Secrets: %s", desired.key.text, error.reason)

    async def adopt(self, desired: DesiredInstance) -> None:
        """Notes that the controller is active, and keeps the network of an Instance that an earlier agent started.

        Raises ContainerFailed too.
        """
        self._stopped_s.pop(desired.key, None)
        if self._prepared.get(desired.key) != desired:
            await self._prepare(desired)

    async def tell_address(self, key: ReplicaKey, view: InstanceView) -> None:
        """Tells the network the address of the Instance's pod. One that is ending keeps it until another pod has one."""
        pods = [pod for pod in view.pods if pod.address and pod.is_awaited(self._clock.now_s())]
        pod = max(pods, key=lambda pod: (pod.is_live, pod.created_s), default=None)
        address = pod.address if pod is not None else ""
        if self._addresses.get(key) != address:
            await self._networks.set_address(key, address)
            self._addresses[key] = address

    async def forget(self, key: ReplicaKey) -> None:
        """Forgets an Instance of which nothing runs, and its network."""
        self._pins.forget(key)
        await self._networks.remove(key)
        for by_instance in (self._prepared, self._addresses, self._stopped_s, self._troubles):
            by_instance.pop(key, None)


def _fields_of(error: InvalidInput) -> str:
    return "invalid: " + (
        ", ".join(field_error.path for field_error in error.errors) if isinstance(error, ManifestInvalid) else error.message
    )
