"""A node's duties are level-triggered loops: each looks at the whole and does what is missing. Nothing is decided here."""

import asyncio
import logging

from veil.agent.grace import Grace
from veil.agent.node_log_filter import FigureFilter
from veil.agent.volumes.directories import claims_name
from veil.node.backups.supervision import BACKUPS_S
from veil.node.conditions.disk import CHECK_S
from veil.node.conditions.funds import PERIOD_S as FUNDS_S
from veil.node.draining import PERIOD_S as DRAIN_S
from veil.node.epochs.facts import sealing_keys
from veil.node.gitops.sources import SOURCES_S
from veil.node.hours import is_within
from veil.node.instances.replicas import (
    BoundTemplates,
    desired_instances,
    drop_foreign_instances,
    ending_replicas,
    wanted_replicas,
)
from veil.node.loop import LevelLoop
from veil.node.parts.assembly import NodeParts
from veil.node.parts.circles import Duty
from veil.node.parts.hosting import Work
from veil.node.peers.down_marks import CHECK_S as MARKS_S
from veil.node.peers.services import PERIOD_S as DIRECTORY_S
from veil.node.peers.viewing import VIEW_S
from veil.node.peers.words import WORDS_S
from veil.node.scaling.autoscalers import LOOK_S
from veil.node.scaling.statuses import STATUSES_S
from veil.node.sites.certificates import PERIOD_S as CERTIFICATES_S
from veil.placement.rules.eligibility import WORKLOAD
from veil.services.supervisor import PERIOD_S as SERVICES_S
from veil.store.envelopes import envelope_of
from veil.wire.objects import KINDS
from veil.wire.steering import place_of

log = logging.getLogger(__name__)

RESYNC_S = 10.0
GLANCE_S = 2.0
"""For loops that also follow what wakes nobody: what SWIM says of members, a process that has ended, a content that has come."""
HEALTH_S = 1.0
PRUNE_S = 600.0
DEMAND_S = 15.0
COPIES_S = 15.0
"""The writer makes demands and copies; their loops only complete what it could not, so they are in no hurry."""
SOON_S = 0.5

REST_S: dict[str, float] = {Duty.STATUS: 0.1, Duty.SERVICES: 0.2, Duty.APPENDS: 0.25}
"""These loops are woken many times while replicas start, and no start waits for them."""


