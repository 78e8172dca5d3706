"""Describes what a chain-held object consists of: the public envelope, the body, the sealed secret parts, the demand.

The envelope is the only part that is on the chain. It holds digests of the others. Digests of sealed parts are digests of
ciphertexts under a fresh key: they say nothing about the content.
"""

import hashlib
from math import isfinite
from typing import Annotated, Any, Literal

from msgspec import Meta, field
from msgspec.structs import replace

from veil.base.caches import object_cache
from veil.base.types import Figures, NamespaceId, ObjectId, namespace_of
from veil.errors import LimitExceeded, WireInvalid
from veil.model.released.envelope import EnvelopeV4
from veil.model.released.resources import ResourcesV1
from veil.model.wire.codec import ExtensibleMessage, Message, canonical, decode, encode, fields_of
from veil.model.wire.datasets import DATASETS_PER_TEMPLATE_MAX, Tag
from veil.model.wire.names import LONG_NAME_MAX_CHARS
from veil.model.wire.needs import ContainerResources, GpuWish, MachineNeeds
from veil.model.wire.offers import runtime_labels
from veil.model.wire.placement_rules import APART_RULES_MAX, Apart, NodeAffinity
from veil.model.wire.scalars import LABELS_MAX, Bytes16, Bytes32, Labels, OptionalDigest, Taints, UInt
from veil.model.wire.steering import ORGANISATIONS_MAX, PLACE_CHARS, Account, Steering

ENVELOPE_MAX_BYTES = 512
"""How many bytes the registry accepts for an envelope in an event."""

ENVELOPES_REMEMBERED = 16384

BODY_MAX_BYTES = 256 * 1024
NAME_MAX_CHARS = 63
REPLICAS_MAX = 1000

Name = Annotated[str, Meta(min_length=1, max_length=NAME_MAX_CHARS)]

KINDS: dict[str, int] = {
    "Namespace": 1,
    "Workload": 2,
    "Job": 3,
    "CronJob": 4,
    "GitSource": 5,
    "Demand": 6,
    "ConfigMap": 10,
    "Secret": 11,
    "Service": 12,
    "PersistentVolumeClaim": 13,
    "Ingress": 14,
    "NetworkPolicy": 15,
    "HorizontalPodAutoscaler": 16,
    "PodDisruptionBudget": 17,
    "Restriction": 18,
}
"""Maps each kind of the registry's generic object path to its number on the chain."""

ObjectKind = Literal[
    "Namespace",
    "Workload",
    "Job",
    "CronJob",
    "GitSource",
    "ConfigMap",
    "Secret",
    "Service",
    "PersistentVolumeClaim",
    "Ingress",
    "NetworkPolicy",
    "HorizontalPodAutoscaler",
    "PodDisruptionBudget",
]
"""These kinds of objects have an envelope."""


@object_cache(4096)
def object_id(namespace: str, name: str) -> ObjectId:
    """Returns 16 bytes of SHA-256 of the namespace, then 16 of the name (a Namespace itself has an empty name).

    ``name`` is what the chain calls the object: :mod:`veil.model.store.names` finds the id for a name that a user wrote.
    The registry reads the namespace's half for its access control, without ever learning more than the hash.
    """
    return ObjectId(
        hashlib.sha256(b"veil/namespace.1" + namespace.encode()).digest()[:16]
        + (hashlib.sha256(b"veil/name.1" + name.encode()).digest()[:16] if name else bytes(16))
    )


def namespace_id(name: str) -> NamespaceId:
    """Returns the id of the namespace that is called ``name``."""
    return namespace_of(object_id(name, ""))


