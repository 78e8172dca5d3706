"""Carries out the effects of all nodes, as the placement service does for one, and wakes only those that have work.

The time that a node computes is counted for it, and delays nothing. Only evaluations, messages and blocks take virtual time.
"""

import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from contextlib import ExitStack, closing
from pathlib import Path
from random import Random
from typing import Any, TypeVar

from bench.day import costs
from bench.day.chain import SharedChain
from bench.day.node import CIRCUITS, COMMITTEE, SETTINGS, Node, Surroundings, key_epoch, make_node
from bench.day.replicas import Replicas
from bench.day.silence import FOR_EVER, set_announced, set_renewed
from bench.day.timeline import Timeline
from tests.unit.secrecy.placement.simulator import doubles
from veil.base.identity import Identity
from veil.base.types import SHARDS, Address, Figures, ObjectId, PeerId, ReplicaKey, Shard
from veil.model.store.journal import Journal
from veil.model.store.terms import TERM_S
from veil.model.wire.codec import encode, sha256
from veil.model.wire.peers.status import HeldRecords, StatusAck
from veil.model.wire.placement.rounds import InstanceStatus
from veil.secrecy.placement import effects as asks
from veil.secrecy.placement.rules.ranking import Ranking, shard_of
from veil.secrecy.placement.settings import SILENT_LEASES

T = TypeVar("T")

TICK_S = 1.0
AWAKE_S = 2.5
"""A member or a coordinator ticks every TICK_S, until AWAKE_S after the last thing that it heard."""

HOLDER_LOOKS_S = 2.0
"""How long after a change of its bindings another node looks, and so tells the committee."""

RUNNING = InstanceStatus(phase="Running", ready=True)