class Duties:
    """Carries values from one part of a node to another, one method for each loop that needs more than one part."""

    def __init__(self, parts: NodeParts) -> None:
        self._parts = parts
        self.figures = FigureFilter()
        """Hides the figures of the Instances here, as a filter of the handler that writes the log."""
        self._templates = BoundTemplates()
        self.server = ""
        """The API's URL, once it listens."""

    def loops(self) -> dict[str, LevelLoop]:
        """Makes all loops, by name. Those named by a :class:`Duty` are also woken by changes."""
        parts, caught_up = self._parts, self._once_caught_up
        protocols, upkeep, hosting = parts.protocols, parts.upkeep, parts.work.hosting
        table: list[tuple[str, Work, float]] = [
            (Duty.OBJECTS, parts.state.reader.sync, GLANCE_S),
            (Duty.APPENDS, parts.state.reader.sync_placements, RESYNC_S),
            (Duty.MEMBERSHIP, upkeep.membership.sync, GLANCE_S),
            (Duty.ACTING, caught_up(parts.state.acting.sync), GLANCE_S),
            (Duty.KEY_EPOCH, self._sync_epochs, GLANCE_S),
            (Duty.AGENT, self._sync_agent, GLANCE_S),
            (Duty.PLACEMENT, self._sync_placement, RESYNC_S),
            (Duty.STATUS, self._sync_status, RESYNC_S),
            (Duty.DEMANDS, caught_up(self._complete_demands), DEMAND_S),
            (Duty.COPIES, caught_up(self._complete_copies), COPIES_S),
            ("health", self._sync_health, HEALTH_S),
            ("operator's ether", parts.health.funds.sync, FUNDS_S),
            ("old transcripts", self._prune_transcripts, PRUNE_S),
            ("data of deleted workloads", caught_up(self._prune_claims), PRUNE_S),
            ("keys of retired epochs", parts.keys.retired.sync, PRUNE_S),
            ("spent sealing keys", parts.keys.spent_keys.sync, PRUNE_S),
            ("leftovers of ceremonies", protocols.posts.sync, PRUNE_S),
            ("journal's disk", parts.health.disk.sync, CHECK_S),
            (Duty.IMAGES, self._sync_images, RESYNC_S),
            ("signers of images", parts.work.allowed_images.signed.sync, GLANCE_S),
            ("draining", self.sync_draining, DRAIN_S),
            ("down marks", caught_up(protocols.down_marks.sync), MARKS_S),
            ("viewed namespaces", caught_up(protocols.viewing.sync), VIEW_S),
            ("reasons why instances do not run", caught_up(protocols.words.sync), WORDS_S),
            (Duty.SOURCES, caught_up(protocols.sources.sync), SOURCES_S),
            (Duty.ENDINGS, caught_up(upkeep.endings.sync), RESYNC_S),
            (Duty.EVERYWHERE, caught_up(upkeep.replica_counts.sync), RESYNC_S),
            (Duty.DATA, caught_up(upkeep.claim_places.sync), RESYNC_S),
            ("copies of claims", caught_up(upkeep.backups.supervision.sync), BACKUPS_S),
            ("jobs on claims", upkeep.backups.jobs.sync, RESYNC_S),
            ("autoscalers", caught_up(upkeep.autoscalers.sync), LOOK_S[parts.base.settings.preset]),
            ("statuses of autoscalers", caught_up(upkeep.autoscaler_statuses.sync), STATUSES_S),
            *hosting.loops(),
            (Duty.SERVICES, caught_up(self._sync_services), DIRECTORY_S),
            ("certificates", caught_up(parts.traffic.certificates.sync), CERTIFICATES_S),
        ]
        if hosting.services is not None:
            table.append(("services' process", hosting.services.sync, SERVICES_S))
        return {name: LevelLoop(str(name), work, period_s=period_s, rest_s=REST_S.get(name, 0)) for name, work, period_s in table}

    def _once_caught_up(self, work: Work) -> Work:
        """Holds ``work`` back until the chain has been read: before that, absence from the projection means nothing."""

        async def guarded() -> None:
            if self._parts.state.follower.caught_up:
                await work()

        return guarded

    async def sync_draining(self) -> None:
        """Follows the operator's hours, which come and go without an event, and goes on with a drain."""
        base, capacity = self._parts.base, self._parts.work.hosting.capacity
        off_duty = not is_within(base.settings.hours, base.clock.now_s())
        if off_duty != capacity.off_duty:
            log.info(
                "VEIL_HOURS: %s",
                "this node accepts no new replicas and hands over running ones"
                if off_duty
                else "this node accepts replicas again",
            )
        capacity.off_duty = off_duty
        self._parts.work.draining.sync(off_duty=off_duty)

    async def _sync_images(self) -> None:
        """Members are told once the list that the registry names is here."""
        allowed = self._parts.work.allowed_images
        before = allowed.root
        try:
            await allowed.sync()
        finally:
            if allowed.root != before:
                self._parts.circles.wake(Duty.MEMBERSHIP)

    async def _sync_epochs(self) -> None:
        """An epoch that has come up needs the workloads' demand; one that has gone ends what was begun in it."""
        epochs = self._parts.keys.epochs
        before = (epochs.next_parts, epochs.last_parts)
        try:
            await epochs.sync()
        finally:
            if before != (after := (epochs.next_parts, epochs.last_parts)):
                self._parts.work.placement.set_epoch(epochs.parts, after[1])
                self._parts.circles.wake(Duty.DEMANDS)

    async def _sync_agent(self) -> None:
        base, state, placement = self._parts.base, self._parts.state, self._parts.work.placement
        peer, caught_up = base.identity.peer_id, state.follower.caught_up
        if caught_up and peer not in state.projection.members():
            placement.give_up()
        bindings = placement.bindings()
        desired = desired_instances(
            bindings,
            state.projection,
            caught_up=caught_up,
            permit=placement.permit,
            owns=state.viewpoint.owns,
            here=place_of(peer),
            templates=self._templates,
        )
        ended = [binding.key for binding in bindings if binding.state == "superseded"]
        grace = Grace(most_s=base.settings.grace_max_s, at_once=placement.at_once)
        self.figures.learn(one.resources for one in desired.values())
        self._parts.work.hosting.agent.set_desired(desired, ended, grace=grace)
        self._parts.upkeep.backups.claims.learn(desired)

    async def _sync_placement(self) -> None:
        state, placement = self._parts.state, self._parts.work.placement
        coordinates = placement.coordinates
        if state.follower.caught_up:
            drop_foreign_instances(state.store, coordinates, state.viewpoint.may_show)
            state.reports.drop_unheard(coordinates, state.viewpoint.is_home)
        placement.set_wanted(wanted_replicas(state.store, coordinates), ending_replicas(state.store, coordinates))

    async def _sync_services(self) -> None:
        traffic = self._parts.traffic
        await traffic.site_directory.sync()
        await traffic.calling.sync()
        await traffic.service_directory.sync()
        if traffic.service_directory.waits:
            asyncio.get_running_loop().call_later(SOON_S, self._parts.circles.wake, Duty.SERVICES)

    async def _prune_claims(self) -> None:
        parts = self._parts
        kinds = (WORKLOAD, KINDS["PersistentVolumeClaim"])
        rows = [(row, envelope_of(row)) for kind in kinds for row in parts.state.projection.objects(kind)]
        present = {claims_name(row.object_id, envelope.uid.hex()) for row, envelope in rows if envelope is not None}
        await parts.work.hosting.keep_claims(present)

    async def _complete_demands(self) -> None:
        keeper = self._parts.keys.epochs
        epochs = [keys for parts in (keeper.parts, keeper.next_parts) if (keys := sealing_keys(parts))]
        await self._parts.upkeep.writer.demands.complete(epochs, self._parts.work.placement.bindings())

    async def _complete_copies(self) -> None:
        await self._parts.upkeep.replication.sync()
        await self._parts.upkeep.resealing.sync()

    async def _sync_status(self) -> None:
        self._parts.state.reports.refresh_workloads()
        self._parts.state.reports.events.prune()

    async def _prune_transcripts(self) -> None:
        self._parts.work.transcripts.prune()

    async def _sync_health(self) -> None:
        health = self._parts.health
        await health.conditions.sync()
        health.events.sync()
        health.readiness.tell()
        self._parts.base.endpoint.say(self.server, self._parts.listeners.pids())
