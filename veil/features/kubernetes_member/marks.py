"""Labels and annotations say what an object in the node's namespace is for, and whose it is.

Selectors need labels, and a label has at most 63 characters. An object's id has 64, so an Instance's whole key is in an
annotation.
"""

from enum import StrEnum

from veil.base.types import Generation, Obj, ObjectId, ReplicaKey

ROLE = "veil.dev/role"
INSTANCE = "veil.dev/instance"
"""This label holds :attr:`ReplicaKey.text`, which is also the name of the Instance's Job, Deployment or StatefulSet."""
FENCED = "veil.dev/fenced"
"""This label is ``true`` on an Instance that must end when its node falls silent."""
KEY = "veil.dev/key"
DATA_OF = "veil.dev/data-of"
"""This annotation of a claim names its owner, as :func:`veil.host.agent.volumes.directories.home_name` does."""
USES_CLAIM = "claims.veil.dev/"
"""With the name of a claim that several Instances may share, this is a label of their pods."""

LEASE_NAME = "veil-node"
"""The node renews this Lease, and its guard reads it. A namespace has one node, so these names are fixed."""
GUARD_NAME = "veil-guard"
OWNER_NAME = "veil-owner"
"""This ConfigMap of the chart owns what the node makes, so that Kubernetes removes all of it together with the guard."""


class PodRole(StrEnum):
    """Says what an object is for, as the value of the label ROLE."""

    INSTANCE = "instance"
    PLACEHOLDER = "placeholder"
    TRIAL = "trial"
    NODE = "node"
    GUARD = "guard"
    GATEWAY = "gateway"

    @property
    def selector(self) -> str:
        return f"{ROLE}={self.value}"


def instance_labels(key: ReplicaKey) -> dict[str, str]:
    """Returns the labels of an Instance's objects and pods. They select exactly these."""
    return {ROLE: PodRole.INSTANCE.value, INSTANCE: key.text}


def instance_annotations(key: ReplicaKey) -> dict[str, str]:
    """Returns the annotations from which :func:`instance_of` reads the key."""
    return {KEY: f"{key.object_id.hex()}/{key.generation}/{key.replica}"}


def instance_of(obj: Obj) -> ReplicaKey | None:
    """Returns the Instance that an object or a pod belongs to; None if no node marked it so."""
    try:
        object_id, generation, replica = obj["metadata"]["annotations"][KEY].split("/")
        return ReplicaKey(ObjectId(bytes.fromhex(object_id)), Generation(int(generation)), int(replica))
    except KeyError, ValueError:
        return None