class Cluster:
    """Holds the nodes. Members keep a real journal in ``directory``; an evaluator has ``cores``."""

    def __init__(self, dice: Random, owner: Address, directory: Path, cores: int) -> None:
        self.timeline = Timeline()
        self.chain = SharedChain(self.timeline.clock, key_epoch(), owner)
        self.replicas = Replicas(self.timeline)
        self.nodes: dict[PeerId, Node] = {}
        self.members: list[Node] = []
        self.contents: dict[bytes, bytes] = {}
        self.counts: Counter[str] = Counter()
        self.decisions: dict[ObjectId, dict[bytes, float]] = defaultdict(dict)
        """When each round of a workload was first decrypted."""
        self.journals = ExitStack()
        self._dice, self._directory, self._cores = dice, directory, cores
        self._around = Surroundings(view=self.chain, clock=self.timeline.clock, dice=dice, gone=set())
        self._ranking = Ranking(self.chain, doubles.CLUSTER)
        self._acting: set[Node] = set()
        self._results: dict[bytes, bytes] = {}

    # what happens to nodes

    def add(self, site: Address, size: Figures) -> Node:
        """Registers the next node. It looks for the first time when the timeline runs on."""
        number = len(self.nodes)
        journal = doubles.MemoryJournal()
        if number < COMMITTEE:
            journal.rounds = self.journals.enter_context(
                closing(Journal(self._directory / f"{number}.db", Identity.generate().disk_key))
            ).rounds
        node: Node = make_node(number, site, size, self._around, journal, lambda: self._bindings_changed(node))
        self.nodes[node.peer] = node
        self.members += [node] if node.is_member else []
        self.chain.register(doubles.node_row(number, node.peer, operator=site))
        self.wake(node, 0.0)
        return node

    def kill(self, node: Node, cause: str) -> None:
        """Ends a node and its containers without a word."""
        node.is_alive = False
        keys = [binding.key for binding in node.core.holdings.bindings()]
        heard_s = self.timeline.clock.time_s - self._dice.uniform(0, SETTINGS.renew_s)
        self._acting.discard(node)
        for coordinator in self._acting:
            set_renewed(coordinator, node, keys, heard_s)
        for member in self.members:
            set_announced(member, node, heard_s)
        for key in keys:
            self.replicas.stopped(key, node.peer, cause)
        self.timeline.after(costs.DETECTION_S, self._around.gone.add, node.peer)
        for other in (*self.members, *self.ranked()):
            self.stir(other, 2 * SETTINGS.lease_s)

    def begin_term(self) -> None:
        """Begins this term and each later one."""
        self.chain.begin_term()
        for node in (*self._acting, *self.ranked()):
            self.stir(node)
        self.timeline.after(TERM_S - self.timeline.clock.time_s % TERM_S, self.begin_term)

    def ranks(self, shard: Shard) -> list[Node]:
        return [self.nodes[peer] for peer in self._ranking.coordinators(shard, self.chain.term())]

    def ranked(self) -> list[Node]:
        return [node for shard in range(SHARDS) for node in self.ranks(Shard(shard))]

    def wanted_changed(self, shard: Shard) -> None:
        for node in self._acting:
            if shard in node.acting:
                self._set_wanted(node)

    def nodes_changed(self) -> None:
        for node in self._acting:
            self.stir(node)

    # turns

    def wake(self, node: Node, delay_s: float) -> None:
        """Has the node look after ``delay_s`` at the latest."""
        if (at_s := self.timeline.now_s + delay_s) < node.wakes_s:
            node.wakes_s = at_s
            self.timeline.after(delay_s, self._look, node, at_s)

    def stir(self, node: Node, for_s: float = AWAKE_S) -> None:
        """Has the node look now, and at every tick for a while."""
        node.awake_until_s = max(node.awake_until_s, self.timeline.now_s + for_s)
        self.wake(node, 0.0)

    def _look(self, node: Node, at_s: float) -> None:
        if at_s != node.wakes_s or not node.is_alive:
            return
        has_moved, node.changes_read, node.wakes_s = node.changes_read != self.chain.changes, self.chain.changes, float("inf")
        self.counts["looks"] += 1
        self._perform(node, self._timed(node, lambda: node.core.look_again(view_changed=has_moved)))
        if (acting := node.core.coordinator.shards.acting()) != node.acting:
            self._shards_changed(node, acting)
        self.wake(node, max(TICK_S, self._rest_s(node)))

    def _rest_s(self, node: Node) -> float:
        """Returns how long the node has nothing to do, unless it hears something."""
        coordinator, now_s = node.core.coordinator, self.timeline.clock.time_s
        if self.timeline.now_s < node.awake_until_s or coordinator.shards.listening:
            return 0.0
        waiting = filter(None, map(coordinator.backlog.get, self.replicas.waiting)) if node.acting else ()
        rest_s = min((entry.due_s - now_s for entry in waiting), default=float("inf"))
        is_unsettled = any(self._needs_answer(node, binding.key) for binding in node.core.holdings.bindings())
        return min(rest_s, SETTINGS.renew_s) if is_unsettled else rest_s

    def _shards_changed(self, node: Node, acting: list[Shard]) -> None:
        """The leases of a shard that the node no longer coordinates are not renewed, and end."""
        for key, lease in node.core.leases.all().items():
            if shard_of(key.object_id) not in acting:
                lease.heard_s = min(lease.heard_s, self.timeline.clock.time_s)
        self.timeline.after((SILENT_LEASES + 1) * SETTINGS.lease_s, self.stir, node)
        node.acting = acting
        (self._acting.add if acting else self._acting.discard)(node)
        self._set_wanted(node)

    def _set_wanted(self, node: Node) -> None:
        wanted = [one for shard in node.acting for one in self.replicas.wanted[shard].values()]
        self._timed(node, node.core.coordinator.set_wanted, wanted, self.replicas.ending)
        self.stir(node)

    def _timed(self, node: Node, call: Callable[..., T], *arguments: Any) -> T:
        """Counts the processor time of members and coordinators. Reading that clock is expensive, and the others do little."""
        if not node.is_member and not node.acting:
            return call(*arguments)
        began_s = time.process_time()
        result = call(*arguments)
        node.cpu_s["placement"][int(self.timeline.now_s // 60)] += time.process_time() - began_s
        return result

    def _hear(self, node: Node, call: Callable[..., asks.Effects], *arguments: Any) -> None:
        if not node.is_alive:
            return
        self._perform(node, self._timed(node, call, *arguments))
        if node.is_member or node.acting:
            node.awake_until_s = max(node.awake_until_s, self.timeline.now_s + AWAKE_S)
            self.wake(node, TICK_S)

    # the agent

    def _bindings_changed(self, node: Node) -> None:
        """Starts and stops containers. One is ready at once."""
        self.wake(node, HOLDER_LOOKS_S)
        for binding in node.core.holdings.bindings():
            if binding.state == "bound" and node.core.renewals.status_of(key := binding.key) is None:
                node.core.status_changed(key, RUNNING)
                self.replicas.started(key, node.peer)
            elif binding.state == "superseded":
                self.timeline.after(costs.STOP_S, self._stop, node, binding.key)

    def _stop(self, node: Node, key: ReplicaKey) -> None:
        if (binding := node.core.holdings.get(key)) is not None and binding.state == "superseded":
            self.replicas.stopped(key, node.peer, "drain" if key in node.core.renewals.moving else "stopped")
            self._hear(node, node.core.release, key)

    # effects

    def _travel(self, action: Callable[..., object], *arguments: Any) -> None:
        self.counts["messages"] += 1
        self.timeline.after(self._dice.uniform(*costs.TRAVEL_S), action, *arguments)

    def _perform(self, node: Node, effects: Iterable[asks.Effect]) -> None:
        renewals = []
        for effect in effects:
            match effect:
                case asks.SendStatus():
                    renewals.append(effect)
                case asks.Send():
                    receiver = self.nodes[effect.peer]
                    self._travel(self._hear, receiver, receiver.core.receive, node.peer, encode(effect.message))
                case asks.AnnounceHolding():
                    self._announce(node, self.nodes[effect.peer], effect)
                case asks.AskHoldings():
                    self._travel(self._tell_holdings, self.nodes[effect.peer], node, effect)
                case asks.ProbePeer():
                    self._travel(self._probe, self.nodes[effect.peer], node)
                case asks.Evaluate():
                    self._evaluate(node, effect)
                case asks.FetchContent() if effect.digest not in node.fetching:
                    node.fetching.add(effect.digest)
                    self._travel(self._travel, self._fetched, node, effect.digest)
                case asks.Append():
                    self.contents[sha256(effect.data)] = effect.data
                    self.timeline.after(costs.BLOCK_S - self.timeline.now_s % costs.BLOCK_S, self._append, node, effect)
                case asks.Keep(role="member"):
                    request = node.core.member.request_of(effect.round)
                    assert request is not None, "the member has just answered"
                    self.decisions[ObjectId(request.open.object_id)].setdefault(effect.round, self.timeline.now_s)
                case asks.TakeTurn():
                    raise NotImplementedError("coordinators hinder each other, and this chain has no turns")
        self._renew(node, renewals)

    def _evaluate(self, member: Node, asked: asks.Evaluate) -> None:
        """The member's own queue begins one evaluation at a time. All members get one result, which is computed once."""
        cpu_s, parts = costs.evaluation_cpu_s(CIRCUITS[asked.circuit]), member.core.local.epoch
        assert parts is not None, "a member has the epoch"
        if asked.round not in self._results:
            self._results[asked.round] = doubles.evaluate_now(
                parts.evaluator, asked.circuit, asked.demand, asked.telemetry
            ).result
            self.counts["rounds evaluated"] += 1
        member.cpu_s["evaluator"][int(self.timeline.now_s // 60)] += cpu_s
        took_s = cpu_s / (self._cores * costs.CORES_USED) * self._dice.uniform(0.9, 1.1)
        self.timeline.after(took_s, self._hear, member, member.core.on_evaluated, asked.round, self._results[asked.round])

    def _fetched(self, node: Node, digest: bytes) -> None:
        node.fetching.discard(digest)
        self._hear(node, node.core.on_content, digest, self.contents.get(digest))

    def _append(self, node: Node, asked: asks.Append) -> None:
        outcome = self.chain.append(asked, node.site)
        self.counts["appends"] += 1
        self.stir(node)
        self._hear(node, node.core.on_append, asked.shard, asked.sequence, outcome)

    def _probe(self, node: Node, asker: Node) -> None:
        if node.is_alive:
            node.core.holdings.announcements.on_probe(asker.peer)
            asker.core.probes.on_answer(node.peer)
            self.wake(node, TICK_S)

    def _announce(self, holder: Node, member: Node, said: asks.AnnounceHolding) -> None:
        if member.is_alive:
            self.counts["messages"] += 2
            heard = self._timed(member, member.core.holders.on_holding, holder.peer, said.holding)
            holder.core.holdings.announcements.on_heard(said, heard)
            set_announced(member, holder, FOR_EVER)

    def _tell_holdings(self, holder: Node, asker: Node, asked: asks.AskHoldings) -> None:
        if holder.is_alive:
            answer = self._timed(holder, holder.core.holdings.answer_roll_call, asker.peer, asked.question.shards)
            self._travel(self._hear_holdings, asker, holder, answer)

    def _hear_holdings(self, coordinator: Node, holder: Node, answer: HeldRecords) -> None:
        self._hear(coordinator, coordinator.core.on_holdings, holder.peer, answer)
        if holder.is_alive and answer.records:
            set_renewed(coordinator, holder, (binding.key for binding in holder.core.holdings.bindings()), FOR_EVER)

    # renewals

    def _needs_answer(self, node: Node, key: ReplicaKey) -> bool:
        """True if a coordinator's reply can change what the node does with the replica."""
        return self.replicas.running.get(key) != node.peer or key in self.replicas.ending or key in node.core.renewals.moving

    def _renew(self, holder: Node, renewals: list[asks.SendStatus]) -> None:
        """Sends each acting coordinator one letter, with the renewals that are new or need an answer."""
        letters: dict[Node, list[asks.SendStatus]] = {}
        for one in renewals:
            receiver = self.nodes[one.peer]
            if not receiver.is_alive or shard_of(one.key.object_id) not in receiver.acting:
                holder.core.renewals.note_answer(one.key, one.peer, one.record.number)
            elif holder.said.get(one.key) != one.record.number or self._needs_answer(holder, one.key):
                holder.said[one.key] = one.record.number
                letters.setdefault(receiver, []).append(one)
        for receiver, letter in letters.items():
            self._travel(self._read_letter, receiver, holder, letter)

    def _read_letter(self, coordinator: Node, holder: Node, letter: list[asks.SendStatus]) -> None:
        replies: list[StatusAck] = []

        def read() -> asks.Effects:
            replies[:], effects = coordinator.core.receive_status(holder.peer, [one.record for one in letter])
            return effects

        self._hear(coordinator, read)
        if holder.is_alive and coordinator.acting:
            set_renewed(coordinator, holder, (one.key for one in letter), FOR_EVER)
        for one, reply in zip(letter, replies, strict=False):
            self.timeline.after(costs.TRAVEL_S[1], self._hear, holder, holder.core.on_ack, one, reply)
