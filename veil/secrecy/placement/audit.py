"""Checks a placement afterwards: that its leaf is in the log, that its round was what the leaf says, and who lied.

Pure: evidence in, a report out. It trusts the chain as this node reads it, this node's own evaluator and nothing else: a
transcript is what a node kept, so each part of it counts for what its signatures say. A lie is only found by what its author
signed (or, for a leaf, put on the chain); where a signature does not hold, the liar is the node that supplied it.

``lie`` means that two things contradict each other which cannot both be honest; ``missing`` that something needed is not at
hand; ``skipped`` that this node is not one that can check it.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum

from veil.base.types import Digest, ObjectId, PeerId, Shard, Term, namespace_of
from veil.errors import (
    CiphertextInvalid,
    DecryptionDisputed,
    FheUnavailable,
    PartialInvalid,
    SignatureInvalid,
    Untrusted,
    WireInvalid,
)
from veil.model.store.rows import LogRow
from veil.model.wire.codec import sha256
from veil.model.wire.merkle import leaf_hash, root_of
from veil.model.wire.objects import demand_id
from veil.model.wire.placement.home import HomeOffer
from veil.model.wire.placement.marks import MarkTranscript
from veil.model.wire.placement.rounds import (
    Bound,
    Countersigned,
    Inputs,
    Leaf,
    LeafBatch,
    Open,
    Partial,
    Transcript,
    transcript_root,
)
from veil.model.wire.placement.takeovers import Takeover
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.fhe.ports import Opened
from veil.secrecy.placement.committee.exclusions import read_exclusions
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log import records, takeovers
from veil.secrecy.placement.log.bindings import is_signed
from veil.secrecy.placement.log.leaves import leaf_is_appended, proves
from veil.secrecy.placement.messages import read_commits, read_round
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.decision import candidates_in_order, shown_max
from veil.secrecy.placement.rules.draws import read_result
from veil.secrecy.placement.rules.eligibility import DEMAND, WORKLOAD, find_demand, find_workload
from veil.secrecy.placement.rules.home import own_nodes
from veil.secrecy.placement.rules.marks import is_marked, open_mark, read_parts
from veil.secrecy.placement.rules.ranking import shard_of


class CheckState(StrEnum):
    """Says how one check ended. The states are listed from the most to the least severe."""

    LIE = "lie"
    MISSING = "missing"
    OK = "ok"
    SKIPPED = "skipped"


@dataclass(frozen=True, slots=True)
class Result:
    """Holds the outcome of one check.

    ``liars`` are the nodes whose own signatures prove the lie. It is empty if the author cannot be identified.
    """

    check: str
    state: CheckState
    message: str
    liars: tuple[PeerId, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """Holds the records that were collected about one placement, and which nodes supplied them."""

    row: LogRow
    index: int
    """The leaf's place in the append."""
    batch: LeafBatch | None = None
    bound: Bound | None = None
    bound_from: PeerId | None = None
    signed: Countersigned | None = None
    """The signatures that bound the replica before its append, where the cluster has a state channel."""
    coordinator: Transcript | None = None
    coordinator_from: PeerId | None = None
    takeover: Signed | None = None
    """What the coordinator signed in place of a round, if the replica took over a place."""
    takeover_from: PeerId | None = None
    member: Transcript | None = None
    """The transcript that this node kept as a member of the committee."""
    in_committee: bool = False
    evaluation: Digest | None = None
    """The digest of what this node's evaluator computes now from ``member``'s telemetry."""
    verified: bool | None = None
    """True if the contract itself verifies the leaf's Merkle proof; None when it was not asked."""
    gaps: Mapping[str, str] = field(default_factory=dict)
    """Says why something is not there, by the name of its field."""


@dataclass(frozen=True, slots=True)
class Report:
    """Holds the results of an audit, which agrees when nothing is a lie and nothing needed is missing."""

    results: tuple[Result, ...]

    @property
    def state(self) -> CheckState:
        states = {result.state for result in self.results}
        return next((state for state in (CheckState.LIE, CheckState.MISSING) if state in states), CheckState.OK)

    @property
    def liars(self) -> tuple[PeerId, ...]:
        return tuple(dict.fromkeys(peer for result in self.results for peer in result.liars))


