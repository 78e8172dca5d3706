"""Placement policies decide what a node says about itself in a round, and how replicas are handed out down the decided order.

A policy needs no circuit of its own. Every node computes one score from what it alone knows, in clear and at full precision, and
sends it encrypted; the circuit compares scores of nodes that have room. So a new policy is a few lines here. A score stays
secret; who wins by it does not (docs/concepts/privacy.md has what each policy tells). A score of "never" looks like any other on
the wire: it is how a node keeps its quota, takes the workloads of some owners alone, and keeps replicas of one workload apart.
"""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from veil.base.types import Figures, ObjectId, ReplicaKey
from veil.model.wire.needs import MachineNeeds
from veil.model.wire.objects import Envelope, Resources
from veil.model.wire.site_rules import SiteRefusal

NEVER = 1.0
"""A node that scores this or more gets no replica, whatever is asked."""

_LAST = math.nextafter(NEVER, 0.0)

PRIORITIES = 3
"""How many priorities there are: 0 is asked before 1, 1 before 2."""

TURN_HALF_LIFE_S = 600.0
"""After this long a node that was given a replica is half as far back in its priority's queue, for that replica's owner."""

COST_MAX = 1000
"""The cost from which all nodes score alike, in whatever unit the cluster's members have agreed on."""

LATENCY_MAX_MS = 500.0
"""The latency from which all nodes score alike."""


@dataclass(frozen=True, slots=True)
class Manner:
    """Says how a policy hands out replicas."""

    spread: bool
    """True if each node gets one replica; else all go to the first node that accepts them."""
    again: bool = True
    """True if a node may get a second one of the same workload."""


FILL = Manner(spread=False)
SPREAD = Manner(spread=True)
APART = Manner(spread=True, again=False)

_MANNERS = {
    "BinPack": FILL,
    "Spread": SPREAD,
    "PriorityRoundRobin": SPREAD,
    "LowestCost": FILL,
    "LowestLatency": FILL,
}
POLICIES = tuple(_MANNERS)

OWNER = ""
"""Stands for the node's own organisation where a *borrower* is named: the organisation whose workload takes room here."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LentShare:
    """Describes a node's share at one moment. Guests can find out all of it, so none of it may follow the owner's load."""

    size: Figures
    disk_taken_bytes: int = 0
    """What guests have on their disk beyond the promises."""
    kept_bytes: Mapping[ObjectId, int] = field(default_factory=dict)
    """The part of that which is in unused claims, by the StatefulSet or the claim that they were made for."""
    is_disk_short: bool = False
    closed: bool = False
    instances_max: int = 0
    """How many replicas the whole node may have; 0 for any number."""

    @property
    def is_empty(self) -> bool:
        """True if no container can run in it, not even one that asks for nothing."""
        return not (self.size.cpu_milli and self.size.memory_bytes)

    @property
    def guests_max(self) -> int:
        """How many of ``instances_max`` are the guests'."""
        return 0 if self.is_empty else self.instances_max // 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Traits:
    """Holds what a node's operator says of it. It never leaves the node in clear."""

    priority: int = 1
    """The node's priority, from 0 to PRIORITIES - 1."""
    cost: int = COST_MAX
    """The node's cost, from 0 to COST_MAX."""
    latencies_ms: Mapping[str, float] = field(default_factory=dict)
    """The node's latency to each region; a region that is not here is the farthest."""
    quota: int = 0
    """How many replicas of one owner this node takes; 0 for any number."""
    accepts: Callable[[ObjectId], bool] = lambda workload: True
    """True if the node may run workloads of this one's namespace for now."""
    gives: Callable[[ObjectId, MachineNeeds], bool] = lambda workload, needs: True
    """True if a workload would have here what it asks of the machine (:mod:`veil.model.manifest.machine_needs`)."""
    has_gpus: Callable[[ReplicaKey, Resources], bool] = lambda key, resources: True
    """True if enough GPUs of the vendor, model and memory that a replica asks for are left in its room."""
    refuses: Callable[[ObjectId, MachineNeeds], SiteRefusal | None] = lambda workload, needs: None
    """Returns the rule of this node that refuses a workload's datasets or images. It is asked before anything about room."""
    overhead_bytes: Callable[[Mapping[str, str]], int] = lambda selector: 0
    """What each container of a workload with that node selector takes of memory here, beside what it asks for."""
    share: Callable[[], LentShare | None] = lambda: None
    """Returns what the node lends; None if that is whatever is free."""
    borrower: Callable[[ObjectId], str | None] = lambda workload: None
    """Returns a workload's organisation, or OWNER; None if the chain does not say."""
    quota_of: Callable[[str], Figures | None] = lambda borrower: None
    """Returns how much of the share an organisation may hold; None for all of it."""
    keeps_data: Callable[[ObjectId], bool] = lambda workload: True
    """True if the operator lets the workload leave data here."""
    terms: Callable[[], object] = lambda: None
    """Returns a value that changes whenever the operator's terms let other guests in."""
    withheld: Callable[[ObjectId], Figures | None] = lambda workload: None
    """Returns the secret reserve of a node without a share, unless the workload may use it."""
    answered: Callable[[ObjectId], None] = lambda workload: None
    """Is called once for each round that the node answers, for the operator's count."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CandidateState:
    """Holds what a node knows of itself at the moment of a round."""

    left_over: float
    """How empty the node is: 0 (nearly full) to below 1, as :meth:`veil.secrecy.fhe.ports.Encryptor.left_over` gives it."""
    since_last_s: float
    """Seconds since it was last given a replica of the workload's owner; infinite for never."""
    holds_same: bool
    """True if it holds a replica of this generation of the workload already."""
    held_of_owner: int
    """How many replicas the node holds for the owner of the workload's namespace."""
    closed: bool = False
    """True if the node takes nothing new for now, or nothing of that workload."""
    had_turn: bool = False
    """True if the round follows up on a decision in which the node took a replica, or the node has more than its share."""


def manner_of(envelope: Envelope) -> Manner:
    """Returns how the coordinator hands out this workload's replicas."""
    if envelope.anti_affinity:
        return APART
    return SPREAD if envelope.apart else _MANNERS.get(envelope.policy, FILL)


def forbids(envelope: Envelope, traits: Traits, state: CandidateState) -> bool:
    """True if this node may not take one more replica of that workload, whatever room it has. Asked again at each offer."""
    if state.closed or (envelope.anti_affinity and state.holds_same):
        return True
    return traits.quota > 0 and state.held_of_owner >= traits.quota


def score(envelope: Envelope, traits: Traits, state: CandidateState) -> float | None:
    """Returns 0 (wanted most) up to NEVER; None for best-fit, which depends on what is asked, and no candidate knows that.

    An unknown policy is NEVER: this node cannot say what it would mean. Where replicas are spread, a node that had its turn
    *steps back*: it takes the worst score below NEVER, so that the next decision marks the others.
    """
    if forbids(envelope, traits, state):
        return NEVER
    if state.had_turn and manner_of(envelope).spread:
        return _LAST
    match envelope.policy:
        case "BinPack":
            return None
        case "Spread":
            value = 1.0 - state.left_over
        case "PriorityRoundRobin":
            value = (traits.priority + 2.0 ** (-state.since_last_s / TURN_HALF_LIFE_S)) / PRIORITIES
        case "LowestCost":
            value = math.sqrt(traits.cost / COST_MAX)
        case "LowestLatency":
            value = math.sqrt(traits.latencies_ms.get(envelope.region, LATENCY_MAX_MS) / LATENCY_MAX_MS)
        case _:
            return NEVER
    return min(max(value, 0.0), _LAST)
