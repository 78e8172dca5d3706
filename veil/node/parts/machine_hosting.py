"""These parts measure the node's own machine, and run Instances on it as containers."""

import asyncio
import logging
from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, partial

from msgspec import structs

from veil.base.types import Figures, ObjectId, ReplicaKey
from veil.host.agent.agent import Agent, AgentSetup
from veil.host.agent.machine import gpus, own_use, pressure
from veil.host.agent.machine.capacity import INSTANCE_BYTES, CapacityLimits, MachineSize, MeasuredCapacity, disk_in_use_bytes
from veil.host.agent.machine.consent import Consent
from veil.host.agent.machine.gpu_inventory import find_gpus
from veil.host.agent.machine.pressure import Pressure
from veil.host.agent.machine.use import Measuring
from veil.host.agent.pause import can_pause
from veil.host.agent.plan.builds import Builds
from veil.host.agent.plan.keys import GpuRequest
from veil.host.agent.volumes import guest_claims, guest_disk
from veil.host.agent.volumes.data_directories import DataDirectories, KeptData
from veil.host.agent.volumes.directories import CLAIMS, Volumes
from veil.host.agent.volumes.nfs import NfsMounts
from veil.host.datasets import site
from veil.host.datasets.images import DatasetImages
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.ports import Runtime
from veil.model.wire.codec import decode
from veil.model.wire.merkle import leaf_hash
from veil.model.wire.needs import Feature, MachineNeeds
from veil.model.wire.objects import Resources
from veil.model.wire.offers import NodeOffers
from veil.model.wire.peers.tasks import TASKS
from veil.model.wire.placement.rounds import Leaf
from veil.model.wire.site_rules import SiteRefusal
from veil.node.allowed_images import AllowedImages
from veil.node.conditions import checks
from veil.node.conditions.guest_disk import guest_disk_verdict, obstacle_in
from veil.node.conditions.health import Condition
from veil.node.conditions.limits import LimitReadings
from veil.node.datasets import NodeDatasets, facts_of
from veil.node.grants import Grants
from veil.node.image_grants import ImagesGiven
from veil.node.instances.slots import SlotNode, Slots
from veil.node.loop import Periodic
from veil.node.offers import offers_of
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.forward_references import ForwardReferences
from veil.node.parts.local_resources import LocalResources
from veil.node.runtimes import (
    capacity_limits,
    daemon_socket,
    leave_room,
    make_networks,
    make_services,
    refuses_strangers,
    registries_of,
)
from veil.secrecy.placement.rules.policies import LentShare

log = logging.getLogger(__name__)

SHARE_PERIOD_S = 1.0


def _slot_node(
    local: LocalResources, state: ClusterState, forward: ForwardReferences, is_off_duty: Callable[[], bool]
) -> SlotNode:
    access = state.view.access

    def leaf(key: ReplicaKey) -> bytes:
        binding = local.journal.bindings.get(*key)
        return leaf_hash(decode(binding.leaf, Leaf)) if binding is not None else b""

    return SlotNode(
        table=local.journal.hosted_tasks,
        clock=local.clock,
        classes=local.classes,
        leaf=leaf,
        life=state.view.life,
        is_home=lambda peer, key: (
            bool(access.readable_contents(TASKS, peer, key.namespace_id)) and access.writes(peer, key.namespace_id)
        ),
        is_closed=lambda slot: is_off_duty() or state.viewpoint.status() == "Cordoned" or slot.text in state.guests.book.notices,
        on_status=forward.status_changed,
        on_gone=forward.instance_gone,
    )


