"""Defines the messages of a placement round (docs/internals/rounds.md), in the order in which they are sent.

All travel sealed to their receiver and signed by their author. ``round`` binds each to one round; a message whose round is
unknown, over or spent is dropped.
"""

from typing import Annotated, Literal

from msgspec import Meta
from msgspec.structs import replace

from veil.base.types import Digest, Generation, ObjectId, PeerId, ReplicaKey, RoundId
from veil.errors import WireInvalid
from veil.model.wire.codec import Message, decode, encode, sha256
from veil.model.wire.scalars import Bytes16, Bytes32, Bytes64, OptionalDigest, UInt
from veil.model.wire.signed import Signed

CANDIDATES_MAX = 64
REPLICAS_PER_ROUND_MAX = 32
"""How many replicas of one workload one round places.

Its decision orders all candidates, so further replicas cost only offers.
"""

REASON_MAX_CHARS = 200

Reason = Annotated[str, Meta(max_length=REASON_MAX_CHARS)]
Index = Annotated[int, Meta(ge=0, lt=1000)]
Replicas = Annotated[tuple[Index, ...], Meta(min_length=1, max_length=REPLICAS_PER_ROUND_MAX)]
"""Holds the numbers of a round's replicas, ascending."""

Member = Annotated[int, Meta(ge=1, le=64)]
"""Names a committee member by its Shamir index."""
Members = Annotated[tuple[Annotated[int, Meta(ge=1)], ...], Meta(min_length=1, max_length=64)]
"""Holds several such indices. Their reader compares them with the size of the committee."""

Place = Annotated[int, Meta(ge=0, lt=CANDIDATES_MAX)]
"""Where a candidate stands in the order that the round decided, from 0."""


class Open(Message, frozen=True, tag="veil/open.2"):
    """The coordinator tells candidates and committee that a round begins, for replicas of one workload.

    Times are Unix seconds.
    """

    round: Bytes16
    shard: Annotated[int, Meta(ge=0, lt=16)]
    term: UInt
    object_id: Bytes32
    generation: UInt
    """The template's generation: the one in which what runs, or where it may run, last changed."""
    replicas: Replicas
    epoch: UInt
    circuit: str
    demand: Bytes32
    """Digest of the Demand blob, as anchored."""
    candidates: Annotated[tuple[Bytes32, ...], Meta(min_length=1, max_length=CANDIDATES_MAX)]
    """The candidates in the beacon's order, which sets their circuit positions and breaks ties (not so in a DrawnOpen)."""
    expires_s: UInt
    excluded: Annotated[tuple[Bytes32, ...], Meta(max_length=CANDIDATES_MAX)] = ()
    """The active nodes that the round leaves out. Only committee members learn why (:class:`Exclusions`)."""
    optimistic: bool = False
    """True if candidates round their free room up by one size, because no node fitted otherwise. They still check exactly."""

    def key_of(self, replica: int) -> ReplicaKey:
        """Returns the key of one of its replicas."""
        return ReplicaKey(ObjectId(self.object_id), Generation(self.generation), replica)


class DrawnOpen(Open, frozen=True, tag="veil/open.3"):
    """Opens a round in clusters whose least version is 0.3.0 or later: its coordinator can choose nothing to its advantage.

    ``round`` is :func:`round_name`. Candidates stand in the order in which they were drawn, which says who is asked and no more.
    Their places in the circuit, and so who is first where several tie, follow from the telemetry that all of them reveal.
    """

    draw: UInt = 0
    """The number of the draw, where more nodes are eligible than the circuit has places."""


class Commit(Message, frozen=True, tag="veil/commit.1"):
    """A candidate sends the coordinator the digest of its telemetry, before any telemetry moves."""

    round: Bytes16
    telemetry: Bytes32


class MissingContents(Message, frozen=True, tag="veil/missing.1"):
    """Tells a committee member what has not arrived, which that member may have or may be able to get.

    The round's coordinator sends it for commitments: the member asks those candidates too, and passes on what they answer.
    Another member sends it for telemetry: the receiver passes on what it has.
    """

    open: Signed
    what: Literal["commitments", "telemetry"]
    peers: Annotated[tuple[Bytes32, ...], Meta(min_length=1, max_length=CANDIDATES_MAX)]


class Passed(Message, frozen=True, tag="veil/passed.1"):
    """A committee member passes another node's message of a round on to a candidate, coordinator or member."""

    message: Signed


