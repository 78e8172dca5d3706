"""A simulated cluster with groups and trials, and what has to hold of them, as seen in journals and messages."""

from collections import Counter, defaultdict
from dataclasses import replace

from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, FIRST_BLOCK, Workload, identity_of
from tests.unit.secrecy.placement.simulator.nodes import NODE, SETTINGS, TALLY, Broken
from tests.unit.secrecy.placement.simulator.world import World
from veil.base.types import ReplicaKey
from veil.model.wire.codec import decode, encode
from veil.model.wire.merkle import leaf_hash
from veil.model.wire.placement.rounds import Bound, ContentKeyShare, LeafBatch, Open
from veil.secrecy.placement import reasons
from veil.secrecy.placement.effects import ROUND, Send
from veil.secrecy.placement.log.bindings import rank_of
from veil.secrecy.placement.log.leaves import leaf_of
from veil.secrecy.placement.messages import open_any
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.winner.renewals import bound_of

GROUP_SETTINGS = replace(SETTINGS, hold_s=30.0)
WHOLE = replace(NODE, cpu_milli=1500)
"""A node has room for one replica of this size."""

HALF = replace(NODE, cpu_milli=1000, memory_bytes=NODE.memory_bytes // 4, disk_bytes=NODE.disk_bytes // 4)


def workload(name, replicas, figures=WHOLE, **more):
    """A workload for the usual committee: two of the first three nodes."""
    return Workload(name, replicas, figures, [identity_of(number).peer_id for number in range(3)], 2, **more)


def group(name, replicas, figures=WHOLE, **more):
    return workload(name, replicas, figures, together=True, **more)


def trial(name, replicas, figures=WHOLE, **more):
    return workload(name, replicas, figures, trial=True, **more)


def keys_of(one):
    return [ReplicaKey(one.id, 1, replica) for replica in range(one.replicas)]


class GroupWorld(World):
    """Runs until ``done(world)`` has held for a while; without it, until every replica runs."""

    def __init__(self, seed, workloads, *, done=None, settings=GROUP_SETTINGS, **rest):
        self.done = done
        self.by_id = {one.id: one for one in workloads}
        self.held_since = {}
        """When each leaf was first seen in a journal."""
        self.leaves = {}
        """By its hash, the replica of each leaf that was ever in a journal."""
        self.started = set()
        self.opened = defaultdict(dict)
        """By workload, its rounds, each with when it was opened."""
        self.batches = {}
        """By root, the hashes of each append's leaves."""
        super().__init__(seed, workloads=workloads, settings=settings, **rest)

    # what tests ask

    def all_settled(self):
        return self.done(self) if self.done else super().all_settled()

    def pass_s(self, seconds):
        self.run(until_s=self.now - self.began + seconds, settled_s=float("inf"), must_settle=False)

    def until(self, condition, seconds=120.0):
        """Lets time pass until the condition holds, and stops right there."""
        ends_s = self.now + seconds
        while not condition():
            if self.now > ends_s:
                raise Broken(f"seed {self.seed}: it did not come about: {self.describe()}")
            self.pass_s(0)

    def running(self, one):
        return sum(len(self.holders(key)) == 1 for key in keys_of(one))

    def places(self, one):
        """Counts the reservations of a workload, by node; also those in the journals of nodes that are down."""
        held = ((node, binding) for node in self.nodes for binding in node.journal.bindings.all())
        live = ((node, binding) for node, binding in held if not binding.bound and self.now < binding.expires_s)
        return Counter(node.number for node, binding in live if binding.object_id == one.id)

    def shown(self, one):
        """Returns what the home node shows of each replica."""
        shown = self.nodes[0].reports.shown
        return [shown[key][0] for key in keys_of(one) if key in shown]

    def found(self, one):
        """Returns for how many replicas the home node shows a place; None before it has the answer."""
        told = Counter(status.reason for status in self.shown(one))
        return told[reasons.PLACE_FOUND] if told[reasons.PLACE_FOUND] + told[reasons.NO_PLACE_FOUND] == one.replicas else None

    def coordinator(self, one):
        return next(node for node in self.nodes if node.core and node.core.coordinator.shards.is_acting(shard_of(one.id)))

    def apply(self, one):
        """Puts a workload on the chain now, or a new number of its replicas."""
        if one.id not in self.by_id:
            one.block = self.chain.number + 1
            self.workloads.append(one)
        self.by_id[one.id] = one
        self.blobs |= one.blobs
        self.keys = [key for each in self.workloads for key in keys_of(each)]
        for node in self.nodes:
            node.view.add(*one.rows(block=getattr(one, "block", FIRST_BLOCK)))
            node.view.home_peers[one.id] = (self.nodes[0].peer,)

    def delete(self, one):
        self.workloads.remove(one)
        for node in self.nodes:
            del node.view.objects[2, one.id]

    # invariants

    def perform(self, node, effects):
        for effect in effects:
            if isinstance(effect, Send) and effect.protocol == ROUND:
                self.look_at(open_any(effect.message.signer, encode(effect.message), CLUSTER)[0])
        super().perform(node, effects)

    def look_at(self, message):
        if isinstance(message, Open):
            self.opened[message.object_id].setdefault(message.round, self.now)
        trials = [one.template for one in self.by_id.values() if one.trial]
        if isinstance(message, ContentKeyShare) and message.part in trials:
            raise Broken(f"seed {self.seed}: a trial's template key is released")

    def append(self, node, effect):
        self.batches[effect.root] = set(decode(effect.data, LeafBatch).leaves)
        super().append(node, effect)

    def check(self):
        super().check()
        bindings = [binding for node in self.nodes for binding in node.journal.bindings.all()]
        for binding in bindings:
            self.leaves.setdefault(leaf_hash(leaf_of(binding.leaf)), binding.key)
            self.check_limit(binding)
            if self.by_id[binding.object_id].trial and (binding.bound or binding.template):
                raise Broken(f"seed {self.seed}: a trial is bound, or its template is fetched")
        for binding in bindings:
            if binding.state == "bound" and binding.key not in self.started and self.by_id[binding.object_id].together:
                self.check_start(binding, bindings)

    def check_limit(self, binding):
        since_s = self.held_since.setdefault(binding.leaf, self.now)
        if binding.expires_s > since_s + self.settings.hold_s:
            raise Broken(f"seed {self.seed}: a place is held longer than the limit")

    def check_start(self, binding, bindings):
        """A replica starts only if each other one is bound by the same append or an earlier one, or has run."""
        TALLY["replicas of groups started"] += 1
        bound = bound_of(binding.bound)
        with_it = {self.leaves.get(leaf) for leaf in self.batches[bound.root]} if isinstance(bound, Bound) else {binding.key}
        proofs = {other.key: bound_of(other.bound) for other in bindings if other.bound}
        before = {key for key, proof in proofs.items() if rank_of(proof) < rank_of(bound)}
        if lacking := set(keys_of(self.by_id[binding.object_id])) - with_it - before - self.started:
            raise Broken(f"seed {self.seed}: a partial start, without replicas {sorted(key.replica for key in lacking)}")
        self.started.add(binding.key)