@dataclass(slots=True)
class _Case:
    """Holds what the checks have verified so far. A later check gives no result if a field that it needs is not set."""

    local: Local
    evidence: Evidence
    leaf: Leaf | None = None
    """The leaf, once it is shown to be the one on chain: nothing else that was given as the leaf is used."""
    opened: Open | None = None
    inputs: Inputs | None = None
    commits: dict[PeerId, Digest] | None = None
    coordinator: PeerId | None = None
    partials: dict[int, Partial] = field(default_factory=dict)
    telemetry_sound: bool = False
    """True once the telemetry matches its commitments: only then does evaluating again say anything about other nodes."""

    @property
    def transcript(self) -> Transcript | None:
        return self.evidence.coordinator or self.evidence.member

    @property
    def appended_by(self) -> tuple[PeerId, ...]:
        """Returns who appended the leaf: the round's coordinator if its operator sent it, else all nodes of the sender."""
        row = self.evidence.row
        operated = tuple(node.peer for node in self.local.view.nodes() if node.operator == row.sender)
        return (self.coordinator,) if self.coordinator is not None and self.coordinator in operated else operated

    @property
    def responsible_nodes(self) -> tuple[PeerId, ...]:
        """Returns the nodes that answer for the decision: the leaf's signers if it has any, else its appender.

        With a state channel a node also appends what others have signed. So there it answers only if it has supplied the
        transcript itself, and without signatures.
        """
        evidence = self.evidence
        is_appenders_own = evidence.signed is None and evidence.coordinator_from in self.appended_by
        may_be_signed = self.local.view.policy().has_channel and not is_appenders_own
        return self.signed_by or (() if may_be_signed else self.appended_by)

    @property
    def signed_by(self) -> tuple[PeerId, ...]:
        """Returns the two coordinators that bound the leaf ahead of its append, if any did."""
        signed = self.evidence.signed
        if signed is not None and signed.leaf == self.leaf and is_signed(self.local, signed):
            return tuple(PeerId(signer) for signer in signed.signers)
        return ()

    @property
    def kept_by(self) -> tuple[PeerId, ...]:
        """Returns the node that supplied the transcript."""
        source = self.evidence.coordinator_from if self.evidence.coordinator else self.local.peer
        return (source,) if source else ()


_Check = Callable[[_Case], Result | None]


def audit(local: Local, evidence: Evidence) -> Report:
    """Runs all checks in order. Raises nothing for evidence of whatever kind."""
    case = _Case(local, evidence)
    results = [check(case) for check in _LEAF_CHECKS]
    if case.leaf is not None:
        case.evidence = _without_other_rounds(local, evidence, case.leaf)
        takeover = evidence.takeover
        is_named = takeover is not None and takeovers.transcript_of(takeover) == case.leaf.transcript
        is_takeover = is_named or (takeover is not None and case.transcript is None)  # no node's answer may hide a round
    else:
        is_takeover = evidence.takeover is not None
    results += [check(case) for check in ((_check_takeover,) if is_takeover else _ROUND_CHECKS)]
    return Report(tuple(result for result in results if result is not None))


def _without_other_rounds(local: Local, evidence: Evidence, leaf: Leaf) -> Evidence:
    """Returns the evidence without the transcripts of other rounds. One that the leaf names stays: it proves the leaf false."""
    kept = evidence.coordinator
    if kept is not None and records.is_of_other_round(kept, leaf, local.cluster) and not records.has_digest_in(kept, leaf):
        evidence = replace(evidence, coordinator=None, coordinator_from=None)
    if evidence.member is not None and records.is_of_other_round(evidence.member, leaf, local.cluster):
        evidence = replace(evidence, member=None, evaluation=None)
    return evidence


# the leaf and the log


