"""A coordinator runs one round: it opens, gathers commits, asks for partials, reads them, offers, and hears acceptances.

It learns which nodes were chosen (:mod:`veil.secrecy.placement.coordinator.readings`) and who refused, nothing else.
Every message may be lost, repeated or late: what does not belong to the present phase is dropped, and each phase has a named
time limit. A round never places anything by itself: what it gives back are leaves that still have to be appended
(:mod:`veil.secrecy.placement.coordinator.appends`), and the log decides.
"""

import logging
from collections.abc import Callable, Collection, Sequence
from enum import Enum, auto

from veil.base.monitoring import metrics, traces
from veil.base.types import Epoch, Generation, ObjectId, PeerId, ReplicaKey, RoundId, Shard, Term
from veil.errors import CiphertextInvalid, DecryptionDisputed, FheUnavailable, PartialInvalid
from veil.model.wire.placement.holders import HeldElsewhere
from veil.model.wire.placement.marks import MarkAnswer, SealedRelease
from veil.model.wire.placement.rounds import (
    Accept,
    Commit,
    Decline,
    Exclusion,
    Exclusions,
    Inputs,
    MissingContents,
    Open,
    Over,
    Partial,
    ReleaseRequest,
    Withheld,
)
from veil.model.wire.placement.silence import Silences, Silent, UnansweredRequest
from veil.model.wire.signed import Signed
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.marks import MarkReading
from veil.secrecy.placement.coordinator.notes import RoundSummary
from veil.secrecy.placement.coordinator.offering import Offering
from veil.secrecy.placement.coordinator.offers import Handout
from veil.secrecy.placement.coordinator.outcome import Accepted, RoundFailure
from veil.secrecy.placement.coordinator.quorum import MemberAnswer, Quorum
from veil.secrecy.placement.coordinator.readings import Reading, RoundQuestion, WholeReading
from veil.secrecy.placement.coordinator.waiting.search import Slice
from veil.secrecy.placement.effects import Effects, Keep, Send
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.decision import possible_checkers

log = logging.getLogger(__name__)

FILLING = Handout()


class Phase(Enum):
    COMMITTING = auto()
    RELEASING = auto()
    SHOWING = auto()
    """Candidates open their marks."""
    OFFERING = auto()
    OVER = auto()


