"""Lists a node's loops, its duties. Each reads the state and does what is missing. The parts decide, not this module."""

import asyncio
import logging
from functools import cached_property, partial

from veil.base.processes import memory
from veil.host.agent.grace import Grace
from veil.host.agent.node_log_filter import FigureFilter
from veil.host.lending.hours import is_within
from veil.host.services.supervisor import PERIOD_S as SERVICES_S
from veil.model.wire.claims import opened_size
from veil.model.wire.steering import place_of
from veil.node.access import certificates
from veil.node.child_logs import LOGS_S, ChildLogs
from veil.node.conditions.disk import CHECK_S
from veil.node.conditions.funds import PERIOD_S as FUNDS_S
from veil.node.conditions.idling import Idling
from veil.node.draining import PERIOD_S as DRAIN_S
from veil.node.epochs.facts import sealing_keys
from veil.node.epochs.gate import CONSENTS_S
from veil.node.instances.changes import ChangedObjects, ChangedWorkloads
from veil.node.instances.claims import LocalNode, kept_data
from veil.node.instances.replicas import (
    BoundTemplates,
    desired_instances,
    drop_foreign_instances,
    ending_replicas,
    wanted_replicas,
)
from veil.node.instances.reports import SHOWS_S
from veil.node.loop import IDLE_S, LevelLoop, Periodic, Work
from veil.node.parts.assembly import NodeParts
from veil.node.parts.forward_references import Duty
from veil.node.peers.containers import REPORTS_REST_S
from veil.node.peers.down_marks import CHECK_S as MARKS_S
from veil.node.peers.services import PERIOD_S as DIRECTORY_S
from veil.node.peers.viewing import VIEW_S
from veil.node.peers.words import WORDS_S
from veil.node.ports.capability import refuse_repeats
from veil.secrecy.objects.sealing import EpochKeys
from veil.secrecy.objects.sweep import SWEEP_S

log = logging.getLogger(__name__)

RESYNC_S = 10.0
POLL_S = 2.0
"""The period of loops that also follow changes without an event: SWIM's view, a process's end, a content's arrival."""
HEALTH_S = 1.0
IDLE_HEALTH_S = 5.0
PRUNE_S = 600.0
DEMAND_S = 15.0
COPIES_S = 15.0
"""The writer of objects makes their demands and copies. These two loops only complete what it could not, so they run rarely."""
SOON_S = 0.5
INCOMPLETE_S = 30.0
"""How soon a loop that removes data tries again after it has found the view incomplete."""

STATUS_REST_S = 0.1
SERVICES_REST_S = 0.2
APPENDS_REST_S = 0.25
"""These loops are woken many times while replicas start, and no start waits for them."""


