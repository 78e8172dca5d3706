"""Says whether a namespace's home nodes follow its organisation's machines. Pure."""

from veil.base.types import Obj

LABEL = "veil.dev/homes"
AUTOMATIC = "automatic"
"""Founding gives an organisation's namespace this label. It is removed when the owner changes the list of home nodes."""


def has_automatic_homes(namespace: Obj) -> bool:
    """True if the Namespace has the label, and no client has named its home nodes."""
    metadata = namespace["metadata"]
    specs = (entry.get("fieldsV1", {}).get("f:spec", {}) for entry in metadata.get("managedFields") or ())
    return (metadata.get("labels") or {}).get(LABEL) == AUTOMATIC and not any("f:homePeers" in spec for spec in specs)
