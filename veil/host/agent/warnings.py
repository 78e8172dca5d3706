"""Tells the node's operator which Instances still run with something that the node would not give them now."""

from collections.abc import Callable
from pathlib import Path

from veil.base import presence
from veil.base.types import ReplicaKey
from veil.host.agent.assignments import Assignments, Plans
from veil.host.agent.machine.consent import Consent
from veil.host.agent.network.networks import Networks, RuntimeNetworks
from veil.host.agent.plan.spec import InstancePlan
from veil.host.agent.volumes.directories import VolumeKind, Volumes
from veil.host.agent.volumes.guest_disk import is_lent
from veil.host.runtime.images.credentials import usable
from veil.host.runtime.images.reference import ImageReference, has_registry, parse_reference


class InstanceWarnings:
    """Names the Instances of one agent that its operator has to know of. Each keeps running until it is restarted."""

    def __init__(
        self,
        assignments: Assignments,
        plans: Plans,
        *,
        consent: Consent,
        volumes: Volumes,
        networks: Networks | RuntimeNetworks | None,
    ) -> None:
        self._assignments = assignments
        self._plans = plans
        self._consent = consent
        self._volumes = volumes
        self.networks = networks
        """The node's networks; None where containers have whatever network the runtime gives them."""

    def forbidden(self) -> list[str]:
        """Returns the Instances that have more of the network than they would get now."""
        return self._would_wait(self._consent.is_given)

    def without_place(self) -> list[str]:
        """Returns the Instances whose ``hostPath`` or runtime class the node no longer has, or that see too much of it."""

        def has_place(plan: InstancePlan) -> bool:
            return self._volumes.are_allowed(plan.volumes) and not plan.missing_class and self._consent.shows_processes(plan)

        return self._would_wait(has_place)

    def others_images(self) -> dict[ImageReference, list[str]]:
        """Returns the images that other operators' Instances fetched without a login of their own, with their names."""
        users: dict[ImageReference, list[str]] = {}
        for key, plan in self.plans().items():
            references = {parse_reference(planned.spec.image) for planned in plan.everything} if not plan.own else set()
            for image in references:
                if has_registry(image) and not image.scope and usable(plan.logins.find(image.registry, image.repository)) is None:
                    users.setdefault(image, []).append(self._assignments.name(key))
        return users

    def not_apart(self) -> list[str]:
        """Returns the Instances that share a bridge with others."""

        def is_apart(plan: InstancePlan) -> bool:
            return self.networks is None or plan.network is None or not self.networks.is_shared(plan.network.home.name)

        return self._would_wait(is_apart)

    def guests_on_host_disk(self) -> list[str]:
        """Returns the guests that have their own files or a claim on the host's disk."""
        names = []
        for key, plan in self.plans().items():
            homes = [volume.source.parent for volume in plan.volumes if volume.kind is VolumeKind.CLAIM]
            has_begun = any(presence.exists(planned.spec.stdout.parent) for planned in plan.everything)
            if not plan.own and has_begun and not (self._volumes.guest_folder(key.text) and all(map(is_lent, homes))):
                names.append(self._assignments.name(key))
        return sorted(names)

    def plans(self) -> dict[ReplicaKey, InstancePlan]:
        """Returns the plans of all Instances that have not ended for good."""
        return {key: plan for key, plan in self._plans.current().items() if self._assignments.goes_on(key)}

    def claims(self) -> set[Path]:
        """Returns the directories of the claims that Instances here use, even if the claims' objects have changed or are gone."""
        volumes = [volume for plan in self._plans.current().values() for volume in plan.volumes]
        return {volume.source for volume in volumes if volume.kind is VolumeKind.CLAIM}

    def _would_wait(self, may_start: Callable[[InstancePlan], bool]) -> list[str]:
        return sorted(self._assignments.name(key) for key, plan in self.plans().items() if not may_start(plan))
