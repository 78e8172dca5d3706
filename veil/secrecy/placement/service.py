"""Runs one node's placement on asyncio: carries out the state machines' effects over mesh, chain and evaluator.

All decisions are in :class:`veil.secrecy.placement.core.Core`, which is synchronous. This file brings it messages, time, changes
of the view and the results of what it asked for, one at a time, and begins what it asks for next.
"""

import asyncio
import logging
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from veil.base.concurrency.loops import Backoff
from veil.base.concurrency.task_set import TaskSet
from veil.base.identity import Identity
from veil.base.types import Clock, ClusterId, Digest, Figures, NamespaceId, ObjectId, PeerId, Random, ReplicaKey, Secret, Shard
from veil.cluster.chain.ports import Chain
from veil.cluster.mesh.holders import get_from
from veil.cluster.mesh.ports import RATE_MIN_BYTES_PER_S, Mesh, PeerState
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member, signature_judged_later
from veil.errors import Conflict, NotYet, VeilError
from veil.model.store.journal import Binding
from veil.model.store.transcripts import Transcripts
from veil.model.wire.codec import decode, decode_one_of, encode
from veil.model.wire.peers.status import HeldRecords, StatusDetails, StatusRecord
from veil.model.wire.placement.holders import EndorsedHolding, Holding, HoldingHeard
from veil.model.wire.placement.holdings import HoldingsAnswer, HoldingsQuestion, ShardEnd
from veil.model.wire.placement.rounds import AnyBound, InstanceStatus, Leaf, MessageBundle
from veil.model.wire.placement.takeovers import OfferedPlaces, PoolWanted
from veil.model.wire.signed import Signed
from veil.secrecy.placement.committee.pads import PadStore
from veil.secrecy.placement.coordinator.notes import RoundSummary
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.cut_off import CutOff
from veil.secrecy.placement.effects import (
    HOLDERS,
    HOLDINGS,
    PADS,
    PENDING,
    PENDING_BUNDLE,
    PROBE,
    REFETCH_S,
    ROUND,
    ROUND_BUNDLE,
    AnnounceHolding,
    Append,
    AskHoldings,
    AskPads,
    CheckPads,
    DropContent,
    Effect,
    Evaluate,
    FetchContent,
    Keep,
    KeepLeaf,
    KeepTakeover,
    MakePads,
    ProbePeer,
    Send,
    SendStatus,
    TakeTurn,
)
from veil.secrecy.placement.gate.claims import is_listed, needs_endorsements
from veil.secrecy.placement.holder import Holder
from veil.secrecy.placement.liveness import MeshLiveness
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.leaves import hash_of
from veil.secrecy.placement.outbox import ATTEMPT_S, Outbox
from veil.secrecy.placement.pad_work import PadWork
from veil.secrecy.placement.ports import CapacityPort, ClusterView, EpochParts, PlacementJournal, ReportPort, WantedReplica
from veil.secrecy.placement.reasons import DELETED, EVICTED
from veil.secrecy.placement.rules.policies import Traits
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import PlacementSettings
from veil.secrecy.placement.status.batches import StatusBatches
from veil.secrecy.placement.winner.fencing import Permit
from veil.secrecy.placement.winner.finished_work import ALREADY_DONE

log = logging.getLogger(__name__)

TIMER_SLACK_S = 0.001
"""How long after a due time a tick is set: a timer may fire a little early."""

STILL_SHARE = 0.25
STILL_TICK_S = 0.5
"""The pause between two ticks is STILL_SHARE of the time since the last activity, up to STILL_TICK_S.

Ten ticks a second cost 0.7 % of a core. New blocks and renewals do not count as activity.
"""

FAILED_TURN_MAX_S = 2.0
"""The longest pause after a tick that failed. It is short, because leases are renewed in ticks."""

EVALUATOR_FIRST_S = 0.002
"""How long a result waits when another evaluation is due, so that the evaluator gets its next inputs first."""

EXPECT_AGAIN_S = 1.0
"""How often the messages of rounds make this node poll the chain at once, unless one of them waits for a block."""

FETCH_DEADLINE_S = 3.0
PUSH_DEADLINE_S = 2.0

