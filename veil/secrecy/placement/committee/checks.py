"""Lists what a committee member checks before it releases its partial decryption, in one small function each.

There is no decryption oracle: a result is decrypted because of what these found, never because a node asked. An objection with
``wait`` may only mean that this member's view lags, or that a message is under way; the member then checks again for up to
``telemetry_s``. Everything is checked against this node's own view of the chain, nothing against what the coordinator says.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from veil.base.types import Digest, ObjectId, PeerId, RoundId, Shard, Term
from veil.model.wire import compatibility
from veil.model.wire.placement.rounds import DrawnOpen, Exclusion, Inputs, Open, ReleaseRequest
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee.exclusions import EarlierRound, is_certain, is_founded
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules import draws
from veil.secrecy.placement.rules.apart import excluded_nodes, unfounded_exclusions
from veil.secrecy.placement.rules.company import enough_strangers_answer, has_company, keeps_company
from veil.secrecy.placement.rules.decision import possible_checkers
from veil.secrecy.placement.rules.eligibility import (
    candidates_of,
    choose_circuit,
    circuit_of,
    eligible_nodes,
    find_demand,
    find_workload,
    mark_steps,
    marks_asked,
)
from veil.secrecy.placement.rules.mark_counts import marks_max
from veil.secrecy.placement.rules.policies import manner_of
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.reach import NARROW, out_of_reach


@dataclass(frozen=True, slots=True)
class Objection:
    """Says why nothing is released."""

    reason: str
    message: str = ""
    wait: bool = False
    peers: tuple[PeerId, ...] = ()
    replicas: tuple[int, ...] = ()
    """The replicas that it is about, where it is not about the whole round."""


@dataclass(frozen=True, slots=True)
class CommitSearch:
    """Records a search for commitments that a coordinator did not get: when it began, which candidates answered, and when."""

    coordinator: PeerId
    begun_s: float
    peers: frozenset[PeerId]
    found_s: dict[PeerId, float] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class Case:
    """Holds one request as it is checked: the messages, and what this member holds itself."""

    local: Local
    parts: EpochParts
    request: ReleaseRequest
    open: Open
    inputs: Inputs
    coordinator: PeerId
    commits: Mapping[PeerId, Digest]
    """The commitments by candidate, as they were signed."""
    held: Mapping[PeerId, Digest]
    """Digests of the telemetry that this member holds for the round, by its signed sender."""
    pads: Mapping[PeerId, Digest]
    """The names of the pads under which the telemetry came, in an epoch that has pads."""
    used: Mapping[Digest, tuple[PeerId, RoundId]]
    """The node and round that first used each committed telemetry and each pad, as far as this member has seen."""
    exclusions: Sequence[Exclusion] = ()
    """The nodes that the coordinator leaves out, with its reasons."""
    earlier: Mapping[RoundId, EarlierRound] = field(default_factory=dict)
    """What this member knows of the rounds that the exclusions name."""
    search: CommitSearch | None = None
    """This member's search for commitments of this round."""
    recent_decisions: Callable[[], int] = lambda: 0
    """Returns how many of the workload's rounds this member has decided recently."""
    used_up: frozenset[PeerId] = frozenset()
    """Excluded nodes about which, by this member's own count, the epoch allows no more decisions."""
    held_before: tuple[int, ...] = ()
    """The round's replicas that have a holder which answers this member."""


Check = Callable[[Case], Objection | None]


def epoch_is_ours(case: Case) -> Objection | None:
    if case.open.epoch != case.parts.key_epoch.epoch:
        return Objection(reasons.EPOCH_DIFFERS, "the round belongs to another key epoch")
    return None


def circuit_is_registered(case: Case) -> Objection | None:
    """Objects unless the epoch has the named circuit, large enough, of the cluster's profile, and telling no more than needed."""
    epoch = case.parts.key_epoch
    opened = case.open
    circuit = circuit_of(epoch, opened.circuit)
    profile = case.local.view.policy().profile
    if circuit is None or circuit.candidates < len(opened.candidates):
        return Objection(reasons.CIRCUIT_UNKNOWN, "the epoch registers no such circuit for so many candidates")
    if not case.local.view.reads_policy():
        return Objection(reasons.POLICY_UNREADABLE, "this node cannot read the cluster's policy", wait=True)
    fitting = choose_circuit(
        epoch, profile, candidates=len(opened.candidates), replicas=len(opened.replicas), marks=circuit.marks
    )
    if fitting is None or (circuit.profile, circuit.shape) != (fitting.profile, fitting.shape):
        return Objection(
            reasons.CIRCUIT_UNKNOWN, "the circuit does not have the profile or shape that the round needs", wait=True
        )
    return None