class Envelope(ExtensibleMessage, frozen=True, tag="veil/envelope.5"):
    """Holds the public part of an object, in the registry's event. Generation and owner are the registry's own fields.

    A generation that changes more than ``replicas``, ``labels`` and ``steering`` is a new template generation
    (:func:`same_template`).
    """

    RELEASED = (EnvelopeV4,)

    kind: ObjectKind
    namespace: str
    name: Annotated[str, Meta(min_length=1, max_length=LONG_NAME_MAX_CHARS)]
    """The object's name or its alias; releases before 0.3.0 read none of over NAME_MAX_CHARS."""
    uid: Bytes16
    labels: Labels = {}
    replicas: Annotated[int, Meta(ge=0, le=REPLICAS_MAX)] = 0
    policy: str = ""
    node_selector: Labels = {}
    tolerations: Taints = {}
    """The taints, by name and value, that do not keep its replicas off a node."""
    region: Annotated[str, Meta(max_length=NAME_MAX_CHARS)] = ""
    """The region towards which the policy LowestLatency places; empty for other policies."""
    anti_affinity: bool = False
    """True if a node may run at most one replica of a generation."""
    vouched_labels: bool = False
    """True if replicas go only to nodes for whose labels an administrator vouches."""
    body: OptionalDigest = b""
    """The public body's digest; empty when the object is confidential (or has none)."""
    resources: OptionalDigest = b""
    """Digest of the SealedPart with the exact resources."""
    template: OptionalDigest = b""
    """Digest of the SealedPart with the whole template, when confidential."""
    runtime_class: str = ""
    """The runtime class is public also where the template is sealed, because it says which nodes may run it."""
    steering: Steering = Steering()
    annex: OptionalDigest = b""
    """Digest of the Annex; empty where the envelope has room for its lists."""
    together: bool = field(default=False, name="!together")
    """True if no replica starts before all have a place."""
    trial: bool = field(default=False, name="!trial")
    """True if the workload only asks for how many replicas there is a place: none is ever bound."""
    pool: bool = field(default=False, name="!pool")
    """True if the workload runs nothing: its replicas are places, which other workloads of the namespace take over."""
    apart: Annotated[tuple[Apart, ...], Meta(max_length=APART_RULES_MAX)] = field(default=(), name="!apart")
    node_affinity: NodeAffinity = field(default=(), name="!affinity")
    datasets: Annotated[tuple[Tag, ...], Meta(max_length=DATASETS_PER_TEMPLATE_MAX)] = field(default=(), name="!datasets")
    """The digests of the datasets that the template mounts (:mod:`veil.model.wire.datasets`)."""
    organisations: Annotated[tuple[Account, ...], Meta(max_length=ORGANISATIONS_MAX)] = field(default=(), name="!orgs")
    """Only nodes of these organisations may run a workload.

    A Namespace's are its workloads' default (:mod:`veil.model.store.organisations`).
    """
    name_key: Annotated[bytes, Meta(max_length=16)] = field(default=b"", name="!names")
    """The fingerprint of a Namespace's name key; empty if its objects' names are public (:mod:`veil.model.wire.aliases`)."""
    unshared: bool = field(default=False, name="!u")
    """True if the sealed parts hold no shares for a committee: only home nodes have their keys, until a demand adds shares."""

    @property
    def listed_organisations(self) -> tuple[bytes, ...]:
        """Returns the organisations that the object names now."""
        return () if self.steering.unlisted else self.steering.organisations or self.organisations

    @property
    def object_id(self) -> ObjectId:
        """Returns the id under which the registry must have this envelope."""
        return object_id(self.name, "") if self.kind == "Namespace" else object_id(self.namespace, self.name)

    @property
    def selected_labels(self) -> dict[str, str]:
        """Returns the labels that a node needs: those of the node selector, and that of the runtime class."""
        return self.node_selector | runtime_labels(self.runtime_class)

    def with_annex(self, annex: Annex) -> Envelope:
        """Returns this envelope with the lists of its ``annex`` in their fields, in place of the digest."""
        steering = self.steering
        if steering.places_in_annex:
            steering = replace(steering, places=annex.places or ("",), places_in_annex=False)
        return replace(self, labels=annex.labels or self.labels, steering=steering, annex=b"")


_AnnexedText = Annotated[str, Meta(max_length=ENVELOPE_MAX_BYTES)]
"""The name or the value of a label: each Instance gets a copy."""


