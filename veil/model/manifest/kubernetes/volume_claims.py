"""A PersistentVolumeClaim keeps its spec as Kubernetes writes it. It becomes a directory of a node."""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.model.manifest.schemas import API_VERSION, Schema, schema
from veil.model.manifest.values.located import Path

KIND = "PersistentVolumeClaim"

LOCAL = "local"
"""All claims have this storage class."""

IMAGE_FILES = "image-files"
"""This class is like LOCAL, but a new directory starts with the files that the first image has at its mount path.

Docker's named volumes do the same.
"""

ONE_POD = "onePod"
"""A claim with the access mode ReadWriteOncePod has this field where it is embedded in a template."""

_HONOURED_VALUES = {
    "accessModes": ("ReadWriteOnce", "ReadWriteOncePod"),
    "volumeMode": ("Filesystem",),
    "storageClassName": ("", LOCAL, IMAGE_FILES),
    "volumeName": ("",),
}
"""A claim can have these fields besides its size, and Veil honours these values of them."""

FIELDS = tuple(_HONOURED_VALUES)


def unmet(spec: Obj) -> Iterator[str]:
    """Yields the fields in which a claim asks for something and does not get it."""
    for name, honoured in _HONOURED_VALUES.items():
        asked = spec.get(name) or []
        if any(value not in honoured for value in (asked if isinstance(asked, list) else [asked])):
            yield name


def begins_with_image(spec: Obj) -> bool:
    """True if the first image fills the claim's directory."""
    return spec.get("storageClassName") == IMAGE_FILES


def is_for_one_pod(spec: Obj) -> bool:
    """True if only one pod may use the claim at a time."""
    return "ReadWriteOncePod" in (spec.get("accessModes") or ())


def asked_of(size: object) -> Obj:
    """Returns the spec of a claim that asks for ``size``."""
    return {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}


def size_of(spec: Obj) -> str | float:
    """Returns what a valid claim may hold, as it is written."""
    size: str | float = spec["resources"]["requests"]["storage"]
    return size


def named_claims(template: Obj) -> list[str]:
    """Returns the claims that a template names."""
    volumes = template.get("volumes") or ()
    return list(
        dict.fromkeys(volume["persistentVolumeClaim"]["claimName"] for volume in volumes if "persistentVolumeClaim" in volume)
    )


# Kubernetes' form of a claim differs from ours only in its apiVersion.


def ours(claim: Obj) -> Obj:
    return {**{name: value for name, value in claim.items() if name != "status"}, "apiVersion": API_VERSION}


def to_kubernetes(claim: Obj) -> Obj:
    return {**claim, "apiVersion": "v1"}


def ignored(claim: Obj) -> Iterator[tuple[Path, str]]:
    """Yields each field of a claim that has no effect, with the reason."""
    for name in unmet(claim["spec"]):
        why = "pods that name it run on one node" if name == "accessModes" else "it is a directory of its node"
        yield ("spec", name), f"is ignored: {why}"


def form_schema() -> Schema:
    return schema(KIND)