def marks_are_needed(case: Case) -> Objection | None:
    """Objects to more marks than the workload's policy needs nodes; each recent decision about it allows one step more."""
    epoch = case.parts.key_epoch
    opened = case.open
    circuit = circuit_of(epoch, opened.circuit)
    workload = find_workload(case.local.view, ObjectId(opened.object_id))
    if circuit is None or circuit.shape != "top" or workload is None or not case.local.view.reads_policy():
        return None
    steps = mark_steps(epoch, case.local.view.policy().profile, len(opened.candidates))
    limit = marks_max(manner_of(workload.envelope), len(opened.replicas), steps, case.recent_decisions())
    if marks_asked(circuit, len(opened.candidates)) > limit:
        return Objection(reasons.CIRCUIT_UNKNOWN, "the round asks for more marks than its replicas and earlier decisions allow")
    return None


def coordinator_is_ranked(case: Case) -> Objection | None:
    shard = Shard(case.open.shard)
    term = Term(case.open.term)
    if shard != shard_of(ObjectId(case.open.object_id)):
        return Objection(reasons.NOT_COORDINATOR, "the object belongs to another shard")
    if not case.local.ranking.may_coordinate(case.coordinator, shard, term):
        behind = term > case.local.ranking.term()
        return Objection(
            reasons.NOT_COORDINATOR, "the coordinator is not among the first ranks of the shard in this term", wait=behind
        )
    return None


def coordinator_has_its_turn(case: Case) -> Objection | None:
    """Objects to a stand-in while a rank above it answers, and to a term that has not begun or is long over."""
    local = case.local
    term = Term(case.open.term)
    if not compatibility.FIRST_HAND.is_in(local.view.policy().least_version):
        return None
    if not local.serves_term(term):
        return Objection(reasons.NOT_COORDINATOR, "the round belongs to another term", wait=term > local.ranking.term())
    if not local.may_act(case.coordinator, Shard(case.open.shard), term):
        return Objection(reasons.NOT_COORDINATOR, "a coordinator of a higher rank answers", wait=True)
    return None


def replicas_lack_holders(case: Case) -> Objection | None:
    """Objects to replicas that a node holds. The node's announcement that it has released them may be under way."""
    if case.held_before:
        message = "a node tells the committee that it runs the replica, and the coordinator does not hear that node"
        return Objection(reasons.HELD_ELSEWHERE, message, wait=True, replicas=case.held_before)
    return None


def round_is_open(case: Case) -> Objection | None:
    if case.local.wall_s() > case.open.expires_s:
        return Objection(reasons.ROUND_EXPIRED, "the round is over")
    if case.open.expires_s > case.local.latest_end_s():
        return Objection(reasons.ROUND_EXPIRED, "the round would last longer than allowed")
    return None


def members_are_a_quorum(case: Case) -> Objection | None:
    """Objects unless the members are the threshold or up to two more, sorted, of this committee, and include this member.

    The threshold alone is enough only if no other member could check the decision. This member may learn later that one is gone.
    """
    decryptor = case.parts.decryptor
    epoch = case.parts.key_epoch
    members = case.request.members
    if decryptor is None:
        return Objection(reasons.NO_SHARE, "this node holds no share of the epoch's key")
    sizes = range(epoch.threshold, epoch.threshold + 3)
    is_quorum = list(members) == sorted(set(members)) and len(members) in sizes and members[-1] <= len(epoch.committee)
    if not is_quorum or decryptor.member not in members:
        return Objection(reasons.MEMBERS_WRONG, "the members are not a sorted quorum that includes this member")
    if len(members) == epoch.threshold and possible_checkers(epoch, members, case.local.cannot_check(case.open.round)):
        return Objection(
            reasons.MEMBERS_WRONG, "the quorum has no member to check the decision, although a live member could", wait=True
        )
    return None


def generation_is_anchored(case: Case) -> Objection | None:
    """Objects unless the template's generation is the chain's and the replicas are wanted.

    Scaling up may not be in this member's view yet.
    """
    workload = find_workload(case.local.view, ObjectId(case.open.object_id))
    if workload is None or workload.generation < case.open.generation:
        return Objection(reasons.NOT_ANCHORED, "the chain has no such generation", wait=True)
    if workload.generation > case.open.generation:
        return Objection(reasons.NOT_ANCHORED, "the chain has a newer generation")
    if list(case.open.replicas) != sorted(set(case.open.replicas)):
        return Objection(reasons.NOT_ANCHORED, "the replicas are not ascending")
    if case.open.replicas[-1] >= workload.envelope.replicas:
        return Objection(reasons.NOT_ANCHORED, "the chain has fewer replicas", wait=True)
    return None


