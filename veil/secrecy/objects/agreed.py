"""Shows what the cluster has agreed on as objects: its key epochs and its policy. All of it is public. Pure."""

from contextlib import suppress

from veil.base.identity import peer_id_text
from veil.base.types import Digest, Obj, PeerId
from veil.errors import WireInvalid
from veil.model.wire.dealers import origin_fields
from veil.model.wire.images import EVERY_IMAGE, ImageList
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.policy import policy_fields, read_policy
from veil.model.wire.presence import agreed_digest
from veil.secrecy.objects.assemble import API_VERSION

POLICY_NAME = "cluster"


def key_epoch(number: int, phase: str, content: KeyEpoch | None) -> Obj:
    """Returns the object of a key epoch.

    ``phase`` is Active, Next, Later or Retired; ``content`` is None when what was published of the epoch is not here.
    """
    spec: Obj = {"epoch": number}
    if content is not None:
        spec |= {
            "mode": content.mode,
            "parameters": content.parameters,
            "sealsMarks": content.seals_marks,
            **origin_fields(content),
            "threshold": content.threshold,
            "committee": [peer_id_text(PeerId(peer)) for peer in content.committee],
            "maxDecryptions": content.max_decryptions,
            "circuits": [
                {"name": circuit.name, "profile": circuit.profile, "shape": circuit.shape, "candidates": circuit.candidates}
                for circuit in content.circuits
            ],
        }
    metadata = {"name": f"epoch-{number}"}
    return {"apiVersion": API_VERSION, "kind": "KeyEpoch", "metadata": metadata, "spec": spec, "status": {"phase": phase}}


def describe_images(images: ImageList | None, *, restricted: bool) -> Obj:
    """Returns which images may run. ``images`` is None when the list is not here."""
    description: Obj = {"allowed": "Listed" if restricted else "Every"}
    return description | {"manifests": images.names} if restricted and images is not None else description


def cluster_policy(policy: bytes, images: ImageList | None, root: Digest) -> Obj:
    """Returns the ClusterPolicy object.

    ``policy`` is the registry's bytes; those of a newer version are not shown. ``images`` is None when the list is not here.

    Nodes whose ``status.policy`` is that of this object apply it.
    """
    spec: Obj = {"images": describe_images(images, restricted=root != EVERY_IMAGE)}
    with suppress(WireInvalid):
        spec |= policy_fields(read_policy(policy))
    status = {"policy": agreed_digest(policy, root).hex()}
    return {"apiVersion": API_VERSION, "kind": "ClusterPolicy", "metadata": {"name": POLICY_NAME}, "spec": spec, "status": status}