BYSTANDERS = 16
"""How many nodes get the leaves of an append beside the winners: all, in a small cluster."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Participant:
    """Holds this node's identity, view and settings. The fields are those of :class:`veil.secrecy.placement.local.Local`."""

    identity: Identity
    cluster: ClusterId
    view: ClusterView
    clock: Clock
    random: Random
    settings: PlacementSettings
    traits: Traits
    next_epoch: Callable[[], EpochParts | None] = lambda: None
    has_read_chain: Callable[[], bool] = lambda: True
    chain_stands: Callable[[], bool] = lambda: False
    chain_is_live: Callable[[], bool] = lambda: False
    adopted_key: Callable[[ObjectId, Digest], Secret | None] = lambda object_id, part: None


@dataclass(frozen=True, slots=True, kw_only=True)
class PlacementStorage:
    """Holds what placement keeps on this node's disk."""

    journal: PlacementJournal
    transcripts: Transcripts
    pads: PadStore


class PlacementService:
    """Plays one node's part in all rounds. Everything is called from the event loop's thread."""

    def __init__(
        self,
        *,
        node: Participant,
        mesh: Mesh,
        chain: Chain,
        storage: PlacementStorage,
        capacity: CapacityPort,
        reports: ReportPort,
    ) -> None:
        self._mesh = mesh
        self._transcripts = storage.transcripts
        self._chain = chain
        self._binding_callbacks: list[Callable[[], None]] = []
        self._status_callbacks: list[Callable[[], None]] = []
        self._coordination_callbacks: list[Callable[[], None]] = []
        cut_off = CutOff(mesh, node.view, node.clock, patience_s=node.settings.lease_s / 4, has_read_chain=node.has_read_chain)
        liveness = MeshLiveness(mesh, node.clock)
        self._local = Local(
            identity=node.identity,
            cluster=node.cluster,
            view=node.view,
            clock=node.clock,
            random=node.random,
            liveness=liveness,
            settings=node.settings,
            traits=node.traits,
            next_epoch=node.next_epoch,
            has_read_chain=node.has_read_chain,
            chain_stands=node.chain_stands,
            chain_is_live=node.chain_is_live,
            adopted_key=node.adopted_key,
            cut_off=cut_off,
            is_left_alone=cut_off.is_left_alone,
        )
        self._active_s = self._local.now()
        self._expected_s = float("-inf")
        self._core = Core(self._local, storage.journal, capacity, reports, storage.pads, self._bindings_changed)
        self._tasks = TaskSet(on_error=_log_failure)
        self._pad_work = PadWork(mesh, self._core, self._perform)
        self._outbox = Outbox(mesh, self._local, receive=self._receive_own, spawn=self._tasks.start)
        self._statuses = StatusBatches(mesh, self._core, self._perform, self._tasks.start)
        self._view_moved = True
        self._woken = asyncio.Event()
        self._fetching: set[Digest] = set()
        self._acting: list[Shard] = []
        self._unsubscribe: Callable[[], None] = lambda: None
        self._closed = False

    async def start(self) -> None:
        """Begins to answer and to act. The mesh has been started."""
        self._mesh.serve(ROUND, CheckedHandler(signature_judged_later, partial(self._serve_one, ROUND)))
        self._statuses.start()
        self._mesh.serve(PENDING, CheckedHandler(signature_judged_later, partial(self._serve_one, PENDING)))
        self._mesh.serve(ROUND_BUNDLE, CheckedHandler(signature_judged_later, partial(self._serve_bundle, ROUND)))
        self._mesh.serve(PENDING_BUNDLE, CheckedHandler(signature_judged_later, partial(self._serve_bundle, PENDING)))
        self._mesh.serve(HOLDINGS, CheckedHandler(self._check_holdings, self._serve_holdings))
        self._mesh.serve(HOLDERS, CheckedHandler(signature_judged_later, self._serve_holder))
        self._mesh.serve(PROBE, CheckedHandler(any_member, self._serve_probe))
        self._mesh.serve(PADS, self._pad_work.serve)
        self._unsubscribe = self._local.view.subscribe(self._view_changed)
        self._tasks.start(self._run_ticks())

    async def close(self) -> None:
        """Stops all tasks. What is bound stays so."""
        self._unsubscribe()
        self._closed = True
        await self._tasks.close()

    @property
    def local(self) -> Local:
        """Returns what this node's machines share, for audits."""
        return self._local

    @property
    def pads_problem(self) -> str:
        """Returns why this node does not answer in rounds yet, where that takes pads; empty when it does."""
        return self._core.own_pads.problem

    # what the node tells and asks

    def set_epoch(self, parts: EpochParts | None, last: EpochParts | None = None) -> None:
        """Sets the key epoch for new rounds; with None, none is opened. Rounds that were begun with ``last`` may still finish."""
        self._local.epoch = parts
        self._local.last_epoch = last
        self._view_changed()

    def set_wanted(
        self, wanted: list[WantedReplica], ending: Collection[ReplicaKey] = (), among: Collection[ObjectId] | None = None
    ) -> None:
        """Sets the replicas that have an Instance object here, in the shards that this node coordinates.

        ``ending`` are those whose objects wait until nothing of them runs any more. Both lists are complete for the workloads
        ``among``, or without that for all. It is level-triggered.
        """
        if self._core.coordinator.set_wanted(wanted, ending, among):
            self._note_activity()
        self._woken.set()

    def bindings(self) -> list[Binding]:
        """Returns what this node has promised (reserved), is to run (bound) and is to stop (superseded)."""
        return self._core.holdings.bindings()

    def bindings_for_agent(self) -> list[Binding]:
        """Returns :meth:`bindings`. On a home node the reserved ones have their templates before the keys have come."""
        return self._core.holdings.with_previews()

    def permit(self, key: ReplicaKey) -> Permit:
        """Returns what may be done here with a replica that is bound.

        Subscribers are called when it changes, as for the bindings.
        """
        return self._core.holdings.permit(key)

    def release(self, key: ReplicaKey) -> None:
        """Notes that nothing of a replica runs here any more."""
        self._perform(self._core.release(key))

    def is_outlived(self, object_id: ObjectId) -> bool:
        """True if this node's replicas of the workload belong to a deleted namespace of the same name."""
        return self._core.candidate.lives.is_outlived(object_id)

    def end_outlived(self) -> None:
        """Ends the replicas that belong to deleted namespaces. The view must have caught up with the chain."""
        self._perform(self._core.holdings.give_up(DELETED, self.is_outlived))

    def end_unlisted(self) -> None:
        """Ends the replicas whose owners have excluded this node. The view must have caught up with the chain."""
        view = self._local.view
        own = self._local.view.nodes().members.get(self._local.peer)
        if needs_endorsements(view) and own is not None and own.confirmed_operator is not None:
            self._perform(self._core.holdings.give_up(EVICTED, lambda workload: not is_listed(view, own.peer, workload)))

    def give_up(self) -> None:
        """Ends all replicas here, because this node is no longer a member. Level-triggered."""
        self._perform(self._core.holdings.give_up())

    def status_changed(self, key: ReplicaKey, status: InstanceStatus) -> None:
        """Records the agent's status of a replica. Other nodes get it with the next renewal."""
        self._core.status_changed(key, status)
        for callback in self._status_callbacks:
            callback()
        self._note_activity()

    def settle_repeats(self) -> set[ReplicaKey]:
        """Returns the replicas whose work this node has done already, and reports them as succeeded. The agent gets none."""
        repeats = [binding for binding in self.bindings() if self._core.candidate.finished.is_repeat(binding)]
        for binding in repeats:
            if binding.state == "bound" and self.status_of(binding.key) is None:
                self.status_changed(binding.key, ALREADY_DONE)
        return {binding.key for binding in repeats}

    def set_details(self, details: Callable[[ReplicaKey], StatusDetails]) -> None:
        """Sets the source of the details in status records for home nodes."""
        self._core.renewals.details = details

    def admit(self, sender: PeerId, record: StatusRecord) -> Holder | None:
        """Returns ``sender`` as a holder if the gate admits its record. That renews no lease."""
        return self._core.statuses.admit(sender, record)

    def records_of(self, namespace: NamespaceId) -> tuple[StatusRecord, ...]:
        """Returns the records of this node's replicas in a namespace, as coordinators get them."""
        held = (binding for binding in self.bindings() if binding.bound and binding.key.namespace_id == namespace)
        return tuple(map(self._core.renewals.public_record, held))

    def hears(self, holder: PeerId, key: ReplicaKey) -> bool:
        """True if ``holder`` itself has reported the replica, or its end, to this node of late."""
        return self._core.statuses.inbox.hears(holder, key)

    def hears_no_rival(self, leaf: Leaf) -> bool:
        """True if this node knows as a committee member that no other node holds the leaf's replica."""
        return not self._core.holders.is_listening and not self._core.holders.is_held_by_another(leaf)

    def has_run(self, object_id: ObjectId, generation: int) -> bool:
        """True if this node has recorded a holder of that template's single runs, or may have forgotten one."""
        return self._core.holders.has_run(object_id, generation) or self.local.may_have_run(object_id, generation)

    def is_leaving(self, key: ReplicaKey) -> bool:
        """True if the replica's holder has told this node that it wants to be replaced."""
        return self._core.statuses.gate.is_leaving(key)

    def move(self, keys: frozenset[ReplicaKey]) -> None:
        """Has other nodes take over exactly these of the bound replicas; they run until then. Level-triggered."""
        if keys != self._core.renewals.moving:
            self._core.renewals.move(keys)
            self._note_activity()

    def evict(self, key: ReplicaKey, *, at_once: bool) -> None:
        """Ends a replica here, with its grace period unless ``at_once``. Other nodes take it; this one does not for an hour."""
        self._perform(self._core.evict(key, at_once=at_once))

    def give_notice(self, notices: Mapping[ReplicaKey, tuple[int, str]]) -> None:
        """Shows the tenants of exactly these replicas when this node ends them (Unix seconds), and why. Level-triggered."""
        if notices != self._core.renewals.notices:
            self._core.renewals.give_notice(notices)
            self._note_activity()

    def reclaim(self, key: ReplicaKey) -> None:
        """Ends a replica of :meth:`bindings` with its grace period. Unlike after :meth:`evict`, it may return at any time."""
        self._perform(self._core.holdings.evict(key, at_once=False))

    def kept_places(self) -> list[tuple[ObjectId, Figures]]:
        """Returns the room that ended replicas have left for successors: the workload that gets each place, and its size."""
        return self._core.candidate.vacancies.kept_places()

    @property
    def at_once(self) -> frozenset[ReplicaKey]:
        """Returns the replicas of :meth:`bindings` that are to end without a grace period."""
        return self._core.holdings.at_once

    def hindrance(self, key: ReplicaKey) -> str:
        """Returns why a replica that is to move has not moved: a condition's reason, or empty."""
        return self._core.holdings.hindrance(key)

    def status_of(self, key: ReplicaKey) -> InstanceStatus | None:
        """Returns the agent's last status of a replica."""
        return self._core.renewals.status_of(key)

    def holds_lease(self, peer: PeerId) -> bool:
        """True if ``peer`` holds a replica whose lease has not expired."""
        return self._core.leases.holds(peer)

    def coordinates(self, object_id: ObjectId) -> bool:
        """True if this node acts as the coordinator of the object's shard right now."""
        return self._core.coordinator.shards.is_acting(shard_of(object_id))

    def acting_shards(self) -> list[Shard]:
        """Returns the shards that this node coordinates right now."""
        return self._core.coordinator.shards.acting()

    def coordinators_of(self, object_id: ObjectId) -> tuple[PeerId, ...]:
        """Returns the nodes that may act for the object's shard now, in their order."""
        return self._local.ranking.coordinators(shard_of(object_id), self._local.ranking.term())

    def rounds_of(self, object_id: ObjectId) -> list[RoundSummary]:
        """Returns the workload's rounds that this node coordinated of late, also those that placed nothing; the oldest first."""
        return self._core.coordinator.rounds.history.rounds_of(object_id)

    def placement_of(self, key: ReplicaKey) -> AnyBound | None:
        """Returns the placement of a replica whose holder this node hears."""
        lease = self._core.leases.get(key)
        return lease.bound if lease is not None and lease.renewed else None

    def tell_coordinator(self, message: OfferedPlaces | PoolWanted) -> None:
        """Sends a home node's message to the acting coordinator of its workload."""
        coordinators = self._local.acting_for(shard_of(ObjectId(message.object_id)))
        self._perform([self._local.send(peer, message) for peer in coordinators])

    def follow_queue(self, callback: Callable[[ReplicaKey, bool], None]) -> None:
        """Sets the callback that gets each waiting replica, and whether other rounds are ahead of its own."""
        self._core.statuses.on_waiting = callback

    def subscribe_bindings(self, callback: Callable[[], None]) -> None:
        """Has ``callback`` called after every change of :meth:`bindings`."""
        self._binding_callbacks.append(callback)

    def subscribe_statuses(self, callback: Callable[[], None]) -> None:
        """Has ``callback`` called after every change of :meth:`status_of`."""
        self._status_callbacks.append(callback)

    def subscribe_coordination(self, callback: Callable[[], None]) -> None:
        """Has ``callback`` called when this node begins or ceases to act for a shard."""
        self._coordination_callbacks.append(callback)

    # turns

    def _bindings_changed(self) -> None:
        self._woken.set()  # the committee is to hear of it
        for callback in self._binding_callbacks:
            callback()

    def _view_changed(self) -> None:
        self._view_moved = True
        self._woken.set()

    async def _run_ticks(self) -> None:
        """Advances the roles at every tick, and at once when something has changed."""
        backoff = Backoff(most_s=FAILED_TURN_MAX_S)
        ticked_s = self._local.now()
        while True:
            try:
                async with asyncio.timeout(self._pause_s(ticked_s)):
                    await self._woken.wait()
            except TimeoutError:
                pass
            self._woken.clear()
            ticked_s = self._local.now()
            moved = self._view_moved
            self._view_moved = False
            try:
                self._look_again(view_changed=moved)
                backoff.reset()
            except Exception as error:
                self._view_moved = True
                pause_s = backoff.failed()
                if isinstance(error, VeilError):
                    log.warning("placement waits: %s: %s", error.reason, error.message)
                else:
                    log.error("placement failed (%d times)", backoff.failures, exc_info=error)
                await asyncio.sleep(pause_s)

    def _look_again(self, *, view_changed: bool) -> None:
        """Advances all roles and performs their effects. Only then does it raise the first error of a role."""
        faults: list[Exception] = []
        if self._local.standby.stands:
            self._transcripts.prolong()
        if effects := self._core.look_again(view_changed=view_changed, faults=faults):
            self._perform(effects)
        self._notify_coordination()
        if faults:
            raise faults[0]

    def _note_activity(self) -> None:
        """Ticks now, and often for a while, because there is something to do."""
        self._active_s = self._local.now()
        self._woken.set()

    def _pause_s(self, ticked_s: float) -> float:
        """Returns the pause before the next tick. It ends when a renewal is due, whose delay would show the last activity.

        A renewal that was due at the last tick, and that a full disk has held up, waits for the next.
        """
        now = self._local.now()
        pause_s = max(self._local.settings.tick_s, min(STILL_SHARE * (now - self._active_s), STILL_TICK_S))
        return min(pause_s, max(0.0, self._core.renewals.next_due_s(ticked_s) - now) + TIMER_SLACK_S)

    def _notify_coordination(self) -> None:
        acting = self._core.coordinator.shards.acting()
        if acting != self._acting:
            log.info("coordinating shards %s", ", ".join(str(shard) for shard in acting) or "none")
            self._acting = acting
            for callback in self._coordination_callbacks:
                callback()

    def _receive(self, protocol: str, peer: PeerId, payloads: Sequence[bytes]) -> None:
        if protocol == PENDING:
            for payload in payloads:
                self._core.receive_pending(peer, payload)
            return
        self._active_s = self._local.now()
        self._perform(self._core.receive_all(peer, payloads))
        if self._core.waits_for_chain or self._local.now() >= self._expected_s + EXPECT_AGAIN_S:
            self._expected_s = self._local.now()
            self._chain.expect("a round is under way")

    def _receive_own(self, protocol: str, messages: Sequence[Signed]) -> None:
        self._receive(protocol, self._local.peer, [encode(signed) for signed in messages])

    async def _serve_one(self, protocol: str, request: AdmittedRequest[bytes]) -> bytes:
        self._receive(protocol, request.sender, [request.body])
        return b""

    async def _serve_bundle(self, protocol: str, request: AdmittedRequest[bytes]) -> bytes:
        self._receive(protocol, request.sender, [encode(signed) for signed in decode(request.body, MessageBundle).messages])
        return b""

    async def _check_holdings(self, peer: PeerId, payload: bytes) -> AdmittedRequest[list[ShardEnd]]:
        return AdmittedRequest(peer, self._core.holdings.coordinated_by(peer, decode(payload, HoldingsQuestion).shards))

    async def _serve_holdings(self, request: AdmittedRequest[list[ShardEnd]]) -> bytes:
        return encode(self._core.holdings.answer_roll_call(request.sender, request.body))

    async def _serve_holder(self, request: AdmittedRequest[bytes]) -> bytes:
        holding = decode_one_of(request.body, Holding, EndorsedHolding)
        answer, effects = self._core.on_holding(request.sender, holding)
        self._perform(effects)
        if holding.added and self._core.holders.waits_for_chain:
            self._chain.expect("a winner waits for its endorsement")
        return encode(answer)

    async def _serve_probe(self, request: AdmittedRequest[bytes]) -> bytes:
        self._core.holdings.announcements.on_probe(request.sender)
        self._woken.set()
        return b""

    # effects

    def _perform(self, effects: Iterable[Effect]) -> None:
        if self._closed:
            return
        for effect in effects:
            if not isinstance(effect, SendStatus | AnnounceHolding | ProbePeer):
                self._active_s = self._local.now()
            match effect:
                case Send():
                    self._outbox.add(effect)
                case SendStatus():
                    self._statuses.add(effect)
                case AskHoldings():
                    self._tasks.start(self._ask_holdings(effect))
                case AnnounceHolding():
                    self._tasks.start(self._announce(effect))
                case ProbePeer():
                    self._tasks.start(self._probe(effect.peer))
                case Evaluate():
                    self._tasks.start(self._evaluate(effect))
                case FetchContent() if effect.digest not in self._fetching:
                    self._fetching.add(effect.digest)
                    self._tasks.start(self._fetch(effect))
                case MakePads() | AskPads() | CheckPads() | DropContent():
                    self._tasks.start(self._pad_work.do(effect))
                case Append():
                    self._tasks.start(self._append(effect))
                case TakeTurn():
                    self._tasks.start(self._take_turn(effect.shard))
                case Keep() | KeepLeaf() | KeepTakeover():
                    self._keep(effect)
                case _:
                    pass

    async def _ask_holdings(self, effect: AskHoldings) -> None:
        """Asks a node which replicas it holds. A node asks itself without the mesh."""
        answer: HoldingsAnswer | HeldRecords
        try:
            if effect.peer == self._local.peer:
                answer = self._core.holdings.answer_roll_call(effect.peer, effect.question.shards)
            else:
                payload = await self._mesh.request(effect.peer, HOLDINGS, encode(effect.question), deadline_s=ATTEMPT_S)
                forms: tuple[type[HoldingsAnswer | HeldRecords], ...] = (HoldingsAnswer, HeldRecords)
                answer = decode_one_of(payload, *forms)
            effects = self._core.on_holdings(effect.peer, answer)
        except VeilError as error:
            log.debug("%s does not report its replicas: %s", effect.peer.hex()[:16], error.message)
        else:
            self._perform(effects)

    async def _announce(self, effect: AnnounceHolding) -> None:
        try:
            payload = await self._mesh.request(effect.peer, HOLDERS, encode(effect.holding), deadline_s=ATTEMPT_S)
            self._core.holdings.announcements.on_heard(effect, decode(payload, HoldingHeard))
        except VeilError as error:
            log.debug("%s does not hear what this node holds: %s", effect.peer.hex()[:16], error.message)

    async def _probe(self, peer: PeerId) -> None:
        try:
            await self._mesh.request(peer, PROBE, b"", deadline_s=ATTEMPT_S)
            self._core.probes.on_answer(peer)
        except VeilError as error:
            log.debug("%s does not answer a probe: %s", peer.hex()[:16], error.message)

    async def _evaluate(self, effect: Evaluate) -> None:
        """Runs an evaluation. The next one starts before this result is checked, journalled and decrypted."""
        result = None
        try:
            result = await self._result_of(effect)
        finally:
            next_effects = self._core.on_evaluator_free(effect.round)
            self._perform(next_effects)
        if next_effects:
            await asyncio.sleep(EVALUATOR_FIRST_S)
        self._perform(self._core.on_evaluated(effect.round, result))

    async def _result_of(self, effect: Evaluate) -> bytes | None:
        """Returns the evaluation's result; None when it cannot be had."""
        parts = self._local.parts_of(effect.epoch)
        if parts is None or parts.evaluator is None:
            return None
        try:
            evaluation = await parts.evaluator.evaluate(effect.circuit, effect.demand, effect.telemetry)
        except VeilError as error:
            log.warning("round %s was not evaluated: %s", effect.round.hex()[:8], error.message)
            return None
        except asyncio.CancelledError:
            if self._closed:
                raise
            log.warning("round %s was not evaluated: its evaluator was closed", effect.round.hex()[:8])
            return None
        log.info("round %s evaluated in %.2f s", effect.round.hex()[:8], evaluation.wall_s)
        return evaluation.result

    async def _fetch(self, effect: FetchContent) -> None:
        digest = effect.digest
        holders = list(effect.holders)
        content = None
        is_new = False
        try:
            is_new = not await self._mesh.has(digest)
            if effect.workload:
                holders += [*self._local.view.homes(ObjectId(effect.workload)), *sorted(self._local.committee())]
            if effect.nearer:
                with suppress(VeilError):  # none of them has it yet
                    await self._mesh.get(digest, sources=effect.nearer, deadline_s=effect.size_bytes / RATE_MIN_BYTES_PER_S)
            content = await get_from(self._mesh, digest, holders, deadline_s=FETCH_DEADLINE_S, size_bytes=effect.size_bytes)
        except (VeilError, OSError) as error:
            log.info("content %s: %s", digest.hex()[:16], error)
            await asyncio.sleep(REFETCH_S)
        finally:
            self._fetching.discard(digest)
        self._perform(self._core.on_content(digest, content, is_new=is_new))

    async def _append(self, effect: Append) -> None:
        """Sends an append, and reports whatever comes of it, so that it is tried again."""
        outcome = "unknown"
        try:
            digest = await self._mesh.put(effect.data)
        except OSError as error:
            log.warning("append %d of shard %d waits: its data cannot be stored: %s", effect.sequence, effect.shard, error)
            self._perform(self._core.on_append(effect.shard, effect.sequence, "unwritten"))
            return
        try:
            await self._push(digest, effect.holders)
            self._tasks.start(self._push(digest, self._draw_bystanders(effect.holders)))
            await self._chain.append_placements(effect.shard, effect.sequence, effect.root, effect.count, digest)
            outcome = "appended"
        except NotYet as error:
            log.info("append %d of shard %d: %s", effect.sequence, effect.shard, error.message)
            self._perform(self._core.on_turn(effect.shard, error.at_s, refused=effect.sequence))
            return
        except Conflict as error:
            log.info("append %d of shard %d: %s", effect.sequence, effect.shard, error.message)
            outcome = "conflict"
        except VeilError as error:
            log.warning("append %d of shard %d: %s", effect.sequence, effect.shard, error.message)
        if self._core.coordinator.shards.own.get((effect.shard, effect.sequence)) == effect.root:  # else it was given up
            self._perform(self._core.on_append(effect.shard, effect.sequence, outcome))

    async def _take_turn(self, shard: Shard) -> None:
        """Asks the registry for an exclusive turn to append. An older registry refuses, and coordinators then keep racing."""
        at_s = 0
        try:
            at_s = await self._chain.take_turn(shard)
        except NotYet as error:
            at_s = error.at_s
        except VeilError as error:
            log.warning("no turn in shard %d, where other coordinators keep appending first: %s", shard, error.message)
        self._perform(self._core.on_turn(shard, at_s))

    def _keep(self, effect: Keep | KeepLeaf | KeepTakeover) -> None:
        """Stores evidence for audits. A failure is only logged, so that it delays no round."""
        try:
            if isinstance(effect, Keep):
                self._transcripts.keep(effect.round, effect.role, effect.transcript)
            elif isinstance(effect, KeepTakeover):
                self._transcripts.keep_takeover(effect.round, effect.takeover)
            else:
                self._transcripts.keep_leaf(hash_of(effect.bound.leaf), effect.bound)
        except VeilError as error:
            log.warning("a transcript cannot be stored: %s", error.message)

    async def _push(self, digest: Digest, holders: Iterable[PeerId]) -> None:
        """Pushes the leaves to the winners first, so that they find theirs even if this node dies after the append."""
        others = [peer for peer in holders if peer != self._local.peer]
        pushes = (self._mesh.push(digest, peer, deadline_s=PUSH_DEADLINE_S) for peer in others)
        for result in await asyncio.gather(*pushes, return_exceptions=True):
            if isinstance(result, BaseException) and not isinstance(result, VeilError | OSError):
                raise result

    def _draw_bystanders(self, winners: Collection[PeerId]) -> list[PeerId]:
        """Draws further nodes to store an append's leaves, so that having the leaves does not reveal a winner."""
        alive = [member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE and member.peer not in winners]
        lots = {peer: self._local.random.bytes(8) for peer in alive}
        return sorted(alive, key=lambda peer: lots[peer])[:BYSTANDERS]


def _log_failure(error: BaseException) -> None:
    if isinstance(error, VeilError):
        log.warning("placement: %s: %s", error.reason, error.message)
    else:
        log.critical("placement: %s", error, exc_info=error)
