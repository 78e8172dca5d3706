"""Brings one Instance closer to what is desired: runs, evicts or restarts it, or ends and forgets it.

Each method acts on the present state. So it may be called again at any time, also by another agent after a crash in the middle.
"""

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from ipaddress import IPv4Address

from msgspec import structs

from veil.base.concurrency.slots import NamespaceSlots
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import NO_NAMESPACE, NamespaceId, ReplicaKey
from veil.errors import InvalidInput, RuntimeUnavailable, StorageUnavailable
from veil.host.agent.assignments import Assignments, Plans
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.dataset_results import freeze_results
from veil.host.agent.decisions import Decision, Observation, decide, has_ended, is_running, may_try_again
from veil.host.agent.ends import as_completed, as_remembered, container_reports, last_end, without_last_words
from veil.host.agent.ephemeral import EphemeralContainers
from veil.host.agent.executor import AgentParts, Executor
from veil.host.agent.logs.kept import KeptLogs
from veil.host.agent.machine.evictions import GRACE_S, Eviction, Evictions
from veil.host.agent.plan.keys import DesiredInstance, is_added, template_digest
from veil.host.agent.plan.probes import ContainerHealth
from veil.host.agent.plan.references import MISSING
from veil.host.agent.plan.spec import DATASET_GRACE_MAX_S, InstancePlan
from veil.host.agent.probing.prober import ContainerProber
from veil.host.agent.restarts import RestartRequests
from veil.host.agent.status import (
    ending_status,
    evicted,
    instance_status,
    invalid_template,
    object_missing,
    saving_results,
    terminating,
    unreadable_run,
    waiting_for_claim,
    waiting_for_coordinator,
)
from veil.host.agent.volumes.directories import VolumeKind
from veil.host.runtime.machine.projects import raise_limit
from veil.host.runtime.ports import Container, ContainerState
from veil.model.store.journal import RestartRow
from veil.model.wire.peers.containers import OOM_KILLED

log = logging.getLogger(__name__)

PASSES_MAX = 4
"""How often one look at an Instance decides and acts. The next look does what is left then."""

REMOVALS_AT_ONCE = 3
"""How many Instances' volumes are removed at a time. Each takes one of the threads that starts need too: five on one core."""

REMOVAL_MAX_S = 6 * 3600.0

STOPPING_LOOK_S = 1.0
"""How often the containers of a Pod with ``once`` are reported while they stop."""

FENCED = "/fenced"
"""This row in the restart table of a Pod with ``once`` says that its node was cut off for too long.

No container has that name.
"""


