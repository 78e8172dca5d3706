"""A coordinator runs one round: it opens, gathers commits, asks for partials, combines, offers, and hears acceptances.

It learns the order of nodes and who refused, nothing else. Every message may be lost, repeated or late: what does not belong to
the present phase is dropped, and each phase has a named time limit. A round never places anything by itself: what it gives back
are leaves that still have to be appended (:mod:`veil.placement.coordinator.appends`), and the log decides.
"""

import logging
from collections.abc import Collection, Mapping, Sequence
from enum import Enum, auto

from veil import metrics, traces
from veil.errors import CiphertextInvalid, DecryptionDisputed, FheUnavailable, PartialInvalid
from veil.placement import reasons
from veil.placement.coordinator.notes import Noted
from veil.placement.coordinator.offers import Decided, Offers
from veil.placement.coordinator.outcome import Accepted, RoundFailure, key_request
from veil.placement.coordinator.quorum import MemberAnswer, Quorum
from veil.placement.effects import Effects, Keep, Send
from veil.placement.local import Local
from veil.placement.ports import EpochParts
from veil.placement.rules.decision import candidates_in_order, possible_checkers
from veil.placement.rules.draws import read_result
from veil.placement.rules.policies import FILL, Manner
from veil.types import Epoch, Generation, ObjectId, PeerId, ReplicaKey, RoundId, Shard
from veil.wire.codec import sha256
from veil.wire.placement.rounds import (
    Accept,
    Commit,
    Decline,
    Exclusion,
    Exclusions,
    Inputs,
    MissingContents,
    Offer,
    Open,
    Over,
    Partial,
    ReleaseRequest,
    Transcript,
    Withheld,
)
from veil.wire.signed import Signed

log = logging.getLogger(__name__)

KEYS_ASKED_MAX = 4
"""How often the keys of an offer are asked for where nobody has checked the decision: members give them out once they, too, see
that all who could have checked it are gone, and they may see it later than the coordinator."""


class Phase(Enum):
    COMMITTING = auto()
    RELEASING = auto()
    OFFERING = auto()
    OVER = auto()