class MachineHosting:
    """Implements :class:`veil.node.ports.hosting.Hosting` with a container runtime, as the operator's settings allow."""

    def __init__(
        self, local: LocalResources, runtime: Runtime, state: ClusterState, images: AllowedImages, forward: ForwardReferences
    ) -> None:
        settings = local.settings
        directory = local.settings.directory
        self._local = local
        self._runtime = runtime
        self._pressures = pressure.Pressures(runtime, local.clock)
        self._gpus = gpus.Gpus(
            runtime, partial(find_gpus, settings.cdi_dirs), promised=self._promised_gpus, share=lambda: local.lending.share
        )
        self._own_use = own_use.OwnUse(daemon_socket(settings))
        self._limits = LimitReadings()
        self._owns = state.viewpoint.owns
        self._guest_book = state.guests.book
        self._limited_for: tuple[Figures | None, bool] | None = None
        self._claims = DataDirectories(directory / CLAIMS, local.clock)
        consent = Consent(
            network=settings.host_network == "yes",
            pid=settings.host_pid == "yes",
            ipc=settings.host_ipc == "yes",
            ports=settings.host_ports,
        )
        nfs = NfsMounts(settings.nfs_mounts)
        self._grants = Grants(consent, paths=settings.host_paths, nfs=nfs, owns=state.viewpoint.owns)
        self._offers = offers_of(settings, consent, local.classes)
        self.meter = Measuring(runtime, local.clock, settings.name)
        self.builds = Builds(runtime, registries_of(settings))
        self.services = make_services(settings, forward.services_waker())
        networks = make_networks(settings, self.services, lambda: state.projection.address_blocks().get(local.identity.peer_id))
        facts = facts_of(state.view, state.viewpoint.owns, lambda task: self.slots.name_of(task))
        self._datasets = NodeDatasets(settings, local.clock, facts, DatasetImages(runtime, images.signed.verifier), networks)
        self.volumes = Volumes(directory / "volumes", host_paths=settings.host_paths, nfs=nfs, guests=self._guest_disk())
        self.agent = Agent(
            runtime,
            local.journal,
            local.clock,
            directory / "logs",
            lambda key, status: self.slots.status_changed(key, status),
            setup=AgentSetup(
                node=settings.name,
                volumes=self.volumes,
                networks=networks,
                image_policy=images,
                gpus=self._gpus,
                consent=consent,
                classes=local.classes,
                share=lambda: local.lending.share,
                datasets=self._datasets.guard,
            ),
            on_gone=lambda key: self.slots.on_gone(key),
        )
        self.slots: Slots = Slots(_slot_node(local, state, forward, lambda: self.capacity.off_duty), self.agent)
        machine = MachineSize(directory, local.clock)
        self.capacity: MeasuredCapacity = MeasuredCapacity(
            local.clock,
            directory,
            limits=CapacityLimits(
                share=settings.capacity_share, most=capacity_limits(settings), instances_max=settings.instances
            ),
            measure=lambda _: replace(machine.size(), gpu_count=self._gpus.usable_count if local.classes.give_gpus else 0),
            closed=lambda: bool(self._pressures.active),
            disk_taken=self._disk_taken_bytes,
        )

    def _disk_taken_bytes(self) -> int:
        """Returns the used bytes of the host's disk, apart from requests and the share, which placement subtracts itself."""
        share = self._local.lending.share
        lent_bytes = min(share.disk_bytes, self.agent.guest_disk_use.file_bytes) if share else 0
        return disk_in_use_bytes(self._local.settings.directory) - self.agent.disk_within_requests_bytes - lent_bytes

    def _guest_disk(self) -> guest_disk.GuestDisk:
        settings = self._local.settings
        lending = self._local.lending
        obstacle = obstacle_in(self._runtime, settings.containerd_snapshotter)
        guests = guest_disk.GuestDisk(
            settings.directory, lambda: lending.share, obstacle=obstacle, owns=self._owns, notice_s=lambda: lending.terms.notice_s
        )
        if isinstance(self._runtime, ContainerdRuntime):
            self._runtime.guests_image_bytes = guests.lent_bytes
        return guests

    @property
    def offers(self) -> NodeOffers:
        offers = structs.replace(self._offers, datasets=self._datasets.offers(self._local.chain.cluster))
        return offers if self._local.lending.share is None else structs.replace(offers, share=True, ask_freely=True)

    @cached_property
    def _size(self) -> Figures:
        """The node's size, which caps its share: the settings or the machine may have shrunk since the share was chosen."""
        return self.capacity.total()

    def lent(self) -> LentShare | None:
        if (share := self._local.lending.share) is None:
            return None
        disk = self.agent.guest_disk_use
        return LentShare(
            size=share.at_most(replace(self._size, disk_bytes=share.disk_bytes, gpu_count=share.gpu_count)),
            disk_taken_bytes=disk.unpromised_bytes,
            kept_bytes=disk.kept_bytes,
            is_disk_short=disk.is_short,
            closed=self.capacity.off_duty or disk.is_closed,
            instances_max=self._local.settings.instances,
        )

    def accepts(self, workload: ObjectId) -> bool:
        return not refuses_strangers(self._local.settings, self._runtime) or self._owns(workload)

    def gives(self, workload: ObjectId, needs: MachineNeeds) -> bool:
        if Feature.UPLINK in needs.features and self.services is None:
            return False
        if Feature.HOME_IMAGES in needs.features and not isinstance(self._runtime, ContainerdRuntime):
            return False
        if Feature.SHARED_PROCESSES in needs.features and not can_pause(self._runtime):
            return False
        return self._grants.has(workload, needs)

    def has_gpus(self, key: ReplicaKey, resources: Resources) -> bool:
        return self._gpus.can_promise(self._gpu_request(key, resources))

    def _gpu_request(self, key: ReplicaKey, resources: Resources) -> GpuRequest:
        return GpuRequest(key, resources.gpu, resources.total().gpu_count, guest=not self._owns(key.object_id))

    def _promised_gpus(self) -> list[GpuRequest]:
        keys = [key for key, figures in self.capacity.promised().items() if figures.gpu_count]
        bindings = filter(None, (self._local.journal.bindings.get(*key) for key in keys))  # a kept place has none
        return [self._gpu_request(binding.key, decode(binding.resources, Resources)) for binding in bindings]

    def refuses(self, workload: ObjectId, needs: MachineNeeds) -> SiteRefusal | None:
        return self._datasets.admission.refuses(workload, needs)

    def given_up(self) -> frozenset[ReplicaKey]:
        return self.agent.given_up | self.slots.given_up

    async def keep_claims(self, kept: KeptData) -> None:
        await asyncio.to_thread(self._claims.sync, kept.besides(self.agent.warnings.claims()))

    def conditions(self) -> list[Condition]:
        pressures = self._pressures
        warnings = self.agent.warnings
        images = ImagesGiven(warnings, registries_of(self._local.settings), self._local.clock)
        return [
            Condition("DiskFree", "Enough", "DiskPressure", lambda: checks.check_pressure(pressures, Pressure.DISK)),
            Condition("MemoryFree", "Enough", "MemoryPressure", lambda: checks.check_pressure(pressures, Pressure.MEMORY)),
            Condition("PidsFree", "Enough", "PidPressure", lambda: checks.check_pressure(pressures, Pressure.PIDS)),
            Condition("LimitsEnforced", "ReadBack", "LimitMissing", lambda: self._limits.verdict),
            Condition("GuestDiskFixed", "Mounted", "HostDiskShown", lambda: guest_disk_verdict(self.volumes.guests, warnings)),
            Condition("GpusReady", "Counted", "NvmlAway", lambda: checks.check_gpus(self._gpus)),
            Condition("NetworkGiven", "Given", "NetworkForbidden", lambda: ", ".join(warnings.forbidden())),
            Condition("ImagesGiven", "Given", "RegistryForbidden", images.check),
            Condition("Isolated", "RulesLoaded", "RulesRefused", lambda: checks.check_isolation(warnings)),
            Condition("DatasetsReady", "Available", "NotAvailable", lambda: self._datasets.problem),
            Condition("RestartsPossible", "Possible", "NotRestartable", lambda: ", ".join(warnings.without_place())),
        ]

    def loops(self) -> list[Periodic]:
        return [
            Periodic("pressure", self._pressures.sync, pressure.PERIOD_S),
            Periodic("guests' disk", self.agent.sync_guest_disk, guest_disk.PERIOD_S),
            Periodic("guests' claims", self.volumes.guest_claims.sync, guest_claims.PERIOD_S),
            Periodic("GPUs", self._gpus.sync, gpus.PERIOD_S),
            Periodic("own memory", self._sync_own_use, own_use.PERIOD_S),
            Periodic("limits of the share", self._follow_share, SHARE_PERIOD_S),
            Periodic("datasets", self._sync_datasets, site.PERIOD_S),
            Periodic("folders of datasets", self._datasets.check_folders, site.PERIOD_S),
        ]

    async def start(self) -> None:
        if refuses_strangers(self._local.settings, self._runtime):
            log.warning("without user namespaces this node accepts only its operator's workloads: see `veil doctor`")
        await self._datasets.sync()  # first: without rules the agent would stop what runs on datasets
        if isinstance(self._runtime, ContainerdRuntime):
            await self._leave_room(self._runtime)
        await self.agent.start()

    async def close(self) -> None:
        await self.agent.close()
        self.slots.close()
        if self.services is not None:
            await self.services.close()

    async def _sync_datasets(self) -> None:
        if await self._datasets.sync():
            self.agent.review_datasets()

    async def _sync_own_use(self) -> None:
        await self._own_use.sync()
        self.capacity.keep_memory(self._own_use.memory_bytes, INSTANCE_BYTES)
        if isinstance(self._runtime, ContainerdRuntime):
            await self._keep_limits(self._runtime)

    async def _follow_share(self) -> None:
        if isinstance(self._runtime, ContainerdRuntime) and self._share_and_notice() != self._limited_for:
            await self._leave_room(self._runtime)

    async def _leave_room(self, runtime: ContainerdRuntime) -> list[str]:
        self._limited_for = self._share_and_notice()
        share, notice = self._limited_for
        own_bytes = self._own_use.memory_bytes
        promised_milli = self.capacity.promised_cpu_milli
        return await leave_room(self._local.settings, runtime, own_bytes, promised_milli, share, notice=notice)

    def _share_and_notice(self) -> tuple[Figures | None, bool]:
        return self._local.lending.share, bool(self._guest_book.notices)

    async def _keep_limits(self, runtime: ContainerdRuntime) -> None:
        shared = await self._leave_room(runtime)
        serving = await asyncio.to_thread(self.services.keep_limits) if self.services is not None else []
        each = {f"container {id}": names for id, names in (await runtime.missing_limits()).items()}
        self._limits.note({"all containers together": shared, "the process that serves instances": serving, **each})