class InstanceReconciler:
    """Brings one Instance at a time closer to what is desired. It calls ``on_gone`` when nothing of an Instance is left."""

    # Many arguments: the agent shares each of these with its other parts.
    def __init__(
        self,
        parts: AgentParts,
        assignments: Assignments,
        *,
        on_gone: Callable[[ReplicaKey], None],
        executor: Executor,
        restart_requests: RestartRequests,
        evictions: Evictions,
        kept_logs: KeptLogs,
        plans: Plans,
        prober: ContainerProber,
    ) -> None:
        self._clock = parts.clock
        self._containers = parts.containers
        self._datasets = parts.datasets
        self._images = parts.images
        self._logs = parts.logs
        self._networks = parts.networks
        self._restarts = parts.restarts
        self._troubles = parts.troubles
        self._volumes = parts.volumes
        self._assignments = assignments
        self._on_gone = on_gone
        self._executor = executor
        self._restart_requests = restart_requests
        self._evictions = evictions
        self._kept_logs = kept_logs
        self._cleared_for: dict[ReplicaKey, str] = {}
        """The digest of the template with a dataset for which each key was cleared. From its first start on, a file has it."""
        self._plans = plans
        self._prober = prober
        self.ephemeral = EphemeralContainers(parts, assignments, plans, executor)
        self._removals = NamespaceSlots(REMOVALS_AT_ONCE, "the removal of volumes")

    async def run(self, desired: DesiredInstance) -> float | None:
        if not self._assignments.has_finished(desired.key):
            self._containers.at_rest.discard(desired.key)
        if self._datasets is not None and not await self._stop_foreign_run(self._datasets, desired):
            return None
        if desired.spec.get(MISSING):
            status = object_missing(self._clock.now_s())
            self._assignments.publish(desired.key, status if desired.stop_s is None else structs.replace(status, phase="Failed"))
            return None
        try:
            plan = self._plans.of(desired)
        except InvalidInput as error:
            log.warning("%s: %s", desired.key.text, error.message)
            self._assignments.publish(desired.key, invalid_template(self._clock.now_s()))
            self._restart_requests.finish(desired.key)
            return None
        if self._datasets is not None and not await self._take_key(self._datasets, desired, plan):
            return None
        self._containers.expect(plan)
        if plan.datasets and self._datasets is not None:
            plan = replace(self._datasets.limited(plan), template_digest=template_digest(desired))
            await self._datasets.hold_if_reviewed(desired.key.text)
            await self._enforce_dataset_rules(self._datasets, desired.key, self._plans.with_ephemeral(desired.key, plan))
        if self._volumes.is_on_failed_disk(desired.key.text, plan.volumes):
            await self._leave_failed_disk(desired.key, plan)
        if (eviction := self._evictions.pending(desired.key)) is not None and self._assignments.goes_on(desired.key):
            await self._evict(desired.key, plan, eviction)
        if message := self._evictions.marked(desired.key):
            self._assignments.publish(desired.key, evicted(message, self._clock.now_s()))
            self._restart_requests.finish(desired.key)
            await self._remove_network(desired.key.text)
            return None
        if self._assignments.has_finished(desired.key):  # it has lost its room
            self._restart_requests.finish(desired.key)
        if (request := self._restart_requests.session_of(desired.key)) is not None:
            await self._restart(desired.key, plan, request.allows(plan.grace_s))
        if desired.sealed_spec is not None and not plan.lacks_key:
            await self._refresh_files(desired.key, plan)
        await self._grow_claims(desired.key, plan)
        if desired.reserved:
            await self._executor.make_ready(desired.key, plan)
            return None
        if plan.once and await self._ends_for_good(desired, plan):
            await self._release_if_finished(desired.key, plan)
            return None
        if not (desired.starts and desired.has_claims) and await self._waits(desired, plan):
            return None
        await self.ephemeral.tend(desired.key, plan)
        for _ in range(PASSES_MAX):
            decision = await self._decide(desired.key, plan)
            if not decision.actions:
                await self._release_if_finished(desired.key, plan)
                return self._until(decision)
            if not await self._executor.carry_out(desired.key, plan, decision):
                return self._until(await self._decide(desired.key, plan))
        return 0.0

    async def _release_if_finished(self, key: ReplicaKey, plan: InstancePlan) -> None:
        """Frees what a finished Instance holds besides its files: its address and ports, its mounts, and the runtime's processes.

        A restart of the machine leaves as little, and a start makes all of it again.
        """
        if not self._assignments.has_finished(key) or key in self._containers.at_rest:
            return
        try:
            if not await self._containers.release(key):
                return
        except RuntimeUnavailable as error:  # the next look tries again
            log.warning("%s has ended, and cannot be released yet: %s", key.text, error.message)
            return
        if not plan.datasets:  # the site can still decide to review its results, which may be in memory
            await asyncio.to_thread(self._volumes.unmount, key.text)
        await self._remove_network(key.text)
        await asyncio.to_thread(self._logs.stop_tending, key.text)  # last, as it fails on a full disk
        self._containers.at_rest.add(key)

    async def _stop_foreign_run(self, datasets: DatasetGuard, desired: DesiredInstance) -> bool:
        """Stops a run on a dataset that is not known to be of this template, even if the template cannot start.

        Returns False while the run's file is unreadable. Nothing is removed or started then.
        """
        key = desired.key
        use = await datasets.runs.use_of(key.text)
        if use is None or not (use.is_unreadable or use.template_digest not in ("", template_digest(desired))):
            return True
        self._prober.forget(key)
        await self._containers.stop_all(filter(is_running, await self._containers.of(key)), grace_s=0)
        await datasets.runs.see(key.text, await self._containers.of(key), why="its workload was changed")
        if use.is_unreadable:
            self._assignments.publish(key, unreadable_run(self._clock.now_s()))
        return not use.is_unreadable

    async def _take_key(self, datasets: DatasetGuard, desired: DesiredInstance, plan: InstancePlan) -> bool:
        """Removes what another template has left under the key, if either has a dataset. False if it has to wait. Raises OSError.

        Containers, volumes and logs belong to a key, and a home node chooses the keys of tasks. So a template could read what a
        program has taken from a dataset, or leave files for an approved program.
        """
        key = desired.key
        names = plan.datasets
        use = datasets.runs.uses.get(key.text)
        if use is None and not names and not self._kept_logs.of(key).datasets:
            self._cleared_for.pop(key, None)
            return True
        digest = template_digest(desired)
        if use is not None and not use.template_digest and use.datasets == names:  # a release without digests has started it
            with suppress(OSError):  # the next look tries again
                await datasets.runs.keep(key.text, structs.replace(use, template_digest=digest))
            return True
        if digest == (self._cleared_for.get(key) if use is None else use.template_digest):
            return True
        self._cleared_for.pop(key, None)
        # Without a start, these are the template's own, from before the node's restart: its deadline, or that it has failed.
        if use is not None or any(self._executor.history(key, planned.name).started for planned in plan.everything):
            self._restarts.forget(key.text)
        await self._clear(key)
        if key.text in datasets.runs.uses:  # the end of a run is not on record yet
            return False
        if names:
            self._cleared_for[key] = digest
        return True

    async def _clear(self, key: ReplicaKey) -> None:
        """Removes a key's containers and files at once. It publishes nothing: a status would count for the next template."""
        if not self._containers.listed:
            await self._containers.learn()
        self._prober.forget(key)
        self._troubles.forget(key)
        self._evictions.forget(key)
        await self._containers.remove_all(key, await self._containers.of(key), grace_s=0)
        self._kept_logs.remove(key)
        await self.remove_files(key.text, key.namespace_id)
        self._assignments.forget(key)
        self.ephemeral.forget(key)

    async def _refresh_files(self, key: ReplicaKey, plan: InstancePlan) -> None:
        try:
            await asyncio.to_thread(self._volumes.refresh, key.text, plan.volumes)
        except OSError as error:  # the next look tries again
            log.warning("%s: the files of a changed ConfigMap or Secret cannot be written: %s", key.text, error.strerror)

    async def _grow_claims(self, key: ReplicaKey, plan: InstancePlan) -> None:
        for volume in plan.volumes:
            try:
                if volume.is_lent_claim and not self._volumes.guests.has_failed:
                    await asyncio.to_thread(raise_limit, volume.source, volume.limit_bytes)
            except FileNotFoundError:  # it gets its size when it is made
                continue
            except OSError as error:  # the next look tries again
                log.warning("%s: volume %s cannot grow: %s", key.text, volume.name, error.strerror)

    async def _enforce_dataset_rules(self, datasets: DatasetGuard, key: ReplicaKey, plan: InstancePlan) -> None:
        """Stops at once the containers whose permission the site has withdrawn. Others get the connections that it allows now."""
        ids = [planned.spec.id for planned in plan.everything]
        actual = await self._containers.of(key, ids)
        running = [container for container in actual if container.state is ContainerState.RUNNING]
        if reason := await datasets.withdrawn(key, plan, running):
            log.warning("%s is stopped: %s", key.text, reason)
            self._prober.forget(key)
            await self._containers.stop_all(running, grace_s=0)
            await datasets.runs.see(key.text, actual)
            await datasets.runs.see(key.text, await self._containers.of(key, ids), why=reason)
            return
        await datasets.runs.see(key.text, actual)
        if running and plan.network is not None and self._networks is not None:
            await self._networks.prepare(plan.network)

    async def _ends_for_good(self, desired: DesiredInstance, plan: InstancePlan) -> bool:
        """Stops a Pod with ``once`` that is deleted, has failed, or is fenced and has no claim. Returns False for any other."""
        key = desired.key
        is_cut_off = not desired.runs and not any(volume.kind is VolumeKind.CLAIM for volume in plan.volumes)
        if desired.stop_s is None and not is_cut_off and not self._is_fenced(key):
            return False
        actual = await self._actual(key, plan)
        if is_cut_off and desired.stop_s is None and not self._is_fenced(key) and not self._has_ended(key, plan, actual):
            try:
                self._restarts.put(key.text, FENCED, RestartRow(last_s=self._clock.now_s()))
            except StorageUnavailable:
                return False  # it is stopped like any other Instance
        self._prober.forget(key)
        plan = replace(plan, is_ending=True)
        if any(map(is_running, actual)):
            await self._stop_and_report(key, plan, actual)
        if self._assignments.goes_on(key):
            await self._decide(key, plan)
        return True

    def _is_fenced(self, key: ReplicaKey) -> bool:
        return bool(self._restarts.get(key.text, FENCED).last_s)

    async def _stop_and_report(self, key: ReplicaKey, plan: InstancePlan, actual: list[Container]) -> None:
        """Stops the containers, and reports them meanwhile. A further deletion may shorten their grace period."""

        def grace_s() -> float:
            desired = self._assignments.get(key)
            asked_s = plan.grace_s if desired is None or desired.stop_s is None else desired.stop_s
            return min(asked_s, DATASET_GRACE_MAX_S) if plan.datasets else asked_s

        running = list(filter(is_running, actual))
        first_grace_s = grace_s()
        began_s = self._clock.monotonic_s()
        await self._decide(key, plan)
        stopping = asyncio.create_task(self._containers.stop_all(running, grace_s=first_grace_s))
        try:
            while grace_s() >= min(first_grace_s, self._clock.monotonic_s() - began_s):
                await asyncio.wait([stopping], timeout=STOPPING_LOOK_S)
                if stopping.done():
                    return stopping.result()
                await self._decide(key, plan)
        finally:
            await cancel_and_wait(stopping)
        return await self._containers.stop_all(running, grace_s=0)

    async def _waits(self, desired: DesiredInstance, plan: InstancePlan) -> bool:
        """True if the Instance has to wait for a coordinator or a claim. It then stops what runs, and publishes why.

        One that has finished keeps its status.
        """
        actual = await self._actual(desired.key, plan)
        running = [container for container in actual if container.state is ContainerState.RUNNING]
        goes_on = any(not is_added(container.labels) for container in running) or (
            actual and desired.starts and desired.keeps_claims
        )
        if (goes_on and desired.runs) or (desired.starts and self._has_ended(desired.key, plan, actual)):
            return False
        self._prober.forget(desired.key)
        await self._containers.stop_all(running, grace_s=plan.grace_s)
        if self._assignments.has_finished(desired.key):
            await self._release_if_finished(desired.key, plan)
            return True
        now_s = self._clock.now_s()
        before = self._assignments.statuses.get(desired.key)
        self._assignments.publish(
            desired.key, waiting_for_claim(now_s) if desired.starts else waiting_for_coordinator(before, now_s)
        )
        return True

    def _has_ended(self, key: ReplicaKey, plan: InstancePlan, actual: list[Container]) -> bool:
        """True if all containers but the sidecars have ended for good, so that none would be started in any case."""
        by_id = {container.id: container for container in actual}
        return has_ended(
            plan, by_id, {planned.name: self._executor.history(key, planned.name) for planned in plan.everything}, {}
        )

    async def _evict(self, key: ReplicaKey, plan: InstancePlan, eviction: Eviction) -> None:
        """Ends the Instance and frees its disk. It restarts with its init containers, or ends for good if it has no try left.

        Its restarts are forgotten first, and it is marked as evicted last. A crash in between ends it once more, or shows it as
        lost.
        """
        self._prober.forget(key)
        will_restart = all(may_try_again(plan, planned, self._executor.history(key, planned.name)) for planned in plan.everything)
        if will_restart:
            self._executor.forget_runs(key, plan)
        containers = await self._containers.of(key, [planned.spec.id for planned in plan.everything])
        await self._containers.remove_all(key, containers, grace_s=GRACE_S)
        self._logs.remove(key.text)
        self.ephemeral.forget(key)
        await self._remove_volumes(key.text, key.namespace_id)
        if not will_restart:
            await asyncio.to_thread(self._evictions.mark, key, eviction)
        pause = self._evictions.record(key, eviction)
        for planned in plan.everything:
            self._troubles.set(key, planned.name, pause)

    async def _leave_failed_disk(self, key: ReplicaKey, plan: InstancePlan) -> None:
        """Kills and removes the containers, because also one that has ended keeps its root mounted. Volumes and logs stay."""
        self._prober.forget(key)
        await self._containers.stop_all(filter(is_running, await self._containers.of(key)), grace_s=0)
        await self._decide(key, plan)  # records how they have ended
        await self._containers.remove_all(key, await self._containers.of(key), grace_s=0)
        self._volumes.group_changes.forget(key.text)
        await asyncio.to_thread(self._volumes.unmount_parts, key.text)

    async def _restart(self, key: ReplicaKey, plan: InstancePlan, grace_s: float) -> None:
        """Ends the Instance for a restart. It forgets the restart counts first: a crash must not leave them to the new run."""
        self._prober.forget(key)
        self._restarts.forget(key.text)
        self._troubles.forget(key)
        self._assignments.publish(key, terminating(self._assignments.statuses.get(key), self._clock.now_s()))
        containers = await self._containers.of(key, [planned.spec.id for planned in plan.everything])
        await self._containers.remove_all(key, containers, grace_s=grace_s)
        self._logs.remove(key.text)
        self.ephemeral.forget(key)
        await self._remove_volumes(key.text, key.namespace_id)
        self._restart_requests.finish(key)

    def _until(self, decision: Decision) -> float | None:
        return None if decision.wake_s is None else max(0.0, decision.wake_s - self._clock.now_s())

    async def _actual(self, key: ReplicaKey, plan: InstancePlan) -> list[Container]:
        """Returns an Instance's containers, and records the end of each that does not run."""
        by_id = {
            container.id: container
            for container in await self._containers.of(key, [planned.spec.id for planned in plan.everything])
        }
        for planned in [planned for planned in plan.everything if planned.spec.id in by_id]:
            container = by_id[planned.spec.id]
            history = self._executor.history(key, planned.name)
            by_id[container.id] = as_remembered(plan, planned, container, history)
            if (end := last_end(container, history)) == history.end:
                continue
            if end.reason == OOM_KILLED:
                log.warning("%s: container %s ran out of memory", key.text, planned.name)
            try:
                self._executor.remember(key, planned.name, replace(history, end=end))
            except StorageUnavailable as error:  # the status has to go out on a full disk too
                log.warning("%s: the end of container %s is not recorded: %s", key.text, planned.name, error.message)
        gone = [planned for planned in plan.containers if planned.spec.id not in by_id]
        completed = [as_completed(plan, planned, self._executor.history(key, planned.name)) for planned in gone]
        return [*by_id.values(), *filter(None, completed)]

    async def _decide(self, key: ReplicaKey, plan: InstancePlan) -> Decision:
        """Returns what to do now, and publishes the status on the way."""
        actual = await self._actual(key, plan)
        if self._datasets is not None:
            await self._datasets.runs.see(key.text, actual)
        stopping = {planned.name: ContainerHealth(ready=False) for planned in plan.lasting}
        seen = Observation(
            histories={planned.name: self._executor.history(key, planned.name) for planned in plan.everything},
            troubles=self._troubles.of(key),
            healths=stopping if plan.is_ending else self._prober.watch(key, plan.lasting, actual),
            began_s=self._executor.began_s(key) if plan.deadline_s else 0.0,
            now_s=self._clock.now_s(),
        )
        refused = self._networks.refused(key.text) if self._networks is not None else ""
        if plan.is_ending:
            status = ending_status(plan, actual, seen, is_fenced=self._is_fenced(key))
            cause = ""
        else:
            status, cause = instance_status(plan, actual, seen, pulling=self._images.pulling_for(key), refused=refused)
        if self._assignments.has_finished(key) and not status.has_ended and not any(map(is_running, actual)):
            return Decision()  # the cause of its end is gone, and so is its room
        reports = container_reports(plan, actual, seen, self._address_of(key)) + self.ephemeral.reports(key, actual)
        if self._datasets is not None and not self._datasets.shows_output(key, plan.datasets):
            cause = ""  # a runtime's error can quote a path that the program has made
        if self._datasets is not None and self._datasets.is_reviewed(key, plan.datasets):
            reports = tuple(map(without_last_words, reports))
            if status.phase in ("Succeeded", "Failed"):
                is_stopping = any(map(is_running, actual))
                is_frozen = not is_stopping and await freeze_results(self._datasets, self._logs, key, plan, seen.now_s)
                if not is_frozen and self._assignments.goes_on(key):  # on a final status, a task's volumes are removed
                    status = saving_results(status)
        if status.has_ended and not plan.is_ending and self._restart_requests.session_of(key) is not None:
            return Decision()  # it keeps its room for the restart that was accepted meanwhile
        self._assignments.containers[key] = reports
        self._assignments.publish(key, status, said=cause)
        return decide(plan, actual, seen)

    def _address_of(self, key: ReplicaKey) -> str:
        """Returns the Instance's address. A finished one shows the address that it has given back, until the node restarts."""
        address = self._networks.address_of(key.text) if self._networks is not None else ""
        if not address and self._assignments.has_finished(key) and (reports := self._assignments.containers.get(key)):
            return str(IPv4Address(reports[0].address))
        return address

    async def remove(self, key: ReplicaKey) -> None:
        """Removes an Instance's containers and files, and forgets it.

        Its restarts go too, so it starts afresh if it comes back.
        """
        self._plans.forget(key)
        self._containers.at_rest.discard(key)
        self._cleared_for.pop(key, None)
        self._images.forget(key)
        self._troubles.forget(key)
        actual = await self._containers.of(key)
        if actual and self._datasets is not None:
            await self._datasets.runs.see(key.text, actual)
        if not actual and key not in self._assignments.statuses:
            self._volumes.guest_claims.release(key.text)
            self._restart_requests.finish(key)
            if key in self._assignments.ended and self._containers.listed:
                self._on_gone(key)
            return
        self._prober.forget(key)
        self._evictions.forget(key)
        self._restarts.forget(key.text)  # first, so that a crash cannot leave them to the next Instance of that name
        if actual:
            if any(container.state is not ContainerState.CREATED for container in actual):
                self._assignments.publish(key, terminating(self._assignments.statuses.get(key), self._clock.now_s()))
            await self._containers.remove_all(key, actual)
        if not self._containers.listed:
            return
        await self.remove_files(key.text, key.namespace_id)
        self._restart_requests.finish(key)
        self._assignments.forget(key)
        self.ephemeral.forget(key)
        if key not in self._assignments:
            self._on_gone(key)

    async def _remove_volumes(self, instance: str, namespace_id: NamespaceId, *, for_good: bool = False) -> None:
        self._volumes.group_changes.forget(instance)
        async with self._removals.hold(namespace_id, at_most_s=REMOVAL_MAX_S):
            await asyncio.to_thread(self._volumes.remove, instance, for_good=for_good)
        self._volumes.guest_claims.release(instance)

    async def remove_files(self, instance: str, namespace_id: NamespaceId = NO_NAMESPACE) -> None:
        """Removes all of an Instance but its containers. The namespace is unknown for what an earlier agent has left."""
        self._logs.remove(instance)
        await self._remove_volumes(instance, namespace_id, for_good=True)
        await asyncio.to_thread(self._evictions.remove, instance)
        if self._datasets is not None:
            await self._datasets.runs.forget(instance, has_log=instance in self._logs.spared)
            await self._datasets.hold_if_reviewed(instance)
        await self._remove_network(instance)

    async def _remove_network(self, instance: str) -> None:
        if self._networks is not None:
            await self._networks.remove(instance)
