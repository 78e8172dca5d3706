"""Carries out the decisions for an Instance: it creates, starts, stops and removes containers, with all that they need.

:mod:`veil.host.agent.decisions` decides what to do. If a step fails or has to wait, the executor records the reason as the
container's *trouble*, which the Instance's status shows. The agent's next pass over the Instance tries again.
"""

import asyncio
import logging
from dataclasses import dataclass, replace
from functools import partial
from typing import Protocol

from veil.base import presence
from veil.base.concurrency.slots import NamespaceSlots
from veil.base.outbound.routes import ROUTES, own_address
from veil.base.types import Clock, ReplicaKey
from veil.errors import (
    Conflict,
    ContainerFailed,
    Forbidden,
    ImageUnavailable,
    NotFound,
    PreparationFailed,
    Unavailable,
    VeilError,
)
from veil.host.agent.backoff import History, failed_start, first_start, history_in, restarted
from veil.host.agent.containers import Containers
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.decisions import Action, Decision, Verb, before_start, is_running
from veil.host.agent.logs.container_logs import Logs
from veil.host.agent.machine.consent import Consent
from veil.host.agent.machine.gpus import Gpus
from veil.host.agent.machine.image_pulls import ImagePulls, ImageRequest, ImageState, image_request
from veil.host.agent.network.networks import Networks, RuntimeNetworks
from veil.host.agent.pause import pause_for
from veil.host.agent.plan import addresses
from veil.host.agent.plan.addresses import LOOPBACK, Addresses
from veil.host.agent.plan.keys import PAUSE, container_id
from veil.host.agent.plan.network_spec import Network
from veil.host.agent.plan.runtime_classes import not_offered
from veil.host.agent.plan.spec import DATASET_GRACE_MAX_S, InstancePlan, Planned
from veil.host.agent.status import (
    DATASET_REFUSED,
    GPU_UNAVAILABLE,
    HOST_FORBIDDEN,
    NETWORK_FORBIDDEN,
    NETWORK_UNAVAILABLE,
    OBJECT_MISSING,
    PORT_TAKEN,
    RUNTIME_CLASS_UNAVAILABLE,
    VOLUME_UNAVAILABLE,
)
from veil.host.agent.troubles import Troubles, says_disk_is_full
from veil.host.agent.volumes.directories import VolumeKind, Volumes
from veil.host.agent.volumes.fs_group import GroupedClaim
from veil.host.runtime.images.reference import parse_reference
from veil.host.runtime.ports import ContainerSpec, JoiningRuntime, Runtime
from veil.model.manifest.job_policies import forgives_nodes
from veil.model.store.journal import RestartRow

log = logging.getLogger(__name__)

STARTS_AT_ONCE = 12
"""How many creations run at a time, and how many starts beside them.

One namespace gets eight of them, because more would only make each slower (16 a second on two cores). A start does not queue
behind creations. Otherwise the first replicas, and a container that is restarted, would wait for the last replica.
"""

START_MAX_S = 900.0
"""How long a creation or a start may hold its slot. Each call of a runtime has a shorter limit of its own."""

DISK_NEEDED_BYTES = 1 << 20
"""How much free disk a runtime needs to start a container; below it a failed start is the disk's fault."""


WHOLE = ""
"""The name of the Instance's own row in the table of restarts, where each container has a row under its name."""


class RestartTable(Protocol):
    """Remembers restarts in the journal, by Instance and container."""

    def get(self, instance: str, container: str) -> RestartRow: ...

    def put(self, instance: str, container: str, row: RestartRow) -> None: ...

    def forget(self, instance: str) -> None: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentParts:
    """The parts of an agent that its executor and its reconciler both work with."""

    clock: Clock
    containers: Containers
    images: ImagePulls
    logs: Logs
    volumes: Volumes
    networks: Networks | RuntimeNetworks | None
    restarts: RestartTable
    troubles: Troubles
    datasets: DatasetGuard | None = None