def demand_is_anchored(case: Case) -> Objection | None:
    """Objects unless the demand is the chain's for this workload and epoch, made from the resources that the envelope names."""
    workload = find_workload(case.local.view, ObjectId(case.open.object_id))
    demand = find_demand(case.local.view, ObjectId(case.open.object_id), case.open.epoch)
    if workload is None or demand is None or demand.demand != case.open.demand:
        return Objection(reasons.DEMAND_NOT_ANCHORED, "the chain has no such demand in this epoch", wait=True)
    if demand.resources != workload.envelope.resources:
        return Objection(reasons.DEMAND_NOT_ANCHORED, "the demand was made for other resources", wait=True)
    return None


def candidates_are_complete(case: Case) -> Objection | None:
    """Objects unless the candidates are exactly the eligible nodes less the excluded ones, each once, in the drawn order."""
    workload = find_workload(case.local.view, ObjectId(case.open.object_id))
    if workload is None:
        return Objection(reasons.NOT_ANCHORED, "the chain has no such workload", wait=True)
    listed = tuple(PeerId(peer) for peer in case.open.candidates)
    eligible_peers = eligible_nodes(case.local.view, workload.envelope)
    eligible_peers -= excluded_nodes(case.local.view.nodes(), eligible_peers, case.exclusions)
    eligible_peers -= out_of_reach(case.local.view, workload.object_id, case.exclusions)
    profile = case.local.view.policy().profile if case.local.view.reads_policy() else None
    replicas = len(case.open.replicas)
    circuit = (
        choose_circuit(case.parts.key_epoch, profile, candidates=len(eligible_peers), replicas=replicas) if profile else None
    )
    view = case.local.view
    opened = case.open
    is_ahead = isinstance(opened, DrawnOpen) and opened.draw > draws.DRAWS_AHEAD_MAX + case.recent_decisions()
    if is_ahead and not draws.is_any_draw_allowed(view, workload):
        return Objection(reasons.CANDIDATES_WRONG, "the draw of candidates is further ahead than the decisions so far allow")
    if isinstance(opened, DrawnOpen) and circuit:
        term = Term(opened.term)
        places = circuit.candidates
        candidate_draws = draws.CandidateDraws(
            view=view, workload=workload, term=term, able=eligible_peers, places=places, replicas=opened.replicas
        )
        expected = candidate_draws.candidates(opened.draw)
    else:
        expected = candidates_of(workload.seed, RoundId(case.open.round), eligible_peers, circuit) if circuit else ()
    if listed == expected:
        return None
    if missing := tuple(peer for peer in expected if peer not in listed):
        return Objection(
            reasons.CANDIDATE_OMITTED, "an eligible node is neither a candidate nor excluded", wait=True, peers=missing
        )
    return Objection(reasons.CANDIDATES_WRONG, "a candidate is not eligible, or the order is not the beacon's", wait=True)


def candidates_have_company(case: Case) -> Objection | None:
    """Objects if the round asks a few strangers without their permission, which may not be in this member's view yet."""
    object_id = ObjectId(case.open.object_id)
    workload = find_workload(case.local.view, object_id)
    asks_no_stranger = any(exclusion.reason in NARROW for exclusion in case.exclusions)
    if workload is None or asks_no_stranger or has_company(case.local.view, object_id, workload.envelope):
        return None
    message = "the workload selects few nodes of other organisations, without their permission"
    return Objection(reasons.FEW_CANDIDATES, message, wait=True)


def company_is_left(case: Case) -> Objection | None:
    """Objects if exclusions leave too few strangers; only reasons that no coordinator can bring about lower the number needed."""
    workload = find_workload(case.local.view, ObjectId(case.open.object_id))
    circuit = circuit_of(case.parts.key_epoch, case.open.circuit)
    if workload is None or circuit is None or not isinstance(case.open, DrawnOpen):
        return None
    certain = {
        PeerId(exclusion.peer) for exclusion in case.exclusions if is_certain(exclusion, case.earlier, case.used_up, case.local)
    }
    places_max = draws.places_max(case.parts.key_epoch, circuit.profile)
    if keeps_company(case.local.view, workload, map(PeerId, case.open.candidates), certain, most=places_max):
        return None
    return Objection(reasons.FEW_CANDIDATES, "too few nodes of other organisations remain after the exclusions")


def company_answers(case: Case) -> Objection | None:
    """Objects if too many of the strangers that are not gone have sent no commitment: the round would single out the rest."""
    local = case.local
    alive = [peer for peer in map(PeerId, case.open.candidates) if peer in case.commits or not local.is_gone(peer)]
    if len(alive) == len(case.commits) or not compatibility.FIRST_HAND.is_in(local.view.policy().least_version):
        return None
    if enough_strangers_answer(local.view, ObjectId(case.open.object_id), alive, case.commits):
        return None
    return Objection(reasons.FEW_CANDIDATES, "most nodes of other organisations do not answer", wait=True)