class Inputs(Message, frozen=True, tag="veil/inputs.1"):
    """The coordinator sends candidates and committee all commits, each a Signed Commit, in the order of ``Open.candidates``.

    A candidate that committed nothing in time is absent; its cells are padded with an infeasible constant.
    """

    round: Bytes16
    commits: Annotated[tuple[Signed, ...], Meta(max_length=CANDIDATES_MAX)]


class Telemetry(Message, frozen=True, tag="veil/telemetry.1"):
    """A candidate sends each committee member ONE fresh ciphertext of constant size, the content of its Commit."""

    round: Bytes16
    epoch: UInt
    vector: bytes
    """The vector is opaque here: the epoch's encoding describes it."""


class Exclusion(Message, frozen=True, tag="veil/exclusion.1"):
    """Says why a round leaves out one node that could be a candidate."""

    peer: Bytes32
    reason: Reason
    """The reason comes from a closed list (:mod:`veil.secrecy.placement.committee.exclusions`)."""
    round: Annotated[bytes, Meta(max_length=16)] = b""
    """The earlier round of the same workload in which the node showed the reason; empty for ``Gone``."""
    word: Signed | None = None
    """Holds the signed evidence for a reason that not every member can see.

    That is the Withheld of a committee member that names the node. For ``Refused`` it is the node's own Decline, or its Accept of
    only some replicas.
    """


class Exclusions(Message, frozen=True, tag="veil/exclusions.1"):
    """The coordinator gives committee members a reason for each of ``Open.excluded``, in that order.

    It is kept with the transcript.
    """

    round: Bytes16
    exclusions: Annotated[tuple[Exclusion, ...], Meta(max_length=CANDIDATES_MAX)] = ()


class ReleaseRequest(Message, frozen=True, tag="veil/release-request.2"):
    """The coordinator sends a committee member everything that the member must check before it decrypts its part."""

    open: Signed
    inputs: Signed
    exclusions: Signed
    evaluation: OptionalDigest
    """The digest of the result ciphertexts as reported by a member, empty in the first request of a round."""
    members: Members
    """The quorum: the 1-based Shamir indices of the members asked, sorted.

    A partial is made for each of its threshold-sized subsets, so that with one member more than the threshold a wrong one shows,
    and with two more it can be named.
    """


class Partial(Message, frozen=True, tag="veil/partial.1"):
    """Holds a committee member's partial decryption of the result it evaluated itself; it is small enough to pass on."""

    round: Bytes16
    member: Member
    members: Members
    evaluation: Bytes32
    """SHA-256 of the result ciphertexts."""
    transcript: Bytes32
    """The digest of the signed opening, the signed inputs and ``evaluation``: it ties the partial to what its author checked."""
    partial: bytes


class Release(Message, frozen=True, tag="veil/release.1"):
    """A committee member sends the coordinator its signed Partial, and what that decrypts."""

    partial: Signed
    result: bytes
    """The result ciphertexts, so that the coordinator, which may evaluate nothing, can combine."""


class Withheld(Message, frozen=True, tag="veil/withheld.1"):
    """A committee member tells the coordinator that it does not release, and why (a stable reason, then a message)."""

    round: Bytes16
    reason: Reason
    message: Reason = ""
    peers: Annotated[tuple[Bytes32, ...], Meta(max_length=CANDIDATES_MAX)] = ()
    """The nodes that the reason is about: those whose telemetry is missing or a copy, or that are left out without a reason."""


class Over(Message, frozen=True, tag="veil/over.1"):
    """The coordinator tells a member that was asked and has not answered that it no longer waits for its part.

    It only saves work and a decision, and nothing depends on it: a node that does not know the message drops it.
    """

    round: Bytes16


class Offer(Message, frozen=True, tag="veil/offer.3"):
    """The coordinator offers some of the round's replicas to a node that the round chose."""

    open: Signed
    transcript: Bytes32
    place: Place
    replicas: Replicas
    checked: bool
    """True if more key holders than needed agreed on the decision."""
    held: bool = False
    """True if another node still runs the replicas and wants to hand them over.

    They start here when the coordinator says that it has stopped (``informed``).
    """


class ContentKeyShare(Message, frozen=True, tag="veil/key-share.1"):
    """A committee member sends the winner its share of a sealed part's content key."""

    round: Bytes16
    piece: Literal["resources", "template"]
    part: Bytes32
    member: Member
    share: bytes