def _check_log(case: _Case) -> Result:
    row = case.evidence.row
    if case.local.ranking.counts(row):
        return Result(
            "log", CheckState.OK, f"append {row.sequence} of shard {row.shard} is on chain, by a coordinator of its term"
        )
    message = f"{row.sender} appended it, but was not among the shard's first ranks at that time"
    return Result("log", CheckState.LIE, message, case.appended_by)


def _check_batch(case: _Case) -> Result | None:
    row = case.evidence.row
    batch = case.evidence.batch
    if batch is None:
        return _missing_result(case, "leaves", "batch", "no reachable node has the leaves of the append")
    is_same_append = (batch.shard, batch.sequence, len(batch.leaves)) == (row.shard, row.sequence, row.count)
    if (
        is_same_append
        and root_of([Digest(leaf) for leaf in batch.leaves]) == row.root
        and case.evidence.index < len(batch.leaves)
    ):
        return Result("leaves", CheckState.OK, "the leaves have the digest and the root that the chain has")
    message = "the leaves that the chain names for the append do not match its root"
    return Result("leaves", CheckState.LIE, message, case.appended_by)


def _check_contract(case: _Case) -> Result | None:
    """Checks this node's copy of the log against the contract's own verification of the leaf."""
    if case.evidence.verified is None:
        return (
            _missing_result(case, "contract", "verified", "the contract was not asked")
            if "verified" in case.evidence.gaps
            else None
        )
    if case.evidence.verified:
        return Result("contract", CheckState.OK, "the contract verifies the leaf's Merkle proof")
    return Result("contract", CheckState.LIE, "the contract does not verify the leaf's proof: an RPC endpoint lies")


def _check_leaf(case: _Case) -> Result | None:
    row = case.evidence.row
    batch = case.evidence.batch
    bound = case.evidence.bound
    if batch is None or case.evidence.index >= len(batch.leaves):
        return None
    if bound is None:
        return _missing_result(case, "leaf", "bound", "no reachable node knows what the leaf stands for")
    if leaf_hash(bound.leaf) != batch.leaves[case.evidence.index] or not proves(bound):
        source = (case.evidence.bound_from,) if case.evidence.bound_from else ()
        message = "the leaf that was returned is not the one on chain, or its proof does not lead to the root"
        return Result("leaf", CheckState.LIE, message, source)
    if shard_of(ObjectId(bound.leaf.object_id)) != row.shard:
        return Result("leaf", CheckState.LIE, "the leaf is of a workload of another shard", case.appended_by)
    if not is_proof_for(bound, row):  # any coordinator can append a leaf's hash again
        return Result("leaf", CheckState.MISSING, f"the leaf is known only from append {bound.shard}-{bound.sequence}")
    case.leaf = bound.leaf
    return Result("leaf", CheckState.OK, "its Merkle proof leads to the root on chain")


def is_proof_for(bound: Bound, row: LogRow) -> bool:
    """True if ``bound`` shows its leaf in this very append."""
    return (bound.shard, bound.sequence, bound.root) == (row.shard, row.sequence, row.root) and proves(bound)


# a takeover


def _check_takeover(case: _Case) -> Result | None:
    """Checks that the replica took over a place that its node had, and that its workload was entitled to that place.

    The earlier placement, which made the place, has an audit of its own. A home offer's ground is whose its node is.
    """
    signed = case.evidence.takeover
    leaf = case.leaf
    local = case.local
    if signed is None or leaf is None:
        return None
    source = (case.evidence.takeover_from,) if case.evidence.takeover_from else ()
    digest = takeovers.transcript_of(signed)
    if digest != leaf.transcript:
        message = "the leaf names another takeover than the one that was returned"
        if digest.startswith(leaf.round):  # nodes of 0.9.0 answer by the round's ID alone
            return Result("takeover", CheckState.MISSING, message)
        return Result("takeover", CheckState.LIE, message, source)
    try:
        takeover, opened = takeovers.read_takeover(signed, local.cluster)
    except (SignatureInvalid, WireInvalid) as error:
        return Result("takeover", CheckState.LIE, f"the takeover is invalid: {error.message}", case.responsible_nodes)
    coordinator = PeerId(signed.signer)
    case.coordinator = coordinator
    if not records.is_opening_of(opened, leaf) or leaf.peer not in opened.candidates or leaf.replica not in opened.replicas:
        return Result("takeover", CheckState.LIE, "the leaf is of another workload, replica or node", case.responsible_nodes)
    if isinstance(takeover, HomeOffer):
        ground = _check_own_node(case, leaf, coordinator)
    else:
        ground = _check_place(case, leaf, takeover, coordinator)
    if ground.state is CheckState.LIE or local.ranking.has_coordinated(coordinator, Shard(opened.shard), Term(opened.term)):
        return ground
    return _unranked_result(case, ground.check, opened, coordinator)


