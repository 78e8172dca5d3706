"""Defines the types that all packages share: identifiers, digests, clocks and randomness.

A bare ``bytes`` or ``int`` says nothing; these say what it is, how long it is and in which unit. Time and randomness are
Protocols, so that whatever depends on them can be tested with virtual time and a printed seed.
"""

import hashlib
import os
import re
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple, NewType, Protocol, TypedDict

PeerId = NewType("PeerId", bytes)
"""A node: its raw Ed25519 public key (32 bytes), the same value as the registry's ``bytes32 peerID``."""

Digest = NewType("Digest", bytes)
"""SHA-256 (32 bytes) of a content: bodies, sealed parts, ciphertexts, keys, transcripts."""

ObjectId = NewType("ObjectId", bytes)
"""A chain-held object (32 bytes): 16 bytes of its namespace's hash, then 16 bytes of its name's hash."""

NamespaceId = NewType("NamespaceId", bytes)
"""A namespace (16 bytes): the hash with which the ids of its objects begin."""

NO_NAMESPACE = NamespaceId(b"")
"""Stands for the namespace of work that belongs to none."""

Address = NewType("Address", str)
"""An Ethereum account, EIP-55 checksummed hexadecimal with 0x."""

ClusterId = NewType("ClusterId", bytes)
"""SHA-256 over chain id and registry address (32 bytes): the domain of every signature."""

RoundId = NewType("RoundId", bytes)
"""One placement round (16 random bytes)."""

Generation = NewType("Generation", int)
Epoch = NewType("Epoch", int)
"""A key epoch; 0 means none."""

Shard = NewType("Shard", int)
"""A placement shard, 0 <= shard < SHARDS."""

Term = NewType("Term", int)
"""The number of a term: a period in which a shard's ranking of coordinators is fixed (:mod:`veil.model.store.terms`)."""

Obj = dict[str, Any]
"""An object as the API serves it, in its JSON form. What the store hands out is shared: copy before you change anything in it."""


class ObjectMeta(TypedDict, total=False):
    """Describes an object's ``metadata``, as Kubernetes names it. Times are RFC 3339."""

    name: str
    generateName: str
    namespace: str
    uid: str
    generation: int
    resourceVersion: str
    creationTimestamp: str
    deletionTimestamp: str
    deletionGracePeriodSeconds: int
    labels: dict[str, str]
    annotations: dict[str, str]
    finalizers: list[str]
    ownerReferences: list[Obj]
    managedFields: list[Obj]


def metadata_of(obj: Obj) -> ObjectMeta:
    """Returns the metadata of a valid object itself, not a copy."""
    metadata: ObjectMeta = obj["metadata"]
    return metadata


SHARDS = 16
DIGEST_BYTES = 32
PEER_ID_BYTES = 32
NAMESPACE_ID_BYTES = 16
TAINTS_MAX = 8
"""How many taints a node may have, and how many tolerations a workload: both are on the chain."""

GIVEN = "yes"
"""The value of the labels by which a node's operator gives a permission."""

LABEL_GENERATION = "veil.dev/generation"
LABEL_REPLICA = "veil.dev/replica"

TEMPLATE_GENERATION = "veil.dev/template-generation"
"""This annotation has the last generation that changed what a Workload runs, or where it may run."""

ALIAS = "veil.dev/alias"
"""This annotation says what the chain calls an object whose name is hidden (:mod:`veil.model.wire.aliases`)."""

LABEL_GITSOURCE = "veil.dev/gitsource"
LABEL_BORROWER = "veil.dev/borrower"
"""A lender's API shows each guest with this label, which names the guest's organisation."""
LABEL_WORKLOAD = "veil.dev/workload"
"""The label of an Instance, and of its Pod, that names its Workload."""


def public_name(obj: Obj) -> str:
    """Returns what the chain calls a stored object, or an Instance's Workload."""
    if obj.get("kind") == "Instance":
        return str(obj["spec"].get("alias") or obj["spec"]["workload"])
    return str((obj["metadata"].get("annotations") or {}).get(ALIAS) or obj["metadata"]["name"])


def namespace_of(object_id: bytes) -> NamespaceId:
    """Returns the namespace that an object is in."""
    return NamespaceId(object_id[:NAMESPACE_ID_BYTES])


def namespace_object_id(namespace: NamespaceId) -> ObjectId:
    """Returns the id of the Namespace object itself, which has zeros in place of a name."""
    return ObjectId(namespace + bytes(16))


