"""Defines the effects that a round's state machines return: all that leaves this process or takes time.

A state machine takes values and returns a list of effects, which the service starts in order. What the machine has journalled is
durable before its first effect starts, so the node sends no promise that a crash could make it forget.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal

from veil.base.types import Digest, PeerId, ReplicaKey, RoundId, Shard
from veil.model.wire.peers.status import StatusRecord
from veil.model.wire.placement.holders import Holding
from veil.model.wire.placement.holdings import HoldingsQuestion
from veil.model.wire.placement.pads import PadsQuestion
from veil.model.wire.placement.rounds import AnyBound, InstanceStatus, Transcript
from veil.model.wire.signed import Signed

ROUND = "round/1"
PENDING = "pending/1"
HOLDINGS = "holdings/1"
HOLDERS = "holders/1"
PROBE = "probe/1"
PADS = "pads/1"

ROUND_BUNDLE = "round/2"
PENDING_BUNDLE = "pending/2"
BUNDLED = {ROUND: ROUND_BUNDLE}
"""Maps a protocol for single messages to the one that carries several of them in one request."""

REFETCH_S = 0.5
"""How long to wait between two attempts to get a content that no reachable node had."""


@dataclass(frozen=True, slots=True)
class Send:
    """Sends one message, one way. A lost one is sent again within ``deadline_s``, so receivers tolerate repetitions."""

    peer: PeerId
    message: Signed
    protocol: str = ROUND
    deadline_s: float = 5.0


@dataclass(frozen=True, slots=True)
class SendStatus:
    """Sends a replica's record and brings back the answer (:meth:`Core.on_ack`). Never repeated: the next one is due soon."""

    peer: PeerId
    key: ReplicaKey
    record: StatusRecord


@dataclass(frozen=True, slots=True)
class AskHoldings:
    """Asks ``peer`` what it holds (:meth:`Core.on_holdings`). The coordinator repeats it."""

    peer: PeerId
    question: HoldingsQuestion


@dataclass(frozen=True, slots=True)
class AnnounceHolding:
    """Tells a committee member what this node holds, and brings back the answer (:meth:`Announcements.on_heard`)."""

    peer: PeerId
    holding: Holding
    sent_s: float


@dataclass(frozen=True, slots=True)
class ProbePeer:
    """Asks ``peer`` for an empty answer (:meth:`PeerProbes.on_answer`). Never repeated."""

    peer: PeerId


@dataclass(frozen=True, slots=True)
class Evaluate:
    """Has the evaluator of ``epoch`` run ``circuit``; evaluations queue."""

    round: RoundId
    epoch: int
    circuit: str
    demand: bytes
    telemetry: Sequence[bytes | None]


@dataclass(frozen=True, slots=True)
class FetchContent:
    """Fetches a content by digest.

    Machines ask again until they have it: the service asks the mesh at most once at a time, and not within REFETCH_S of a
    failure. The other fields say where to ask first and for how long; all members are searched after that.
    """

    digest: Digest
    holders: tuple[PeerId, ...] = field(default=(), compare=False)
    workload: bytes = field(default=b"", compare=False)
    """The ID of the workload that the content belongs to. Its home nodes and the committee count as holders."""
    size_bytes: int = field(default=0, compare=False)
    """About how large the content is; 0 for a small one."""
    nearer: tuple[PeerId, ...] = field(default=(), compare=False)
    """Nodes that may have it, and are asked before the ``holders``: those are on a slow line."""


@dataclass(frozen=True, slots=True)
class MakePads:
    """Makes a batch of this node's own pads, in the background (:meth:`Core.on_pads_made`)."""

    epoch: int


@dataclass(frozen=True, slots=True)
class AskPads:
    """Asks ``peer`` to hold a batch of this node's pads, and to say whether it does. This node repeats the question."""

    peer: PeerId
    question: PadsQuestion


@dataclass(frozen=True, slots=True)
class CheckPads:
    """Checks whether ``content`` is a batch that ``maker`` proved, in the background (:meth:`Core.on_pads_checked`)."""

    epoch: int
    maker: PeerId
    batch: Digest
    content: bytes


@dataclass(frozen=True, slots=True)
class DropContent:
    """Drops a content that this node no longer needs."""

    digest: Digest


@dataclass(frozen=True, slots=True)
class Append:
    """Appends once to a shard's log. ``data`` is the encoded LeafBatch: kept here and pushed to ``holders`` first."""

    shard: Shard
    sequence: int
    root: Digest
    count: int
    data: bytes
    holders: tuple[PeerId, ...]


@dataclass(frozen=True, slots=True)
class TakeTurn:
    """Asks the registry for a *turn*: a time in which only this node appends to the log of ``shard``.

    :meth:`Core.on_turn` reports when it begins.
    """

    shard: Shard


@dataclass(frozen=True, slots=True)
class Show:
    """Reports a replica's changed pending state here, and tells the home nodes."""

    key: ReplicaKey
    status: InstanceStatus
    is_queued: bool = False


@dataclass(frozen=True, slots=True)
class ReplicaGone:
    """Reports that a retired replica runs nowhere any more."""

    key: ReplicaKey


@dataclass(frozen=True, slots=True)
class Keep:
    """Keeps a round's transcript for a later audit. ``role`` says whether this node was its coordinator or a member."""

    round: RoundId
    role: Literal["coordinator", "member"]
    transcript: Transcript


@dataclass(frozen=True, slots=True)
class KeepLeaf:
    """Keeps a leaf's contents with the proof of its append, or with its signatures, for as long as its round's transcript."""

    bound: AnyBound


@dataclass(frozen=True, slots=True)
class KeepTakeover:
    """Keeps a takeover for a later audit, in place of a round's transcript."""

    round: RoundId
    takeover: Signed


Effect = (
    Send
    | SendStatus
    | AskHoldings
    | AnnounceHolding
    | ProbePeer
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
    | KeepTakeover
)
Effects = list[Effect]