class Duties:
    """Carries values from one part of a node to another, one method for each loop that needs more than one part."""

    def __init__(self, parts: NodeParts) -> None:
        self._parts = parts
        self.figures = FigureFilter()
        """This filter of the log's handler keeps the resource amounts of this node's Instances out of the log."""
        if (slots := parts.replicas.hosting.slots) is not None:
            slots.on_figures = self.figures.learn
        self._templates = BoundTemplates()
        self._retries: dict[str, asyncio.TimerHandle] = {}
        placement = parts.replicas.placement
        self.idling = Idling(
            parts.local.clock,
            statuses=lambda: (placement.status_of(binding.key) for binding in placement.bindings()),
            wake=self._wake_slowed,
        )
        follow = partial(ChangedWorkloads, parts.state.store, parts.state.view, parts.local.clock)
        self._placement_changes = follow(placement.acting_shards)
        self._foreign_changes = follow(self._shown_scope)
        self._shown_changes = follow(self._shown_scope)
        self._acting_changes = follow(parts.state.mesh.members)
        follow_objects = partial(ChangedObjects, parts.state.store, parts.state.view, parts.state.projection, parts.local.clock)
        self._demand_changes = follow_objects(self._grounds_of_demands)
        self._copy_changes = follow_objects(self._grounds_of_copies)

    @cached_property
    def table(self) -> list[Periodic]:
        """Describes all loops, also those of the capabilities. Raises ValueError if two have one name.

        :mod:`veil.node.waking` says what wakes those that a :class:`Duty` names.
        """
        parts = self._parts
        once_caught_up = partial(Periodic, needs_chain=True)
        protocols = parts.protocols
        writers = parts.writers
        hosting = parts.replicas.hosting
        quiet_renewals = parts.replicas.placement.local.settings.quiet_renewals
        table = [
            Periodic(Duty.OBJECTS, parts.state.reader.sync, POLL_S),
            Periodic("name keys", parts.state.name_keys.sync, POLL_S, woken_by_registry=True),
            Periodic(Duty.APPENDS, parts.state.reader.sync_placements, RESYNC_S, rest_s=APPENDS_REST_S),
            Periodic(Duty.MEMBERSHIP, writers.membership.sync, POLL_S),
            once_caught_up(Duty.ACTING, self._sync_acting, POLL_S),
            Periodic(Duty.KEY_EPOCH, self._sync_epochs, POLL_S),
            once_caught_up("consents to key epochs", parts.keys.gate.sync, CONSENTS_S),
            Periodic(Duty.AGENT, self._sync_agent, POLL_S, idle_s=IDLE_S),
            Periodic(Duty.PLACEMENT, self._sync_placement, RESYNC_S),
            once_caught_up(Duty.FOREIGN, self._drop_foreign, RESYNC_S, rest_s=STATUS_REST_S),
            Periodic(Duty.STATUS, self._sync_status, RESYNC_S, rest_s=STATUS_REST_S),
            Periodic("shown workloads", self._check_shown, SHOWS_S),
            once_caught_up(Duty.DEMANDS, self._complete_demands, DEMAND_S),
            once_caught_up(Duty.COPIES, self._complete_copies, COPIES_S),
            once_caught_up("restrictions", self._complete_restrictions, POLL_S),
            Periodic("health", self._sync_health, HEALTH_S, idle_s=IDLE_HEALTH_S),
            Periodic("own absence", self._sync_absence, POLL_S),
            Periodic("operator's ether", parts.health.funds.sync, FUNDS_S),
            Periodic("API's certificate", parts.local.endpoint.renew, certificates.POLL_S),
            Periodic("console's certificate", parts.listeners.console.reload_certificate, certificates.POLL_S),
            Periodic("memory at rest", memory.TrimAtRest().look, memory.REST_S),
            Periodic("old transcripts", self._prune_transcripts, PRUNE_S),
            Periodic("data of deleted claims", self._prune_claims, PRUNE_S, removes=True, all_signers=True),
            Periodic("unnamed contents", writers.sweep.sync, PRUNE_S if parts.local.small else SWEEP_S, removes=True),
            Periodic("unused name keys", parts.state.name_keys.sweep, PRUNE_S, removes=True),
            once_caught_up("keys of retired epochs", parts.keys.retired.sync, PRUNE_S),
            Periodic("spent sealing keys", parts.keys.spent_keys.sync, PRUNE_S),
            Periodic("leftovers of ceremonies", protocols.posts.sync, PRUNE_S),
            Periodic("journal's disk", parts.health.disk.sync, CHECK_S),
            Periodic(Duty.IMAGES, self._sync_images, RESYNC_S),
            Periodic("signers of images", parts.replicas.allowed_images.signed.sync, POLL_S),
            Periodic("draining", self.sync_draining, DRAIN_S),
            once_caught_up("down marks", protocols.down_marks.sync, MARKS_S),
            once_caught_up("viewed namespaces", protocols.viewing.sync, VIEW_S),
            once_caught_up("reasons why instances do not run", protocols.words.sync, WORDS_S),
            once_caught_up(
                Duty.CONTAINERS, protocols.containers.sync, WORDS_S, rest_s=REPORTS_REST_S, woken_by_kinds=("Instance",)
            ),
            Periodic("logs of child processes", ChildLogs(parts.local.settings.directory).sync, LOGS_S),
            once_caught_up(Duty.ENDINGS, writers.endings.sync, RESYNC_S),
            once_caught_up(Duty.EVERYWHERE, writers.replica_counts.sync, RESYNC_S),
            once_caught_up(Duty.DATA, self._sync_claims, RESYNC_S),
            *hosting.loops(),
            once_caught_up(Duty.SERVICES, self._sync_services, DIRECTORY_S * quiet_renewals, rest_s=SERVICES_REST_S),
            *(loop for capability in parts.capabilities for loop in capability.loops()),
        ]
        if hosting.services is not None:
            table.append(Periodic("services' process", hosting.services.sync, SERVICES_S))
        refuse_repeats("loop", (loop.name for loop in table))
        return table

    def loops(self) -> dict[str, LevelLoop]:
        """Makes all loops, by name."""
        return {
            loop.name: LevelLoop(
                str(loop.name),
                self._guard_with_chain(loop),
                period_s=loop.period_s,
                rest_s=loop.rest_s,
                least_period_s=partial(self.idling.least_period_s, loop.idle_s),
            )
            for loop in self.table
        }

    def _wake_slowed(self) -> None:
        self._parts.forward.wake(*(loop.name for loop in self.table if loop.idle_s))

    def _guard_with_chain(self, loop: Periodic) -> Work:
        """Returns the loop's work, which does nothing while the node's view is less complete than the loop needs."""
        follower = self._parts.state.follower
        channel = self._parts.writers.channel

        async def work_if_current() -> None:
            if not follower.caught_up:
                return
            if loop.removes:
                is_current = await channel.complete_view(all_signers=loop.all_signers)
            else:
                is_current = channel.has_ledgers and not self._parts.health.absence.has_slept
            if is_current:
                await loop.work()
            else:
                self._wake_after(loop.name, INCOMPLETE_S if loop.removes else SOON_S)

        return work_if_current if loop.needs_chain or loop.removes else loop.work

    def _wake_after(self, name: str, pause_s: float) -> None:
        if name in self._retries:
            self._retries[name].cancel()
        self._retries[name] = asyncio.get_running_loop().call_later(pause_s, self._parts.forward.wake, name)

    async def sync_draining(self) -> None:
        """Follows the operator's hours, which come and go without an event, and goes on with a drain."""
        local = self._parts.local
        capacity = self._parts.replicas.hosting.capacity
        off_duty = not is_within(local.settings.hours, local.clock.now_s())
        if off_duty != capacity.off_duty:
            log.info(
                "VEIL_HOURS: %s",
                "this node accepts no new replicas and hands over running ones"
                if off_duty
                else "this node accepts replicas again",
            )
        capacity.off_duty = off_duty
        self._parts.replicas.draining.sync(off_duty=off_duty)

    async def _sync_absence(self) -> None:
        self._parts.health.absence.check()
        self._parts.writers.membership.announce()

    async def _sync_images(self) -> None:
        """Fetches the list of allowed images, and reports to the members once it is here."""
        allowed = self._parts.replicas.allowed_images
        before = allowed.root
        try:
            await allowed.sync()
        finally:
            if allowed.root != before:
                self._parts.forward.wake(Duty.MEMBERSHIP)

    async def _sync_epochs(self) -> None:
        """Loads key epochs. A new epoch needs the workloads' demands, and a retired one ends the rounds that began in it."""
        if self._parts.local.chain.endpoints.are_unchecked:  # each try would read all keys, and then wait for the registry
            return
        epochs = self._parts.keys.epochs
        before = (epochs.next_parts, epochs.last_parts)
        try:
            await epochs.sync()
        finally:
            if before != (after := (epochs.next_parts, epochs.last_parts)):
                self._parts.replicas.placement.set_epoch(epochs.parts, after[1])
                self._parts.forward.wake(Duty.DEMANDS)

    async def _sync_agent(self) -> None:
        local = self._parts.local
        state = self._parts.state
        placement = self._parts.replicas.placement
        peer = local.identity.peer_id
        caught_up = state.follower.caught_up
        if caught_up and peer not in state.projection.members():
            placement.give_up()
        if caught_up:
            placement.end_outlived()
            placement.end_unlisted()
        bindings = placement.bindings_for_agent()
        repeats = placement.settle_repeats()
        desired = desired_instances(
            [binding for binding in bindings if binding.key not in repeats],
            state.projection,
            caught_up=caught_up,
            permit=placement.permit,
            owns=state.viewpoint.owns,
            node=LocalNode(place_of(peer), partial(opened_size, local.identity), placement.status_of),
            templates=self._templates,
        )
        desired = self._parts.replicas.updated_objects.apply_to(desired, bindings)
        ended = [binding.key for binding in bindings if binding.state == "superseded"]
        grace = Grace(most_s=local.settings.grace_max_s, at_once=placement.at_once)
        self.figures.learn(instance.resources for instance in desired.values())
        hosting = self._parts.replicas.hosting
        (hosting.slots or hosting.agent).set_desired(desired, ended, grace=grace)

    async def _sync_acting(self) -> None:
        with self._acting_changes.take() as among:
            if among is None:  # no workload decides which home node acts
                await self._parts.state.acting.sync()

    def _shown_scope(self) -> object:
        """Returns what decides whether this node shows a workload's Instances, besides the registry."""
        return self._parts.replicas.placement.acting_shards(), self._parts.protocols.viewing.shown_namespaces()

    async def _sync_placement(self) -> None:
        store = self._parts.state.store
        placement = self._parts.replicas.placement
        with self._placement_changes.take() as among:
            wanted = wanted_replicas(store, placement.coordinates, among)
            placement.set_wanted(wanted, ending_replicas(store, placement.coordinates, among), among)

    async def _drop_foreign(self) -> None:
        state = self._parts.state
        coordinates = self._parts.replicas.placement.coordinates
        with self._foreign_changes.take() as among:
            drop_foreign_instances(state.store, coordinates, state.viewpoint.may_show, among)
            state.reports.drop_unheard(coordinates, state.viewpoint.is_home, self._parts.protocols.viewing.lists, among)
            state.reports.former_holders.review(among)

    async def _sync_services(self) -> None:
        routing = self._parts.routing
        await routing.calling.sync()
        await routing.service_directory.sync()
        if routing.service_directory.awaits_first_answer:
            asyncio.get_running_loop().call_later(SOON_S, self._parts.forward.wake, Duty.SERVICES)

    async def _sync_claims(self) -> None:
        await self._parts.writers.claim_endings.sync()
        await self._parts.writers.claim_places.sync()

    async def _prune_claims(self) -> None:
        place = place_of(self._parts.local.identity.peer_id)
        await self._parts.replicas.hosting.keep_claims(kept_data(self._parts.state.projection, place))

    def _sealing_epochs(self) -> list[EpochKeys]:
        keeper = self._parts.keys.epochs
        return [keys for parts in (keeper.parts, keeper.next_parts) if (keys := sealing_keys(parts))]

    def _grounds_of_demands(self) -> object:
        """Returns what decides which demands are missing or left over, besides the registry."""
        return [keys.epoch for keys in self._sealing_epochs()], self._parts.state.mesh.members()

    async def _complete_demands(self) -> None:
        demands = self._parts.writers.writer.demands
        placement = self._parts.replicas.placement
        held = [binding for binding in placement.bindings() if not placement.is_outlived(binding.object_id)]
        with self._demand_changes.take() as among:
            await demands.complete(self._sealing_epochs(), held, among)
            self._demand_changes.keep(demands.unfinished)

    def _grounds_of_copies(self) -> object:
        """Returns what decides who keeps copies and what this node can open, besides the registry."""
        state = self._parts.state
        return state.mesh.members(), state.projection.names.revision, state.contents.lendings

    async def _complete_copies(self) -> None:
        writers = self._parts.writers
        with self._copy_changes.take() as among:
            for step in (writers.replication, writers.resealing, writers.notes, writers.writer.name_keys):
                self._copy_changes.keep(await step.sync(among))
            if among is None:  # only a Namespace or a new key changes which name keys are in use
                self._parts.state.name_keys.note_use()

    async def _complete_restrictions(self) -> None:
        await self._parts.writers.writer.restrictions.sync()
        self._parts.state.restrictions.sweep()

    async def _check_shown(self) -> None:
        self._parts.state.reports.check_permissions()
        with self._shown_changes.take() as among:
            if self._parts.state.reports.check_shown(among):
                self._parts.forward.wake(Duty.STATUS)

    async def _sync_status(self) -> None:
        self._parts.state.reports.refresh_workloads()
        self._parts.state.reports.events.prune()

    async def _prune_transcripts(self) -> None:
        self._parts.replicas.transcripts.prune()

    async def _sync_health(self) -> None:
        health = self._parts.health
        before = health.conditions.verdicts
        await health.conditions.sync()
        if any(
            kind not in before or before[kind].reason != verdict.reason for kind, verdict in health.conditions.verdicts.items()
        ):
            self.idling.note_change()
        health.events.sync()
        health.readiness.log_changes()
        self._parts.local.endpoint.write_status(self._parts.listeners.pids())
