"""A simulated cluster in which one organisation lies, and a ledger of all that it gains by that.

The ledger knows nothing of how honest nodes defend themselves. It reads what reaches the liar, and looks at what runs.
"""

import math
from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from itertools import count

from tests.unit.secrecy.placement.simulator.doubles import CIRCUITS, CLUSTER, Workload
from tests.unit.secrecy.placement.simulator.fencing import FencedWorld
from tests.unit.secrecy.placement.simulator.nodes import NODE, SMALL
from veil.base.types import ReplicaKey
from veil.errors import Untrusted
from veil.model.wire import compatibility
from veil.model.wire.objects import object_id
from veil.model.wire.placement.marks import MarkAnswer
from veil.model.wire.placement.rounds import Accept, ContentKeyShare
from veil.secrecy.access.table import Content, Party, reads
from veil.secrecy.placement.messages import open_any
from veil.secrecy.placement.rules.ranking import shard_of

ROOMY = replace(NODE, cpu_milli=20 * SMALL.cpu_milli, memory_bytes=20 * SMALL.memory_bytes)

OPENS = {"resources": (Content.SEALED,), "template": (Content.SEALED, Content.SECRETS)}
"""What the key of each sealed part opens."""


class LyingWorld(FencedWorld):
    """Six organisations with one node each; the first three are the committee. ``accused`` are dead by the mesh's word.

    No replica ends here, so no place is left to a successor: ``taken_over`` has the liar's own takeovers, as openings by round.
    """

    def __init__(self, seed, liar, least=compatibility.ENDORSEMENTS.since, *, nodes=6, standby=False):
        self.accused, self.shares, self.accepted, self.marks = set(), defaultdict(set), defaultdict(set), set()
        self.ran_before, self.stopped, self.taken_over = {}, set(), {}
        self.admitted = set()
        some = {"least": least, "sealed": True, "hourly": True, "capacity": ROOMY}
        super().__init__(seed, nodes=nodes, standby=standby, replicas=(), evil=liar, **some)
        self.liar = self.nodes[liar]
        self.pass_s(2)

    def add(self, replicas, *, rank, **more):
        """Anchors a confidential workload in a shard in which the liar has that rank."""
        ranking = self.liar.core.local.ranking
        names = (f"w{number}" for number in count(100 * len(self.workloads)))
        for name, _ in zip(names, range(100), strict=False):
            if ranking.ranks(shard_of(object_id("team", name)), ranking.term())[rank] == self.liar.peer:
                break
        else:
            raise AssertionError(f"node {self.liar.number} has rank {rank} in no shard")
        workload = Workload(name, replicas, SMALL, self.peers[:3], 2, confidential=True, **more)
        self.workloads.append(workload)
        self.blobs |= workload.blobs
        self.keys += [ReplicaKey(workload.id, 1, index) for index in range(replicas)]
        for node in self.nodes:
            node.view.add(*workload.rows(block=self.chain.number))
            node.view.home_peers[workload.id] = (self.peers[0],)
        return workload

    def settle_without_the_liar(self):
        """Lets everything run on honest nodes, for long enough that it is no news."""
        self.liar.capacity.closed = True
        self.until(self.all_run_once, within_s=20)
        self.pass_s(self.settings.lease_s + 3 * self.settings.renew_s)
        self.liar.capacity.closed, self.ran_before = False, self.running()

    def see(self, node, dead):
        super().see(node, dead)
        node.seen_dead |= self.accused - {node.peer}

    def look(self):
        super().look()
        now = self.running()
        self.stopped |= {key for key, numbers in self.ran_before.items() if now[key] != numbers}
        self.admitted |= {key for key, holder in self.nodes[0].reports.holders.items() if holder == self.evil_peer}

    def deliver(self, receiver, life, sender, payload, protocol):
        if receiver.peer == self.evil_peer and sender != self.evil_peer and protocol == "round/1":
            with suppress(Untrusted):
                self.note(sender, open_any(sender, payload, CLUSTER)[0])
        super().deliver(receiver, life, sender, payload, protocol)

    def note(self, sender, message):
        if isinstance(message, ContentKeyShare):
            self.shares[message.round, message.piece].add(message.member)
        elif isinstance(message, Accept):
            self.accepted[message.round, sender].update(message.replicas)
        elif isinstance(message, MarkAnswer) and message.parts:
            self.marks.add((message.round, sender))

    # the ledger

    def gains(self):
        """Returns, in words, all that the liar read beyond the table in privacy.md, or made honest nodes do."""
        parties = {Party.MEMBER, Party.COORDINATOR, *([Party.COMMITTEE] if self.liar.number < 3 else [])}
        read = [*self.keys_read(), *self.room_read(), *self.places_taken()]
        beyond = {f"{content.name}: {how}" for content, how in read if not reads(parties, content)}
        return sorted(beyond | ({"it stopped or doubled a replica"} if self.stopped else set()))

    def whole_keys(self):
        """Yields the round and the piece of each key that the liar can put together."""
        for (round, piece), members in self.shares.items():
            if len(members) + (self.liar.number < 3) >= self.key_epoch.threshold:
                yield round, piece

    def keys_read(self):
        """A winner reads its own: a replica that no node ran, by a decision that truly marked it."""
        for round, piece in self.whole_keys():
            decision = self.watch.secrecy.decisions.get(round)
            opened = decision.opened if decision else self.taken_over[round]
            if any(opened.key_of(replica) in self.ran_before for replica in opened.replicas):
                yield from ((content, "the key of a replica that ran elsewhere") for content in OPENS[piece])
            elif decision is None or self.liar.peer not in decision.marked:
                yield from ((content, "a key without a mark") for content in OPENS[piece])

    def places_taken(self):
        """A home node that admits the liar as a holder gives it tasks and connections (``tests/unit/node/lying``)."""
        marking = [decision.opened for decision in self.watch.secrecy.decisions.values() if self.liar.peer in decision.marked]
        won = {opened.key_of(replica) for opened in marking for replica in opened.replicas} - self.ran_before.keys()
        if self.admitted - won:
            yield Content.SECRETS, "a place that it has not won"

    def room_read(self):
        """A placement may reveal that a node has room for its share of a round in which all nodes were asked."""
        decisions = self.watch.secrecy.decisions
        for (round, _), replicas in self.accepted.items():
            opened = decisions[round].opened
            if len(replicas) > math.ceil(len(opened.replicas) / min(CIRCUITS[opened.circuit].marks, len(opened.candidates))):
                yield Content.NODE, "how many replicas fit"
        for round, _ in self.marks:
            if decisions[round].opened.excluded:
                yield Content.NODE, "a decision without nodes that answer"
