"""A simulated cluster whose machines lose power and whose cables are pulled, and what runs where, as seen from outside.

The simulated world moves messages and blocks. This adds what fencing is about: containers, which outlive
their node's process and not its power; ways between nodes, and to the chain, that are cut one by one; and SWIM's view of that.
"""

import heapq
from collections import Counter
from typing import NamedTuple

from tests.unit.secrecy.placement.simulator.doubles import Workload
from tests.unit.secrecy.placement.simulator.nodes import NODE, SMALL, Broken, Faults
from tests.unit.secrecy.placement.simulator.world import World
from veil.base.types import ReplicaKey
from veil.secrecy.placement.log.bindings import rank_of
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.winner.renewals import bound_of

LOOK_S = 0.25
"""How often agents act and the observer looks."""


class Calm(Faults):
    """Nothing goes wrong but what a test does."""

    def __init__(self, lag_s=0.2):
        for name in ("lose", "repeat", "late", "forge", "crash", "die", "answer_lost", "tx_lost", "reorg", "false_death"):
            setattr(self, name, 0)
        self.lag_s = lag_s


class End(NamedTuple):
    """A node has ended a replica by itself. ``excused``: somebody else may have had it, for all that the node could see."""

    at_s: float
    number: int
    key: ReplicaKey
    excused: bool


class FencedWorld(World):
    """``runs[number]`` are the replicas whose containers run on that node; ``twins``: how long each ran twice in a row."""

    def __init__(self, seed=1, *, customise=None, capacity=NODE, **more):
        self.break_it = customise or (lambda node: None)
        self.runs, self.twins, self.since, self.ended = {}, Counter(), {}, []
        self.chain_cut, self.blind = set(), {}
        self.deaf_until_s = 0.0
        """Until then nobody knows the committee."""
        super().__init__(seed, customise=self.prepare, faults=Calm(), quiet_at=0, capacity=capacity, **more)
        self.cut = set()
        self.after(LOOK_S, self.look)

    def prepare(self, node):
        node.core.local.cut_off = lambda: self.is_cut_off(node)
        node.core.local.is_left_alone = lambda: self.is_left_alone(node)
        self.break_it(node)

    # what a test does

    def pass_s(self, seconds):
        """Let time go by."""
        end = self.now + seconds
        while self.queue and self.queue[0][0] <= end:
            self.clock.time_s, _, action, arguments = heapq.heappop(self.queue)
            action(*arguments)
        self.clock.time_s = end

    def until(self, true, within_s):
        """Seconds until ``true()``. Raises Broken."""
        began = self.now
        while not true():
            if self.now - began > within_s:
                raise Broken(f"seed {self.seed}: not within {within_s} s: {self.running()}")
            self.pass_s(LOOK_S)
        return self.now - began

    def split(self, *sides):
        """Nodes of different sides do not reach each other; who is on none stays with the rest."""
        side = {number: index for index, numbers in enumerate(sides, start=1) for number in numbers}
        numbers = range(len(self.nodes))
        self.cut = {(a, b) for a in numbers for b in numbers if side.get(a, 0) != side.get(b, 0)}

    def stop(self, number):
        """The node's process ends; its containers go on."""
        self.nodes[number].crash()
        self.kept_down[number] = float("inf")

    def power_off(self, number):
        self.stop(number)
        self.runs[number] = set()

    def start(self, number):
        self.kept_down[number] = 0.0

    def apply(self, name, replicas, **more):
        """One more workload, as everybody reads it on the chain."""
        workload = Workload(name, replicas, SMALL, self.peers[: len(self.key_epoch.committee)], self.key_epoch.threshold, **more)
        self.workloads.append(workload)
        self.blobs |= workload.blobs
        self.keys += [ReplicaKey(workload.id, 1, index) for index in range(replicas)]
        for node in self.nodes:
            if node.core is not None:
                node.view.add(*workload.rows(block=self.chain.number))

    def scale(self, workload, replicas):
        """Another number of its replicas, as everybody reads on the chain."""
        workload.replicas, workload.scaled = replicas, workload.scaled + 1
        self.keys = [key for key in self.keys if key.object_id != workload.id]
        self.keys += [ReplicaKey(workload.id, 1, index) for index in range(replicas)]
        for node in self.nodes:
            node.view.add(*workload.rows())

    # what is seen from outside

    def running(self):
        """By replica, the nodes that run it."""
        found = {key: [] for key in self.keys}
        for number, keys in sorted(self.runs.items()):
            for key in keys:
                found.setdefault(key, []).append(number)
        return found

    def all_run_once(self):
        return all(len(numbers) == 1 for numbers in self.running().values())

    def look(self):
        """Agents do as they are told; then somebody counts."""
        for node in self.nodes:
            if node.core is not None:
                self.runs[node.number] = self.act(node, self.runs.get(node.number, set()))
        for key, numbers in self.running().items():
            if len(numbers) > 1:
                began = self.since.setdefault(key, self.now)
                self.twins[key] = max(self.twins[key], self.now - began + LOOK_S)
            else:
                self.since.pop(key, None)
        self.after(LOOK_S, self.look)

    def act(self, node, before):
        bound = {b.key for b in node.core.holdings.bindings() if b.state == "bound"}
        permits = {key: node.core.holdings.permit(key) for key in bound}
        self.ended += [
            End(self.now, node.number, key, self.may_be_taken(node, key)) for key in before if permits.get(key) == "end"
        ]
        return {key for key in bound if permits[key] == "start" or (permits[key] == "go on" and key in before)}

    def may_be_taken(self, node, key):
        """Whether something was appended behind the replica, or its node could not see that nothing was."""
        (binding,) = [one for one in node.journal.bindings.all() if one.key == key]
        blind_s = self.now - self.blind.get(node.number, float("-inf"))
        return (
            blind_s <= 3 * self.settings.lease_s or self.chain.last(shard_of(key.object_id)) > rank_of(bound_of(binding.bound))[0]
        )

    # ways and views

    def check(self):
        """What holds leases is not what counts here."""
        self.moved = False

    def reaches(self, one, other):
        return other.core is not None and (one.number, other.number) not in self.cut

    def is_cut_off(self, node):
        if self.now < self.deaf_until_s:
            return True
        committee = [self.by_peer[peer] for peer in self.key_epoch.committee]
        return sum(not self.reaches(node, member) for member in committee) >= self.key_epoch.threshold

    def is_left_alone(self, node):
        return len(self.nodes) == self.key_epoch.threshold == 2 and not self.reaches(node, self.nodes[1 - node.number])

    def see(self, node, dead):
        """As SWIM: somebody is dead when a majority, or three, of the nodes say so that hear each other."""
        if node.core is None:
            return
        near = [other for other in self.nodes if other is node or self.reaches(node, other)]
        needed = min(3, len(self.nodes) // 2 + 1)
        lost = [one for one in self.nodes if one is not node and not self.reaches(node, one)]
        node.seen_dead = {one.peer for one in lost if sum(not self.reaches(other, one) for other in near) >= needed}

    def ask(self, node, effect):
        if (node.number, self.by_peer[effect.peer].number) not in self.cut:
            super().ask(node, effect)

    def read(self, node, life):
        if node.number in self.chain_cut:
            self.blind[node.number] = self.now
        else:
            super().read(node, life)

    def append(self, node, effect):
        if node.number in self.chain_cut:
            self.after(1.0, self.appended, node, node.life, effect, "unknown")
        else:
            super().append(node, effect)
