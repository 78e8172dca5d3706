"""The invariants of placement, counted on the messages and partial decryptions of a simulated cluster.

It knows nothing of how placement decides.
"""

from contextlib import suppress
from itertools import pairwise

from tests.unit.secrecy.placement.simulator.doubles import CIRCUITS, CLUSTER
from tests.unit.secrecy.placement.simulator.nodes import TALLY, Broken
from tests.unit.secrecy.placement.simulator.secrecy import Secrecy
from veil.base.types import RoundId
from veil.errors import Untrusted
from veil.model.wire.codec import encode, sha256
from veil.model.wire.placement.rounds import (
    Commit,
    MissingContents,
    Offer,
    Passed,
    Renew,
    Telemetry,
    Withheld,
    transcript_root,
)
from veil.secrecy.fhe.decryption.decision import order_of
from veil.secrecy.placement import reasons
from veil.secrecy.placement.effects import ROUND
from veil.secrecy.placement.messages import open_any, open_passed, read_opening
from veil.secrecy.placement.rules.draws import read_result
from veil.secrecy.placement.rules.eligibility import eligible_nodes, find_workload
from veil.secrecy.placement.rules.reach import out_of_reach

WATCHED = [kind.__struct_config__.tag.encode() for kind in (Telemetry, Commit, MissingContents)]


