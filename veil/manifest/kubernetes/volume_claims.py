"""PersistentVolumeClaims: Kubernetes' own, with the spec as it is written. What comes true of one is a directory of a node."""

from collections.abc import Iterator

from veil.manifest.parse import Path
from veil.manifest.schemas import API_VERSION, Schema, schema
from veil.types import Obj

KIND = "PersistentVolumeClaim"

LOCAL = "local"
"""The class of all claims."""

IMAGE_FILES = "image-files"
"""The same, but a new directory begins with what the first image has where it is mounted: as Docker's named volumes."""

_COMES_TRUE = {
    "accessModes": ("ReadWriteOnce", "ReadWriteOncePod"),
    "volumeMode": ("Filesystem",),
    "storageClassName": ("", LOCAL, IMAGE_FILES),
    "volumeName": ("",),
}
"""What a claim can say besides its size, and what of that comes true."""

FIELDS = tuple(_COMES_TRUE)


def unmet(spec: Obj) -> Iterator[str]:
    """The fields in which a claim asks for something and does not get it."""
    for name, known in _COMES_TRUE.items():
        said = spec.get(name) or []
        if any(one not in known for one in (said if isinstance(said, list) else [said])):
            yield name


def begins_with_image(spec: Obj) -> bool:
    """Whether the first image fills it."""
    return spec.get("storageClassName") == IMAGE_FILES


def asked_of(size: object) -> Obj:
    """The spec of a claim."""
    return {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}


def size_of(spec: Obj) -> str | float:
    """What a valid claim may hold, as it is written."""
    size: str | float = spec["resources"]["requests"]["storage"]
    return size


def named_claims(template: Obj) -> list[str]:
    """The claims that a template names."""
    volumes = template.get("volumes") or ()
    return list(dict.fromkeys(one["persistentVolumeClaim"]["claimName"] for one in volumes if "persistentVolumeClaim" in one))


# as a form: Kubernetes' apiVersion instead of ours


def ours(claim: Obj) -> Obj:
    return {**{name: value for name, value in claim.items() if name != "status"}, "apiVersion": API_VERSION}


def shown(claim: Obj) -> Obj:
    return {**claim, "apiVersion": "v1"}


def ignored(claim: Obj) -> Iterator[tuple[Path, str]]:
    """Where it asks for something, and why nothing comes of it."""
    for name in unmet(claim["spec"]):
        why = "pods that name it run on one node" if name == "accessModes" else "it is a directory of its node"
        yield ("spec", name), f"is ignored: {why}"


def form_schema() -> Schema:
    return schema(KIND)