class Executor:
    """Carries decisions out for one agent."""

    def __init__(self, runtime: Runtime, parts: AgentParts, *, gpus: Gpus, consent: Consent) -> None:
        self._runtime = runtime
        self._clock = parts.clock
        self._containers = parts.containers
        self._images = parts.images
        self._logs = parts.logs
        self._volumes = parts.volumes
        self._networks = parts.networks
        self._restarts = parts.restarts
        self._troubles = parts.troubles
        self._datasets = parts.datasets
        self._gpus = gpus
        self._consent = consent
        self._creations = NamespaceSlots(STARTS_AT_ONCE, "the creation of a container")
        self._starts = NamespaceSlots(STARTS_AT_ONCE, "the start of a container")

    async def carry_out(self, key: ReplicaKey, plan: InstancePlan, decision: Decision) -> bool:
        """Carries the actions out in order. Returns False if one could not be done now, and the next pass has to try it again."""
        stuck: set[str] = set()
        for action in decision.actions:
            if action.container in stuck:
                continue
            try:
                if not await self._act(key, plan, action):
                    stuck.add(action.container)
                elif self._volumes.group_changes.is_under_way(key.text):
                    break  # no later container may start first
            except NotFound, Unavailable:
                raise
            except (VeilError, OSError) as error:
                stuck.add(action.container)
                self._troubles.failed(key, action.container, error, disk_full=await self._is_disk_full(plan, error))
        return not stuck

    async def make_ready(self, key: ReplicaKey, plan: InstancePlan) -> None:
        """Prepares an Instance whose place is only reserved, without starting it. A failed step waits until the Instance may run.

        Its images are fetched: a reservation rarely falls through, and on a chain that takes minutes to be final the download is
        over by then. Its network and containers are made too, unless :func:`_is_made_when_bound`.
        """
        actual = await self._containers.of(key, [planned.spec.id for planned in plan.everything])
        decision = before_start(plan, actual, self._clock.now_s())
        if _is_made_when_bound(plan):
            for planned in plan.everything:
                self._images.ensure(self._image_request(key, plan, planned), key)
            decision = Decision(actions=tuple(action for action in decision.actions if action.verb is Verb.REMOVE))
        await self.carry_out(key, plan, decision)
        self._troubles.forget(key)

    def _image_request(self, key: ReplicaKey, plan: InstancePlan, planned: Planned) -> ImageRequest:
        reference = parse_reference(planned.spec.image)
        login = plan.logins.find(reference.registry, reference.repository)
        made_before = self.history(key, planned.name).started
        return image_request(planned.spec.image, login, planned.pull, key, made_before=made_before, own=plan.own)

    async def _act(self, key: ReplicaKey, plan: InstancePlan, action: Action) -> bool:
        """Carries out one action. Returns False if the container has to wait."""
        self._containers.at_rest.discard(key)
        if action.verb is Verb.REMOVE:
            if action.gives_back:  # this try does not count: note that while the container still shows how it ended
                history = self.history(key, action.container)
                self.remember(key, action.container, replace(history, count=history.count - 1))
            await self._containers.remove(key, action.id, grace_s=action.grace_s)
            return True
        if action.verb is Verb.STOP:
            grace_s = min(action.grace_s, DATASET_GRACE_MAX_S) if plan.datasets else action.grace_s  # a probe can have its own
            await self._containers.stop(action.id, grace_s=grace_s)
            return True
        (planned,) = [planned for planned in plan.everything if planned.name == action.container]
        if not await self._prepare(key, plan, planned.name):
            return False
        image = self._image_request(key, plan, planned)
        if plan.network is not None:
            if action.verb is Verb.CREATE:
                self._images.ensure(image, key)  # the image is fetched while the network is made
            if not await self._prepare_network(key, plan.network, action):
                return False
        if addresses.has_marks(planned.spec):
            try:
                planned = replace(planned, spec=addresses.filled_in(planned.spec, await self._addresses(plan)))
            except ContainerFailed as error:
                self._troubles.refused(key, planned.name, NETWORK_UNAVAILABLE, error)
                return False
            if action.verb is not Verb.CREATE and await self._has_other_addresses(planned.spec):
                await self._containers.remove(key, action.id, grace_s=0)
                return True  # the next pass creates it with the new addresses
        if action.verb is not Verb.CREATE and planned.gpus and not await self._gpus.may_start(action.id):
            await self._containers.remove(key, action.id, grace_s=0)
            return True
        if action.verb is Verb.CREATE:
            if self._images.ensure(image, key) is not ImageState.PRESENT:
                return self._wait_for_image(key, planned, image)
            self._prepare_logs(key, planned.name)
            if (folder := self._volumes.guest_folder(key.text)) is not None:
                planned = replace(planned, spec=replace(planned.spec, layer=folder.layer(planned.name)))
            await self._provide_pause(key, planned.spec)
            return await self._create_with_gpus(key, planned)
        if not await self._images.may_start(image, key, action.id):
            return self._wait_for_image(key, planned, image)
        if not await self._give_claims_to_group(key, plan):
            return True  # the next pass goes on with it
        if plan.datasets and not await self._datasets_allow(key, plan, planned.name, starting=planned):
            return False
        self._prepare_logs(key, planned.name)  # again: the cleanup after an earlier Instance of this name may have removed them
        await self._provide_pause(key, planned.spec)
        await self._put_log_aside(key, action)
        self._remember_start(key, action)
        await self._start(key, plan, action)
        self._troubles.over(key, planned.name)
        return True

    async def _give_claims_to_group(self, key: ReplicaKey, plan: InstancePlan) -> bool:
        """Does a step of that work before the Instance's first start. Returns True if nothing is left of it."""
        claims = [
            GroupedClaim(volume.source, volume.file_group, volume.trusts_root)
            for volume in plan.volumes
            if volume.kind is VolumeKind.CLAIM and volume.file_group is not None
        ]
        return not claims or self._has_run(key, plan) or await self._volumes.group_changes.step(key, claims)

    def _has_run(self, key: ReplicaKey, plan: InstancePlan) -> bool:
        return any(self.history(key, planned.name).started for planned in plan.everything)

    async def _start(self, key: ReplicaKey, plan: InstancePlan, action: Action) -> None:
        """Starts a container. A refusal counts as one of its runs, unless the node itself has failed, or its disk is full."""
        try:
            async with self._starts.hold(key.namespace_id, at_most_s=START_MAX_S):
                await self._containers.start(action.id)
        except PreparationFailed:
            raise
        except ContainerFailed as error:
            if not says_disk_is_full(error) and not await self._is_disk_full(plan, error):
                self.remember(key, action.container, failed_start(self.history(key, action.container), self._clock.now_s()))
            raise

    async def _provide_pause(self, key: ReplicaKey, joining: ContainerSpec) -> None:
        """Starts the container that holds the Instance's process namespace, if ``joining`` needs it and it does not run."""
        if joining.processes_of != (id := container_id(key, PAUSE)):
            return
        if not isinstance(self._runtime, JoiningRuntime):
            raise ContainerFailed("this node's runtime lacks shareProcessNamespace", hint="run it on a node with containerd")
        pause = next((container for container in await self._containers.of(key, [id]) if container.id == id), None)
        if pause is None:
            folder = self._volumes.guest_folder(key.text)
            places = (folder.container(PAUSE), folder.layer(PAUSE)) if folder else (self._volumes.home(key.text), None)
            await self._create(key, await asyncio.to_thread(pause_for, joining, *places))
        if not is_running(pause):
            async with self._starts.hold(key.namespace_id, at_most_s=START_MAX_S):
                await self._containers.start(id)

    async def _prepare(self, key: ReplicaKey, plan: InstancePlan, container: str) -> bool:
        """Checks permissions and prepares all that the container needs besides its image and network. False if it has to wait."""
        if plan.awaits_objects:
            return False
        if plan.lacks_key:
            self._troubles.refused(key, container, OBJECT_MISSING, NotFound("a ConfigMap or Secret has lost a key that it needs"))
            return False
        if plan.missing_class:
            self._troubles.refused(key, container, RUNTIME_CLASS_UNAVAILABLE, not_offered(plan.missing_class))
            return False
        for reason, check in ((NETWORK_FORBIDDEN, self._consent.check), (HOST_FORBIDDEN, self._consent.check_processes)):
            try:
                check(plan)
            except Forbidden as error:
                self._troubles.refused(key, container, reason, error)
                return False
        if plan.datasets and not await self._datasets_allow(key, plan, container):
            return False
        try:
            await self._choose_disk(key.text, plan)
        except NotFound as error:
            self._troubles.refused(key, container, VOLUME_UNAVAILABLE, error)
            return False
        if plan.containers[0].spec.shares_in is not None:
            self._volumes.home(key.text).parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        if plan.hosts is not None:
            self._volumes.write_hosts(plan.hosts)
        return not plan.volumes or await self._prepare_volumes(key, plan, container)

    async def _choose_disk(self, instance: str, plan: InstancePlan) -> None:
        """Puts a new guest on the guests' file system. An Instance stays on the disk on which it began. Raises NotFound."""
        volumes = self._volumes
        logs = self._logs.paths
        is_lent = volumes.guest_folder(instance) is not None
        if not is_lent and not plan.own and volumes.guests.is_wanted:
            is_lent = not (presence.exists(logs.instance(instance)) or presence.exists(volumes.home(instance) / "disk"))
        if is_lent:
            await asyncio.to_thread(volumes.prepare_guest, instance, [planned.name for planned in plan.everything])
        claims = [volume.source for volume in plan.volumes if volume.kind is VolumeKind.CLAIM]
        await volumes.guest_claims.hold(instance, claims, as_guest=is_lent)

    def _prepare_logs(self, key: ReplicaKey, container: str) -> None:
        folder = self._volumes.guest_folder(key.text)
        self._logs.prepare(key.text, container, last_words_in=folder.container(container) if folder else None)

    async def _datasets_allow(self, key: ReplicaKey, plan: InstancePlan, container: str, starting: Planned | None = None) -> bool:
        """Prepares the Instance's datasets or, with ``starting``, admits and records that container's start. False if refused."""
        try:
            if self._datasets is None:
                raise Forbidden("this node has no datasets", hint="run it on a node that has them")
            if starting is None:
                await self._datasets.prepare(key, plan)
            else:
                await self._datasets.admit(key, plan, starting, await self._runtime.state(starting.spec.id))
        except Forbidden as error:
            self._troubles.refused(key, container, DATASET_REFUSED, error)
            return False
        return True

    async def _addresses(self, plan: InstancePlan) -> Addresses:
        """Returns the addresses of the Instance and its node. Raises ContainerFailed if the runtime reports them too late."""
        if plan.network is not None and self._networks is not None:
            return self._networks.addresses(plan.network.home.name)
        if self._networks is not None and not plan.host_network:
            return LOOPBACK
        machine_address = await asyncio.to_thread(lambda: own_address(ROUTES.read_text()))
        return Addresses(machine_address, machine_address)

    async def _has_other_addresses(self, spec: ContainerSpec) -> bool:
        """True if the container was made with other addresses than it is to have now."""
        container = await self._runtime.state(spec.id)
        return container.labels.get(addresses.LABEL) != spec.labels[addresses.LABEL]

    def _wait_for_image(self, key: ReplicaKey, planned: Planned, image: ImageRequest) -> bool:
        """Notes why the image is not here or not allowed, if that is known. Returns False: the container waits."""
        if (trouble := self._images.trouble(image)) is not None:
            self._troubles.set(key, planned.name, trouble)
        return False

    async def _is_disk_full(self, plan: InstancePlan, error: VeilError | OSError) -> bool:
        """True if a full disk is the likely cause of ``error``. runc, for one, only says that it cannot write its state."""
        if not isinstance(error, ContainerFailed) or (not plan.own and self._volumes.guests.share() is not None):
            return False
        try:
            disk = await self._runtime.disk()
        except VeilError:
            return False
        return disk.total_bytes - disk.used_bytes < DISK_NEEDED_BYTES

    async def _prepare_volumes(self, key: ReplicaKey, plan: InstancePlan, container: str) -> bool:
        has_run = self._has_run(key, plan)
        try:
            await asyncio.to_thread(self._volumes.prepare, key.text, plan.volumes, plan.memory_bytes, has_run=has_run)
        except (Forbidden, NotFound) as error:
            # A program chooses which step of a subPath is a link, and could spell a dataset's contents with that.
            could_tell = plan.datasets and any(volume.parts for volume in plan.volumes)
            fixed = Forbidden("a volume is unavailable, or a subPath leads through a link")
            self._troubles.refused(key, container, VOLUME_UNAVAILABLE, fixed if could_tell else error)
            return False
        return True

    async def _prepare_network(self, key: ReplicaKey, network: Network, action: Action) -> bool:
        """Prepares the network as far as the action needs it, and returns False if that fails.

        A creation runs nothing of the image, so it needs no firewall rules yet.
        """
        if self._networks is None:
            return True
        try:
            if action.verb is Verb.CREATE:
                await self._networks.attach(network)
            else:
                await self._networks.prepare(network)
        except (Conflict, ContainerFailed, NotFound) as error:
            log.warning("%s: network: %s", key.text, error.message)
            reason = PORT_TAKEN if isinstance(error, Conflict) else NETWORK_UNAVAILABLE
            self._troubles.refused(key, action.container, reason, error)
            return False
        if isinstance(self._networks, Networks) and (folder := self._volumes.guest_folder(key.text)) is not None:
            await self._networks.keep_files_in(folder.path, network)
        return True

    async def _create_with_gpus(self, key: ReplicaKey, planned: Planned) -> bool:
        if planned.gpus is None:
            await self._create(key, planned.spec)
            return True
        try:
            await self._gpus.give(planned.spec, planned.gpus, partial(self._create, key))
        except (Conflict, NotFound) as error:
            self._troubles.refused(key, planned.name, GPU_UNAVAILABLE, error)
            return False
        return True

    async def _create(self, key: ReplicaKey, spec: ContainerSpec) -> None:
        try:
            async with self._creations.hold(key.namespace_id, at_most_s=START_MAX_S):
                await self._containers.create(key, spec)
        except ImageUnavailable:
            self._images.missing(spec.image)
            raise

    def _remember_start(self, key: ReplicaKey, action: Action) -> None:
        """Records a start before it happens: a crash in between may count one start too many, never one too few."""
        history = self.history(key, action.container)
        now_s = self._clock.now_s()
        if action.verb is Verb.RESTART:
            history = restarted(history, ended_s=action.ended_s, now_s=now_s)
        else:
            history = first_start(history, now_s)
        self.remember(key, action.container, history)

    async def _put_log_aside(self, key: ReplicaKey, action: Action) -> None:
        """Puts the last run's log aside, once: a start that is repeated because it failed or went unseen has no output yet."""
        history = self.history(key, action.container)
        if action.verb is Verb.RESTART and not history.did_not_start and not history.last_s >= action.ended_s > 0:
            await asyncio.to_thread(self._logs.put_aside, key.text, action.container)

    def began_s(self, key: ReplicaKey) -> float:
        """Returns when the Instance's deadline began to count: at the first call, which is remembered across node restarts."""
        row = self._restarts.get(key.text, WHOLE)
        if not row.last_s:
            row = RestartRow(last_s=self._clock.now_s())
            self._restarts.put(key.text, WHOLE, row)
        return row.last_s

    def forget_runs(self, key: ReplicaKey, plan: InstancePlan) -> None:
        """Forgets the history of an Instance's containers, except for the count of tries where the plan limits them.

        The present run counts as one try, unless the podFailurePolicy forgives failures of the node.
        """
        used_tries = 0 if forgives_nodes(plan.failure_rules) else 1
        counts = {planned.name: self.history(key, planned.name).count + used_tries for planned in plan.everything}
        self._restarts.forget(key.text)
        if plan.restarts_max is not None:
            for container, count in counts.items():
                self._restarts.put(key.text, container, RestartRow(count=count))

    def history(self, key: ReplicaKey, container: str) -> History:
        return history_in(self._restarts.get(key.text, container))

    def remember(self, key: ReplicaKey, container: str, history: History) -> None:
        """Writes a container's history to the journal. Raises StorageUnavailable."""
        self._restarts.put(key.text, container, RestartRow(history.count, history.last_s, history.backoff_s, history.end))


def _is_made_when_bound(plan: InstancePlan) -> bool:
    """True if a reserved Instance has to wait with its network and containers.

    A guest would get a network before any member has agreed to it. Another Instance may still hold the ports or the claims.
    """
    has_claims = any(volume.kind is VolumeKind.CLAIM for volume in plan.volumes)
    if has_claims or plan.datasets or plan.containers[0].spec.processes_of:
        return True
    return plan.network is not None and (not plan.own or bool(plan.network.ports))
