"""What the machines of a round ask for: whatever leaves this process or takes time.

A machine is given values and gives back a list of these, to be begun in order. What was journalled before a machine returned
is durable before its first effect is begun, so that no promise leaves the node that a crash could make it forget.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from veil.types import Digest, PeerId, ReplicaKey, RoundId, Shard
from veil.wire.placement.holdings import HoldingsQuestion
from veil.wire.placement.pads import PadsQuestion
from veil.wire.placement.rounds import AnyBound, InstanceStatus, Transcript
from veil.wire.signed import Signed

ROUND = "round/1"
RENEW = "renew/1"
PENDING = "pending/1"
HOLDINGS = "holdings/1"
PADS = "pads/1"

REFETCH_S = 0.5
"""Between two attempts to get a content that nobody reachable had."""


@dataclass(frozen=True, slots=True)
class Send:
    """One message, one way; lost ones are sent again within ``deadline_s`` (receivers take repetitions)."""

    peer: PeerId
    message: Signed
    protocol: str = ROUND
    deadline_s: float = 5.0


@dataclass(frozen=True, slots=True)
class AskRenewal:
    """Send a Renew and bring back the RenewReply (:meth:`Renewals.on_reply`). Never repeated: the next one is due soon."""

    peer: PeerId
    key: ReplicaKey
    message: Signed


@dataclass(frozen=True, slots=True)
class AskHoldings:
    """Have ``peer`` say what it holds (:meth:`Core.on_holdings`). Whoever asks repeats it."""

    peer: PeerId
    question: HoldingsQuestion


@dataclass(frozen=True, slots=True)
class Evaluate:
    """Have the evaluator of ``epoch`` run ``circuit``; evaluations queue."""

    round: RoundId
    epoch: int
    circuit: str
    demand: bytes
    telemetry: Sequence[bytes | None]


@dataclass(frozen=True, slots=True)
class FetchContent:
    """A content by digest. Machines ask again until they have it: whoever performs this asks the mesh at most once at a time,
    and not within REFETCH_S of a failure."""

    digest: Digest


@dataclass(frozen=True, slots=True)
class MakePads:
    """A batch of this node's own pads, in the background (:meth:`Core.on_pads_made`)."""

    epoch: int


@dataclass(frozen=True, slots=True)
class AskPads:
    """Have ``peer`` hold a batch of this node's pads, and say whether it does. Whoever asks repeats it."""

    peer: PeerId
    question: PadsQuestion


@dataclass(frozen=True, slots=True)
class CheckPads:
    """Whether ``content`` is a batch that ``maker`` proved, in the background (:meth:`Core.on_pads_checked`)."""

    epoch: int
    maker: PeerId
    batch: Digest
    content: bytes


@dataclass(frozen=True, slots=True)
class DropContent:
    """A content that this node need not keep any more."""

    digest: Digest


@dataclass(frozen=True, slots=True)
class Append:
    """One append to a shard's log. ``data`` is the encoded LeafBatch: kept here and pushed to ``holders`` first."""

    shard: Shard
    sequence: int
    root: Digest
    count: int
    data: bytes
    holders: tuple[PeerId, ...]


@dataclass(frozen=True, slots=True)
class TakeTurn:
    """Have the registry keep the log of ``shard`` for this node alone for a while (:meth:`Core.on_turn` says from when on)."""

    shard: Shard


@dataclass(frozen=True, slots=True)
class Show:
    """A replica's pending state has changed: report it here and tell the home nodes."""

    key: ReplicaKey
    status: InstanceStatus


@dataclass(frozen=True, slots=True)
class ReplicaGone:
    """A retired replica runs nowhere any more."""

    key: ReplicaKey


@dataclass(frozen=True, slots=True)
class Keep:
    """A round's transcript is to be kept for whoever checks the decision later. ``role``: of a coordinator, or of a member."""

    round: RoundId
    role: Literal["coordinator", "member"]
    transcript: Transcript


@dataclass(frozen=True, slots=True)
class KeepLeaf:
    """What a leaf of the log stands for, and who signed it before, is to be kept as long as its round's transcript."""

    bound: AnyBound


Effect = (
    Send
    | AskRenewal
    | AskHoldings
    | Evaluate
    | FetchContent
    | MakePads
    | AskPads
    | CheckPads
    | DropContent
    | Append
    | TakeTurn
    | Show
    | ReplicaGone
    | Keep
    | KeepLeaf
)
Effects = list[Effect]