class Round:
    """Runs one round, which is over once ``failure`` or ``over`` says so.

    Give it messages and ticks, and take :meth:`take_accepted` after each.

    ``base`` counts the appends of others that the coordinator had seen in the shard's log when it opened the round. A further
    append voids the round. ``members`` are the committee's 1-based indices in the order in which they are asked.
    """

    def __init__(
        self,
        local: Local,
        parts: EpochParts,
        opened: Open,
        *,
        base: int,
        members: Sequence[int],
        handout: Handout = FILLING,
        exclusions: Sequence[Exclusion] = (),
        held: bool = False,
    ) -> None:
        self.local = local
        self.parts = parts
        self.open = opened
        self.base = base
        self.held = held
        """True if its replicas run on nodes that want to be replaced. The round then goes on although they have holders."""
        self.slice = Slice()
        """Where its candidates stand in the search for room."""
        self.summary = RoundSummary(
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
        self.failure: RoundFailure | None = None
        self.silent: set[int] = set()
        """Committee members that did not answer in time."""
        self.held_elsewhere: set[int] = set()
        """The replicas of which committee members say that they have a holder."""
        self._ends: dict[int, set[bool | None]] = {}
        self.decided = False
        """True once the committee's answers were opened."""
        self.handout = handout
        self._signed_open = local.sign(opened)
        self._signed_exclusions = local.sign(Exclusions(round=opened.round, exclusions=tuple(exclusions)))
        self._signed_inputs: Signed | None = None
        self._opened_s = 0.0
        self._deadline_s = 0.0
        self._search_commits_s = 0.0
        """When members are asked to look for missing commitments; infinite once they were."""
        self._release_until_s = 0.0
        """The deadline of the members that were asked last. They evaluate nothing that they could not release by then."""
        self._signed_request: Signed | None = None
        self._inquire_s = float("inf")
        """When the members that have answered are asked to try the silent ones themselves."""
        self._inquiry_s = 0.0
        """How much longer the round waits once members try the silent ones, because a queued evaluation leaves too little time.
        """
        self._statements: dict[Silent, dict[PeerId, Signed]] = {}
        self._commits: dict[PeerId, Signed] = {}
        self._quorum = Quorum(parts.key_epoch.threshold, members)
        self._objection: RoundFailure | None = None
        self._reading: Reading | None = None
        self._offering: Offering | None = None
        self._evaluation = b""
        """The digest of the result that was last opened."""
        self._last_kept: Keep | None = None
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
    def liars(self) -> tuple[int, ...]:
        """Returns the committee members whose partials were shown to be wrong."""
        return tuple(sorted(self._reading.liars)) if self._reading else ()

    @property
    def undecided(self) -> bool:
        """True while the committee still has work with the round. It has none while the round only waits out a silent member."""
        missing = [self._peer(member) for member in self._quorum.missing]
        is_waiting_out = self._quorum.can_decrypt and bool(missing) and all(map(self.local.silent.was_last, missing))
        return self.phase is Phase.COMMITTING or (self.phase is Phase.RELEASING and not is_waiting_out)

    def take_accepted(self) -> list[Accepted]:
        """Returns and forgets the leaves that were accepted since the last call."""
        if self._offering is None:
            return []
        leaves = self._offering.accepted
        self._offering.accepted = []
        return leaves

    def start(self) -> Effects:
        self._opened_s = self.local.now()
        log.info("round %s opened", self.name)
        self._set_deadline(self.local.settings.commit_s)
        self._search_commits_s = self.local.now() + self.local.settings.commit_s / 2
        return [Send(PeerId(peer), self._signed_open) for peer in self.open.candidates]

    def withdraw(self, key: ReplicaKey) -> Effects:
        """Takes out a replica that a node holds, or that is no longer wanted. The round ends when it has no replica left."""
        self._withdrawn.add(key.replica)
        if self._offering is not None:
            self._offering.withdraw(key.replica)
        return [] if self.keys else self.end()

    def end(self) -> Effects:
        """Ends the round. Members that work for it are told; others have time limits of their own."""
        effects = self._dismiss_members()
        self._finish(self.failure.outcome if self.failure else "Abandoned")
        return effects

    # messages

    def on_commit(self, signer: PeerId, commit: Commit, signed: Signed) -> Effects:
        if self.phase is not Phase.COMMITTING or signer not in self.open.candidates or signer in self._commits:
            return []
        self._commits[signer] = signed
        return self._close_commits() if len(self._commits) == len(self.open.candidates) else []

    def on_release(self, signer: PeerId, signed: Signed, partial: Partial, result: bytes) -> Effects:
        return self._on_answer(signer, MemberAnswer(partial, signed, result=result))

    def on_sealed_release(self, signer: PeerId, partial: Partial, release: SealedRelease) -> Effects:
        return self._on_answer(signer, MemberAnswer(partial, release.partial, boxes=release.boxes))

    def _on_answer(self, signer: PeerId, answer: MemberAnswer) -> Effects:
        """Takes a member's partials, if they have the epoch's form and are for exactly the quorum that was asked."""
        if self.phase is not Phase.RELEASING or self._index(signer) != answer.partial.member:
            return []
        if not self._current_reading.accepts(answer) or not self._quorum.add_answer(answer):
            return []
        self.local.silent.note_answer(signer)
        effects = self._ask_the_busy()
        if self._quorum.can_decrypt:
            check_s = self.local.settings.check_s * (2 if self._quorum.awaits_busy_member else 1)
            self._deadline_s = min(self._deadline_s, self.local.now() + check_s)
            self._inquire_s = min(self._inquire_s, self.local.now() + self.local.settings.commit_s / 2)
        return effects + self._consider_answers()

    def on_withheld(self, signer: PeerId, withheld: Withheld, signed: Signed) -> Effects:
        busy = withheld.reason == reasons.COMMITTEE_BUSY
        if self.phase is not Phase.RELEASING or not self._quorum.withhold(self._index(signer), busy=busy):
            return []
        if busy:
            return self._on_busy()
        previous = self._objection or RoundFailure(withheld.reason)
        excluded = {exclusion.peer for exclusion in previous.without}
        blamed = tuple(
            Exclusion(peer=peer, reason=withheld.reason, round=self.open.round, word=signed)
            for peer in dict.fromkeys(withheld.peers)
            if withheld.reason in reasons.SPOILT and peer in self._commits and peer not in excluded
        )
        left_out = {
            reasons.EXCLUSION_UNFOUNDED: frozenset(self.open.excluded),
            reasons.CANDIDATE_OMITTED: frozenset(self.open.candidates) - frozenset(self._commits),
        }
        disputed = frozenset(map(PeerId, left_out.get(withheld.reason, frozenset()) & frozenset(withheld.peers)))
        if blamed or disputed or not (previous.without or previous.disputed):
            without = (*previous.without, *blamed)
            disputed = previous.disputed | disputed
            self._objection = RoundFailure(withheld.reason, withheld.message, without=without, disputed=disputed)
        return self._consider_answers()

    def on_held_elsewhere(self, signer: PeerId, held: HeldElsewhere) -> None:
        if self._index(signer) in self._quorum.asked:
            self.held_elsewhere.update(held.replicas)
            for replica in held.replicas:
                self._ends.setdefault(replica, set()).add(dict(held.ended).get(replica))

    @property
    def single_run_ends(self) -> dict[int, bool]:
        """Returns the replicas that run at most once and whose holder is gone, each with whether it has succeeded.

        A replica is left out if even one member still hears its holder.
        """
        return {replica: True in reports for replica, reports in self._ends.items() if None not in reports}

    def on_silent(self, signer: PeerId, statement: Silent, signed: Signed) -> Effects:
        """Records a member's statement that another is silent.

        With enough of them, it informs all who judge the decision, and the round goes on.
        """
        is_asked = self._index(signer) in self._quorum.asked and statement.member in self._quorum.missing
        if self.phase is not Phase.RELEASING or not is_asked or statement.epoch != self.open.epoch:
            return []
        statements = self._statements.setdefault(statement, {})
        statements[signer] = signed
        silences = Silences(statements=tuple(statements.values()))
        if not self.local.silent.record(self.local.cluster, self.parts.key_epoch, statement, silences.statements):
            return []
        self.silent.add(statement.member)
        ranks = self.local.ranking.coordinators(self.shard, Term(self.open.term))
        judges = {*self._commits, *ranks, *map(self._peer, self._quorum.agreeing)}
        effects: Effects = [self.local.send(peer, silences) for peer in sorted(judges - {self.local.peer})]
        return effects if self._could_be_checked() else effects + self._consider_answers(waited=True)

    def _on_busy(self) -> Effects:
        if self._quorum.is_too_busy:
            message = "the committee has too many rounds to evaluate in time"
            return self._give_up(RoundFailure(reasons.COMMITTEE_BUSY, message, turned_away=True))
        return self._ask_the_busy() + self._consider_answers()

    def on_mark(self, signer: PeerId, answer: MarkAnswer) -> Effects:
        """Takes a candidate's answer to its boxes, also while an enlarged quorum is at work."""
        if self.phase in (Phase.RELEASING, Phase.SHOWING):
            self._current_reading.on_mark(signer, answer)
        return self._consider_marks() if self.phase is Phase.SHOWING else []

    def on_accept(self, signer: PeerId, accept: Accept, signed: Signed) -> Effects:
        return self._in_offering(lambda offering: offering.on_accept(signer, accept, signed))

    def on_decline(self, signer: PeerId, decline: Decline, signed: Signed) -> Effects:
        return self._in_offering(lambda offering: offering.on_decline(signer, decline, signed))

    def tick(self) -> Effects:
        if self.phase is Phase.OFFERING:
            return self._in_offering(Offering.tick)
        if self.phase is Phase.SHOWING:
            return self._current_reading.tick() + self._consider_marks()
        if self.phase is Phase.COMMITTING and self.local.now() >= self._search_commits_s:
            return self._look_for_commits()
        if self.phase is Phase.OVER or self.local.now() < self._deadline_s:
            return self._inquire()
        if self.phase is Phase.COMMITTING:
            return self._close_commits()
        self.silent |= self._quorum.missing
        return self._consider_answers(waited=True) + self._inquire()

    # the decision

    def _look_for_commits(self) -> Effects:
        """Asks the members to try the silent candidates themselves. That may also bring a commitment that got lost."""
        self._search_commits_s = float("inf")
        peers = tuple(peer for peer in self.open.candidates if peer not in self._commits)
        missing = MissingContents(open=self._signed_open, what="commitments", peers=peers)
        return [self.local.send(self._peer(member), missing) for member in self._quorum.askable]

    def _close_commits(self) -> Effects:
        if not self._commits:
            return self._fail(RoundFailure(reasons.NO_CANDIDATES, "no candidate sent a commitment"))
        ordered = tuple(self._commits[peer] for peer in map(PeerId, self.open.candidates) if peer in self._commits)
        self._record_step("committed")
        self._signed_inputs = self.local.sign(Inputs(round=self.open.round, commits=ordered))
        self._reading = self._reading_of(self._signed_inputs, tuple(PeerId(commit.signer) for commit in ordered))
        effects: Effects = [Send(peer, self._signed_inputs) for peer in self._commits]
        if not self._quorum.begin():
            return effects + self._fail(RoundFailure(reasons.QUORUM_MISSING, "too few committee members are reachable"))
        return effects + self._ask(b"")

    def _reading_of(self, inputs: Signed, committed: tuple[PeerId, ...]) -> Reading:
        question = RoundQuestion(
            open=self.open,
            signed_open=self._signed_open,
            signed_inputs=inputs,
            signed_exclusions=self._signed_exclusions,
            committed=committed,
        )
        sealed = self.parts.key_epoch.seals_marks
        return MarkReading(self.local, self.parts, question) if sealed else WholeReading(self.parts, question)

    @property
    def _current_reading(self) -> Reading:
        """Returns the reading, which exists once the inputs are fixed."""
        assert self._reading is not None
        return self._reading

    def _ask(self, evaluation: bytes) -> Effects:
        self.phase = Phase.RELEASING
        self._set_deadline(self.local.settings.release_s)
        self._inquire_s = float("inf")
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
        self._signed_request = self.local.sign(request)
        return [Send(self._peer(member), self._signed_request) for member in members]

    def _inquire(self) -> Effects:
        """Has the members that answered try the missing ones themselves, if the decision would be unchecked without these."""
        if self.phase is not Phase.RELEASING or self.local.now() < self._inquire_s:
            return []
        quorum = self._quorum
        self._inquire_s = float("inf")
        if self._signed_request is None or not quorum.missing or quorum.may_enlarge or not self._could_be_checked():
            return []
        self._inquiry_s = self.local.settings.silence_s + self.local.settings.commit_s
        unanswered = UnansweredRequest(request=self._signed_request, members=tuple(sorted(quorum.missing)))
        return [self.local.send(self._peer(member), unanswered) for member in quorum.agreeing]

    def _ask_the_busy(self) -> Effects:
        """Asks the busy members once more, as soon as another has evaluated."""
        again = sorted(self._quorum.ask_twice())
        return self._request(again, next(iter(self._quorum.agreeing.values())).partial.evaluation) if again else []

    def _dismiss_members(self) -> Effects:
        """Tells the members that were asked and have not answered that the round is over."""
        waited_for = sorted(self._quorum.missing) if self.phase is Phase.RELEASING else []
        return [self.local.send(self._peer(member), Over(round=self.open.round)) for member in waited_for]

    def _consider_answers(self, *, waited: bool = False) -> Effects:
        """Takes the next step with the members' answers: keeps waiting, asks one member more, opens the result, or gives up."""
        quorum = self._quorum
        if quorum.missing and not waited:
            return []
        if quorum.differing:
            self._objection = RoundFailure(reasons.EVALUATION_DIFFERS, "committee members evaluated differently")
        if not quorum.is_unanimous:
            agreed = quorum.agreeing
            evaluation = next(iter(agreed.values())).partial.evaluation if quorum.can_decrypt else b""
            if quorum.enlarge():
                return self._ask(evaluation)
        if quorum.can_decrypt and not self._could_be_checked():
            return self._open_result()
        if quorum.can_decrypt and quorum.missing and self.local.now() < self._release_until_s + self._inquiry_s:
            return []
        return self._give_up(self._objection or self._timeout_failure())

    def _could_be_checked(self) -> bool:
        """True if no member has checked the decision although a living one could. Members give no keys for such a decision."""
        agreeing = self._quorum.agreeing
        return len(agreeing) == self._quorum.threshold and bool(
            possible_checkers(self.parts.key_epoch, agreeing, self.local.cannot_check(self.id))
        )

    def _timeout_failure(self) -> RoundFailure:
        """Says why too few members answered in time without giving a reason: they are too few, or too busy."""
        missing = {member for member in self._quorum.missing if not self.local.is_gone(self._peer(member))}
        if len(missing | set(self._quorum.agreeing)) >= self._quorum.threshold:
            return RoundFailure(reasons.COMMITTEE_BUSY, "committee members are reachable, but did not answer in time")
        return RoundFailure(reasons.QUORUM_MISSING, "committee members did not answer in time")

    def _open_result(self) -> Effects:
        quorum = self._quorum
        self._evaluation = next(iter(quorum.agreeing.values())).partial.evaluation
        try:
            box_sends = self._current_reading.open(quorum.asked, quorum.agreeing)
        except DecryptionDisputed as error:
            if quorum.enlarge():
                return self._ask(self._evaluation)
            return [self._keep_transcript(), *self._give_up(RoundFailure(reasons.DECRYPTION_DISPUTED, error.message[:100]))]
        except PartialInvalid as error:
            log.warning("round %s: %s", self.name, error.message)
            quorum.discard(error.member)
            self._objection = self._objection or RoundFailure(reasons.DECRYPTION_DISPUTED, error.message[:100])
            return self._consider_answers(waited=True)
        except (CiphertextInvalid, FheUnavailable) as error:
            return self._give_up(RoundFailure(reasons.FHE_UNAVAILABLE, error.message[:100]))
        self.decided = True
        if not self._current_reading.some_node_fits:
            return [self._keep_transcript(), *self._fail(RoundFailure(reasons.NO_NODE_FITS, "no eligible node accepts it"))]
        dismissals = self._dismiss_members()
        self.phase = Phase.SHOWING
        return [*box_sends, *dismissals, *self._consider_marks()]

    def _consider_marks(self) -> Effects:
        """Keeps waiting, asks one member more for candidates that could not open their marks, or begins the offers."""
        if self._current_reading.waits:
            return []
        if self._current_reading.disputed and self._quorum.enlarge():
            return self._ask(self._evaluation)
        return self._begin_offers()

    def _give_up(self, failure: RoundFailure) -> Effects:
        """Stops asking the committee. Marks that the first quorum has shown still get their offers."""
        return self._dismiss_members() + self._begin_offers() if self.decided else self._fail(failure)

    def _keep_transcript(self) -> Keep:
        """Returns the effect that stores the round's transcript, wrong partials included, for a later audit."""
        return Keep(self.id, "coordinator", self._current_reading.transcript(self._offering.offered if self._offering else ()))

    # offers

    def _begin_offers(self) -> Effects:
        self._record_step("decided")
        offers = self._current_reading.offers(self.handout, [key.replica for key in self.keys])
        committee = self.parts.key_epoch.committee
        proofs = self._current_reading.chosen_nodes()
        self._offering = Offering(self.local, committee, self.open, proofs, offers, held=self.held)
        self.phase = Phase.OFFERING
        return self._in_offering(Offering.make_offers)

    def _in_offering(self, step: Callable[[Offering], Effects]) -> Effects:
        """Takes one step with the offers, keeps the transcript if it has changed, and ends the round after the last answer."""
        offering = self._offering
        if self.phase is not Phase.OFFERING or offering is None:
            return []
        effects = step(offering)
        if (keep := self._keep_transcript()) != self._last_kept:
            self._last_kept = keep
            effects = [keep, *effects]
        if not offering.offers.is_over:
            return effects
        if offering.offers.unplaced:
            return effects + self._fail(self._current_reading.shortfall(offering))
        self._record_step("accepted")
        self._finish("Placed")
        return effects

    def _fail(self, failure: RoundFailure) -> Effects:
        self.failure = self.failure or failure
        return self.end()

    # bookkeeping

    def _record_step(self, step: str) -> None:
        log.info("round %s %s", self.name, step)
        took_s = self.local.now() - self._opened_s
        metrics.ROUND_STEP.labels(step).observe(took_s)
        self.summary.steps_ms[step] = round(1000 * took_s)

    def _finish(self, outcome: str) -> None:
        if self.phase is not Phase.OVER:
            if self.liars:
                log.error("round %s: wrong partial decryptions by committee members %s", self.name, list(self.liars))
            metrics.ROUNDS.labels("coordinator", outcome).inc()
            self.summary.outcome = outcome
            self.summary.message = self.failure.message if self.failure else ""
            took_s = self.local.now() - self._opened_s
            traces.round_ended(
                self.summary.round,
                "coordinator",
                took_s,
                self.summary.steps_ms,
                outcome=outcome,
                epoch=self.summary.epoch,
                candidates=self.summary.candidates,
            )
        self.phase = Phase.OVER

    def _set_deadline(self, seconds: float) -> None:
        self._deadline_s = self.local.now() + seconds

    def _peer(self, member: int) -> PeerId:
        return PeerId(self.parts.key_epoch.committee[member - 1])

    def _index(self, peer: PeerId) -> int:
        """Returns the 1-based Shamir index of a committee member; 0 for any other node."""
        committee = self.parts.key_epoch.committee
        return committee.index(peer) + 1 if peer in committee else 0