def _unranked_result(case: _Case, check: str, opened: Open, author: PeerId) -> Result:
    """Judges an author that was not among the first ranks. The chain shows neither past standstills nor their reserves."""
    if opened.term > case.local.ranking.term():
        return Result(check, CheckState.LIE, "its author signed for a term that has not begun", (author,))
    message = "its author was not among the first ranks, and the chain does not show whether it was a reserve"
    return Result(check, CheckState.MISSING, message)


def _check_place(case: _Case, leaf: Leaf, takeover: Takeover, coordinator: PeerId) -> Result:
    """Checks that the place is in the log, and was left to the leaf's workload."""
    place = takeover.places[takeover.replicas.index(leaf.replica)]
    if not proves(place) or namespace_of(place.leaf.object_id) != namespace_of(leaf.object_id):
        return Result("takeover", CheckState.LIE, "the place has no valid proof, or is of another namespace", (coordinator,))
    if not leaf_is_appended(case.local, place):  # a reorg may have removed it since
        return Result("takeover", CheckState.MISSING, f"the log does not have the place of append {place.shard}-{place.sequence}")
    message = f"it took over its node's place of append {place.shard}-{place.sequence}, without a decision"
    if not takeovers.is_left_to(case.local.view, place, ObjectId(leaf.object_id)):  # its owner may have changed it since
        return Result("takeover", CheckState.SKIPPED, f"{message}; the chain does not show now that the place was left to it")
    return Result("takeover", CheckState.OK, message)


def _check_own_node(case: _Case, leaf: Leaf, coordinator: PeerId) -> Result:
    """Checks that the node was the owner's.

    The view shows only the present. So it calls another organisation's node a lie only if that has never changed hands, and the
    namespace's present owner had created the workload before the append.
    """
    view = case.local.view
    object_id = ObjectId(leaf.object_id)
    if leaf.peer in own_nodes(view, object_id):
        return Result("home", CheckState.OK, "it was offered to a node of its owner, without a decision")
    asker = view.asker(object_id)
    workload = view.object(WORKLOAD, object_id)
    node = view.nodes().members.get(PeerId(leaf.peer))
    block = case.evidence.row.block
    has_same_owner = workload is not None and workload.owner in asker.accounts and workload.block <= block
    if has_same_owner and node is not None and not node.former and node.organisation not in asker.organisations:
        return Result(
            "home", CheckState.LIE, "it was offered without a decision to a node that is not its present owner's", (coordinator,)
        )
    return Result("home", CheckState.MISSING, "the node is not the owner's now, and the chain does not show whether it was then")


# the round


