"""Makes the plan of each desired Instance once, so that a look at everything does not read every template again."""

from veil.agent.network.networks import Networks, RuntimeNetworks
from veil.agent.plan.keys import DesiredInstance
from veil.agent.plan.runtime_classes import RUNC_ALONE, RuntimeClasses
from veil.agent.plan.spec import InstancePlan, LogPaths, Surroundings, plan_instance
from veil.agent.volumes.directories import Volumes
from veil.types import ReplicaKey


class Plans:
    """Keeps the plans of one node's Instances."""

    def __init__(
        self,
        node: str,
        log_paths: LogPaths,
        volumes: Volumes,
        networks: Networks | RuntimeNetworks | None,
        classes: RuntimeClasses = RUNC_ALONE,
    ) -> None:
        self._node = node
        self._log_paths = log_paths
        self._volumes = volumes
        self._networks = networks
        self._classes = classes
        self._made: dict[ReplicaKey, tuple[DesiredInstance, InstancePlan]] = {}

    def of(self, desired: DesiredInstance) -> InstancePlan:
        """Returns the Instance's plan. Raises InvalidInput for a template that cannot be run."""
        made = self._made.get(desired.key)
        if made is None or made[0] != desired:
            made = self._made[desired.key] = (desired, self._make(desired))
        return made[1]

    def made(self) -> dict[ReplicaKey, InstancePlan]:
        """Returns the present plans, by Instance."""
        return {key: plan for key, (_, plan) in self._made.items()}

    def forget(self, key: ReplicaKey) -> None:
        self._made.pop(key, None)

    def _make(self, desired: DesiredInstance) -> InstancePlan:
        instance = desired.key.text
        surroundings = Surroundings(
            node=self._node,
            log_paths=self._log_paths,
            volumes_home=self._volumes.home(instance),
            claims_home=self._volumes.claims(desired.key.object_id, desired.uid),
            network_home=self._networks.home(instance) if self._networks is not None else None,
            network_by_runtime=self._networks is not None and self._networks.by_runtime,
            classes=self._classes,
            nfs=self._volumes.nfs.find,
        )
        return plan_instance(desired, surroundings)