def exclusions_are_founded(case: Case) -> Objection | None:
    """Objects if a node is left out for a reason that this member knows to be wrong; its view of gone nodes may be behind."""
    committee = tuple(case.parts.key_epoch.committee)
    wrong = [
        exclusion for exclusion in case.exclusions if not is_founded(exclusion, case.open, case.earlier, case.local, committee)
    ]
    if not wrong:
        return None
    return Objection(
        reasons.EXCLUSION_UNFOUNDED,
        f"a node is left out as {wrong[0].reason}, which this member cannot confirm",
        wait=all(exclusion.reason == reasons.GONE for exclusion in wrong),
        peers=tuple(PeerId(exclusion.peer) for exclusion in wrong),
    )


def domains_are_served(case: Case) -> Objection | None:
    """Objects if the round leaves out more organisations or regions than the workload's other replicas can have served."""
    workload = find_workload(case.local.view, ObjectId(case.open.object_id))
    if workload is None:
        return None
    wrong = unfounded_exclusions(
        workload.envelope.apart, case.exclusions, placed=workload.envelope.replicas - len(case.open.replicas)
    )
    if not wrong:
        return None
    message = "the round leaves out an organisation or a region that the workload's rules do not"
    return Objection(reasons.EXCLUSION_UNFOUNDED, message, wait=True)


def refusals_are_private(case: Case) -> Objection | None:
    """Objects if a round whose marks are sealed leaves out a node that refused: that would tell every candidate of its mark."""
    refusers = tuple(PeerId(exclusion.peer) for exclusion in case.exclusions if exclusion.reason == reasons.REFUSED)
    if refusers and case.parts.key_epoch.seals_marks:
        return Objection(reasons.EXCLUSION_UNFOUNDED, "this epoch leaves out no node for a refusal", peers=refusers)
    return None


def silence_is_heard(case: Case) -> Objection | None:
    """Objects unless each candidate without a commitment did not answer this member either.

    Only an answer within a quarter of ``commit_s`` counts. The coordinator waits twice as long, so that what this member passes
    on still reaches it.
    """
    absent = tuple(peer for peer in map(PeerId, case.open.candidates) if peer not in case.commits)
    if not absent:
        return None
    search = case.search
    patience_s = case.local.settings.commit_s / 4
    if search is None or not search.peers.issuperset(absent):
        message = "a candidate did not commit, and the coordinator did not ask this member to look for it"
        return Objection(reasons.CANDIDATE_OMITTED, message, wait=True, peers=absent)
    if committed := tuple(peer for peer in absent if search.found_s.get(peer, float("inf")) <= search.begun_s + patience_s):
        return Objection(
            reasons.CANDIDATE_OMITTED, "a candidate was left out although it committed to this member", peers=committed
        )
    if case.local.now() < search.begun_s + patience_s:
        return Objection(reasons.CANDIDATE_OMITTED, "this member is still looking for a candidate", wait=True, peers=absent)
    return None


def telemetry_is_fresh(case: Case) -> Objection | None:
    """Objects to a digest that occurs twice in the round, and to a digest or pad that another signer or round has used."""
    digests = list(case.commits.values())
    copied = [peer for peer, digest in case.commits.items() if digests.count(digest) > 1]
    round = RoundId(case.open.round)
    for by_peer in (case.commits, case.pads):
        copied += [peer for peer, digest in by_peer.items() if case.used.get(digest, (peer, round)) != (peer, round)]
    if copied:
        return Objection(
            reasons.CIPHERTEXT_REUSED,
            "a candidate committed to telemetry that was used before",
            peers=tuple(dict.fromkeys(copied)),
        )
    return None


def telemetry_is_here(case: Case) -> Objection | None:
    """Objects unless all committed telemetry has arrived from its signer, with the digest that was committed."""
    missing = tuple(peer for peer, digest in case.commits.items() if case.held.get(peer) != digest)
    if missing:
        return Objection(reasons.TELEMETRY_MISSING, "committed telemetry has not arrived", wait=True, peers=missing)
    return None


MEMBER_CHECKS: Sequence[Check] = (
    epoch_is_ours,
    circuit_is_registered,
    marks_are_needed,
    coordinator_is_ranked,
    coordinator_has_its_turn,
    round_is_open,
    members_are_a_quorum,
    generation_is_anchored,
    replicas_lack_holders,
    demand_is_anchored,
    candidates_are_complete,
    candidates_have_company,
    refusals_are_private,
    exclusions_are_founded,
    domains_are_served,
    company_is_left,
    company_answers,
    silence_is_heard,
    telemetry_is_fresh,
    telemetry_is_here,
)
"""The checks run in this order: permanent faults come before inputs that may still arrive."""


def first_objection(case: Case, checks: Sequence[Check] = MEMBER_CHECKS) -> Objection | None:
    """Returns the first objection, or None if all checks pass. Objections that can be waited out come last."""
    objections = [objection for check in checks if (objection := check(case)) is not None]
    return min(objections, key=lambda objection: objection.wait, default=None)
