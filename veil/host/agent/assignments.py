"""Keeps which Instances are to run on this node, with the plan and the last status of each."""

import logging
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace

from veil.base.types import Figures, Obj, ReplicaKey
from veil.errors import NotFound
from veil.host.agent.network.networks import Networks, RuntimeNetworks
from veil.host.agent.plan.ephemeral import plan_ephemeral
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.runtime_classes import RUNC_ALONE, RuntimeClasses
from veil.host.agent.plan.spec import InstancePlan, LogPaths, Planned, Surroundings, plan_instance
from veil.host.agent.plan.updates import plan_with_updates
from veil.host.agent.status import in_full, same
from veil.host.agent.volumes.directories import Volumes
from veil.model.rollout.names import instance_name
from veil.model.wire.peers.containers import ContainerReport
from veil.model.wire.peers.status import StatusDetails
from veil.model.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus

log = logging.getLogger(__name__)


class Assignments:
    """Holds the desired Instances and publishes their statuses. It calls ``on_status`` with every change of one."""

    def __init__(self, on_status: Callable[[ReplicaKey, InstanceStatus], None]) -> None:
        self._on_status = on_status
        self._desired: dict[ReplicaKey, DesiredInstance] = {}
        self.is_known = False
        """True once the node has assigned anything, also an empty set: the agent removes nothing before."""
        self.ended: frozenset[ReplicaKey] = frozenset()
        """The agent reports these Instances as gone, even if this node never had anything of them."""
        self.statuses: dict[ReplicaKey, InstanceStatus] = {}
        self.containers: dict[ReplicaKey, tuple[ContainerReport, ...]] = {}
        self._full_messages: dict[ReplicaKey, str] = {}
        """The full message of each Instance's last status, as its owner may read it."""

    def assign(self, desired: Mapping[ReplicaKey, DesiredInstance], ended: Iterable[ReplicaKey]) -> set[ReplicaKey]:
        """Replaces the desired Instances. Returns the keys that are new, changed, or not wanted any more."""
        before = self._desired
        self._desired = dict(desired)
        self.ended = frozenset(ended)
        self.is_known = True
        return {key for key in before.keys() | self._desired.keys() if before.get(key) != self._desired.get(key)}

    def without_rivals(
        self, desired: Mapping[ReplicaKey, DesiredInstance], with_files: Iterable[ReplicaKey]
    ) -> Mapping[ReplicaKey, DesiredInstance]:
        """Returns ``desired`` without the keys whose text another key has on this node.

        Files are named by that text, and an owner can find two names that give the same. One workload could then read the
        files of another that runs on a dataset.
        """
        if desired.keys() <= self._desired.keys():
            return desired
        holders: dict[str, ReplicaKey] = {}
        for key in (*self._desired, *with_files, *self.statuses, *desired):
            holders.setdefault(key.text, key)
        held = set(holders.values())
        for key in desired.keys() - held:
            log.warning("%s is not run: the files of another workload here have the same name", key.text)
        return {key: instance for key, instance in desired.items() if key in held}

    def __contains__(self, key: ReplicaKey) -> bool:
        return key in self._desired

    def get(self, key: ReplicaKey) -> DesiredInstance | None:
        return self._desired.get(key)

    def find(self, key: ReplicaKey) -> DesiredInstance:
        """Returns a desired Instance. Raises NotFound."""
        if (desired := self._desired.get(key)) is None:
            raise NotFound("this node does not run the Pod", hint="it has moved: `veil get pods -o wide` shows its node")
        return desired

    def all(self) -> Mapping[ReplicaKey, DesiredInstance]:
        return self._desired

    def name(self, key: ReplicaKey) -> str:
        """Returns ``namespace/name`` of an assigned Instance, for people to read."""
        desired = self._desired[key]
        return f"{desired.namespace}/{instance_name(desired.workload, key.generation, key.replica)}"

    def goes_on(self, key: ReplicaKey) -> bool:
        """True if the Instance is to run and has not ended for good."""
        return key in self._desired and not self.has_finished(key)

    def has_finished(self, key: ReplicaKey) -> bool:
        """True if the Instance's last status says that it has ended for good."""
        status = self.statuses.get(key)
        return status is not None and status.phase in ("Succeeded", "Failed")

    def details(self, key: ReplicaKey) -> StatusDetails:
        """Returns the part of an Instance's status that only its home nodes get."""
        return StatusDetails(message=self._full_messages.get(key, "")[:REASON_MAX_CHARS], containers=self.containers.get(key, ()))

    def words(self) -> dict[ReplicaKey, tuple[str, str]]:
        """Returns the reason and the full message of each Instance whose status has a reason."""
        return {
            key: (self.statuses[key].reason, message) for key, message in self._full_messages.items() if self.statuses[key].reason
        }

    def forget(self, key: ReplicaKey) -> None:
        """Forgets the status of an Instance of which nothing is left."""
        self.statuses.pop(key, None)
        self.containers.pop(key, None)
        self._full_messages.pop(key, None)

    def publish(self, key: ReplicaKey, status: InstanceStatus, *, said: str = "") -> None:
        """Reports an Instance's status. ``said``: the runtime's own words, which go into its details."""
        self._full_messages[key] = in_full(status, said)
        before = self.statuses.get(key)
        self.statuses[key] = status
        if not same(before, status):
            self._on_status(key, status)