class Accept(Message, frozen=True, tag="veil/accept.2"):
    """A winner tells the coordinator that it has reserved capacity until ``expires_s`` for these of the offered replicas only."""

    round: Bytes16
    offered: Replicas
    replicas: Replicas
    salts: Annotated[tuple[Bytes32, ...], Meta(min_length=1, max_length=REPLICAS_PER_ROUND_MAX)]
    """Each of ``replicas`` has one salt, which blinds its leaf for all other nodes."""
    expires_s: UInt


class Decline(Message, frozen=True, tag="veil/decline.2"):
    """A winner tells the coordinator that it does not accept, or no longer holds, the replicas.

    ``reason`` is stable and has no figures.
    """

    round: Bytes16
    replicas: Replicas
    reason: Reason


class Leaf(Message, frozen=True, tag="veil/leaf.2"):
    """Holds one placement: the preimage of a leaf of the shard's log. Known to winner and coordinator (and their auditors)."""

    salt: Bytes32
    object_id: Bytes32
    generation: UInt
    """The template's generation, as in Open."""
    replica: Index
    round: Bytes16
    epoch: UInt
    transcript: Bytes32
    peer: Bytes32
    checked: bool
    """True if the decision was checked, as the winner's offer said."""


class Bound(Message, frozen=True, tag="veil/bound.2"):
    """The coordinator tells the winner that its leaf is appended, and gives it the proof."""

    leaf: Leaf
    shard: Annotated[int, Meta(ge=0, lt=16)]
    sequence: UInt
    root: Bytes32
    proof: Annotated[tuple[Bytes32, ...], Meta(max_length=16)]


class Countersign(Message, frozen=True, tag="veil/countersign.1"):
    """A coordinator asks the shard's other coordinators to sign these leaves too, where the cluster has a state channel.

    The other fields prove that the round chose ``winner``, as those of a KeyRequest do.
    """

    open: Signed
    inputs: Signed
    winner: Bytes32
    place: Place
    partials: Annotated[tuple[Signed, ...], Meta(min_length=1, max_length=64)]
    result: bytes
    leaves: Annotated[tuple[Leaf, ...], Meta(min_length=1, max_length=REPLICAS_PER_ROUND_MAX)]
    after: UInt
    """The last append of the shard that its author has taken into account, 0 for none."""


class Countersignature(Message, frozen=True, tag="veil/countersignature.1"):
    """A coordinator states that it has signed no other leaf for any of these replicas in this term."""

    shard: Annotated[int, Meta(ge=0, lt=16)]
    term: UInt
    after: UInt
    root: Bytes32
    """The Merkle root over the leaves, as over those of an append."""


class Countersigned(Message, frozen=True, tag="veil/countersigned.1"):
    """The coordinator tells the winner that two coordinators have signed its leaf, which so counts before it is appended."""

    leaf: Leaf
    shard: Annotated[int, Meta(ge=0, lt=16)]
    term: UInt
    after: UInt
    root: Bytes32
    proof: Annotated[tuple[Bytes32, ...], Meta(max_length=16)]
    signers: tuple[Bytes32, Bytes32]
    signatures: tuple[Bytes64, Bytes64]
    """The signatures of ``signers`` under the Countersignature with the same values."""


AnyBound = Bound | Countersigned
"""Either of these proves that a replica is bound to a node. Only clusters with a state channel have the second."""


class KeyRequest(Message, frozen=True, tag="veil/key-request.2"):
    """The coordinator asks committee members to release the content key's share to the chosen node.

    ``partials`` prove the choice: a member combines them itself and checks that the decision names ``winner``. It needs no
    memory of the round for that, so that one which restarted, or was not asked to decrypt, can answer.
    """

    open: Signed
    inputs: Signed
    winner: Bytes32
    place: Place
    piece: Literal["resources", "template"]
    partials: Annotated[tuple[Signed, ...], Meta(min_length=1, max_length=64)]
    result: bytes
    bound: AnyBound | None = None
    """The leaf that counts: required for ``template``."""


class LeafBatch(Message, frozen=True, tag="veil/leaf-batch.1"):
    """Holds the data of one append (``dataDigest``): its leaf hashes in order. It is a blob."""

    shard: Annotated[int, Meta(ge=0, lt=16)]
    sequence: UInt
    leaves: Annotated[tuple[Bytes32, ...], Meta(min_length=1, max_length=1024)]