class Round:
    """Runs one round, which is over once ``failed`` or ``over`` says so.

    Give it messages and ticks, and take :meth:`accepted` after each.

    ``base`` counts the appends of others that the coordinator had seen in the shard's log when it opened the round: what it held
    to be unbound, it held so as of then. ``members`` are the committee's 1-based indices in the order in which they are asked.
    """

    def __init__(
        self,
        local: Local,
        parts: EpochParts,
        opened: Open,
        *,
        base: int,
        members: Sequence[int],
        manner: Manner = FILL,
        exclusions: Sequence[Exclusion] = (),
        held: bool = False,
    ) -> None:
        self.local = local
        self.parts = parts
        self.open = opened
        self.base = base
        self.held = held
        """True if its replicas run on nodes that want to be rid of them: then the round goes on although a node holds them."""
        self.noted = Noted(
            round=RoundId(opened.round),
            object_id=ObjectId(opened.object_id),
            generation=Generation(opened.generation),
            replicas=opened.replicas,
            epoch=Epoch(opened.epoch),
            opened_s=local.wall_s(),
            candidates=len(opened.candidates),
            left_out=tuple((PeerId(exclusion.peer), exclusion.reason) for exclusion in exclusions),
        )
        self.phase = Phase.COMMITTING
        self.failed: RoundFailure | None = None
        self.silent: set[int] = set()
        """Committee members that did not answer in time."""
        self.liars: tuple[int, ...] = ()
        """Committee members whose partials were shown to be wrong."""
        self._manner = manner
        self._signed_open = local.sign(opened)
        self._signed_exclusions = local.sign(Exclusions(round=opened.round, exclusions=tuple(exclusions)))
        self._signed_inputs: Signed | None = None
        self._opened_s = 0.0
        self._deadline_s = 0.0
        self._look_s = 0.0
        """Says when members are asked to look for commitments, too; infinite once they were."""
        self._release_until_s = 0.0
        """Says how long the members that were asked last may take: they evaluate nothing that they could not release by then."""
        self._commits: dict[PeerId, Signed] = {}
        self._quorum = Quorum(parts.key_epoch.threshold, members)
        self._finding: RoundFailure | None = None
        self._decided: Decided | None = None
        self._refusal = RoundFailure(reasons.CAPACITY_SHORT, "the chosen nodes did not accept it")
        self._accepted: list[Accepted] = []
        self._withdrawn: set[int] = set()

    @property
    def id(self) -> RoundId:
        return RoundId(self.open.round)

    @property
    def name(self) -> str:
        """Returns the round's name in logs: every node logs a round's steps under it, which shows where its time goes."""
        return self.id.hex()[:8]

    @property
    def keys(self) -> list[ReplicaKey]:
        """Returns the replicas that the round still tries to place, or has placed."""
        return [self.open.key_of(replica) for replica in self.open.replicas if replica not in self._withdrawn]

    @property
    def shard(self) -> Shard:
        return Shard(self.open.shard)

    @property
    def over(self) -> bool:
        return self.phase is Phase.OVER

    @property
    def decided(self) -> bool:
        return self._decided is not None

    @property
    def undecided(self) -> bool:
        """True while the committee still has work with the round."""
        return self.phase in (Phase.COMMITTING, Phase.RELEASING)

    def accepted(self) -> list[Accepted]:
        """Returns what was accepted since this was last asked."""
        taken, self._accepted = self._accepted, []
        return taken

    def start(self) -> Effects:
        self._opened_s = self.local.now()
        log.info("round %s opened", self.name)
        self._until(self.local.settings.commit_s)
        self._look_s = self.local.now() + self.local.settings.commit_s / 2
        return [Send(PeerId(peer), self._signed_open) for peer in self.open.candidates]

    def withdraw(self, key: ReplicaKey) -> Effects:
        """Takes out a replica that a node holds, or that is not wanted any more. The round ends when it has no replica left."""
        self._withdrawn.add(key.replica)
        if self._decided is not None:
            self._decided.offers.withdraw(key.replica)
        return [] if self.keys else self.end()

    def end(self) -> Effects:
        """Ends the round. Members that work for it are told; others have time limits of their own."""
        effects = self._let_go()
        self._is_over(self.failed.reason if self.failed else "Abandoned")
        return effects

    # what is heard

    def on_commit(self, signer: PeerId, commit: Commit, signed: Signed) -> Effects:
        if self.phase is not Phase.COMMITTING or signer not in self.open.candidates or signer in self._commits:
            return []
        self._commits[signer] = signed
        return self._close() if len(self._commits) == len(self.open.candidates) else []

    def on_release(self, signer: PeerId, signed: Signed, partial: Partial, result: bytes) -> Effects:
        """Takes a member's partials, if they are for exactly the quorum that was asked."""
        if self.phase is not Phase.RELEASING or self._index(signer) != partial.member or sha256(result) != partial.evaluation:
            return []
        if not self._quorum.give(MemberAnswer(partial, signed, result)):
            return []
        effects = self._ask_the_busy()
        if self._quorum.enough:
            check_s = self.local.settings.check_s * (2 if self._quorum.late else 1)
            self._deadline_s = min(self._deadline_s, self.local.now() + check_s)
        return effects + self._consider()

    def on_withheld(self, signer: PeerId, withheld: Withheld, signed: Signed) -> Effects:
        busy = withheld.reason == reasons.COMMITTEE_BUSY
        if self.phase is not Phase.RELEASING or not self._quorum.withhold(self._index(signer), busy=busy):
            return []
        if busy:
            return self._on_busy()
        found = self._finding or RoundFailure(withheld.reason)
        known = {exclusion.peer for exclusion in found.without}
        named = tuple(
            Exclusion(peer=peer, reason=withheld.reason, round=self.open.round, word=signed)
            for peer in dict.fromkeys(withheld.peers)
            if withheld.reason in reasons.SPOILT and peer in self._commits and peer not in known
        )
        left_out = {
            reasons.EXCLUSION_UNFOUNDED: frozenset(self.open.excluded),
            reasons.CANDIDATE_OMITTED: frozenset(self.open.candidates) - frozenset(self._commits),
        }
        disputed = frozenset(map(PeerId, left_out.get(withheld.reason, frozenset()) & frozenset(withheld.peers)))
        if named or disputed or not (found.without or found.disputed):
            without, disputed = (*found.without, *named), found.disputed | disputed
            self._finding = RoundFailure(withheld.reason, withheld.message, without=without, disputed=disputed)
        return self._consider()

    def _on_busy(self) -> Effects:
        if self._quorum.turned_away:
            message = "the committee has too many rounds to evaluate in time"
            return self._fail(RoundFailure(reasons.COMMITTEE_BUSY, message, turned_away=True))
        return self._ask_the_busy() + self._consider()

    def on_accept(self, signer: PeerId, accept: Accept, signed: Signed) -> Effects:
        """Takes a node's reservations for its open offer; a late answer to an earlier offer just expires."""
        decided = self._answering(signer, accept.offered)
        if decided is None or not set(accept.replicas) <= set(accept.offered) or len(accept.salts) != len(accept.replicas):
            return []
        proof = decided.proof(signer)
        for replica, salt in zip(accept.replicas, accept.salts, strict=True):
            if replica not in self._withdrawn:
                self._accepted.append(Accepted(decided.leaf(signer, replica, salt), accept.expires_s, proof))
        if accept.replicas != accept.offered:
            self._refusal = RoundFailure(reasons.CAPACITY_SHORT, "the chosen nodes did not accept it")
            decided.refusals[signer] = signed
        return self._go_on(decided, signer, accept.replicas)

    def on_decline(self, signer: PeerId, decline: Decline, signed: Signed) -> Effects:
        decided = self._answering(signer, decline.replicas)
        if decided is None:
            return []
        self._refusal = RoundFailure(decline.reason, "the chosen nodes did not accept it")
        decided.refusals[signer] = signed
        return self._go_on(decided, signer, ())

    def tick(self) -> Effects:
        if self.phase is Phase.OFFERING and self._decided is not None:
            return self._time_out_offers(self._decided)
        if self.phase is Phase.COMMITTING and self.local.now() >= self._look_s:
            return self._look_for_commits()
        if self.phase is Phase.OVER or self.local.now() < self._deadline_s:
            return []
        if self.phase is Phase.COMMITTING:
            return self._close()
        self.silent |= self._quorum.missing
        return self._consider(waited=True)

    # the decision

    def _look_for_commits(self) -> Effects:
        """Has the members see for themselves which candidates are silent: they may also hear what was lost on its way here."""
        self._look_s = float("inf")
        peers = tuple(peer for peer in self.open.candidates if peer not in self._commits)
        missing = MissingContents(open=self._signed_open, what="commitments", peers=peers)
        return [self.local.send(self._peer(member), missing) for member in self._quorum.askable]

    def _close(self) -> Effects:
        if not self._commits:
            return self._fail(RoundFailure(reasons.NO_CANDIDATES, "no candidate sent a commitment"))
        ordered = tuple(self._commits[peer] for peer in map(PeerId, self.open.candidates) if peer in self._commits)
        self._reached("committed")
        self._signed_inputs = self.local.sign(Inputs(round=self.open.round, commits=ordered))
        effects: Effects = [Send(peer, self._signed_inputs) for peer in self._commits]
        if not self._quorum.begin():
            return effects + self._fail(RoundFailure(reasons.QUORUM_MISSING, "too few committee members are reachable"))
        return effects + self._ask(b"")

    def _ask(self, evaluation: bytes) -> Effects:
        self.phase = Phase.RELEASING
        self._until(self.local.settings.release_s)
        return self._request(self._quorum.asked, evaluation)

    def _request(self, members: Collection[int], evaluation: bytes) -> Effects:
        """Asks ``members``, who are all of the quorum or some."""
        assert self._signed_inputs is not None
        self._release_until_s = self.local.now() + self.local.settings.release_s
        request = ReleaseRequest(
            open=self._signed_open,
            inputs=self._signed_inputs,
            exclusions=self._signed_exclusions,
            evaluation=evaluation,
            members=self._quorum.asked,
        )
        return [self.local.send(self._peer(member), request) for member in members]

    def _ask_the_busy(self) -> Effects:
        """Asks the busy members once more, as soon as another has evaluated."""
        again = sorted(self._quorum.ask_twice())
        return self._request(again, next(iter(self._quorum.agreeing.values())).partial.evaluation) if again else []

    def _let_go(self) -> Effects:
        """Tells the members that were asked and have not answered that the round is over."""
        waited_for = sorted(self._quorum.missing) if self.phase is Phase.RELEASING else []
        return [self.local.send(self._peer(member), Over(round=self.open.round)) for member in waited_for]

    def _consider(self, *, waited: bool = False) -> Effects:
        """Waits on, asks one member more, opens what is there, or gives up."""
        quorum = self._quorum
        if quorum.missing and not waited:
            return []
        if quorum.differing:
            self._finding = RoundFailure(reasons.EVALUATION_DIFFERS, "committee members evaluated differently")
        if not quorum.whole:
            agreed = quorum.agreeing
            evaluation = next(iter(agreed.values())).partial.evaluation if quorum.enough else b""
            if quorum.enlarge():
                return self._ask(evaluation)
        if quorum.enough and not self._could_be_checked():
            return self._open_result()
        if quorum.enough and quorum.missing and self.local.now() < self._release_until_s:
            return []
        return self._fail(self._finding or self._unanswered())

    def _could_be_checked(self) -> bool:
        """True if nobody has checked the decision although a member that is alive could: then no member gives out keys for it."""
        agreeing = self._quorum.agreeing
        return len(agreeing) == self._quorum.threshold and bool(
            possible_checkers(self.parts.key_epoch, agreeing, self.local.cannot_check)
        )

    def _unanswered(self) -> RoundFailure:
        """Says why too few members answered in time without giving a reason: they are too few, or too busy."""
        missing = {member for member in self._quorum.missing if not self.local.is_gone(self._peer(member))}
        if len(missing | set(self._quorum.agreeing)) >= self._quorum.threshold:
            return RoundFailure(reasons.COMMITTEE_BUSY, "committee members are reachable, but did not answer in time")
        return RoundFailure(reasons.QUORUM_MISSING, "committee members did not answer in time")

    def _open_result(self) -> Effects:
        quorum = self._quorum
        given = quorum.agreeing
        result = next(iter(given.values())).result
        parts = {member: one.partial.partial for member, one in given.items()}
        try:
            places, ciphertexts = read_result(self.open, result)
            opened = self.parts.combiner.open(ciphertexts, quorum.asked, parts)
        except DecryptionDisputed as error:
            evaluation = next(iter(given.values())).partial.evaluation
            if quorum.enlarge():
                return self._ask(evaluation)
            disputed = RoundFailure(reasons.DECRYPTION_DISPUTED, error.message[:100])
            return [self._transcript_kept(given, result), *self._fail(disputed)]
        except PartialInvalid as error:
            log.warning("round %s: %s", self.name, error.message)
            quorum.discard(error.member)
            self._finding = self._finding or RoundFailure(reasons.DECRYPTION_DISPUTED, error.message[:100])
            return self._consider(waited=True)
        except (CiphertextInvalid, FheUnavailable) as error:
            return self._fail(RoundFailure(reasons.FHE_UNAVAILABLE, error.message[:100]))
        kept: Effects = [self._transcript_kept(given, result)]
        if opened.liars:
            self.liars = opened.liars
            given = {member: one for member, one in given.items() if member not in opened.liars}
            log.error("round %s: wrong partial decryptions by committee members %s", self.name, list(opened.liars))
        order = candidates_in_order(self.parts.key_epoch, self.open, places, opened.bits)
        replicas = [replica for replica in self.open.replicas if replica not in self._withdrawn]
        assert self._signed_inputs is not None
        self._decided = Decided(
            open=self.open,
            signed_open=self._signed_open,
            signed_inputs=self._signed_inputs,
            given=given,
            checked=opened.checked,
            offers=Offers(order, replicas, self._manner),
        )
        if not order:
            return kept + self._fail(RoundFailure(reasons.NO_NODE_FITS, "no eligible node has room for it"))
        self._reached("decided")
        kept += self._let_go()
        self.phase = Phase.OFFERING
        return kept + self._make_offers(self._decided)

    def _transcript_kept(self, given: Mapping[int, MemberAnswer], result: bytes) -> Keep:
        """Keeps the decision and how it came about, wrong partials included, for a later audit."""
        assert self._signed_inputs is not None
        transcript = Transcript(
            open=self._signed_open,
            inputs=self._signed_inputs,
            exclusions=self._signed_exclusions,
            evaluation=sha256(result),
            partials=tuple(one.signed for one in given.values()),
            result=result,
        )
        return Keep(self.id, "coordinator", transcript)

    # offers

    def _make_offers(self, decided: Decided) -> Effects:
        effects: Effects = []
        for peer, replicas in decided.offers.next():
            decided.deadlines_s[peer] = self.local.now() + self.local.settings.offer_s
            offer = Offer(
                open=self._signed_open,
                transcript=decided.transcript,
                place=decided.offers.place(peer),
                replicas=replicas,
                checked=decided.checked,
                held=self.held,
            )
            effects += [self.local.send(peer, offer), *self._ask_for_keys(decided, peer)]
        return effects

    def _ask_for_keys(self, decided: Decided, peer: PeerId) -> Effects:
        """Has committee members give ``peer`` the key of what it is offered."""
        decided.keys_asked_s = self.local.now()
        proof = decided.proof(peer)
        request = key_request(proof, peer, "resources")
        return [self.local.send(self._peer(member), request) for member in proof.members]

    def _answering(self, signer: PeerId, offered: Sequence[int]) -> Decided | None:
        """Returns the decision, when ``signer`` answers the offer that is with it."""
        decided = self._decided
        if self.phase is not Phase.OFFERING or decided is None or not offered:
            return None
        return decided if decided.offers.offered(signer) == tuple(offered) else None

    def _go_on(self, decided: Decided, peer: PeerId, accepted: Sequence[int]) -> Effects:
        decided.offers.answered(peer, accepted)
        decided.deadlines_s.pop(peer, None)
        effects = self._make_offers(decided)
        if not decided.offers.over:
            return effects
        if decided.offers.left:
            refused = tuple(
                Exclusion(peer=peer, reason=reasons.REFUSED, round=self.open.round, word=decided.refusals.get(peer))
                for peer in sorted(decided.offers.refused)
            )
            return effects + self._fail(RoundFailure(self._refusal.reason, self._refusal.message, without=refused))
        self._reached("accepted")
        self._is_over("Placed")
        return effects

    def _time_out_offers(self, decided: Decided) -> Effects:
        effects: Effects = []
        if not decided.checked and self.local.now() >= decided.keys_asked_s + self.local.settings.offer_s / KEYS_ASKED_MAX:
            effects += [effect for peer in decided.deadlines_s for effect in self._ask_for_keys(decided, peer)]
        for peer in [peer for peer, deadline_s in decided.deadlines_s.items() if self.local.now() >= deadline_s]:
            self._refusal = RoundFailure(reasons.KEY_UNAVAILABLE, "a chosen node did not answer in time")
            effects += self._go_on(decided, peer, ())
        return effects

    def _fail(self, failed: RoundFailure) -> Effects:
        self.failed = self.failed or failed
        return self.end()

    # small things

    def _reached(self, step: str) -> None:
        log.info("round %s %s", self.name, step)
        took_s = self.local.now() - self._opened_s
        metrics.ROUND_STEP.labels(step).observe(took_s)
        self.noted.steps_ms[step] = round(1000 * took_s)

    def _is_over(self, outcome: str) -> None:
        if self.phase is not Phase.OVER:
            metrics.ROUNDS.labels("coordinator", outcome).inc()
            self.noted.outcome, self.noted.message = outcome, self.failed.message if self.failed else ""
            took_s = self.local.now() - self._opened_s
            traces.round_ended(
                self.noted.round,
                "coordinator",
                took_s,
                self.noted.steps_ms,
                outcome=outcome,
                epoch=self.noted.epoch,
                candidates=self.noted.candidates,
            )
        self.phase = Phase.OVER

    def _until(self, seconds: float) -> None:
        self._deadline_s = self.local.now() + seconds

    def _peer(self, member: int) -> PeerId:
        return PeerId(self.parts.key_epoch.committee[member - 1])

    def _index(self, peer: PeerId) -> int:
        """Returns the 1-based Shamir index of a committee member, 0 for anybody else."""
        committee = self.parts.key_epoch.committee
        return committee.index(peer) + 1 if peer in committee else 0