def _check_opening(case: _Case) -> Result | None:
    transcript = case.transcript
    local = case.local
    if case.leaf is None:
        return None
    if transcript is None:
        return _missing_result(case, "transcript", "coordinator", "no reachable node has kept the round's transcript")
    try:
        opened, inputs = read_round(local, transcript.open, transcript.inputs)
    except (SignatureInvalid, WireInvalid) as error:
        return Result("opening", CheckState.LIE, f"opening or inputs are forged: {error.message}", case.kept_by)
    if case.evidence.coordinator is not None and case.evidence.coordinator_from != transcript.open.signer:
        return Result("opening", CheckState.MISSING, "the transcript came from a node other than the round's coordinator")
    if not records.is_opening_of(opened, case.leaf):
        return Result(
            "named", CheckState.LIE, "the leaf names the transcript of another round or workload", case.responsible_nodes
        )
    coordinator = PeerId(transcript.open.signer)
    shard = Shard(opened.shard)
    term = Term(opened.term)
    term_members = local.view.term_members(term)
    is_ranked = coordinator in local.ranking.coordinators(shard, term) if term_members else _is_proven(local, coordinator)
    is_ranked = is_ranked or coordinator in case.signed_by  # a reserve
    if shard != shard_of(ObjectId(opened.object_id)):
        return Result("opening", CheckState.LIE, "the round was opened in another shard than its workload's", (coordinator,))
    if not is_ranked:
        return _unranked_result(case, "opening", opened, coordinator)
    case.opened = opened
    case.inputs = inputs
    case.coordinator = coordinator
    return Result("opening", CheckState.OK, "opening and inputs are signed by a coordinator of the shard")


def _is_proven(local: Local, peer: PeerId) -> bool:
    """True if ``peer`` is a proven node. Any such node may coordinate a term that has no members yet."""
    return any(node.peer == peer and node.proven for node in local.view.nodes())


def _check_inputs(case: _Case) -> Result | None:
    if case.opened is None or case.inputs is None or case.coordinator is None:
        return None
    try:
        case.commits = read_commits(case.local, case.opened, case.inputs)
    except (SignatureInvalid, WireInvalid) as error:
        return Result("inputs", CheckState.LIE, f"the inputs hold an invalid commitment: {error.message}", (case.coordinator,))
    digests = list(case.commits.values())
    if len(set(digests)) < len(digests):  # their order does not show which one has copied
        return Result("inputs", CheckState.LIE, "a candidate committed to another candidate's ciphertext")
    return Result("inputs", CheckState.OK, f"{len(digests)} candidates signed the commitments")


def _check_exclusions(case: _Case) -> Result | None:
    """Checks which nodes the coordinator left out, and why, by what it signed for the members."""
    opened = case.opened
    transcript = case.transcript
    coordinator = case.coordinator
    if opened is None or transcript is None or coordinator is None:
        return None
    try:
        exclusions = read_exclusions(case.local, opened, transcript.exclusions, coordinator)
    except (SignatureInvalid, WireInvalid) as error:
        return Result(
            "left out", CheckState.LIE, f"the list of excluded nodes and reasons is forged: {error.message}", case.kept_by
        )
    listing = ", ".join(f"{exclusion.peer.hex()[:16]} ({exclusion.reason})" for exclusion in exclusions)
    return Result(
        "left out", CheckState.OK, f"left out, as reported to members: {listing}" if listing else "no node was left out"
    )


def _check_same_messages(case: _Case) -> Result | None:
    """Checks that what the coordinator sent this member is what it kept itself."""
    kept = case.evidence.coordinator
    own = case.evidence.member
    if kept is None or own is None or case.coordinator is None:
        return None
    if kept.open.signer != own.open.signer:
        return Result("one story", CheckState.MISSING, "this member took part in another coordinator's round with that ID")
    if (kept.open, kept.inputs, kept.exclusions) == (own.open, own.inputs, own.exclusions):
        return Result("one story", CheckState.OK, "this member was sent the same opening, inputs and reasons")
    try:
        opened, _ = read_round(case.local, own.open, own.inputs)
        read_exclusions(case.local, opened, own.exclusions, PeerId(own.open.signer))
    except (SignatureInvalid, WireInvalid) as error:
        return Result("one story", CheckState.MISSING, f"this node's own transcript is inconsistent: {error.message}")
    message = "the coordinator now shows a different opening, inputs or reasons than it signed for this member"
    return Result("one story", CheckState.LIE, message, (PeerId(own.open.signer),))


