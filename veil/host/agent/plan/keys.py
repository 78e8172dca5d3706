"""Says what the agent is to run, and names its containers so that a later agent recognises them.

A container's id is a function of (object, generation, replica, container) and of nothing else: not of the restart, not of the
process that made it. So an agent that comes back after ``kill -9`` finds exactly its own containers, and creating twice
creates once.
"""

import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import msgspec

from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.host.agent.volumes.directories import ClaimDirectory
from veil.model.wire.aliases import Aliases, public_name_in
from veil.model.wire.needs import GpuWish
from veil.model.wire.objects import Resources

LABEL_NODE = "veil.dev/node"
LABEL_OBJECT = "veil.dev/object"
LABEL_GENERATION = "veil.dev/generation"
LABEL_REPLICA = "veil.dev/replica"
LABEL_CONTAINER = "veil.dev/container"
LABEL_GRACE = "veil.dev/grace-seconds"
LABEL_SPEC = "veil.dev/spec"
LABEL_VALUES = "veil.dev/values"
"""A container has this label if a changed ConfigMap or Secret gave it other variables or mounts than its template has."""
LABEL_EPHEMERAL = "veil.dev/ephemeral"
LABEL_SIDECAR = "veil.dev/sidecar"
"""This label of a sidecar holds its place among the sidecars, from 1 on, in the order of their start. They end last."""

PAUSE = "Pause"
"""The container of this name holds an Instance's shared process namespace. No template can have the name."""

CONTAINER_PART_MAX_CHARS = 36
"""How many of containerd's 76 characters are left for the container's name when the rest of the id is at its longest."""

_PLAIN = re.compile(r"[A-Za-z0-9]+([._-][A-Za-z0-9]+)*", re.ASCII)
_SIGNS = re.compile(r"[^A-Za-z0-9]+", re.ASCII)


@dataclass(frozen=True, slots=True, kw_only=True)
class DesiredInstance:
    """One Instance bound to this node. ``spec`` is the Workload's template as admission defaulted it."""

    key: ReplicaKey
    namespace: str
    workload: str
    spec: Mapping[str, Any] = field(repr=False)
    resources: Resources
    slot: ReplicaKey | None = None
    """The slot in whose room it runs, if it is a task."""
    aliases: Aliases = field(default_factory=dict)
    """What the chain calls the workload and the objects that it refers to, where their names are hidden."""
    uid: str = ""
    """The workload's uid, in hexadecimal: it names the directories that were made for it. Empty while the chain has not been
    read."""
    line: str = ""
    """The suffix of the names of those directories' folders (:func:`veil.model.wire.claims.home_name`)."""
    own: bool = False
    """True if its namespace belongs to this node's operator, who may use parts of the machine that others may not."""
    reserved: bool = False
    """True while the Instance is promised and not bound yet: it is made ready, and nothing of it runs."""
    starts: bool = True
    """True if its containers may be started now. If not, those that run keep running."""
    claims: Mapping[str, ClaimDirectory] = field(default_factory=dict)
    """What the chain says of its PersistentVolumeClaims, by volume."""
    has_claims: bool = True
    """True if the chain says that its claims are on this node, and free for it. Until then none of its containers is started."""
    keeps_claims: bool = False
    """True if one of its claims waits for it to end. Its existing containers may then restart, as those of a pod do."""
    runs: bool = True
    """True if it may run at all now. If not, it is stopped, and kept until it may."""
    sealed_spec: Mapping[str, Any] | None = field(default=None, repr=False)
    """The template with the ConfigMaps and Secrets that were sealed with it, where ``spec`` has later ones."""
    awaits_objects: bool = False
    """True while a changed ConfigMap or Secret is on its way. Containers run on, and none starts."""
    lacks_key: bool = False
    """True if a ConfigMap or Secret has lost a key that a variable needs. Then, too, containers run on and none starts."""
    stop_s: int | None = None
    """The grace period of a Pod with ``once`` that is deleted or has failed. It ends for good, and keeps its status and logs."""

    @property
    def alias(self) -> str:
        """Returns what other nodes call the workload; empty if its name is public."""
        return public_name_in(self.aliases, "Workload", self.workload) if self.aliases else ""


class GpuRequest(NamedTuple):
    """Holds the GPUs that a replica, or one container of it, asks for."""

    holder: ReplicaKey
    """The replica to which the node has promised them. That of a task is its slot."""
    wish: GpuWish
    gpu_count: int
    guest: bool


def template_digest(desired: DesiredInstance) -> str:
    """Returns what tells two templates under one key apart. A changed ConfigMap or Secret leaves it the same."""
    template = dict(desired.sealed_spec or desired.spec)
    try:
        data = msgspec.msgpack.encode(template, order="sorted")  # another release may build it in another order
    except TypeError:  # only its author's node has validated it, so its keys can be of any type
        data = msgspec.msgpack.encode(template)
    return hashlib.sha256(data).hexdigest()


def container_id(key: ReplicaKey, container: str) -> str:
    """Returns the runtime's id: at most 76 characters, with no two punctuation marks in a row.

    A name that does not fit is cut and given a digest.
    """
    if len(container) > CONTAINER_PART_MAX_CHARS or not _PLAIN.fullmatch(container):
        digest = hashlib.sha256(container.encode()).hexdigest()[:8]
        container = f"{_SIGNS.sub('-', container)[: CONTAINER_PART_MAX_CHARS - 9].strip('-')}-{digest}".lstrip("-")
    return f"{key.text}-{container}"


def container_labels(
    key: ReplicaKey, container: str, *, node: str, grace_s: int, spec_digest: str, sidecar: int = 0
) -> dict[str, str]:
    """Returns the labels that tell a later agent whose container this is, and how to end it when its Instance is forgotten."""
    return {
        LABEL_NODE: node,
        LABEL_OBJECT: key.object_id.hex(),
        LABEL_GENERATION: str(key.generation),
        LABEL_REPLICA: str(key.replica),
        LABEL_CONTAINER: container,
        LABEL_GRACE: str(grace_s),
        LABEL_SPEC: spec_digest,
        **({LABEL_SIDECAR: str(sidecar)} if sidecar else {}),
    }


def owner_of(labels: Mapping[str, str], node: str) -> ReplicaKey | None:
    """Returns the Instance that these labels name; None for another node's container, or labels that no agent wrote."""
    if labels.get(LABEL_NODE) != node:
        return None
    try:
        object_id = bytes.fromhex(labels[LABEL_OBJECT])
        return ReplicaKey(ObjectId(object_id), Generation(int(labels[LABEL_GENERATION])), int(labels[LABEL_REPLICA]))
    except KeyError, ValueError:
        return None


def grace_of(labels: Mapping[str, str], default_s: int) -> int:
    """Returns the grace period that the container was created with."""
    text = labels.get(LABEL_GRACE, "")
    return int(text) if text.isdecimal() else default_s


def sidecar_of(labels: Mapping[str, str]) -> int:
    """Returns a container's place among the sidecars; 0 for one that is no sidecar."""
    text = labels.get(LABEL_SIDECAR, "")
    return int(text) if text.isdecimal() else 0


def is_added(labels: Mapping[str, str]) -> bool:
    """True for a container that no template has: an ephemeral one, or PAUSE."""
    return LABEL_EPHEMERAL in labels or labels.get(LABEL_CONTAINER) == PAUSE
