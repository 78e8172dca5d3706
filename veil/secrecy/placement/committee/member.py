"""A committee member holds telemetry, evaluates, checks, journals, and only then releases its partial decryption.

It decrypts nothing but what it evaluated itself from inputs that it holds itself, so a request can at most make it do work.
Telemetry never leaves it. What a member has released for a round is journalled first; a member that lost its journal must
not be given its old share again.
"""

import logging
from collections import Counter, OrderedDict
from collections.abc import Callable, Iterator, Sequence

from veil.base.bounded_dict import BoundedDict
from veil.base.monitoring import metrics, traces
from veil.base.types import Digest, Epoch, ObjectId, PeerId, RoundId, Shard, Term, namespace_of
from veil.errors import CiphertextInvalid, FheUnavailable, SignatureInvalid, StorageUnavailable, WireInvalid
from veil.model.store.journal import SpentRound
from veil.model.wire.codec import sha256
from veil.model.wire.placement.holders import HeldElsewhere
from veil.model.wire.placement.rounds import (
    Commit,
    Exclusion,
    MissingContents,
    Open,
    Over,
    Passed,
    ReleaseRequest,
    Telemetry,
    Transcript,
    Withheld,
)
from veil.model.wire.signed import Signed
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee.allowance import Allowance
from veil.secrecy.placement.committee.checks import MEMBER_CHECKS, Case, Check, CommitSearch, Objection, first_objection
from veil.secrecy.placement.committee.evaluations import EvaluationQueue, QueuedRound
from veil.secrecy.placement.committee.exclusions import EarlierRound, read_exclusions
from veil.secrecy.placement.committee.pads import HeldPads, MissingPad
from veil.secrecy.placement.committee.releases import release_of
from veil.secrecy.placement.committee.request import Request, RequestState, demand_vector
from veil.secrecy.placement.effects import Effects, Evaluate, FetchContent, Keep, Send
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.messages import COVER_ROUND, read_commits, read_opening, read_round
from veil.secrecy.placement.ports import AskedTable, EpochParts, SpentRounds
from veil.secrecy.placement.promises import candidate_limit
from veil.secrecy.placement.rules.draws import DECISIONS_COUNT_S, Places, has_due_form, places_of
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.settings import (
    DIGESTS_REMEMBERED_MAX,
    ROUNDS_HELD_MAX,
    ROUNDS_PER_CANDIDATE_MAX,
    TELEMETRY_PASSED_MAX,
)

log = logging.getLogger(__name__)

BUSY = Objection(reasons.COMMITTEE_BUSY, "this member has too many rounds to evaluate in time")
OUTDATED = Objection(reasons.FORM_OUTDATED, "the cluster's policy requires a newer round format")
TOO_LATE = Objection(reasons.ROUND_EXPIRED, "the coordinator has stopped waiting")