def _check_leaf_names_round(case: _Case) -> Result | None:
    """Checks that the leaf is of this round, this workload, this decision."""
    opened = case.opened
    transcript = case.transcript
    leaf = case.leaf
    if opened is None or transcript is None or leaf is None or case.coordinator is None:
        return None
    if not records.has_digest_in(transcript, leaf):
        message = "the leaf names another opening, other inputs or another evaluation than the transcript"
        is_certain = case.evidence.coordinator is not None or transcript.evaluation == case.evidence.evaluation
        is_responsible = case.coordinator in case.responsible_nodes
        return Result("named", CheckState.LIE, message, (case.coordinator,) if is_certain and is_responsible else ())
    if leaf.replica not in opened.replicas or leaf.peer not in opened.candidates:
        return Result("named", CheckState.LIE, "the leaf is of another replica or candidate", case.responsible_nodes)
    return Result("named", CheckState.OK, "the leaf names exactly this opening, these inputs and this evaluation")


def _check_demand(case: _Case) -> Result | None:
    """Checks that the opening's demand is the workload's, as far as the chain still has it."""
    opened = case.opened
    if opened is None or case.coordinator is None:
        return None
    object_id = ObjectId(opened.object_id)
    workload = find_workload(case.local.view, object_id)
    demand = find_demand(case.local.view, object_id, opened.epoch)
    if workload is None or demand is None or workload.generation != opened.generation:
        return Result("demand", CheckState.SKIPPED, "the chain no longer has that generation or its demand")
    if demand.resources != workload.envelope.resources:
        return Result("demand", CheckState.SKIPPED, "the workload's demand is being replaced")
    if demand.demand == opened.demand:
        return Result("demand", CheckState.OK, "the round decided about the workload's demand on the chain")
    row = case.local.view.object(DEMAND, demand_id(object_id, opened.epoch))
    if row is None or row.generation > 1 or row.block > workload.block:  # an editor may have replaced it after the round
        return Result("demand", CheckState.MISSING, "the chain has another demand now, and does not show the one of that time")
    return Result("demand", CheckState.LIE, "the round decided about another demand than the workload's", (case.coordinator,))


# the decision


def _check_partials(case: _Case) -> Result | None:
    transcript = case.evidence.coordinator
    opened = case.opened
    parts = case.local.epoch
    if opened is None or case.coordinator is None:
        return None
    if transcript is None:
        return _missing_result(
            case, "partials", "coordinator", "the coordinator's transcript, which has all partials, is not available"
        )
    if parts is None or parts.key_epoch.epoch != opened.epoch:
        return Result("partials", CheckState.MISSING, f"this node does not use the keys of epoch {opened.epoch}")
    committee = [PeerId(peer) for peer in parts.key_epoch.committee]
    root = transcript_root(transcript.open, transcript.inputs, Digest(transcript.evaluation))
    quorums: set[tuple[int, ...]] = set()
    for signed in transcript.partials:
        partial = _signed_partial(case, signed, committee)
        if partial is None:
            return Result("partials", CheckState.LIE, "a partial is not signed by the member that it names", (case.coordinator,))
        if (partial.round, partial.transcript, partial.evaluation) != (opened.round, root, transcript.evaluation):
            return Result("partials", CheckState.LIE, "a partial is of another round or decision", (case.coordinator,))
        case.partials[partial.member] = partial
        quorums.add(partial.members)
    quorum = next(iter(quorums))
    if len(quorums) > 1 or not set(case.partials) <= set(quorum) or len(case.partials) < parts.key_epoch.threshold:
        case.partials.clear()
        return Result(
            "partials", CheckState.LIE, "the partials do not come from enough members of one quorum", (case.coordinator,)
        )
    silent = sorted(set(quorum) - set(case.partials))
    note = f"; member {', '.join(map(str, silent))} of the quorum is not among them" if silent else ""
    return Result("partials", CheckState.OK, f"{len(case.partials)} members of the committee signed theirs{note}")


def _signed_partial(case: _Case, signed: Signed, committee: Sequence[PeerId]) -> Partial | None:
    try:
        partial = open_signed(signed, case.local.cluster, Partial)
    except SignatureInvalid, WireInvalid:
        return None
    is_member = partial.member <= len(committee) and committee[partial.member - 1] == signed.signer
    return partial if is_member else None