class Annex(ExtensibleMessage, frozen=True, tag="veil/annex.1"):
    """Holds an envelope's lists that the registry has no room for, as a public content that the envelope names by digest."""

    object_id: Bytes32
    """Names the annex's object, so that a member keeps the annex for as long as that object refers to it."""
    salt: Annotated[bytes, Meta(max_length=16)] = b""
    """The salt is new with each change: a content that members are about to drop is never named again."""
    labels: Annotated[dict[_AnnexedText, _AnnexedText], Meta(max_length=LABELS_MAX)] = {}
    places: Annotated[tuple[Annotated[str, Meta(max_length=PLACE_CHARS)], ...], Meta(max_length=REPLICAS_MAX)] = ()
    """Every node makes a claim for each place."""


class SealedName(ExtensibleMessage, frozen=True, tag="veil/sealed-name.1"):
    """Holds the plaintext of what an envelope with an alias leaves out."""

    name: Annotated[str, Meta(min_length=1, max_length=LONG_NAME_MAX_CHARS)]
    labels: Annotated[dict[_AnnexedText, _AnnexedText], Meta(max_length=LABELS_MAX)] = {}


@object_cache(ENVELOPES_REMEMBERED)
def read_envelope(data: bytes) -> Envelope:
    """Returns the envelope in ``data``, of any form; placement asks for the same ones again and again. Raises WireInvalid."""
    return decode(data, Envelope)


_OUTSIDE_TEMPLATE = ("replicas", "labels", "steering", "annex")
"""These fields of an envelope may change while replicas keep running.

Every version has to agree on them: the list never grows.
"""


def same_template(before: bytes, after: bytes) -> bool:
    """True if a change from one encoded envelope to the other leaves running replicas alone.

    It does when what runs (body, resources, template) and where it may run (policy, node selector, tolerations, …) is the same.
    The answer depends neither on the forms of the two nor on the fields that this version knows. Bytes that are no envelope match
    only the very same bytes.
    """
    if before == after:
        return True
    try:
        return _template(before) == _template(after)
    except WireInvalid:
        return False


def _template(data: bytes) -> bytes:
    """Returns the template's fields as bytes.

    A runtime class counts as its label, because the released form cannot tell the two apart.
    """
    fields = {name: value for name, value in fields_of(data, Envelope).items() if name not in _OUTSIDE_TEMPLATE}
    selector = fields.get("node_selector", {})
    runtime_class = fields.get("runtime_class", "")
    if isinstance(selector, dict) and isinstance(runtime_class, str):
        fields |= {"node_selector": selector | runtime_labels(runtime_class), "runtime_class": ""}
    return canonical(fields)


class Body(Message, frozen=True, tag="veil/body.1"):
    """Holds a public or sealed part of an object: JSON values only (ValueError otherwise), without any resource figure."""

    spec: dict[str, Any]

    def __post_init__(self) -> None:
        _require_json(self.spec)

    def __repr__(self) -> str:
        """Shows nothing, because an opened template has the values of its Secrets."""
        return "Body(***)"


def _require_json(value: Any) -> None:
    """Raises ValueError for a value that would not survive a round trip through JSON. CBOR can carry much more."""
    if isinstance(value, dict):
        if not all(isinstance(key, str) for key in value):
            raise ValueError("a key that is not a string")
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            _require_json(item)
    elif not (value is None or isinstance(value, (bool, str))) and not _is_json_number(value):
        raise ValueError(f"{type(value).__name__} is not a JSON value")


def _is_json_number(value: Any) -> bool:
    return (isinstance(value, int) and -(2**63) <= value < 2**63) or (isinstance(value, float) and isfinite(value))


class SealedPart(Message, frozen=True, tag="veil/sealed-part.1"):
    """Holds a secret part under its own fresh content key (XSalsa20-Poly1305, libsodium secretbox).

    The key's Shamir shares go to the epoch's committee, each sealed to its member, in committee order; the key itself is
    sealed to each home node.
    """

    piece: Literal["resources", "template"]
    object_id: Bytes32
    epoch: UInt
    threshold: Annotated[int, Meta(ge=1, le=64)]
    box: Annotated[bytes, Meta(max_length=BODY_MAX_BYTES)]
    shares: Annotated[tuple[bytes, ...], Meta(max_length=64)]
    homes: Annotated[tuple[tuple[Bytes32, bytes], ...], Meta(max_length=3)]


