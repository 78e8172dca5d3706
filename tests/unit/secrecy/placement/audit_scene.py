"""Plays one placement and keeps the transcripts that an audit reads."""

from dataclasses import replace

import msgspec

from tests.doubles.fhe import FakeDecryptor
from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, evaluate_now, key_epoch_of, parts_of
from tests.unit.secrecy.placement.simulator.table import NODE, Asked, Table
from veil.base.types import Digest
from veil.errors import DecryptionDisputed
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.merkle import leaf_hash, proof_of, root_of
from veil.model.wire.objects import Demand
from veil.model.wire.placement.rounds import Bound, Inputs, Leaf, LeafBatch, Partial, Telemetry, Transcript, transcript_root
from veil.model.wire.signed import open_signed, sign
from veil.secrecy.placement.audit import CheckState, Evidence, audit
from veil.secrecy.placement.effects import Keep
from veil.secrecy.placement.rules.decision import candidates_in_order
from veil.secrecy.placement.rules.draws import places_of


def changed(message, **changes):
    return msgspec.structs.replace(message, **changes)


class Keeping(Asked):
    """A member that is asked, and what it has kept."""

    kept = None

    def carry_out(self, effects):
        for effect in effects:
            if isinstance(effect, Keep):
                self.kept = effect.transcript
        return super().carry_out(effects)


class Scene:
    """One placement as it was: members 1 to ``quorum`` decrypted, the first of the decision's order won.

    ``lies``: the bit that a member flips; ``favourite``: the node that is chosen alone, else all tie.
    """

    def __init__(self, quorum=3, *, auditor=0, lies=None, checked=None, favourite=None, committee=3):
        self.table = table = Table()
        table.key_epoch = key_epoch_of(table.peers[:committee], 2)
        table.dead |= set(table.peers[quorum:committee]) if quorum == table.key_epoch.threshold else set()
        if favourite is not None:
            vector = parts_of(table.key_epoch, table.peers[favourite]).encryptor.telemetry(NODE, 0.0)
            table.telemetry[favourite] = Telemetry(round=table.round, epoch=1, vector=vector)
        self.auditor = auditor
        self.request = table.request(members=tuple(range(1, quorum + 1)))
        self.members = {}
        self.releases = {}
        for member in range(1, quorum + 1):
            asked = self.members[member] = Keeping(table, member - 1)
            if member in (lies or {}):
                threshold = table.key_epoch.threshold
                liar = FakeDecryptor(1, member, threshold=threshold, lie_at=lies[member])
                asked.local.epoch = replace(asked.local.epoch, decryptor=liar)
            asked.give_telemetry()
            self.releases[member] = asked.ask(self.request)
        self.result = self.releases[1].result
        self.kept = Transcript(
            open=self.request.open,
            inputs=self.request.inputs,
            exclusions=self.request.exclusions,
            evaluation=sha256(self.result),
            partials=tuple(release.partial for release in self.releases.values()),
            result=self.result,
        )
        self.own = self.members[auditor + 1].kept if auditor + 1 in self.members else None
        self.opened = table.opened()
        self.order = self.order_of(self.kept)
        self.checked = quorum > table.key_epoch.threshold if checked is None else checked
        self.place(self.order[0])

    def order_of(self, transcript):
        parts = self.table.local(0).epoch
        partials = {number: open_signed(one.partial, CLUSTER, Partial).partial for number, one in self.releases.items()}
        try:
            bits = parts.combiner.open(transcript.result, tuple(self.releases), partials).bits
        except DecryptionDisputed:
            return list(self.opened.candidates)
        return candidates_in_order(parts.key_epoch, self.opened, places_of(self.opened, {}), bits)

    def place(self, winner, **leaf):
        """Append a leaf that gives replica 0 to ``winner``."""
        values = {
            "salt": bytes(32),
            "object_id": self.table.workload.id,
            "generation": 1,
            "replica": 0,
            "round": self.table.round,
            "epoch": 1,
            "transcript": transcript_root(self.kept.open, self.kept.inputs, Digest(self.kept.evaluation)),
            "peer": winner,
            "checked": self.checked,
        }
        mine = Leaf(**(values | leaf))
        hashes = [Digest(b"o" * 32), leaf_hash(mine), Digest(b"p" * 32)]
        shard = self.table.shard
        self.batch = LeafBatch(shard=shard, sequence=1, leaves=tuple(hashes))
        root = root_of(hashes)
        sender = f"operator-{self.table.coordinator}"
        row = self.table.view.append(shard, 1, root, data=sha256(encode(self.batch)), sender=sender)
        self.row = replace(row, count=3)
        self.bound = Bound(leaf=mine, shard=shard, sequence=1, root=root, proof=proof_of(hashes, 1))

    def evaluate(self, transcript, **changes):
        """What the auditor's own evaluator makes of its telemetry."""
        evaluator = self.table.local(0).epoch.evaluator
        for name, value in changes.items():
            setattr(evaluator, name, value)
        inputs = open_signed(transcript.inputs, CLUSTER, Inputs)
        signers = [signed.signer for signed in inputs.commits]
        by_peer = dict(zip(signers, transcript.telemetry, strict=True))
        demand = decode(self.table.workload.blobs[self.table.workload.demand], Demand).vector
        vectors = [by_peer.get(peer) for peer in self.opened.candidates]
        return evaluate_now(evaluator, self.opened.circuit, demand, vectors).digest

    def evidence(self, **changes):
        values = {
            "row": self.row,
            "index": 1,
            "batch": self.batch,
            "bound": self.bound,
            "bound_from": self.peer(self.table.coordinator),
            "coordinator": self.kept,
            "coordinator_from": self.peer(self.table.coordinator),
            "member": self.own,
            "in_committee": self.own is not None,
            "evaluation": self.evaluate(self.own) if self.own else None,
        }
        return Evidence(**(values | changes))

    def audit(self, **changes):
        return audit(self.table.local(self.auditor), self.evidence(**changes))

    def peer(self, number):
        return self.table.peers[number]

    @property
    def coordinator(self):
        return self.peer(self.table.coordinator)

    def sign(self, number, message):
        return sign(self.table.identities[number], CLUSTER, message)

    def member_partial(self, member, **changes):
        partial = open_signed(self.releases[member].partial, CLUSTER, Partial)
        return self.sign(member - 1, changed(partial, **changes))


def lies(report):
    return {result.check: result.liars for result in report.results if result.state is CheckState.LIE}