def _check_decision(case: _Case) -> Result | None:
    transcript = case.evidence.coordinator
    opened = case.opened
    parts = case.local.epoch
    leaf = case.leaf
    if not case.partials or transcript is None or opened is None or parts is None or leaf is None or case.coordinator is None:
        return None
    if not records.has_digest_in(transcript, leaf):  # another decision says nothing about this leaf's winner
        return None
    committee = [PeerId(peer) for peer in parts.key_epoch.committee]
    read = _open_winners_mark if parts.key_epoch.seals_marks else _open_whole_result
    try:
        decision = read(case, parts, transcript, opened, PeerId(leaf.peer))
    except PartialInvalid as error:
        return Result("decision", CheckState.LIE, f"a partial is malformed: {error.message}", (committee[error.member - 1],))
    except DecryptionDisputed:
        message = "the partials contradict each other, and do not show which member gave a wrong one"
        return Result("decision", CheckState.LIE, message)
    except CiphertextInvalid as error:
        signers = tuple(committee[member - 1] for member in case.partials)
        return Result("decision", CheckState.LIE, f"the result that the members signed is invalid: {error.message}", signers)
    except FheUnavailable as error:
        return Result("decision", CheckState.MISSING, error.message)
    if isinstance(decision, Result):
        return decision
    if leaf.checked and not decision.checked:
        message = "the leaf claims that the decision was checked, but it was not"
        return Result("decision", CheckState.LIE, message, case.responsible_nodes)
    if decision.liars:
        liars = tuple(committee[member - 1] for member in decision.liars)
        return Result("decision", CheckState.LIE, "it names the winner in spite of a wrong partial", liars)
    note = "" if decision.checked else "; only the minimum number of members took part, so a wrong partial would not show"
    return Result("decision", CheckState.OK, f"the partials open to a decision that names the winner{note}")


def _open_winners_mark(case: _Case, parts: EpochParts, transcript: Transcript, opened: Open, winner: PeerId) -> Opened | Result:
    """Opens the mark that the winner showed. Raises what the combiner raises."""
    marks = transcript.shown if isinstance(transcript, MarkTranscript) else ()
    mark = next((mark for mark in marks if mark.candidate == winner), None)
    if mark is None:
        liars = tuple(peer for peer in case.kept_by if peer in case.responsible_nodes)  # another node may have made the leaf up
        return Result("decision", CheckState.LIE, "the coordinator has no mark of the winner", liars)
    try:
        name, partials = read_parts(case.local.cluster, parts.key_epoch, mark.parts)
    except Untrusted as error:
        return Result("decision", CheckState.LIE, f"the winner's mark is forged: {error.message}", case.kept_by)
    root = transcript_root(transcript.open, transcript.inputs, Digest(transcript.evaluation))
    if (name.round, name.transcript, name.candidate) != (opened.round, root, winner):
        return Result("decision", CheckState.LIE, "the mark belongs to another round or node", case.kept_by)
    if len(partials) < parts.key_epoch.threshold:
        return Result("decision", CheckState.LIE, "the mark has parts of too few members", case.kept_by)
    decision = open_mark(parts, name, partials)
    if not is_marked(decision):
        return Result("decision", CheckState.LIE, "the decision does not mark the winner", case.responsible_nodes)
    return decision


def _open_whole_result(case: _Case, parts: EpochParts, transcript: Transcript, opened: Open, winner: PeerId) -> Opened | Result:
    """Opens the whole result, in an epoch that shows it to the coordinator. Raises what the combiner raises."""
    if sha256(transcript.result) != transcript.evaluation:
        return Result("decision", CheckState.LIE, "the result is not the one that the members signed", case.kept_by)
    places, ciphertexts = read_result(opened, transcript.result)
    quorum = next(iter(case.partials.values())).members
    decision = parts.combiner.open(ciphertexts, quorum, {member: release.partial for member, release in case.partials.items()})
    if winner not in candidates_in_order(parts.key_epoch, opened, places, decision.bits)[: shown_max(len(opened.replicas))]:
        message = "the decision does not name the winner at a place that is offered"
        return Result("decision", CheckState.LIE, message, case.responsible_nodes)
    return decision