class Transcript(Message, frozen=True, tag="veil/round-transcript.2"):
    """Holds what its author keeps of one round, so that the decision can be checked afterwards. Never sent by itself.

    A coordinator has all partials and the result, a committee member its own partial and the telemetry that it evaluated.
    """

    open: Signed
    inputs: Signed
    exclusions: Signed
    evaluation: Bytes32
    """SHA-256 of the result ciphertexts, as its author had them."""
    partials: Annotated[tuple[Signed, ...], Meta(min_length=1, max_length=64)]
    """Each item is a Signed Partial."""
    result: bytes = b""
    """The result ciphertexts; empty at a committee member, which can evaluate again."""
    telemetry: Annotated[tuple[bytes, ...], Meta(max_length=CANDIDATES_MAX)] = ()
    """The vectors, in the order of ``Inputs.commits``, whose digests they have; empty at a coordinator, which never had them."""


class InstanceStatus(Message, frozen=True, tag="veil/instance-status.1"):
    """Holds what the winner, or before that the coordinator, reports of one replica. It has no figures of capacity or demand."""

    phase: Literal["Pending", "Creating", "Running", "Succeeded", "Failed", "Terminating"]
    reason: Reason = ""
    message: Reason = ""
    restarts: UInt = 0
    exit_code: int = 0
    ready: bool = False
    started_s: UInt = 0
    observed_s: UInt = 0

    @property
    def has_begun(self) -> bool:
        """True if a container has started."""
        return not self.waits or bool(self.restarts or self.exit_code)

    @property
    def has_ended(self) -> bool:
        """True if the replica's work is over."""
        return self.phase in ("Succeeded", "Failed")

    @property
    def waits(self) -> bool:
        """True if no container runs: the replica is Pending, or waits for a claim before its node may start it."""
        return self.phase == "Pending" or self.reason == "WaitingForClaim"


class Renew(Message, frozen=True, tag="veil/renew.3"):
    """A winner reports at a constant cadence that it holds this replica, in this state.

    It goes to the coordinator, the first stand-in and the home nodes.
    """

    bound: AnyBound
    status: InstanceStatus
    moving: bool = False
    """True if its node is being drained: the replica keeps running until another node is ready to take it over."""


class RenewReply(Message, frozen=True, tag="veil/renew-reply.2"):
    """The coordinator tells the winner to keep or stop the replica (superseded, scaled down, deleted, another generation)."""

    keep: bool
    reason: Reason = ""
    """Why it is to stop; for a replica that is to move, why it has not been taken over yet."""
    informed: bool = False
    """True if the author acts for the shard and has listened for a whole lease.

    With ``keep``, no other node holds the replica.
    """


class PendingReason(Message, frozen=True, tag="veil/pending.1"):
    """The coordinator tells home nodes what keeps a replica unplaced, in the words of a condition. It never has a figure."""

    object_id: Bytes32
    generation: UInt
    """The template's generation, as in Open."""
    replica: Index
    status: InstanceStatus


BUNDLE_MAX = 64
"""How many messages one bundle may have."""


class MessageBundle(Message, frozen=True, tag="veil/bundle.1"):
    """Carries several messages to one node, such as one for each replica. Each is handled as if it had come alone."""

    messages: Annotated[tuple[Signed, ...], Meta(min_length=1, max_length=BUNDLE_MAX)]


def read_bound(content: bytes) -> AnyBound:
    """Returns a proof of either kind, as a node's journal has it. Raises WireInvalid."""
    try:
        return decode(content, Bound)
    except WireInvalid:
        return decode(content, Countersigned)


def round_name(opened: Open, coordinator: PeerId) -> RoundId:
    """Returns the name of the round that ``coordinator`` opens with ``opened``. Other contents or authors give other names."""
    return RoundId(sha256(b"veil/round.3" + coordinator + encode(replace(opened, round=bytes(16))))[:16])


def transcript_root(opened: Signed, inputs: Signed, evaluation: Digest) -> Digest:
    """Returns what a leaf says about its round: digest over the signed opening, the signed inputs and the evaluation."""
    return sha256(b"veil/transcript.1" + sha256(encode(opened)) + sha256(encode(inputs)) + evaluation)
