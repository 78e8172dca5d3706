"""One node plays candidate and winner at the simulator's table."""

from tests.unit.secrecy.placement.simulator.doubles import MemoryJournal
from tests.unit.secrecy.placement.simulator.table import body_of
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.merkle import leaf_hash
from veil.model.wire.objects import SealedPart
from veil.model.wire.placement.rounds import ContentKeyShare, Leaf, LeafBatch, Offer, RenewReply
from veil.model.wire.sealed import name_of
from veil.secrecy.placement.effects import FetchContent, Send
from veil.secrecy.placement.log.leaves import make_bound
from veil.secrecy.placement.rules.policies import Traits
from veil.secrecy.placement.winner.candidate import Candidate
from veil.secrecy.placement.winner.holdings import Holdings
from veil.secrecy.placement.winner.pads import OwnPads
from veil.secrecy.placement.winner.renewals import RenewalSchedule

KEEP = RenewReply(keep=True, informed=True)


class Winner:
    """Node 3 as candidate and winner."""

    def __init__(self, table, number=3, journal=None, capacity=None, traits=None):
        self.table, self.number = table, number
        self.local = table.local(number)
        self.local.traits = traits or Traits()
        self.journal = journal or MemoryJournal()
        self.capacity = capacity or table.capacity()
        self.renewals = RenewalSchedule(self.local)
        self.holdings = Holdings(self.local, self.journal.bindings, self.capacity, self.renewals)
        self.candidate = Candidate(self.local, self.capacity, self.holdings, self.journal.counters, OwnPads(self.local))
        self.coordinator = table.peers[table.coordinator]

    def open(self, **changes):
        opened = self.table.opened(**changes)
        return self.candidate.on_open(self.coordinator, opened, self.table.signed(self.table.coordinator, opened))

    def offer(self, *, shares=(1, 2), opened=None, transcript=b"t" * 32):
        """An offer and the key shares; gives back the answer."""
        opened = opened or self.table.opened()
        signed = self.table.signed(self.table.coordinator, opened)
        self.candidate.on_open(self.coordinator, opened, signed)
        effects = self.candidate.on_offer(
            self.coordinator, Offer(open=signed, transcript=transcript, place=0, replicas=opened.replicas, checked=True)
        )
        for member in shares:
            effects += self.candidate.on_key_share(self.table.peers[member - 1], self.share(member, opened))
        return self.answers(effects)

    def share(self, member, opened):
        digest = self.table.workload.resources
        part = decode(self.table.workload.blobs[digest], SealedPart)
        share = self.table.identities[member - 1].open(part.shares[member - 1]).removeprefix(name_of(part.object_id, part.piece))
        return ContentKeyShare(round=opened.round, piece="resources", part=digest, member=member, share=share)

    def answers(self, effects):
        found = []
        for effect in effects:
            if isinstance(effect, FetchContent):
                content = self.table.workload.blobs.get(effect.digest)
                found += self.answers(self.candidate.on_content(effect.digest, content))
                found += self.answers(self.holdings.on_content(effect.digest, content))
            elif isinstance(effect, Send):
                found.append(body_of(effect))
        return found

    def leaf(self):
        return decode(self.holdings.bindings()[0].leaf, Leaf)

    def append(self, leaf=None, sequence=1, sender=None):
        """The coordinator's append as the chain shows it, and its proof."""
        bound = make_bound(self.table.shard, sequence, [leaf or self.leaf()], 0)
        batch = LeafBatch(shard=self.table.shard, sequence=sequence, leaves=(leaf_hash(bound.leaf),))
        self.table.workload.blobs[sha256(encode(batch))] = encode(batch)
        sender = sender or f"operator-{self.table.coordinator}"
        self.table.view.append(self.table.shard, sequence, bound.root, data=sha256(encode(batch)), sender=sender)
        return bound

    def states(self):
        return [binding.state for binding in self.holdings.bindings()]

    def look(self):
        return self.answers(self.holdings.look_again())


def bound_winner(winner):
    winner.offer()
    winner.append()
    winner.look()
    winner.look()
    (key,) = winner.holdings._held
    return key
