"""Describes what a node says of itself in the registry, and what a key epoch publishes."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Literal

from msgspec import Meta
from msgspec.structs import replace

from veil.base.identity import Identity
from veil.base.types import Address, ClusterId, Digest, PeerId, marks_of
from veil.errors import LimitExceeded
from veil.model.released.node_info import NodeInfoV3
from veil.model.wire.codec import ExtensibleMessage, Message, decode, digest, encode
from veil.model.wire.forms import for_older_nodes, require_carried
from veil.model.wire.objects import Name
from veil.model.wire.offers import FLAG_LABELS, HOSTNAME_LABEL, LEAVE_LABEL, NodeOffers
from veil.model.wire.scalars import Bytes16, Bytes32, Labels, Taints, UInt
from veil.model.wire.signed import Signed, sign, verify_signature

INFO_MAX_BYTES = 1024
"""How many bytes the registry accepts for a node's info, with its signature."""

JOURNALS_MAX = 8
"""How many epochs a node's info can name a journal for: those that are not retired."""


class NodeInfo(ExtensibleMessage, frozen=True, tag="veil/node-info.4"):
    """Describes a node, signed by its key and published with its registration; the newest ``sequence`` counts."""

    RELEASED = (NodeInfoV3,)

    peer: Bytes32
    sequence: UInt
    name: Name
    addresses: Annotated[tuple[str, ...], Meta(max_length=8)]
    """libp2p multiaddrs without the /p2p part."""
    labels: Labels = {}
    """The operator's own labels; workloads select by :attr:`all_labels`."""
    taints: Taints = {}
    """These keep new replicas off the node, unless their workload tolerates every one of them by name and value."""
    gateway: str = ""
    """Where the API is reached, for people of the node's own organisation; may be empty."""
    journals: Annotated[tuple[tuple[UInt, Bytes16], ...], Meta(max_length=JOURNALS_MAX)] = ()
    """Names for each epoch the journal of this node that accepted its key share. No other journal may use that share."""
    hostname: str = ""
    """The value of HOSTNAME_LABEL; empty for a node without that label."""
    offers: NodeOffers = NodeOffers()

    @property
    def all_labels(self) -> dict[str, str]:
        """Returns the host name, the offers, and the operator's labels. Workloads select by these and the platform's."""
        return ({HOSTNAME_LABEL: self.hostname} if self.hostname else {}) | self.offers.labels | self.labels


def node_info_form(info: NodeInfo, *, extensible: bool) -> Message:
    """Returns the message that a node signs and publishes for ``info``. Raises LimitExceeded.

    ``extensible``: see :mod:`veil.model.wire.forms`.
    """
    if any(offer.contact for offer in info.offers.datasets) and _signed_bytes(info) > INFO_MAX_BYTES:
        return node_info_form(_without_last_contact(info), extensible=extensible)  # placement does without it
    if info.offers.architecture and (not extensible or _signed_bytes(info) > INFO_MAX_BYTES):
        return node_info_form(without_architecture(info), extensible=extensible)  # what the operator asked for comes first
    if not extensible:
        with for_older_nodes():
            return _released_node_info(replace(info, offers=replace(info.offers, share=False)))  # ``ask_freely`` stands for it
    if _signed_bytes(info) > INFO_MAX_BYTES:
        with suppress(LimitExceeded):  # the released form is a little shorter, and an info that fitted in it must still fit
            return _released_node_info(info)
    return _within_info_max(info)


def without_architecture(info: NodeInfo) -> NodeInfo:
    """Returns ``info`` as a node before 0.6.0 publishes it."""
    return replace(info, offers=replace(info.offers, architecture=""))


def without_datasets(info: NodeInfo) -> NodeInfo:
    """Returns ``info`` for a cluster that allows nodes before 0.6.0, where no workload can mount a dataset."""
    return replace(info, offers=replace(info.offers, datasets=()))


def _without_last_contact(info: NodeInfo) -> NodeInfo:
    last = [offer for offer in info.offers.datasets if offer.contact][-1]
    datasets = tuple(replace(offer, contact="") if offer is last else offer for offer in info.offers.datasets)
    return replace(info, offers=replace(info.offers, datasets=datasets))


def _released_node_info(info: NodeInfo) -> Message:
    form = NodeInfoV3.of(info)
    decoded = decode(encode(form), NodeInfo)
    require_carried(info, decoded, rewritten={"labels", "hostname", *FLAG_LABELS.values(), "ports", "runtime_classes"})
    return _within_info_max(form)


def _within_info_max(form: Message) -> Message:
    if (size := _signed_bytes(form)) > INFO_MAX_BYTES:
        raise LimitExceeded(f"the node's info takes {size} bytes, INFO_MAX_BYTES is {INFO_MAX_BYTES}")
    return form


def _signed_bytes(form: Message) -> int:
    return len(encode(Signed(signer=bytes(32), body=encode(form), signature=bytes(64))))


class NodeLabels(Message, frozen=True, tag="veil/node-labels.1"):
    """Holds what an administrator vouches for by a digest in the registry: a node's labels, less its name and its permissions."""

    labels: dict[str, str] = {}


def labels_digest(labels: Mapping[str, str]) -> Digest:
    """Returns the digest of ``labels`` in any order, without HOSTNAME_LABEL and LEAVE_LABEL, which need no vouching."""
    own = (HOSTNAME_LABEL, LEAVE_LABEL)
    vouched = {name: value for name, value in labels.items() if name not in own and not name.startswith(f"{LEAVE_LABEL}.")}
    return digest(NodeLabels(labels=vouched))


