"""Keeps a GitSource that an editor wrote within an editor's Pod Security, although the node's own socket syncs it. Pure.

The API puts a label on such a source. Its sync sends each object with that label, and the API then judges the write as an
editor's. Only GitSources keep the label, so a source inherits it from the one that describes it.
"""

from veil.base.types import Obj
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.git_sources import PERSONAL
from veil.model.manifest.withheld import withheld_from

AS_EDITOR = "veil.dev/as-editor"


def is_marked(obj: Obj) -> bool:
    """True if the object has the label."""
    return dig(obj, ["metadata", "labels", AS_EDITOR]) is not None


def syncs_as_editor(source: Obj) -> bool:
    """True if a stored source has the label, or this node lacks some of its labels."""
    return is_marked(source) or "labels" in withheld_from(source)


def with_mark(obj: Obj, *, wanted: bool) -> Obj:
    """Returns the object with or without the label. Malformed labels are left to the schema."""
    labels = obj["metadata"].get("labels") or {}
    if not isinstance(labels, dict) or is_marked(obj) == wanted:
        return obj
    labels = {name: value for name, value in labels.items() if name != AS_EDITOR} | ({AS_EDITOR: "true"} if wanted else {})
    return {**obj, "metadata": {**obj["metadata"], "labels": labels}}


def sent_by(source: Obj, obj: Obj) -> Obj:
    """Returns an object of a commit as ``source`` sends it to the API."""
    return with_mark(obj, wanted=True) if syncs_as_editor(source) else obj


def follows_the_same(source: Obj, before: Obj) -> bool:
    """True if two sources with their defaults differ at most in when they sync."""
    timing = dict.fromkeys((*PERSONAL, "interval", "timeout"))
    return isinstance(source.get("spec"), dict) and source["spec"] | timing == before["spec"] | timing