class CommitteeMember:
    """Answers release requests with partial decryptions.

    ``checks`` are all checks but the journal and the budget, which are inseparable from the release itself.

    ``chosen`` names the nodes that a round decided for and whose keys this member was asked for. ``held_before`` names the
    replicas of a round that have a holder.
    """

    def __init__(
        self,
        local: Local,
        rounds: SpentRounds,
        asked: AskedTable,
        pads: HeldPads,
        *,
        checks: Sequence[Check] = MEMBER_CHECKS,
        chosen: Callable[[RoundId], frozenset[PeerId]] = lambda round: frozenset(),
        held_before: Callable[[Open], tuple[int, ...]] = lambda opened: (),
    ) -> None:
        self.local = local
        self._rounds = rounds
        self._allowance = Allowance(local, asked)
        self._pads = pads
        self._checks = checks
        self._chosen = chosen
        self._held_before = held_before
        self.ended_before: Callable[[Open], tuple[tuple[int, bool], ...]] = lambda opened: ()
        """Returns the round's replicas that run at most once and whose holder is gone, each with whether it succeeded."""
        self._telemetry: OrderedDict[tuple[PeerId, RoundId], bytes] = OrderedDict()
        self._rounds_of: dict[PeerId, list[RoundId]] = {}
        """The rounds of each candidate's telemetry, oldest first."""
        self._pad_names: dict[tuple[PeerId, RoundId], Digest] = {}
        """The pads under which telemetry came, by name."""
        self._unread = BoundedDict[tuple[PeerId, RoundId], tuple[Telemetry, Signed]](TELEMETRY_PASSED_MAX)
        """Telemetry that cannot be read yet: it came as a difference from a pad that this member does not hold yet."""
        self._first_uses = BoundedDict[Digest, tuple[PeerId, RoundId]](DIGESTS_REMEMBERED_MAX)
        self._requests: OrderedDict[RoundId, Request] = OrderedDict()
        self._signed_telemetry = BoundedDict[tuple[PeerId, RoundId], Signed](TELEMETRY_PASSED_MAX)
        self._searches = BoundedDict[RoundId, CommitSearch](ROUNDS_HELD_MAX)
        self._evaluations = EvaluationQueue(local)

    # telemetry

    def on_telemetry(self, signer: PeerId, telemetry: Telemetry, signed: Signed) -> Effects:
        """Keeps telemetry that is of this epoch and has the right form. The first sender of a ciphertext is its owner."""
        parts = self.local.parts_of(telemetry.epoch)
        round = RoundId(telemetry.round)
        if parts is None or round == COVER_ROUND or (signer, round) in self._telemetry:
            return []
        try:
            reading = self._pads.read(parts, signer, telemetry.vector)
        except CiphertextInvalid, WireInvalid:
            log.warning("malformed telemetry from %s", signer.hex()[:16])
            return []
        self._signed_telemetry[signer, round] = signed
        if isinstance(reading, MissingPad):
            self._unread[signer, round] = (telemetry, signed)
            self._trim(signer)
            return self._pads.look_for(signer, telemetry.epoch, reading.batch)
        self._telemetry[signer, round] = reading.vector
        self._rounds_of.setdefault(signer, []).append(round)
        self._first_uses.setdefault(sha256(reading.vector), (signer, round))
        if (pad := reading.pad_name(self._rounds.used_by)) is not None:
            self._pad_names[signer, round] = pad
            self._first_uses.setdefault(pad, (signer, round))
        self._trim(signer)
        request = self._requests.get(round)
        is_whole = request is not None and all((peer, round) in self._telemetry for peer in request.commits)
        return self._advance(request) if request and is_whole else []

    def on_pads(self) -> Effects:
        """Reads the telemetry that waited for pads which have now arrived."""
        unread = self._unread
        self._unread = BoundedDict(TELEMETRY_PASSED_MAX)
        return [
            effect
            for (signer, _), (telemetry, signed) in unread.items()
            for effect in self.on_telemetry(signer, telemetry, signed)
        ]

    def _trim(self, signer: PeerId) -> None:
        """Forgets the oldest telemetry of ``signer`` that no round awaits, and the requests beyond the limit."""
        rounds = self._rounds_of.get(signer, [])
        for round in [round for round in rounds if not self._is_awaited(round)][:-ROUNDS_PER_CANDIDATE_MAX]:
            rounds.remove(round)
            self._telemetry.pop((signer, round), None)
            self._pad_names.pop((signer, round), None)
        while len(self._requests) > ROUNDS_HELD_MAX:
            self._forget_request()

    def _is_awaited(self, round: RoundId) -> bool:
        """True while the coordinator waits, also after an answer: it may ask a larger quorum, and asks a busy member again."""
        request = self._requests.get(round)
        return request is not None and self.local.now() <= request.until_s

    def _forget_request(self) -> None:
        """Forgets the oldest request of the coordinator that has most here, so that no flood drives out what others asked."""
        counts = Counter(entry.coordinator for entry in self._requests.values())
        busiest = max(counts, key=lambda peer: counts[peer])
        oldest = next(round for round, entry in self._requests.items() if entry.coordinator == busiest)
        self._evaluations.drop(oldest)
        del self._requests[oldest]

    # missing commitments and telemetry

    def on_missing(self, sender: PeerId, missing: MissingContents) -> Effects:
        """Looks for commitments that a coordinator lacks, or gives another member the telemetry that it lacks."""
        opened = read_opening(missing.open, self.local.cluster)
        parts = self.local.parts_of(opened.epoch)
        round = RoundId(opened.round)
        if parts is None or self.local.peer not in parts.key_epoch.committee:
            return []
        peers = [PeerId(peer) for peer in missing.peers if peer in opened.candidates]
        if missing.what == "telemetry":
            held = [self._signed_telemetry.get((peer, round)) for peer in peers] if sender in parts.key_epoch.committee else []
            return [self.local.send(sender, Passed(message=signed)) for signed in held if signed is not None]
        shard = Shard(opened.shard)
        term = Term(opened.term)
        is_ranked = sender == missing.open.signer and self.local.ranking.may_coordinate(sender, shard, term)
        if not is_ranked or round in self._searches or not self.local.accepts_opening(opened):
            return []
        self._searches[round] = CommitSearch(sender, self.local.now(), frozenset(peers))
        self._trim(sender)
        return [self.local.send(peer, Passed(message=missing.open)) for peer in peers]

    def on_commit(self, signer: PeerId, commit: Commit, signed: Signed) -> Effects:
        """Passes the commitment of a candidate that was looked for on to the coordinator."""
        search = self._searches.get(RoundId(commit.round))
        if search is None or signer not in search.peers or signer in search.found_s:
            return []
        search.found_s[signer] = self.local.now()
        return [self.local.send(search.coordinator, Passed(message=signed))]

    def _look_for_telemetry(self, entry: Request, peers: Sequence[PeerId]) -> Effects:
        """Asks other members for missing telemetry, once, after a third of this member's patience.

        So a candidate that served only some members has served all.

        The candidates get the inputs, too: a candidate sends nothing until it has them.
        """
        if entry.has_asked_members or self.local.now() < entry.begun_s + self.local.settings.telemetry_s / 3:
            return []
        entry.has_asked_members = True
        parts = self.local.parts_of(entry.open.epoch)
        others = [parts.key_epoch.committee[member - 1] for member in entry.request.members] if parts else []
        missing = MissingContents(open=entry.request.open, what="telemetry", peers=tuple(peers))
        passed: Effects = [self.local.send(peer, Passed(message=entry.request.inputs)) for peer in peers]
        return passed + [self.local.send(PeerId(peer), missing) for peer in others if peer != self.local.peer]

    # requests

    def on_release_request(self, sender: PeerId, request: ReleaseRequest) -> Effects:
        try:
            opened, inputs = read_round(self.local, request.open, request.inputs)
            commits = read_commits(self.local, opened, inputs)
            exclusions = read_exclusions(self.local, opened, request.exclusions, sender)
        except (SignatureInvalid, WireInvalid) as error:
            log.warning("an inconsistent release request from %s: %s", sender.hex()[:16], error)
            return []
        if sender != request.open.signer:
            return []
        round = RoundId(opened.round)
        if not has_due_form(self.local.view, opened):  # any node can give that form the ID of another's round
            return [self._send_withheld(sender, round, OUTDATED)]
        previous = self._requests.get(round)
        if previous is not None and previous.request == request:
            return [previous.answer] if previous.answer else []
        if previous is not None and set(request.members) < set(previous.request.members):
            return []
        if previous is not None and (previous.request.open, previous.request.inputs) != (request.open, request.inputs):
            return [self._send_withheld(sender, round, Objection(reasons.ROUND_SPENT, "the round was opened differently before"))]
        now = self.local.now()
        deadline_s = now + self.local.settings.telemetry_s
        until_s = now + self.local.settings.release_s
        result = previous.result if previous else b""
        entry = Request(sender, request, opened, inputs, commits, exclusions, now, deadline_s, until_s, result=result)
        self._requests[round] = entry
        self._trim(sender)
        return self._advance(entry)

    def request_of(self, round: RoundId) -> Request | None:
        """Returns what this member was last asked in ``round``."""
        return self._requests.get(round)

    @property
    def evaluates_for_s(self) -> float:
        """Returns how long the present evaluation has run; 0 if none does."""
        return self._evaluations.running_s

    def evaluation_s(self) -> float:
        """Returns how long an evaluation took of late; 0 before the first."""
        return self._evaluations.usual_s

    def on_content(self, demand_digest: Digest, content: bytes | None) -> Effects:
        """Takes a demand that was fetched; ``content`` is None when no node had it."""
        if content is None:
            return []
        entries = [entry for entry in self._requests.values() if entry.open.demand == demand_digest]
        if entries:
            self.local.demands[demand_digest] = content
        return [effect for entry in entries for effect in self._advance(entry)]

    def look_again(self) -> Effects:
        """Advances all requests after the view or the clock has moved."""
        return [effect for entry in list(self._requests.values()) for effect in self._advance(entry)]

    def on_over(self, sender: PeerId, over: Over) -> Effects:
        """Abandons a round whose coordinator no longer waits: nothing is evaluated or decrypted for it."""
        entry = self._requests.get(RoundId(over.round))
        if entry is not None and entry.coordinator == sender and entry.state is not RequestState.ANSWERED:
            log.info("round %s abandoned", over.round.hex()[:8])
            metrics.ROUNDS.labels("member", "Abandoned").inc()
            entry.state = RequestState.ANSWERED
            entry.is_excused = True
            entry.until_s = self.local.now()
            self._evaluations.drop(RoundId(over.round))
        return []

    def on_evaluator_free(self, round: RoundId) -> Effects:
        """Begins the next evaluation once that of ``round`` has ended, well or not."""
        self._evaluations.note_end(round)
        return self._evaluate_next()

    def on_evaluated(self, round: RoundId, result: bytes | None) -> Effects:
        """Releases this member's partial after an evaluation; ``result`` is None when the evaluator failed."""
        effects = self.on_evaluator_free(round)
        entry = self._requests.get(round)
        if entry is None or entry.state is RequestState.ANSWERED:
            return effects
        entry.result = self._places(entry)[0].lot + result if result else entry.result
        if entry.state is RequestState.CHECKING:
            return effects
        if result is None:
            return effects + self._withhold(entry, Objection(reasons.FHE_UNAVAILABLE, "the evaluator failed"))
        return effects + self._release(entry)

    # the steps of a request

    def _make_case(self, entry: Request) -> Case | None:
        parts = self.local.parts_of(entry.open.epoch) or self.local.epoch
        if parts is None:
            return None
        pads = self._pads_of(entry)
        digests = (*entry.commits.values(), *pads.values())
        return Case(
            local=self.local,
            parts=parts,
            request=entry.request,
            open=entry.open,
            inputs=entry.inputs,
            coordinator=entry.coordinator,
            commits=entry.commits,
            held=self._telemetry_digests(entry),
            pads=pads,
            used={digest: user for digest in digests if (user := self._user_of(digest)) is not None},
            exclusions=entry.exclusions,
            earlier=self._earlier_rounds(entry.exclusions),
            search=self._searches.get(RoundId(entry.open.round)),
            recent_decisions=lambda: self._rounds.decided_since(
                ObjectId(entry.open.object_id), self.local.wall_s() - DECISIONS_COUNT_S
            ),
            used_up=frozenset(self._exhausted_peers(entry, parts)),
            held_before=self._held_before(entry.open),
        )

    def _exhausted_peers(self, entry: Request, parts: EpochParts) -> Iterator[PeerId]:
        """Yields the nodes left out because the epoch allows no more decisions about them, as far as this member's count agrees.

        Others may have decrypted more, or less: half the number is enough here.
        """
        limit = candidate_limit(self.local.view.policy(), padded=parts.encryptor.pads_demands)
        for exclusion in entry.exclusions:
            peer = PeerId(exclusion.peer)
            spent = exclusion.reason == reasons.BUDGET_EXHAUSTED
            if spent and limit is not None and 2 * self._rounds.decisions(Epoch(entry.open.epoch), peer) >= limit:
                yield peer

    def _telemetry_digests(self, entry: Request) -> dict[PeerId, Digest]:
        """Returns the digests of the round's telemetry that has arrived, by candidate."""
        round = RoundId(entry.open.round)
        vectors = {peer: vector for peer in entry.commits if (vector := self._telemetry.get((peer, round))) is not None}
        return {peer: sha256(vector) for peer, vector in vectors.items()}

    def _pads_of(self, entry: Request) -> dict[PeerId, Digest]:
        """Returns the names of the pads under which its candidates' telemetry came."""
        round = RoundId(entry.open.round)
        return {peer: pad for peer in entry.commits if (pad := self._pad_names.get((peer, round))) is not None}

    def _earlier_rounds(self, exclusions: Sequence[Exclusion]) -> dict[RoundId, EarlierRound]:
        """Returns what this member knows of the rounds that are given as reasons and in which it was asked."""
        rounds = {RoundId(exclusion.round) for exclusion in exclusions}
        return {
            round: EarlierRound(
                open=entry.open,
                commits=entry.commits,
                asked_s=entry.begun_s,
                held={peer: digest for peer, digest in entry.commits.items() if self._first_uses.get(digest) == (peer, round)},
                named=entry.blamed,
                released=entry.is_excused or (bool(entry.result) and self._rounds.is_spent(round)),
                chosen=self._chosen(round),
            )
            for round in rounds
            if (entry := self._requests.get(round)) is not None
        }

    def _user_of(self, telemetry: Digest) -> tuple[PeerId, RoundId] | None:
        """Returns the node and round that used a digest.

        It goes by all rounds that this member ever released, else by what it has received since it started.
        """
        return self._rounds.used_by(telemetry) or self._first_uses.get(telemetry)

    def _advance(self, entry: Request) -> Effects:
        if entry.state is not RequestState.CHECKING:
            return []
        case = self._make_case(entry)
        if case is None:
            return self._withhold(entry, Objection(reasons.EPOCH_MISSING, "this node has no key epoch"))
        objection = first_objection(case, self._checks)
        if objection is not None:
            if objection.wait and self.local.now() < entry.deadline_s:
                lacking = objection.reason == reasons.TELEMETRY_MISSING
                return self._look_for_telemetry(entry, objection.peers) if lacking else []
            return self._withhold(entry, objection)
        if (objection := self._check_budgets(entry, case)) is not None:
            return self._withhold(entry, objection)
        if case.parts.evaluator is None:
            return self._withhold(entry, Objection(reasons.FHE_UNAVAILABLE, "this node has no evaluator"))
        return self._evaluate(entry)

    def _evaluate(self, entry: Request) -> Effects:
        demand = self.local.demands.get(Digest(entry.open.demand))
        if demand is None:
            if self.local.now() >= entry.deadline_s:
                return self._withhold(entry, Objection(reasons.DEMAND_NOT_ANCHORED, "no reachable node has the demand"))
            return [FetchContent(Digest(entry.open.demand), workload=entry.open.object_id)]
        entry.state = RequestState.EVALUATING
        self._record_step(entry, "checked")
        if entry.result:
            return self._release(entry)
        vector = demand_vector(self.local, entry.open, demand)
        if vector is None:
            message = "there is no proof that the workload's demand is a valid ciphertext of this epoch"
            return self._withhold(entry, Objection(reasons.DEMAND_NOT_PROVEN, message))
        places, revealed = self._places(entry)
        telemetry = [revealed.get(peer) for peer in places.order]
        evaluate = Evaluate(RoundId(entry.open.round), entry.open.epoch, entry.open.circuit, vector, telemetry)
        due = QueuedRound(entry.coordinator, entry.open.expires_s, entry.until_s, evaluate)
        if not self._evaluations.add(due, force=entry.request.evaluation != b""):
            return self._withhold(entry, BUSY)
        return self._evaluate_next()

    def _places(self, entry: Request) -> tuple[Places, dict[PeerId, bytes]]:
        """Returns where its candidates stand in the circuit, and the telemetry that they revealed."""
        round = RoundId(entry.open.round)
        revealed = {peer: self._telemetry[peer, round] for peer in entry.commits if (peer, round) in self._telemetry}
        return places_of(entry.open, revealed), revealed

    def _evaluate_next(self) -> Effects:
        """Begins the next evaluation, and tells coordinators that would wait in vain."""
        late = [entry for round in self._evaluations.drop_late() if (entry := self._requests.get(round)) is not None]
        effects = [effect for entry in late for effect in self._withhold(entry, BUSY)]
        evaluation = self._evaluations.begin()
        return [evaluation, *effects] if evaluation is not None else effects

    def _release(self, entry: Request) -> Effects:
        """Checks once more, journals and decrypts, in this order.

        It does so only while the coordinator waits: each decision reveals a little.
        """
        if self.local.now() > entry.until_s:
            return self._withhold(entry, TOO_LATE)
        case = self._make_case(entry)
        if case is None or case.parts.decryptor is None:
            return self._withhold(entry, Objection(reasons.EPOCH_MISSING, "this node no longer has a key epoch"))
        evaluation = sha256(entry.result)
        objection = first_objection(case, self._checks)
        if objection is None and entry.request.evaluation not in (b"", evaluation):
            objection = Objection(reasons.EVALUATION_DIFFERS, "this member's own evaluation differs")
        objection = objection or self._check_budgets(entry, case) or self._try_spend(entry, evaluation)
        if objection is not None:
            return self._withhold(entry, objection)
        try:
            release = release_of(self.local, case.parts.key_epoch, case.parts.decryptor, entry)
        except (CiphertextInvalid, FheUnavailable) as error:
            return self._withhold(entry, Objection(reasons.FHE_UNAVAILABLE, error.message[:100]))
        self._record_step(entry, "released")
        metrics.ROUNDS.labels("member", "Released").inc()
        self._trace_end(entry, "Released")
        entry.answer = self.local.send(entry.coordinator, release)
        entry.state = RequestState.ANSWERED
        entry.released = True
        return [entry.answer, self._transcript(entry, release.partial)]

    def _record_step(self, entry: Request, step: str) -> None:
        log.info("round %s %s", entry.open.round.hex()[:8], step)
        took_s = self.local.now() - entry.begun_s
        metrics.ROUND_STEP.labels(step).observe(took_s)
        entry.steps_ms[step] = round(1000 * took_s)

    def _trace_end(self, entry: Request, outcome: str) -> None:
        took_s = self.local.now() - entry.begun_s
        traces.round_ended(entry.open.round, "member", took_s, entry.steps_ms, outcome=outcome, epoch=entry.open.epoch)

    def _check_budgets(self, entry: Request, case: Case) -> Objection | None:
        """Objects if a budget is used up. A round that is already in the journal costs nothing more.

        It is called before evaluating, to save the work, and once more before the round is spent.
        """
        epoch = Epoch(entry.open.epoch)
        if self._rounds.is_spent(RoundId(entry.open.round)):
            return None
        if self._rounds.count(epoch) >= case.parts.key_epoch.max_decryptions:
            return Objection(reasons.BUDGET_EXHAUSTED, "the epoch's decryptions are used up")
        object_id = ObjectId(entry.open.object_id)
        limit = self.local.view.decision_limit(ObjectId(entry.open.object_id))
        if 0 < limit <= self._rounds.of_namespace(epoch, namespace_of(object_id)):
            return Objection(
                reasons.NAMESPACE_LIMIT, "the namespace has used up the decisions that the registry allows it in this epoch"
            )
        if not self._allowance.allows(entry.open):
            return Objection(
                reasons.HOURLY_LIMIT, "its organisation has used up the hourly limit of replicas on other organisations' nodes"
            )
        per_candidate = candidate_limit(self.local.view.policy(), padded=case.parts.encryptor.pads_demands)
        exhausted = tuple(
            peer for peer in entry.commits if per_candidate is not None and self._rounds.decisions(epoch, peer) >= per_candidate
        )
        return (
            Objection(reasons.BUDGET_EXHAUSTED, "some candidates have used up their decisions in this epoch", peers=exhausted)
            if exhausted
            else None
        )

    def _transcript(self, entry: Request, partial: Signed) -> Keep:
        """Returns what this member evaluated and said, for a later audit."""
        round = RoundId(entry.open.round)
        transcript = Transcript(
            open=entry.request.open,
            inputs=entry.request.inputs,
            exclusions=entry.request.exclusions,
            evaluation=sha256(entry.result),
            partials=(partial,),
            telemetry=tuple(self._telemetry[peer, round] for peer in entry.commits),
        )
        return Keep(round, "member", transcript)

    def _try_spend(self, entry: Request, evaluation: Digest) -> Objection | None:
        """Journals the round as spent. Returns an objection if it was used before, or the disk refuses."""
        try:
            spent = self._spend(entry, evaluation)
        except StorageUnavailable as error:
            log.error("round %s: %s", entry.open.round.hex()[:8], error.message)
            return Objection(reasons.STORAGE_UNAVAILABLE, "a committee member cannot write to its disk")
        return None if spent else Objection(reasons.ROUND_SPENT, "the round was used before")

    def _spend(self, entry: Request, evaluation: Digest) -> bool:
        if not self._rounds.is_spent(RoundId(entry.open.round)):
            self._allowance.take(entry.open)
        workload = find_workload(self.local.view, ObjectId(entry.open.object_id))
        spent = SpentRound(
            epoch=Epoch(entry.open.epoch),
            round=RoundId(entry.open.round),
            owner=workload.owner if workload else "",
            object_id=ObjectId(entry.open.object_id),
            replicas=entry.open.replicas,
            circuit=entry.open.circuit,
            quorum=entry.request.members,
            evaluation=evaluation,
            at_s=self.local.wall_s(),
            telemetry=entry.commits,
            pads=self._pads_of(entry),
        )
        return self._rounds.spend(spent)

    def _withhold(self, entry: Request, objection: Objection) -> Effects:
        entry.state = RequestState.ANSWERED
        entry.blamed = frozenset(objection.peers)
        entry.is_excused = objection in (BUSY, TOO_LATE)
        self._trace_end(entry, objection.reason)
        entry.answer = self._send_withheld(entry.coordinator, RoundId(entry.open.round), objection)
        if objection.replicas:
            held = HeldElsewhere(round=entry.open.round, replicas=objection.replicas, ended=self.ended_before(entry.open))
            return [self.local.send(entry.coordinator, held), entry.answer]
        return [entry.answer]

    def _send_withheld(self, coordinator: PeerId, round: RoundId, objection: Objection) -> Send:
        log.info("round %s withheld: %s", round.hex()[:8], objection.reason)
        metrics.ROUNDS.labels("member", "Withheld").inc()
        metrics.WITHHELD.labels(objection.reason).inc()
        return self.local.send(
            coordinator, Withheld(round=round, reason=objection.reason, message=objection.message, peers=objection.peers)
        )