class Plans:
    """Makes the plan of each Instance once, so that a look at everything does not read every template again."""

    def __init__(
        self,
        node: str,
        log_paths: LogPaths,
        volumes: Volumes,
        networks: Networks | RuntimeNetworks | None,
        classes: RuntimeClasses = RUNC_ALONE,
        share: Callable[[], Figures | None] = lambda: None,
        *,
        bounds_guests: bool = True,
    ) -> None:
        """``bounds_guests``: the runtime holds all guests together to a part of the machine."""
        self._bounds_guests = bounds_guests
        self._node = node
        self._log_paths = log_paths
        self._volumes = volumes
        self._networks = networks
        self._classes = classes
        self._share = share
        self._made: dict[ReplicaKey, tuple[DesiredInstance, InstancePlan]] = {}
        self.ephemeral: dict[ReplicaKey, dict[str, Planned]] = {}
        """The ephemeral containers that wait or run, by name."""

    def of(self, desired: DesiredInstance) -> InstancePlan:
        """Returns the Instance's plan. Raises InvalidInput for a template that cannot be run."""
        cached = self._made.get(desired.key)
        if cached is None or cached[0] != desired:
            cached = (desired, self._make(desired))
            self._made[desired.key] = cached
        return cached[1]

    def current(self) -> dict[ReplicaKey, InstancePlan]:
        """Returns the present plans, by Instance, with their ephemeral containers."""
        return {key: self.with_ephemeral(key, plan) for key, (_, plan) in self._made.items()}

    def with_ephemeral(self, key: ReplicaKey, plan: InstancePlan) -> InstancePlan:
        """Returns ``plan`` with the Instance's ephemeral containers, for callers that measure or check everything that runs."""
        return replace(plan, inits=(*plan.inits, *added.values())) if (added := self.ephemeral.get(key)) else plan

    def of_ephemeral(self, desired: DesiredInstance, container: Obj) -> Planned:
        """Returns the plan of one ephemeral container. Raises InvalidInput."""
        return plan_ephemeral(desired, container, lambda changed: plan_instance(changed, self._surroundings(desired)))

    def forget(self, key: ReplicaKey) -> None:
        self._made.pop(key, None)

    def _make(self, desired: DesiredInstance) -> InstancePlan:
        return plan_with_updates(desired, self._surroundings(desired))

    def _surroundings(self, desired: DesiredInstance) -> Surroundings:
        instance = desired.key.text
        return Surroundings(
            node=self._node,
            log_paths=self._log_paths,
            volumes_home=self._volumes.home(instance),
            claims_home=self._volumes.claims(desired.key.object_id, desired.uid, desired.line),
            network_home=self._networks.home(instance) if self._networks is not None else None,
            network_by_runtime=self._networks is not None and self._networks.by_runtime,
            classes=self._classes,
            nfs=self._volumes.nfs.find,
            share=None if desired.own else self._share(),
            requests_are_limits=not (desired.own or self._bounds_guests),
        )
