"""Runs one round with sealed marks among the four nodes of a table, and lets a test change or hold back any message."""

from collections import deque

from msgspec.structs import replace

from tests.unit.secrecy.placement.committee.key_requests import told_of_nothing
from tests.unit.secrecy.placement.simulator.doubles import (
    CLUSTER,
    MemoryJournal,
    MemoryPads,
    Reports,
    SimpleCapacity,
    Workload,
    evaluate_now,
    key_epoch_of,
)
from tests.unit.secrecy.placement.simulator.drawn import DrawnTable
from tests.unit.secrecy.placement.simulator.table import NODE, SMALL, body_of
from veil.base.identity import seal
from veil.base.types import Figures
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.marks import MarkAnswer, MarkBoxes, MarkPart, SealedRelease
from veil.model.wire.placement.rounds import Accept, Commit, Decline, Offer, Partial, Release, Withheld
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.placement.coordinator.offers import Handout
from veil.secrecy.placement.coordinator.round import Round
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.effects import Evaluate, FetchContent, Keep, Send
from veil.secrecy.placement.rules.policies import SPREAD

NO_ROOM = Figures(cpu_milli=0, memory_bytes=0, disk_bytes=0, gpu_count=0)


def marks_table(committee=3, *, kind=DrawnTable, sealed=True, **more):
    """Returns a table whose first ``committee`` nodes hold the key; two of them decrypt."""
    table = kind(sealed=sealed, **more)
    table.key_epoch = table.view.epoch = key_epoch_of(table.peers[:committee], 2, sealed=sealed)
    table.workload = Workload("web", 3, SMALL, table.peers[:committee], 2, policy="Spread", **more)
    table.view.add(*table.workload.rows())
    return table


