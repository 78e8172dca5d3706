"""A node run: in which order things begin, which change wakes which loop, what happens when one ends.

Nothing is decided here. Each change anywhere pokes the level-triggered loops that look at the whole and do what is missing.
"""

import asyncio
import logging
import ssl
from collections.abc import Awaitable, Callable
from functools import partial

from veil import traces
from veil.agent.grace import Grace
from veil.agent.machine.capacity import INSTANCE_BYTES
from veil.agent.machine.gpus import PERIOD_S as GPUS_S
from veil.agent.machine.own_use import PERIOD_S as OWN_USE_S
from veil.agent.machine.own_use import OwnUse
from veil.agent.machine.pressure import PERIOD_S as PRESSURE_S
from veil.agent.volumes.directories import claims_name
from veil.api.access.tls import server_context
from veil.config import NodeSettings
from veil.errors import ConfigInvalid
from veil.identity import peer_id_text
from veil.loops import kept_up
from veil.mesh.addresses import HOW_TO_BE_DIALLED
from veil.node.conditions.disk import CHECK_S
from veil.node.conditions.funds import PERIOD_S as FUNDS_S
from veil.node.draining import PERIOD_S as DRAIN_S
from veil.node.epochs.facts import sealing_keys
from veil.node.gitops.sources import SOURCES_S
from veil.node.hours import is_within
from veil.node.instances.desired import desired_instances
from veil.node.instances.wanted import drop_foreign_instances, ending_replicas, visible_to_controllers, wanted_replicas
from veil.node.loop import LevelLoop
from veil.node.membership import members_of
from veil.node.parts.serving import Parts
from veil.node.peers.down_marks import CHECK_S as MARKS_S
from veil.node.peers.services import PERIOD_S as DIRECTORY_S
from veil.node.peers.viewing import VIEW_S
from veil.node.peers.words import WORDS_S
from veil.node.runtimes import daemon_socket, leave_room
from veil.node.sites.certificates import PERIOD_S as CERTIFICATES_S
from veil.node.startup import until_available
from veil.placement.rules.eligibility import WORKLOAD
from veil.services.supervisor import PERIOD_S as SERVICES_S
from veil.store.envelopes import envelope_of
from veil.store.objects import Gone
from veil.types import Obj
from veil.wire.objects import KINDS

log = logging.getLogger(__name__)

RESYNC_S = 10.0
HEALTH_S = 1.0
PRUNE_S = 600.0
DEMAND_S = 15.0
COPIES_S = 15.0
SOON_S = 0.5
"""The writer makes demands and copies; these only complete what it could not, so they are in no hurry and not in its way."""