class PossessionProof(Message, frozen=True, tag="veil/possession.1"):
    """States that this operator may speak for the peer, whose key signs it to be registered. Every reader verifies it."""

    peer: Bytes32
    operator: str


def prove_possession(identity: Identity, cluster: ClusterId, operator: Address) -> bytes:
    """Returns the proof for a node's registration: its key's signature (64 bytes) over the PossessionProof for ``operator``."""
    return sign(identity, cluster, PossessionProof(peer=identity.peer_id, operator=operator)).signature


def prove_possession_of(key_file: Path, cluster: ClusterId, operator: Address) -> bytes:
    """Does :func:`prove_possession` for a command that is not to hold the key. Raises ConfigInvalid."""
    return prove_possession(Identity.load(key_file), cluster, operator)


def check_possession(proof: bytes, cluster: ClusterId, peer: PeerId, operator: Address) -> None:
    """Raises Untrusted unless ``proof`` is what :func:`prove_possession` makes for exactly these."""
    verify_signature(proof, cluster, PossessionProof(peer=peer, operator=operator), by=peer)


Profile = Literal["default", "precise"]
"""Says how finely sizes and left-over levels are compared (docs/concepts/placement.md)."""

Shape = Literal["choose", "rank", "pairs", "top"]
"""Names what a circuit's result says.

``choose`` marks the best candidates, ``top`` at least so many of the best, and ``rank`` and ``pairs`` order all those that fit.

They differ in what the bits are (:mod:`veil.secrecy.fhe.decryption.decision`). A node refuses an epoch with a shape that it
lacks.
"""


class ClassReport(Message, frozen=True, tag="veil/class-report.1"):
    """A node signs this to take a seat in a ceremony.

    ``inputs`` and ``classes`` are constants, which releases before 0.9.0 compare (:mod:`veil.secrecy.ceremony.committee`).
    """

    peer: Bytes32
    parameters: Literal["plain", "flooded"]
    inputs: Bytes32
    classes: Annotated[tuple[Bytes32, ...], Meta(min_length=1, max_length=8)]


class SealingReport(ClassReport, frozen=True, tag="veil/class-report.2"):
    """Adds the one-time key to which a ceremony seals this member's share (:mod:`veil.secrecy.ceremony.sealing_keys`)."""

    epoch: UInt
    """The only epoch that the key is for: the node forgets the key once it has that epoch's share."""
    sealing_key: Bytes32
    """An X25519 public key."""


NO_ARCHIVE = bytes(32)
"""An epoch has this in place of a digest of compiled code. Nodes before 0.8.0 can use such an epoch outside its committee."""


class CircuitInfo(Message, frozen=True, tag="veil/circuit.2"):
    """Names one circuit of the release by its profile, shape and size (:mod:`veil.secrecy.fhe.circuits.programs`)."""

    name: Name
    """The circuit's name, which is unique in its epoch, for example ``default-choose-4``."""
    profile: Profile
    shape: Shape
    candidates: Annotated[int, Meta(ge=1, le=64)]
    server: Bytes32 = NO_ARCHIVE
    """An epoch from before 0.8.0 has the digest of compiled code here, for nodes of its time. This release never reads it."""
    client: Bytes32 = NO_ARCHIVE
    """The same goes for the digest of that code's specification."""

    def __post_init__(self) -> None:
        if self.marks > self.candidates:
            raise ValueError(f"the circuit {self.name} marks more candidates than it takes")

    @property
    def marks(self) -> int:
        """Returns how many marks the circuit asks for; ``candidates`` of them mean all that fit."""
        return marks_of(self.shape, self.name)

    @property
    def exact(self) -> bool:
        """True if ties make no further marks. The name says so, because nodes before 0.8.0 accept any first word there."""
        return self.name.startswith("exact-")


class KeyEpoch(Message, frozen=True, tag="veil/key-epoch.2"):
    """Holds everything public about one epoch. Its digest is on the chain; the epoch itself and what it names are blobs."""

    epoch: UInt
    mode: Literal["threshold", "designated"]
    """In the mode ``designated`` one node holds the whole key, and no other can check it."""
    parameters: Literal["plain", "flooded"]
    threshold: Annotated[int, Meta(ge=1, le=64)]
    committee: Annotated[tuple[Bytes32, ...], Meta(max_length=64)]
    public_key: Bytes32
    evaluation_keys: Bytes32
    circuits: Annotated[tuple[CircuitInfo, ...], Meta(max_length=120)]
    encoding: Bytes32
    """Digest of the JSON text that says how figures become a table, or slots of one (:mod:`veil.secrecy.fhe.encoding`)."""
    classes: Annotated[tuple[Bytes32, ...], Meta(max_length=8)]
    """Has the digest of the known answer, which an evaluator has to give for ``known_input``."""
    known_input: Bytes32
    """Digest of the ciphertexts that the known answer is computed from."""
    max_decryptions: UInt
    flooding_bits: UInt
    shares: Annotated[tuple[bytes, ...], Meta(max_length=64)]
    """The digests of the secret key's Shamir shares, in committee order. Each sealed share is a blob for its member."""

    @property
    def has_archives(self) -> bool:
        """True if a release before 0.8.0 made it: then its evaluators find the compiled code that they need."""
        return any(circuit.server != NO_ARCHIVE for circuit in self.circuits)

    @property
    def seals_marks(self) -> bool:
        """True if each candidate opens its own mark: the epoch has a circuit of the shape ``top``."""
        return any(circuit.shape == "top" for circuit in self.circuits)
