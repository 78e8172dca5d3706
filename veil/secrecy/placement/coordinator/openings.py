"""Makes the message that opens a round: which nodes it asks, with which circuit, and under which name."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from msgspec import structs

from veil.base.bounded_dict import BoundedDict
from veil.base.types import PeerId, RoundId
from veil.model.wire.nodes import CircuitInfo, KeyEpoch
from veil.model.wire.objects import DemandEnvelope
from veil.model.wire.placement.rounds import CANDIDATES_MAX, DrawnOpen, Exclusion, Open, round_name
from veil.secrecy.fhe.circuits.spec import EXACT_MIN
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.attempts import handout_for
from veil.secrecy.placement.coordinator.backlog import BacklogEntry
from veil.secrecy.placement.coordinator.narrowing import AskedNodes, choose_nodes, has_data
from veil.secrecy.placement.coordinator.offers import Handout
from veil.secrecy.placement.coordinator.waiting.search import Slice, next_slice
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.refusals import lacks_room
from veil.secrecy.placement.rules import draws
from veil.secrecy.placement.rules.apart import NO_RULES, Tally
from veil.secrecy.placement.rules.company import has_company, keeps_company
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, candidates_of, choose_circuit, eligible_nodes
from veil.secrecy.placement.rules.policies import manner_of
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.reach import RoundReach, nodes_beyond
from veil.secrecy.placement.settings import ROUNDS_HELD_MAX
from veil.secrecy.placement.site_refusals import SiteRefusals


class RoundObstacle(NamedTuple):
    """Says why there can be no round, and under which rules."""

    reason: str
    message: str
    tally: Tally = NO_RULES


TOO_FEW_SELECTED = RoundObstacle(reasons.FEW_CANDIDATES, "it selects few nodes of other organisations, without their permission")
TOO_FEW_TOGETHER = RoundObstacle(reasons.FEW_CANDIDATES, "too few nodes of other organisations are left to be asked together")
NO_NODE_LACKS = RoundObstacle(reasons.NO_NODE_FITS, "no node that lacks a replica can take one now")


def no_candidates(sites: SiteRefusals, workload: AnchoredWorkload, replica: int) -> RoundObstacle:
    """Returns the obstacle of a workload for which no node is eligible."""
    requirement = "has its datasets and matches" if workload.envelope.datasets else "matches"
    no_node = reasons.NO_CANDIDATES, f"no Active node {requirement} what its placement asks for"
    return RoundObstacle(*sites.explain(workload, replica) or no_node)


@dataclass(frozen=True, slots=True, kw_only=True)
class RoundPlan:
    """Holds what a round will be about once it has its turn. ``holders`` has the nodes of the workload's other replicas."""

    group: list[BacklogEntry]
    workload: AnchoredWorkload
    epoch: KeyEpoch
    holders: Mapping[int, PeerId]
    nodes: AskedNodes
    handout: Handout
    circuit: CircuitInfo


