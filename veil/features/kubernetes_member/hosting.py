"""These parts hold room in one namespace of a Kubernetes cluster, and run Instances there as pods."""

from msgspec import structs

from veil.base.concurrency.loops import restart_on_error
from veil.base.concurrency.task_set import TaskSet
from veil.base.types import ObjectId, ReplicaKey
from veil.client.mirror import Mirror
from veil.features.kubernetes_member import installation
from veil.features.kubernetes_member.guard import heartbeat
from veil.features.kubernetes_member.instances.agent import PodAgent
from veil.features.kubernetes_member.instances.starts import PodSetup
from veil.features.kubernetes_member.kinds import PODS, QUOTAS
from veil.features.kubernetes_member.namespace import KubernetesNamespace, account_config
from veil.features.kubernetes_member.network.networks import PodNetworks
from veil.features.kubernetes_member.network.trial import NOT_ENFORCED, PUBLIC_ADDRESSES, PolicyTrial
from veil.features.kubernetes_member.objects.refusal import gives_gpus, refusal
from veil.features.kubernetes_member.objects.surroundings import PodSurroundings
from veil.features.kubernetes_member.room import keeper
from veil.features.kubernetes_member.room.capacity import HeldCapacity
from veil.host.agent.machine.consent import Consent
from veil.host.agent.plan.builds import Builds
from veil.host.agent.volumes.data_directories import KeptData
from veil.host.services.gateway_supervisor import GatewaySupervisor
from veil.model.wire.needs import MachineNeeds
from veil.model.wire.objects import Resources
from veil.model.wire.offers import NodeOffers
from veil.model.wire.site_rules import SiteRefusal, SiteRule
from veil.node.conditions.health import Condition, ConditionVerdict
from veil.node.loop import Periodic
from veil.node.offers import offers_of
from veil.node.ports.hosting import ForeignRuntime, HostingPorts
from veil.node.runtimes import registries_of
from veil.secrecy.placement.rules.policies import LentShare
from veil.secrecy.placement.settings import PRESETS

RECORDS = "pods"
"""The agent keeps its records in this folder of the node's directory."""