class MarkedRound:
    """Only the nodes ``fitting`` have room, so they are the marked ones. Nodes are named by their numbers.

    ``meddle(sender, receiver, message)`` returns what the sender signs instead, or None to lose the message.
    """

    def __init__(self, table=None, *, fitting=(1, 3), replicas=(0,), local=None, **changes):
        self.table = table = table or marks_table()
        self.capacities = [SimpleCapacity(table.clock, NODE if number in fitting else NO_ROOM) for number in range(4)]
        self.cores = [self.started(number) for number in range(4)]
        self.opened = table.opened(replicas=replicas, **changes)
        local = local or table.local(table.coordinator)
        members = [number + 1 for number, peer in enumerate(table.key_epoch.committee) if peer not in table.dead]
        self.round = Round(local, local.epoch, self.opened, base=0, members=members, handout=Handout(SPREAD, marks=len(replicas)))
        self.meddle = lambda sender, receiver, message: message
        self.log = []
        """Sender, receiver and message, as honest nodes sent them."""
        self.kept = []

    def started(self, number):
        core = Core(self.table.local(number), MemoryJournal(), self.capacities[number], Reports(), MemoryPads())
        told_of_nothing(core.holders)
        return core

    def run(self, meddle=None):
        self.meddle = meddle or self.meddle
        self.perform(self.table.coordinator, self.round.start())
        return self

    def wait(self, seconds):
        self.table.clock.time_s += seconds
        self.perform(self.table.coordinator, self.round.tick())

    def perform(self, node, effects):
        queue = deque((node, effect) for effect in effects)
        while queue:
            node, effect = queue.popleft()
            node, more = self._carry_out(node, effect)
            queue += [(node, one) for one in more]

    def _carry_out(self, node, effect):
        core = self.cores[node]
        match effect:
            case FetchContent():
                return node, core.on_content(effect.digest, self.table.blob(effect.digest))
            case Evaluate():
                made = evaluate_now(core.local.epoch.evaluator, effect.circuit, effect.demand, effect.telemetry)
                return node, core.on_evaluated(effect.round, made.result)
            case Keep(role="coordinator"):
                self.kept.append(effect.transcript)
            case Send():
                receiver = self.table.peers.index(effect.peer)
                self.log.append((node, receiver, body_of(effect)))
                if (message := self.meddle(*self.log[-1])) is not None:
                    return receiver, self.deliver(node, receiver, message)
        return node, []

    def deliver(self, sender, receiver, message):
        """Returns the receiver's effects without carrying them out."""
        peer, signed = self.table.peers[sender], self.table.signed(sender, message)
        match message:
            case Commit():
                return self.round.on_commit(peer, message, signed)
            case SealedRelease():
                return self.round.on_sealed_release(peer, open_signed(message.partial, CLUSTER, Partial), message)
            case Release():
                return self.round.on_release(
                    peer, message.partial, open_signed(message.partial, CLUSTER, Partial), message.result
                )
            case Withheld():
                return self.round.on_withheld(peer, message, signed)
            case MarkAnswer():
                return self.round.on_mark(peer, message)
            case Accept():
                return self.round.on_accept(peer, message, signed)
            case Decline():
                return self.round.on_decline(peer, message, signed)
        return self.cores[receiver].receive(peer, encode(signed))

    # what was sent

    def sent_by(self, kind):
        """Returns each node's last message of that kind."""
        return {sender: message for sender, _, message in self.log if isinstance(message, kind)}

    def sent_to(self, kind):
        """Returns the last message of that kind to each node."""
        return {receiver: message for _, receiver, message in self.log if isinstance(message, kind)}

    @property
    def offered(self):
        return [receiver for _, receiver, message in self.log if isinstance(message, Offer)]

    # boxes

    def unboxed(self, number, box):
        return decode(self.table.identities[number].open(box), Signed)

    def parts_of(self, number):
        """Returns the signed parts in a candidate's boxes, which it could show whatever its mark is."""
        return tuple(self.unboxed(number, box) for box in self.sent_to(MarkBoxes)[number].boxes)

    def changed(self, signed, *, by=None, **changes):
        """Returns a part with other fields, signed by its member or by node ``by``."""
        part = replace(decode(signed.body, MarkPart), **changes)
        return self.table.signed(part.member - 1 if by is None else by, part)

    def flipped(self, signed):
        """Returns a part that turns the mark round in each of its member's subsets, and leaves "none fits" as it is."""
        part = decode(signed.body, MarkPart)
        data, subsets = bytearray(part.partial), len(part.members) - 1
        for subset in range(1, subsets + 1):
            data[-2 * subset] ^= 1
        return self.changed(signed, partial=bytes(data))

    def boxed(self, number, signed):
        return seal(self.table.peers[number], encode(signed))

    def spoiling(self, member, victims, spoil):
        """Returns a ``meddle`` by which node ``member`` sends ``spoil(victim, part)`` as the box of each victim."""

        def meddle(sender, receiver, message):
            if sender != member or not isinstance(message, SealedRelease):
                return message
            numbers = [self.table.peers.index(peer) for peer in self.opened.candidates]
            boxes = zip(numbers, message.boxes, strict=True)
            return replace(message, boxes=tuple(spoil(n, self.unboxed(n, box)) if n in victims else box for n, box in boxes))

        return meddle


def losing(kind, *senders):
    """Returns a ``meddle`` that loses the messages of that kind: those of ``senders``, or all."""
    return lambda sender, receiver, message: None if isinstance(message, kind) and sender in (senders or range(4)) else message


SPOILERS = {
    "unreadable": lambda run: lambda victim, part: b"rubbish",
    "flipped": lambda run: lambda victim, part: run.boxed(victim, run.flipped(part)),
    "malformed": lambda run: lambda victim, part: run.boxed(victim, run.changed(part, partial=b"rubbish")),
    "another round": lambda run: lambda victim, part: run.boxed(victim, run.changed(part, round=bytes(16))),
    "another transcript": lambda run: lambda victim, part: run.boxed(victim, run.changed(part, transcript=bytes(32))),
    "another candidate": lambda run: lambda victim, part: run.boxed(victim, run.changed(part, candidate=bytes(32))),
    "another signer": lambda run: lambda victim, part: run.boxed(victim, run.changed(part, by=1)),
}
"""The ways in which node 0, as a member, spoils a box: each makes a ``spoil`` for :meth:`MarkedRound.spoiling`."""