class RoundOpenings:
    """Makes the openings of one coordinator, each with a round ID of its own."""

    def __init__(self, local: Local, sites: SiteRefusals) -> None:
        self.local = local
        self._sites = sites
        self._used_ids = BoundedDict[RoundId, None](ROUNDS_HELD_MAX)

    def plan(
        self, group: list[BacklogEntry], epoch: KeyEpoch, workload: AnchoredWorkload, holders: Mapping[int, PeerId]
    ) -> RoundPlan | RoundObstacle:
        """Returns the next round about ``group``, which are replicas of ``workload``."""
        view = self.local.view
        profile = self.local.view.policy().profile
        if not (eligible_peers := eligible_nodes(view, workload.envelope)):
            return no_candidates(self._sites, workload, group[0].wanted.replica)
        reach = group[0].reach or RoundReach.ALL
        if reach is RoundReach.ALL and not has_company(view, workload.object_id, workload.envelope):
            return TOO_FEW_SELECTED
        unreached = eligible_peers & nodes_beyond(view, workload.object_id, reach)
        if workload.envelope.steering.every_node and all(
            map(self.local.is_gone, eligible_peers.difference(holders.values(), unreached))
        ):
            return NO_NODE_LACKS
        absent = self._exclusions(group[0], eligible_peers - unreached)
        places_max = draws.places_max(epoch, profile)
        if unreached:
            absent = [Exclusion(peer=min(unreached), reason=reach.value), *absent][:CANDIDATES_MAX]
        exact = len(eligible_peers) >= EXACT_MIN and any(circuit.exact for circuit in epoch.circuits)
        nodes = choose_nodes(
            view, workload, group, absent, holders=holders, certain=self._certainly_excluded(absent), most=places_max, exact=exact
        )
        if nodes.obstacle is not None:
            return RoundObstacle(*nodes.obstacle)
        handout = handout_for(epoch, profile, manner_of(workload.envelope), group, len(nodes.asked))
        handout = replace(handout, tally=nodes.tally, data=workload.envelope.steering if has_data(workload, group[0]) else None)
        circuit = choose_circuit(epoch, profile, candidates=len(nodes.asked), replicas=len(group), marks=handout.marks)
        if circuit is None:
            return RoundObstacle(reasons.EPOCH_MISSING, "the key epoch has no circuit of the cluster's profile")
        served = handout.progress.taken if unreached and not handout.manner.again else {}
        if nodes.asked <= handout.progress.refused.union(served):
            return RoundObstacle(reasons.NO_NODE_FITS, "no eligible node is left to ask", nodes.tally)
        if circuit.shape == "choose" and handout.manner.spread and not epoch.seals_marks:
            group = group[:1]
        handout = replace(handout, exact=circuit.exact)
        return RoundPlan(
            group=group, workload=workload, epoch=epoch, holders=holders, nodes=nodes, handout=handout, circuit=circuit
        )

    def _exclusions(self, entry: BacklogEntry, eligible_peers: set[PeerId]) -> list[Exclusion]:
        """Returns whom the next round leaves out, and why."""
        gone = {peer for peer in eligible_peers - entry.insisted if self.local.is_gone(peer)}
        exclusions = {peer: Exclusion(peer=peer, reason=reasons.GONE) for peer in gone}
        exclusions |= {peer: exclusion for peer, exclusion in entry.left_out.items() if peer in eligible_peers}
        return [exclusions[peer] for peer in sorted(exclusions)][:CANDIDATES_MAX]

    def make(self, plan: RoundPlan, demand: DemandEnvelope) -> tuple[Open, Slice]:
        """Returns the opening, and where its candidates stand in the search for room."""
        view = self.local.view
        workload = plan.workload
        term = self.local.ranking.term()
        replicas = tuple(entry.wanted.replica for entry in plan.group)
        places = plan.circuit.candidates
        candidate_draws = draws.CandidateDraws(
            view=view, workload=workload, term=term, able=plan.nodes.asked, places=places, replicas=replicas
        )
        furthest = max((entry.search for entry in plan.group), key=lambda search: search.draw)
        search_slice = next_slice(candidate_draws, furthest, plan.holders.values())
        fields: dict[str, Any] = {
            "shard": shard_of(workload.object_id),
            "term": term,
            "object_id": workload.object_id,
            "generation": workload.generation,
            "replicas": replicas,
            "epoch": plan.epoch.epoch,
            "circuit": plan.circuit.name,
            "demand": demand.demand,
            "expires_s": self.local.wall_s() + int(self.local.settings.round_s),
            "excluded": tuple(exclusion.peer for exclusion in plan.nodes.exclusions),
            "optimistic": plan.group[0].optimistic,
        }
        if not draws.are_due(view):
            round = RoundId(self.local.random.bytes(16))
            return Open(
                **fields, round=round, candidates=candidates_of(workload.seed, round, candidate_draws.able, plan.circuit)
            ), search_slice
        drawn = DrawnOpen(
            **fields, round=bytes(16), candidates=candidate_draws.candidates(search_slice.draw), draw=search_slice.draw
        )
        return self._with_round_id(drawn), search_slice

    def _with_round_id(self, opened: DrawnOpen) -> DrawnOpen:
        while (name := round_name(opened, self.local.peer)) in self._used_ids:
            opened = structs.replace(opened, expires_s=opened.expires_s + 1)  # the same one in the same second is another round
        self._used_ids[name] = None
        return structs.replace(opened, round=name)

    def keeps_company(self, plan: RoundPlan, opened: Open) -> bool:
        """True if members will hold that enough nodes of other organisations are asked together, as far as this node can tell."""
        view = self.local.view
        asked = map(PeerId, opened.candidates)
        certain = self._certainly_excluded(plan.nodes.exclusions)
        places_max = draws.places_max(plan.epoch, view.policy().profile)
        return not isinstance(opened, DrawnOpen) or keeps_company(view, plan.workload, asked, certain, most=places_max)

    def _certainly_excluded(self, exclusions: Sequence[Exclusion]) -> set[PeerId]:
        """Returns the excluded nodes whose reason no coordinator can have provoked."""
        certain_reasons = (reasons.GONE, reasons.TELEMETRY_MISSING, reasons.BUDGET_EXHAUSTED)
        return {
            PeerId(exclusion.peer)
            for exclusion in exclusions
            if exclusion.reason in certain_reasons or lacks_room(exclusion, self.local.cluster)
        }