class ReplicaKey(NamedTuple):
    """Identifies one replica of one template generation of one object. The replica is bound to at most one node."""

    object_id: ObjectId
    generation: Generation
    replica: int

    @property
    def namespace_id(self) -> NamespaceId:
        """The half of the object's ID that stands for its namespace."""
        return namespace_of(self.object_id)

    @property
    def text(self) -> str:
        """``v<hex16>-g<generation>-r<replica>``: the node's agent uses it in container ids, log paths and the journal."""
        return f"v{hashlib.sha256(self.object_id).hexdigest()[:16]}-g{self.generation}-r{self.replica}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Figures:
    """Holds a node's free resources or a workload's demand, in clear. They never leave the process that measured them."""

    cpu_milli: int
    memory_bytes: int
    disk_bytes: int
    gpu_count: int

    def without(self, other: Figures | None) -> Figures:
        """Returns what is left of each resource after subtracting ``other``, at least 0; the same figures for None."""
        if other is None:
            return self
        return Figures(
            cpu_milli=max(0, self.cpu_milli - other.cpu_milli),
            memory_bytes=max(0, self.memory_bytes - other.memory_bytes),
            disk_bytes=max(0, self.disk_bytes - other.disk_bytes),
            gpu_count=max(0, self.gpu_count - other.gpu_count),
        )

    def fits(self, room: Figures) -> bool:
        """True if ``room`` has at least as much of each resource."""
        return self.without(room) == NOTHING

    def at_most(self, other: Figures) -> Figures:
        """Returns the smaller figure of each resource."""
        return self.without(self.without(other))

    def __add__(self, other: Figures) -> Figures:
        return Figures(
            cpu_milli=self.cpu_milli + other.cpu_milli,
            memory_bytes=self.memory_bytes + other.memory_bytes,
            disk_bytes=self.disk_bytes + other.disk_bytes,
            gpu_count=self.gpu_count + other.gpu_count,
        )


NOTHING = Figures(cpu_milli=0, memory_bytes=0, disk_bytes=0, gpu_count=0)


def together(figures: Iterable[Figures]) -> Figures:
    """Returns the sum of each resource."""
    return sum(figures, NOTHING)


@dataclass(frozen=True, slots=True, kw_only=True)
class LogOptions:
    """Says which part of an Instance's log is read."""

    container: str = ""
    """The container's name; empty if the Instance has only one."""
    follow: bool = False
    """True to keep reading new output until the container is gone."""
    tail_lines: int | None = None
    """How many of the last lines of each stream are read; None for all."""
    since_s: float | None = None
    """If set, only the lines that arrived in this many last seconds are read."""
    timestamps: bool = False
    """True to put the time of its arrival before each line."""
    previous: bool = False
    """True to read the run before the container's last restart. That log is not followed."""
    for_site: bool = False
    """True if the reader looks after the datasets of its own organisation, whose `allow` then does not bind it."""


def rfc3339(at_s: float) -> str:
    """Returns a Unix time as Kubernetes writes it: UTC, in whole seconds."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at_s))


class Clock(Protocol):
    """Provides the time. Tests pass a virtual clock."""

    def now_s(self) -> float:
        """Returns the seconds since the Unix epoch. Use it for times that others will read."""
        ...

    def monotonic_s(self) -> float:
        """Returns seconds that never go back. Use it for timeouts and leases."""
        ...


class Random(Protocol):
    """Provides random bytes. Tests pass a seeded source."""

    def bytes(self, count: int) -> bytes:
        """Returns ``count`` random bytes."""
        ...


class SystemClock:
    """Reads the machine's clock."""

    def now_s(self) -> float:
        return time.time()

    def monotonic_s(self) -> float:
        return time.monotonic()


class SystemRandom:
    """Returns random bytes from the operating system, or from ``source`` if one is given."""

    def __init__(self, source: Callable[[int], bytes] | None = None) -> None:
        self._source = source

    def bytes(self, count: int) -> bytes:
        return (self._source or os.urandom)(count)


class Secret:
    """Holds bytes that cannot be printed, logged or pickled by accident.

    ``reveal()`` is the only way to the value, so that every use can be found by that word.
    """

    __slots__ = ("_value",)

    def __init__(self, value: bytes) -> None:
        self._value = bytes(value)

    def reveal(self) -> bytes:
        return self._value

    def __repr__(self) -> str:
        return "Secret(***)"

    __str__ = __repr__

    def __reduce__(self) -> str:
        raise TypeError("a Secret is not pickled")

    def __eq__(self, other: object) -> bool:
        import hmac

        return isinstance(other, Secret) and hmac.compare_digest(self._value, other._value)

    def __hash__(self) -> int:
        return hash((Secret, self._value))


def marks_of(shape: str, name: str) -> int:
    """Returns how many marks a circuit asks for: 3 for ``default-top-3-of-16``, and 1 for every shape but ``top``.

    The name carries the number, so that circuits of all shapes have one form. Raises ValueError for a name without it.
    """
    if shape != "top":
        return 1
    match = re.fullmatch(r"[a-z]+-top-([1-9][0-9]?)-of-[0-9]+", name)
    if match is None:
        raise ValueError(f"the name of the circuit {name!r} does not say how many candidates it marks")
    return int(match[1])