class Watch:
    """Looks at one :class:`tests.unit.secrecy.placement.simulator.world.World`. Whatever may not be raises Broken."""

    def __init__(self, world):
        self.world = world
        self.secrecy = Secrecy(world)
        self.released = {}
        """By member and round, what it released a partial of and for which quorums."""
        self.decided_in = {}
        """By member and namespace, the rounds that the member released."""
        self.decided = {}
        """By member and candidate, the rounds that the member released with that candidate in them."""
        self.true_orders = {}
        self.evaluated = {}
        """By round, the nodes that evaluated it."""
        self.offered = set()
        """By round, the nodes that an offer was made to."""
        self.delivered = {}
        """When a member got whose telemetry for which round, in which of its lives."""
        self.committed, self.searched = {}, {}
        """When a candidate's commitment came to a member itself, and when whose it was told to look for."""
        self.stopped = {}
        """By leaf, the record's number of the first stop that has arrived anywhere."""
        self.named = {}
        """When it said itself that it does not decide with that node."""
        self.offers = {}
        """How many offers were made that somebody had checked, and that nobody had."""
        self.vectors = {}
        """By member, over its crashes: whose telemetry, for which round, its releases were about."""

    def partial(self, node, result, members):
        """Called before every partial decryption: what is decrypted, and may it be?"""
        TALLY["partials"] += 1
        entry = request_of(node, result)
        if entry is None:
            raise Broken("a release of something that was not evaluated here")
        opened = entry.open
        if opened.circuit not in CIRCUITS:
            raise Broken(f"seed {self.world.seed}: a release for an unregistered circuit")
        purpose = (opened.object_id, opened.replicas, opened.circuit, sha256(entry.result))
        known, quorums = self.released.setdefault((node.number, opened.round), (purpose, [set(members)]))
        if known != purpose:
            raise Broken(f"seed {self.world.seed}: a release for a spent round")
        if set(members) not in quorums:
            quorums.append(set(members))
        if len(quorums) > 2 or not all(a < b for a, b in pairwise(quorums)):
            raise Broken(f"seed {self.world.seed}: partials for a third quorum, or for one that is not the first enlarged")
        if opened.round not in node.journal.rounds.spent:
            raise Broken(f"seed {self.world.seed}: a release that is not in the journal")
        able = eligible_nodes(node.view, find_workload(node.view, opened.object_id).envelope)
        able -= out_of_reach(node.view, opened.object_id, entry.exclusions)
        if able - set(opened.candidates) - set(opened.excluded):
            raise Broken(f"seed {self.world.seed}: a release with an omitted candidate")
        self.secrecy.asked(node, opened)
        self.exclusions(node, entry)
        self.silence(node, entry)
        space = self.decided_in.setdefault((node.number, opened.object_id[:16]), set())
        space.add(opened.round)
        if 0 < self.world.namespace_limit < len(space):
            raise Broken(f"seed {self.world.seed}: more decisions in one namespace than the registry allows")
        for peer in entry.commits:
            rounds = self.decided.setdefault((node.number, peer), set())
            rounds.add(opened.round)
            if len(rounds) > self.world.decisions_max:
                raise Broken(f"seed {self.world.seed}: more decisions with one candidate than allowed")
            vector = node.core.member._telemetry.get((peer, RoundId(opened.round)))
            seen = self.vectors.setdefault(node.number, {})
            first = seen.setdefault(sha256(vector or b""), (peer, opened.round))
            if vector is not None and first != (peer, opened.round):
                raise Broken(f"seed {self.world.seed}: a release on a copied ciphertext")
            pad = node.core.member._pad_names.get((peer, RoundId(opened.round)))
            if pad is not None and seen.setdefault(pad, (peer, opened.round)) != (peer, opened.round):
                raise Broken(f"seed {self.world.seed}: a release on a pad that another round used")

    def made(self, node, result, groups, partials, *, lied):
        """Called after every partial decryption, with the rows of each partial."""
        self.secrecy.released(request_of(node, result), groups, partials, lied=lied)

    def exclusions(self, node, entry):
        """A release over a round that leaves somebody out: no member takes for a reason what it has seen to be none."""
        for why in entry.exclusions:
            TALLY[f"left out as {why.reason}"] += 1
            if why.reason == reasons.GONE and not node.core.local.seems_gone(why.peer):
                raise Broken(f"seed {self.world.seed}: a candidate is excluded as gone that the member sees alive")
            if why.reason == reasons.REFUSED and self.secrecy.is_sealed(entry.open.epoch):
                raise Broken(f"seed {self.world.seed}: a release that names a refusal, although marks are sealed")
            if why.reason == reasons.REFUSED and (why.round, why.peer) not in self.offered:
                raise Broken(f"seed {self.world.seed}: a candidate is excluded that refused no offer")
            of = (node.number, node.life, why.peer, why.round)
            here_s, said_s = self.delivered.get(of, float("inf")), self.named.get(of, self.world.now)
            is_unread = (why.peer, RoundId(why.round)) in node.core.member._unread
            if why.reason == reasons.TELEMETRY_MISSING and here_s < said_s and not is_unread:
                raise Broken(f"seed {self.world.seed}: a candidate is excluded as silent whose telemetry the member has")

    def silence(self, node, entry):
        """A release over inputs without some candidate's commitment: the member has looked for it too, and not found it."""
        round, enough_s = entry.open.round, self.world.settings.commit_s / 4
        at_s, searched = self.searched.get((node.number, node.life, round), (float("inf"), set()))
        for peer in set(entry.open.candidates) - set(entry.commits):
            TALLY["did not commit"] += 1
            if peer not in searched or self.world.now < at_s + enough_s:
                raise Broken(f"seed {self.world.seed}: a release without a candidate that nobody looked for")
            if self.committed.get((node.number, node.life, peer, round), float("inf")) <= at_s + enough_s:
                raise Broken(f"seed {self.world.seed}: a release without a candidate whose commitment the member has")

    def sent(self, node, effect):
        """Called for every message of ``node``: an offer goes to the node that the true decision names, whatever members say.

        Only an offer that says itself that nobody checked may be the work of a liar.
        """
        message, _ = (
            open_any(effect.message.signer, encode(effect.message), CLUSTER) if effect.protocol == ROUND else (None, None)
        )
        self.secrecy.sent(node, effect, message)
        if isinstance(message, Withheld) and message.reason in reasons.SPOILT:
            for peer in message.peers:
                self.named.setdefault((node.number, node.life, peer, message.round), self.world.now)
        if not isinstance(message, Offer):
            return
        opened = opened_of(message.open)
        self.offered.add((opened.round, effect.peer))
        true = self.true_orders.get(message.transcript, [])
        self.offers[message.checked] = self.offers.get(message.checked, 0) + 1
        if (
            message.checked
            and not self.secrecy.is_sealed(opened.epoch)
            and true[message.place : message.place + 1] != [effect.peer]
        ):
            raise Broken(f"seed {self.world.seed}: a checked offer to a node that the decision does not name there")

    def truth(self, node, effect):
        """The true order of an evaluation's candidates: a fake result is in clear."""
        entry = node.core.member._requests.get(effect.round)
        if entry is None or not entry.result:
            return
        transcript = transcript_root(entry.request.open, entry.request.inputs, sha256(entry.result))
        spec = CIRCUITS.get(entry.open.circuit)
        if spec is not None and not self.secrecy.is_sealed(entry.open.epoch):
            bits = entry.result[-spec.result_bits :]
            places = order_of(spec.shape, list(bits), len(entry.open.candidates))
            order = read_result(entry.open, entry.result)[0].order
            self.true_orders[transcript] = [order[place] for place in places]

    def delivery(self, receiver, sender, payload):
        """What a member gets to see of candidates, whoever passes it on."""
        if not any(tag in payload for tag in WATCHED):
            return
        with suppress(Untrusted):
            message, signed = open_any(sender, payload, CLUSTER)
            if isinstance(message, Passed):
                message, signed = open_passed(message, CLUSTER), message.message
            of = (receiver.number, receiver.life, signed.signer)
            if isinstance(message, Telemetry):
                self.delivered.setdefault((*of, message.round), self.world.now)
            elif isinstance(message, Commit) and signed.signer == sender:
                self.committed.setdefault((*of, message.round), self.world.now)
            elif isinstance(message, MissingContents) and message.what == "commitments":
                self._begin_search(receiver, opened_of(message.open), set(message.peers))

    def is_before_stop(self, record):
        """Called for every status record that arrives. True if its holder made it before a stop of the same leaf."""
        report = record.report
        if not isinstance(report, Renew):
            return False
        if report.status.reason == reasons.STOPPED:
            self.stopped.setdefault(report.bound.leaf, record.number)
        return record.number < self.stopped.get(report.bound.leaf, 0)

    def _begin_search(self, member, opened, peers):
        """A commitment from before is no answer: a member keeps none that it did not ask for, such as one that is replayed."""
        if (member.number, member.life, opened.round) in self.searched:
            return
        self.searched[member.number, member.life, opened.round] = (self.world.now, peers)
        for peer in peers:
            self.committed.pop((member.number, member.life, peer, opened.round), None)


def request_of(node, result):
    """The request for which a member has evaluated ``result``, if it has."""
    return next((one for one in node.core.member._requests.values() if one.result and one.result.endswith(result)), None)


def opened_of(signed):
    return read_opening(signed, CLUSTER)