MEMORY_DEFAULT_BYTES = 32 << 20
"""How much memory a container that names none is promised; it is no limit.

It is enough for a small server, and little enough for 110 such containers (as many as Kubernetes lets a node have) on a machine
of 4 GiB.
"""


class Resources(ExtensibleMessage, frozen=True, tag="veil/resources.2"):
    """Holds the plaintext of a ``resources`` part, whose length says nothing about its figures. Units: see each field."""

    RELEASED = (ResourcesV1,)

    containers: Annotated[dict[str, ContainerResources], Meta(max_length=32)]
    needs: MachineNeeds = MachineNeeds()
    gpu: GpuWish = field(default=GpuWish(), name="!gpu")
    data_bytes: UInt = 0
    """Room on the disk for the replica's claims."""
    surplus_bytes: UInt = 0
    """Memory that the released form counts and no container gets. The demand was encrypted with it, and winners check that."""
    written: dict[str, dict[str, dict[str, str]]] = {}
    """The requests and limits of each container and init container, as their author wrote them."""
    aliases: dict[str, str] = {}
    """The aliases that a replica's node needs (:mod:`.wire.aliases`), where the template is public and cannot hold them."""
    filler: bytes = b""
    """These zeros make the length the same for all figures (:func:`veil.model.wire.forms.write_resources`)."""

    def total(self, *, overhead_bytes: int = 0) -> Figures:
        """Returns what one replica is promised: what it asks for, and MEMORY_DEFAULT_BYTES for a container that names no memory.

        It is encrypted as the workload's demand, and the winner checks it exactly, with the ``overhead_bytes`` of memory that
        each container takes there besides.
        """
        containers = self.containers.values()
        return Figures(
            cpu_milli=sum(container.cpu_milli for container in containers),
            memory_bytes=sum((container.memory_bytes or MEMORY_DEFAULT_BYTES) + overhead_bytes for container in containers)
            + self.surplus_bytes,
            disk_bytes=sum(container.disk_bytes for container in containers) + self.data_bytes,
            gpu_count=sum(container.gpu_count for container in containers),
        )


class Demand(Message, frozen=True, tag="veil/demand.1"):
    """Holds a workload's demand as a ciphertext of one epoch: its own object, outside the workload's generation.

    ``resources`` is the digest of the sealed part whose figures were encrypted: members refuse a demand of another one.
    """

    object_id: Bytes32
    epoch: UInt
    resources: Bytes32
    vector: bytes


class DemandEnvelope(Message, frozen=True, tag="veil/demand-envelope.2"):
    """Holds what the chain holds of a Demand (kind 6, object id = :func:`demand_id`).

    The workload's envelope names sealed parts for the committee of the epoch in which they were sealed. For a later epoch the
    demand names the same parts with their content keys shared to that epoch's committee, so that a new generation is not needed.
    """

    object_id: Bytes32
    epoch: UInt
    resources: Bytes32
    """The ``resources`` of the workload's envelope, from whose figures the demand was made."""
    demand: Bytes32
    shared_resources: OptionalDigest = b""
    """Digest of the part for this epoch's committee; empty where ``resources`` itself is for it."""
    shared_template: OptionalDigest = b""
    """Digest of the confidential template's part for this epoch's committee; empty where the envelope's own is for it."""


def demand_id(of: ObjectId, epoch: int) -> ObjectId:
    """Returns the id of the demand of ``of`` in ``epoch``: in the same namespace half, so that the same people may write it."""
    tail = hashlib.sha256(b"veil/demand-id.1" + of + epoch.to_bytes(8, "big")).digest()[:16]
    return ObjectId(namespace_of(of) + tail)


def encode_envelope(envelope: Envelope | EnvelopeV4 | DemandEnvelope) -> bytes:
    """Returns the canonical bytes. Raises LimitExceeded past ENVELOPE_MAX_BYTES."""
    data = encode(envelope)
    if len(data) > ENVELOPE_MAX_BYTES:
        raise LimitExceeded(f"the public envelope takes {len(data)} bytes, ENVELOPE_MAX_BYTES is {ENVELOPE_MAX_BYTES}")
    return data