class Node(Parts):
    """One node. :meth:`run` ends when ``stop`` is set."""

    def __init__(self, settings: NodeSettings, words: Callable[[], Obj] = dict) -> None:
        super().__init__(settings, words)
        self._loops: list[LevelLoop] = []
        self._own_use = OwnUse(daemon_socket(settings))
        self._left_room = (0, 0)
        """What containers were last told to leave to the node, and what had been promised to them."""

    async def run(self, stop: asyncio.Event) -> None:
        """Start, run until ``stop`` is set, end in order. Containers go on. Raises what a part cannot recover from."""
        logging.getLogger().addHandler(self.faults)
        for start in (self.chain.start, self._signer.check, self.runtime.start_driver):
            if not await until_available(start, stop):
                await self.chain.close()
                self.journal.close()
                return
        self._make_parts()
        self._make_loops()
        if self.settings.otlp_endpoint:
            traces.begin(self.settings.otlp_endpoint, self.settings.name)
        await self.mesh.start()
        if not self.mesh.published:
            log.warning("no other machine can dial this node: %s", HOW_TO_BE_DIALLED)
        try:
            await self._serve(stop)
        finally:
            await self._close()

    def _make_loops(self) -> None:
        self._assembling = self._loop("assemble objects", self.reader.sync)
        self._joining = self._loop("membership", self.membership.sync)
        self._keying = self._loop("key epoch", self._sync_epochs)
        self._running = self._loop("instances to run", self._sync_agent)
        self._placing = self._loop("instances to place", self._sync_placement)
        self._showing = self._loop("workload status", self._sync_status)
        self._demanding = self._loop("demand for the key epoch", self._complete_demands, DEMAND_S)
        self._copying = self._loop("copies of contents", self._complete_copies, COPIES_S)
        self._loop("health", self._sync_health, HEALTH_S)
        self._loop("operator's ether", self.funds.sync, FUNDS_S)
        self._loop("old transcripts", self._prune_transcripts, PRUNE_S)
        self._loop("data of workloads that are gone", self._prune_claims, PRUNE_S)
        self._loop("keys of retired epochs", self.retired.sync, PRUNE_S)
        self._loop("journal's disk", self.disk.sync, CHECK_S)
        self._allowing = self._loop("allowed images", self._sync_images)
        self._loop("draining", self._sync_draining, DRAIN_S)
        self._loop("down marks", self._sync_marks, MARKS_S)
        self._loop("what is viewed", self._sync_viewing, VIEW_S)
        self._loop("words of what does not run", self._sync_words, WORDS_S)
        self._sourcing = self._loop("GitSources", self._sync_sources, SOURCES_S)
        self._finishing = self._loop("finished work", self._sync_endings)
        self._counting = self._loop("replicas on every node", self._sync_everywhere)
        self._noting = self._loop("where data is", self._sync_data)
        self._loop("pressure", self.pressures.sync, PRESSURE_S)
        self._loop("GPUs", self.gpus.sync, GPUS_S)
        self._loop("own memory", self._sync_own_use, OWN_USE_S)
        self._serving = self._loop("services", self._sync_services, DIRECTORY_S)
        self._loop("certificates", self._sync_certificates, CERTIFICATES_S)
        if self.services is not None:
            self._loop("services' process", self.services.sync, SERVICES_S)

    def _loop(self, name: str, work: Callable[[], Awaitable[None]], period_s: float = RESYNC_S) -> LevelLoop:
        """One that runs with the node."""
        self._loops.append(LevelLoop(name, work, period_s=period_s))
        return self._loops[-1]

    # running

    async def _serve(self, stop: asyncio.Event) -> None:
        certificates = self.endpoint.certificates()
        self.health.begin()
        await self.api.listen_unix(self.endpoint.socket)
        await self.api.listen_controllers(
            self.endpoint.controllers_socket,
            lambda obj: visible_to_controllers(obj, self.placement.coordinates, self.sources.acts),
        )
        port = await self._listen(server_context(certificates))
        self._server = self.endpoint.announce(port, certificates)
        await self.console.open()
        self.projection.subscribe(self._chain_changed)
        self.channel.look()
        self.placement.subscribe_bindings(self._running.poke)
        self.placement.subscribe_coordination(self._coordination_changed)
        await self._sync_draining()
        await self.placement.start()
        await self.agent.start()
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(kept_up(name, work), name=name) for name, work in self._work()]
            await stop.wait()
            for task in tasks:
                task.cancel()

    async def _listen(self, context: ssl.SSLContext) -> int:
        """The port of the last start is a wish; one that was configured is a must. Raises ConfigInvalid."""
        wanted = self.endpoint.wanted_port()
        try:
            return await self.api.listen_tls(self.endpoint.host, wanted, context, self.endpoint.token())
        except ConfigInvalid as error:
            if wanted == self.endpoint.port:
                raise
            log.warning("%s; taking another port, kubeconfigs have to be written anew", error.message)
            return await self.api.listen_tls(self.endpoint.host, 0, context, self.endpoint.token())

    def _work(self) -> list[tuple[str, Callable[[], Awaitable[None]]]]:
        work: list[tuple[str, Callable[[], Awaitable[None]]]] = [(loop.name, loop.run) for loop in self._loops]
        work += [
            ("follow the chain", self.follower.run),
            ("catch up", self._catch_up),
            ("controllers", self.controllers.run),
            ("mesh changes", self._hear_mesh),
        ]
        work += [
            (f"watch {kind}", partial(self._watch, kind, loops))
            for kind, loops in (
                ("Instance", (self._placing, self._showing, self._noting)),
                ("Workload", (self._showing, self._finishing, self._counting, self._noting)),
                ("Namespace", (self._showing,)),
                ("Service", (self._serving,)),
                ("Ingress", (self._serving,)),
                ("Secret", (self._serving,)),
            )
        ]
        return work

    async def _catch_up(self) -> None:
        await self.follower.catch_up()
        for loop in self._loops:
            if loop not in (self._demanding, self._copying):
                loop.poke()

    async def _hear_mesh(self) -> None:
        async for member in self.mesh.changes():
            log.info("%s is %s", peer_id_text(member.peer)[-8:], member.state.value)
            self._assembling.poke()
            self._joining.poke()
            self._copying.poke()
            self._sourcing.poke()

    async def _watch(self, kind: str, loops: tuple[LevelLoop, ...]) -> None:
        """Poke ``loops`` at every change. Who has fallen behind looks at the whole once, and goes on from there."""
        while True:
            for loop in loops:
                loop.poke()
            try:
                async for _ in self.store.watch(kind, self.store.resource_version):
                    for loop in loops:
                        loop.poke()
            except Gone:
                log.info("changes of kind %s came faster than they were read", kind)

    async def _close(self) -> None:
        await self.console.close()
        await self.api.close()
        await self.logs.close()
        await self.execs.close()
        await self.placement.close()
        await self.agent.close()
        if self.services is not None:
            await self.services.close()
        await self.epochs.close()
        await self.channel.close()
        await self.mesh.close()
        await self.runtime.close()
        await self.chain.close()
        self.store.close()
        self.projection.close()
        self.journal.close()
        await asyncio.to_thread(traces.end)

    # what changes cause

    def _chain_changed(self) -> None:
        self.channel.look()
        for loop in (self._assembling, self._joining, self._keying, self._running, self._allowing):
            loop.poke()

    async def _sync_images(self) -> None:
        """Members are told once the list that the registry names is here."""
        before = self.allowed_images.root
        try:
            await self.allowed_images.sync()
        finally:
            if self.allowed_images.root != before:
                self._joining.poke()

    async def _sync_epochs(self) -> None:
        """An epoch that has come up needs the workloads' demand; one that has gone ends what was begun in it."""
        before = (self.epochs.next_parts, self.epochs.last_parts)
        try:
            await self.epochs.sync()
        finally:
            if before != (after := (self.epochs.next_parts, self.epochs.last_parts)):
                self.placement.set_epoch(self.epochs.parts, after[1])
                self._demanding.poke()

    async def _sync_agent(self) -> None:
        caught_up, permit = self.follower.caught_up, self.placement.permit
        if caught_up and self.identity.peer_id not in members_of(self.projection):
            self.placement.give_up()
        bindings = self.placement.bindings()
        desired = desired_instances(
            bindings, self.projection, caught_up=caught_up, permit=permit, owns=self._is_own, here=self.place
        )
        ended = [binding.key for binding in bindings if binding.state == "superseded"]
        self.agent.set_desired(desired, ended, grace=Grace(most_s=self.settings.grace_max_s, at_once=self.placement.at_once))

    async def _sync_placement(self) -> None:
        if self.follower.caught_up:
            drop_foreign_instances(self.store, self.placement.coordinates, self._may_show)
            self.reports.drop_unheard(self.placement.coordinates, self._is_home)
        coordinates = self.placement.coordinates
        self.placement.set_wanted(wanted_replicas(self.store, coordinates), ending_replicas(self.store, coordinates))

    async def _sync_draining(self) -> None:
        """Hours come and go without an event."""
        off_duty = not is_within(self.settings.hours, self._clock.now_s())
        if off_duty != self.capacity.off_duty:
            log.info("VEIL_HOURS: %s", "nothing new comes, and what runs is handed over" if off_duty else "the node works again")
        self.capacity.off_duty = off_duty
        self.draining.sync(off_duty=off_duty)

    async def _sync_own_use(self) -> None:
        await self._own_use.sync()
        self.capacity.keep_memory(self._own_use.memory_bytes, INSTANCE_BYTES)
        if (room := (self._own_use.memory_bytes, self.capacity.promised_cpu_milli)) != self._left_room:
            await leave_room(self.settings, *room)
            self._left_room = room

    async def _sync_marks(self) -> None:
        if self.follower.caught_up:
            await self.down_marks.sync()

    async def _sync_viewing(self) -> None:
        if self.follower.caught_up:
            await self.viewing.sync()

    async def _sync_words(self) -> None:
        if self.follower.caught_up:
            await self.words.sync()

    async def _sync_services(self) -> None:
        if self.follower.caught_up:
            await self.site_directory.sync()
            await self.calling.sync()
            await self.service_directory.sync()
            if self.service_directory.waits:
                asyncio.get_running_loop().call_later(SOON_S, self._serving.poke)

    async def _sync_certificates(self) -> None:
        if self.follower.caught_up:
            await self.certificates.sync()

    async def _sync_sources(self) -> None:
        if self.follower.caught_up:
            await self.sources.sync()

    async def _sync_endings(self) -> None:
        if self.follower.caught_up:
            await self.endings.sync()

    async def _sync_everywhere(self) -> None:
        if self.follower.caught_up:
            await self.everywhere.sync()

    async def _sync_data(self) -> None:
        if self.follower.caught_up:
            await self.claim_places.sync()

    async def _prune_claims(self) -> None:
        if self.follower.caught_up:
            rows = [
                (row, envelope_of(row))
                for kind in (WORKLOAD, KINDS["PersistentVolumeClaim"])
                for row in self.projection.objects(kind)
            ]
            present = {claims_name(row.object_id, envelope.uid.hex()) for row, envelope in rows if envelope is not None}
            await asyncio.to_thread(self.claims_on_disk.sync, present | self.agent.standing.claims())

    async def _complete_demands(self) -> None:
        if self.follower.caught_up:
            epochs = [keys for parts in (self.epochs.parts, self.epochs.next_parts) if (keys := sealing_keys(parts))]
            await self.writer.demands.complete(epochs, self.placement.bindings())

    async def _complete_copies(self) -> None:
        if self.follower.caught_up:
            await self.replication.sync()
            await self.resealing.sync()

    async def _sync_status(self) -> None:
        self.reports.refresh_workloads()
        self.reports.events.prune()

    async def _prune_transcripts(self) -> None:
        self.transcripts.prune()

    async def _sync_health(self) -> None:
        await self.health.sync()
        self.node_events.sync()
        self.readiness.tell()
        self.endpoint.say(self._server, self._pids())