# what only a committee member can check


def _check_telemetry(case: _Case) -> Result | None:
    own = case.evidence.member
    if not case.evidence.in_committee:
        return Result("telemetry", CheckState.SKIPPED, "only members of the committee hold it")
    if own is None:
        return _missing_result(
            case, "telemetry", "member", "this member did not evaluate that round, or no longer keeps its telemetry"
        )
    try:
        commits = read_commits(case.local, *read_round(case.local, own.open, own.inputs))
    except (SignatureInvalid, WireInvalid) as error:
        return Result("telemetry", CheckState.MISSING, f"this node's own transcript is inconsistent: {error.message}")
    if len(own.telemetry) != len(commits):
        return Result(
            "telemetry", CheckState.MISSING, "this member's own transcript does not have one vector for each commitment"
        )
    wrong = tuple(peer for (peer, digest), vector in zip(commits.items(), own.telemetry, strict=True) if sha256(vector) != digest)
    if wrong:
        return Result("telemetry", CheckState.LIE, "what a candidate sent is not what it committed to", wrong)
    case.telemetry_sound = True
    return Result("telemetry", CheckState.OK, "each candidate sent what it had committed to")


def _check_evaluation(case: _Case) -> Result | None:
    transcript = case.transcript
    own = case.evidence.member
    fresh = case.evidence.evaluation
    if not case.evidence.in_committee:
        return Result("evaluation", CheckState.SKIPPED, "only members of the committee can evaluate again")
    if own is None or case.coordinator is None or transcript is None or not case.telemetry_sound:
        return None
    if fresh is None:
        return _missing_result(case, "evaluation", "evaluation", "this member's evaluator is not available")
    parts = case.local.epoch
    signed_by = {PeerId(signed.signer): _evaluation_in(case, own, signed) for signed in (*transcript.partials, *own.partials)}
    evaluations = {peer: evaluation for peer, evaluation in signed_by.items() if evaluation is not None}
    liars = tuple(peer for peer, evaluation in evaluations.items() if evaluation != fresh)
    if liars:
        message = "evaluated again here, the inputs give another result than these members signed"
        own_too = " (including this member: its evaluator now gives a different result)" if case.local.peer in liars else ""
        return Result("evaluation", CheckState.LIE, message + own_too, liars)
    same = (transcript.open, transcript.inputs) == (own.open, own.inputs)
    if same and transcript.evaluation != fresh:
        message = "evaluated again here, the inputs give another result than the coordinator's transcript names"
        return Result("evaluation", CheckState.LIE, message, (case.coordinator,))
    agreeing = len(evaluations) if parts is None else f"{len(evaluations)} of {len(parts.key_epoch.committee)}"
    return Result("evaluation", CheckState.OK, f"evaluated again here, bit for bit what {agreeing} members signed")


def _evaluation_in(case: _Case, own: Transcript, signed: Signed) -> Digest | None:
    """Returns what a member signed as the result of exactly the inputs that are evaluated here; None for anything else."""
    try:
        partial = open_signed(signed, case.local.cluster, Partial)
    except SignatureInvalid, WireInvalid:
        return None
    evaluation = Digest(partial.evaluation)
    return evaluation if partial.transcript == transcript_root(own.open, own.inputs, evaluation) else None


def _missing_result(case: _Case, check: str, gap: str, message: str) -> Result:
    why = case.evidence.gaps.get(gap, "")
    return Result(check, CheckState.MISSING, f"{message}: {why}" if why else message)


_LEAF_CHECKS: Sequence[_Check] = (_check_log, _check_batch, _check_contract, _check_leaf)

_ROUND_CHECKS: Sequence[_Check] = (
    _check_opening,
    _check_inputs,
    _check_exclusions,
    _check_same_messages,
    _check_leaf_names_round,
    _check_demand,
    _check_partials,
    _check_decision,
    _check_telemetry,
    _check_evaluation,
)