class PodHosting:
    """Implements :class:`veil.node.ports.hosting.Hosting` in ``namespace``. It gives nothing of the cluster's machines."""

    slots = None

    def __init__(self, node: HostingPorts, namespace: KubernetesNamespace) -> None:
        settings = node.settings
        clock = node.clock
        cluster = settings.kubernetes
        self._settings = settings
        self._node = node
        self._pods = Mirror(namespace, PODS)
        self._quotas = Mirror(namespace, QUOTAS)
        self._heartbeat = heartbeat.LeaseHeartbeat(namespace, clock, PRESETS[settings.preset].lease_s)
        self.capacity = HeldCapacity(
            clock,
            cluster,
            pods=self._pods,
            quotas=self._quotas,
            closed=lambda: not self._heartbeat.is_heard,
            instances_max=settings.instances,
        )
        self._keeper = keeper.PlaceholderKeeper(namespace, self.capacity, clock, cluster)
        self._installation = installation.InstallationCheck(namespace, namespace.name)
        self._trial = PolicyTrial(namespace, node.random, settings=cluster)
        self._offers = offers_of(settings, Consent(), node.classes)
        self.builds = Builds(None, registries_of(settings))
        self.services = GatewaySupervisor(settings.directory, clock, on_served=node.on_served)
        self._networks = PodNetworks(namespace, self.services, clock, settings=cluster, allowed=settings.network_allow)
        surroundings = PodSurroundings(
            node=settings.name, settings=cluster, grace_max_s=settings.grace_max_s, registry_hosts=settings.registry_hosts
        )
        self.agent = PodAgent(
            namespace,
            clock,
            settings.directory / RECORDS,
            node.on_status,
            setup=PodSetup(surroundings=surroundings, networks=self._networks, image_policy=node.images),
            on_gone=node.on_gone,
        )
        self.meter = self.agent.meter
        self._tasks = TaskSet()

    @property
    def offers(self) -> NodeOffers:
        return self._offers if self._node.share() is None else structs.replace(self._offers, share=True, ask_freely=True)

    def lent(self) -> LentShare | None:
        """Returns the share, as far as the quota goes. Placeholders have no part in it, because they follow the cluster's load.

        So the node also accepts a guest for which the machines have no room. It then gives that Instance up.
        """
        if (share := self._node.share()) is None:
            return None
        return LentShare(
            size=share.at_most(self.capacity.total()),
            closed=self.capacity.off_duty or not self.capacity.is_current,
            instances_max=self._settings.instances,
        )

    def accepts(self, workload: ObjectId) -> bool:
        return self._trial.is_isolating or self._node.owns(workload)

    def gives(self, workload: ObjectId, needs: MachineNeeds) -> bool:
        own = self._node.owns(workload)
        return not refusal(needs, self._settings.kubernetes, own=own, registry_hosts=self._settings.registry_hosts)

    def has_gpus(self, key: ReplicaKey, resources: Resources) -> bool:
        return gives_gpus(resources.gpu, self._settings.kubernetes)

    def refuses(self, workload: ObjectId, needs: MachineNeeds) -> SiteRefusal | None:
        """Refuses every workload that needs a dataset, because a Kubernetes member has no firewall of its own."""
        return SiteRefusal(SiteRule.DATASET_UNAVAILABLE, dataset=0) if needs.datasets else None

    def given_up(self) -> frozenset[ReplicaKey]:
        """Returns the Instances that another node may take.

        Other organisations' Instances are among them once the test of the cluster's network isolation has failed. They stay while
        that test is open, as after each start.
        """
        if self._trial.verdict not in (NOT_ENFORCED, PUBLIC_ADDRESSES) or not self._node.has_read_chain():
            return self.agent.given_up
        return self.agent.given_up.union(key for key in self.agent.statuses() if not self.accepts(key.object_id))

    async def keep_claims(self, kept: KeptData) -> None:
        await self.agent.keep_claims(kept)

    def conditions(self) -> list[Condition]:
        return [
            Condition("RightsGiven", "Given", "RightMissing", lambda: self._installation.rights_problem),
            Condition("Guarded", "GuardRuns", "GuardAway", lambda: self._installation.guard_problem),
            Condition("RoomHeld", "Held", "NotHeld", lambda: self._keeper.problem),
            Condition("Isolated", "Enforced", "NotEnforced", lambda: ConditionVerdict(*self._trial.verdict)),
        ]

    def loops(self) -> list[Periodic]:
        return [
            Periodic("heartbeat", self._beat, heartbeat.PERIOD_S),
            Periodic("placeholders", self._keeper.sync, keeper.PERIOD_S),
            Periodic("rights and guard", self._installation.sync, installation.PERIOD_S),
        ]

    async def start(self) -> None:
        work = {"pods": self._pods.run, "quotas": self._quotas.run, "networks": self._networks.run, "trial": self._trial.run}
        for name, run in work.items():
            self._tasks.start(restart_on_error(f"cluster's {name}", run))
        await self.agent.start()

    async def close(self) -> None:
        await self.agent.close()
        await self._tasks.close()

    async def _beat(self) -> None:
        """Renews the heartbeat, but only once the node has read the chain.

        A node that keeps restarting before that ends no replica, so the guard that watches the heartbeat has to.
        """
        if self._node.has_read_chain():
            await self._heartbeat.sync()


class KubernetesRuntime(KubernetesNamespace, ForeignRuntime):
    """Takes the place of a container runtime in a node that is a pod."""

    def hosting(self, node: HostingPorts) -> PodHosting:
        return PodHosting(node, self)


def open_runtime() -> KubernetesRuntime:
    """Returns the client of this pod's own namespace. Raises ConfigInvalid outside of a pod that has a service account."""
    return KubernetesRuntime(account_config())
