"""Reads what a client has sent, with the checks that all kinds share."""

from veil.api.kinds import Kind
from veil.api.kubernetes.views import stored
from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.manifest.schemas import API_VERSION

SERVERS_METADATA = ("uid", "creationTimestamp", "deletionTimestamp", "generation", "name", "namespace", "resourceVersion")
"""No write changes these fields of a stored object."""


def to_stored(kind: Kind, body: Obj) -> Obj:
    """Returns ``body`` in the stored form, with apiVersion, kind and metadata. Raises InvalidInput."""
    obj = stored(kind, body)
    if kind.anchored:
        expected = API_VERSION
        name = kind.stored
    else:
        expected = kind.resource.api_version
        name = kind.resource.kind
    for key, value in (("apiVersion", expected), ("kind", name)):
        if obj.get(key, value) != value:
            raise InvalidInput(f"the {key} in the data ({obj[key]}) does not match the expected ({value})")
    if not isinstance(obj.get("metadata", {}), dict):
        raise InvalidInput("metadata: must be an object")
    if not isinstance((obj.get("metadata") or {}).get("annotations") or {}, dict):
        raise InvalidInput("metadata.annotations: must be a map of strings")
    return {**obj, "apiVersion": expected, "kind": name, "metadata": dict(obj.get("metadata") or {})}


def has_precondition(sent: object) -> bool:
    """True if an object or a patch names the state that it expects."""
    if isinstance(sent, list):
        return any(
            isinstance(step, dict) and (step.get("op") == "test" or step.get("path") == "/metadata/resourceVersion")
            for step in sent
        )
    metadata = sent.get("metadata") if isinstance(sent, dict) else None
    return isinstance(metadata, dict) and bool(metadata.get("resourceVersion"))
