"""Records on each object which of its fields Git has set, so that a sync removes those that Git drops, and no others. Pure.

A sync writes by server-side apply. Field managers are each node's own, and another home node may act next. So the list travels
in an annotation, which home nodes share, and the API reads it there.
"""

import base64
import hashlib
from copy import deepcopy

from veil.base.types import ALIAS, LABEL_GITSOURCE, Obj
from veil.features.gitops.owner import Identity, mark
from veil.model.kube_rules.field_paths import ITEM, Path, fields_of, remove_field
from veil.model.manifest.git_sources import FIELD_LIST, FROM_GIT, PERSONAL, lists_fields
from veil.model.manifest.validation.editors import with_mark
from veil.model.manifest.values.container_resources import RESERVED_ONLY, is_reserved_only
from veil.model.manifest.withheld import WITHHELD
from veil.model.rollout.names import SUPPLIED, TEMPLATE_GENERATION

SYNC = "veil-gitops"
"""This is the field manager of every sync."""

KEPT_NOTES = ("veil.dev/restartedAt", "kubectl.kubernetes.io/restartedAt", SUPPLIED)
"""A restart or a home node sets these annotations of a template. Removing one would replace every container."""

_DIGEST_CHARS = 6

_NODES = (WITHHELD, RESERVED_ONLY, TEMPLATE_GENERATION, FROM_GIT, ALIAS)
"""Nodes set these annotations, whatever an exported manifest says."""


def as_applied(obj: Obj, source_uid: str, identity: Identity) -> Obj:
    """Returns the object to send: the commit's fields, the list of those fields, and the source's mark."""
    sent = deepcopy({part: value for part, value in obj.items() if part != "status"})
    for path, value in fields_of(sent).items():
        if value == {} and "metadata" in path:  # it would stand for the whole map, and undo a restart
            remove_field(sent, path)
    metadata = sent["metadata"]
    notes = {name: text for name, text in (metadata.pop("annotations", None) or {}).items() if name not in _NODES}
    digests = "".join(sorted(map(_digest, _stated_paths(with_mark(sent, wanted=False)))))
    metadata["labels"] = {**(metadata.get("labels") or {}), LABEL_GITSOURCE: mark(source_uid, identity)}
    metadata["annotations"] = notes | {FROM_GIT: ",".join([*sorted(notes), FIELD_LIST + digests])}
    return sent


def without_dropped(live: Obj, applied: Obj) -> Obj:
    """Returns a copy of ``live`` without the fields that Git set before and that ``applied`` lacks.

    An object without the list is taken over: all of its spec and labels count as Git's, except for the fields that people set by
    commands.
    """
    names = (live["metadata"].get("annotations") or {}).get(FROM_GIT, "").split(",")
    text = names[-1].removeprefix(FIELD_LIST)
    digests = {text[start : start + _DIGEST_CHARS] for start in range(0, len(text), _DIGEST_CHARS)}

    def is_from_git(path: Path) -> bool:
        if path[:2] == ("metadata", "annotations"):
            return path[2] in names
        if not lists_fields(live):
            return _is_taken_over(live, path)
        return _digest(path) in digests or (is_reserved_only(live) and "resources" in path)

    rest = deepcopy(live)
    for path in sorted(filter(is_from_git, _stated_paths(live) - _stated_paths(applied)), key=len):
        remove_field(rest, path)  # a container goes with what others have added to it
    return {"spec": {}} | rest


def _stated_paths(obj: Obj) -> set[Path]:
    """Returns the paths of fields, of list items, and of the maps that hold defaults or mean something while they are empty."""
    paths = set()
    for path in fields_of(obj):
        paths.add(path)
        if "metadata" not in path and path[1:2] not in (("data",), ("binaryData",)):
            paths.update(path[:end] for end in range(2, len(path)) if not path[end].startswith(ITEM))
    return paths


def _is_taken_over(live: Obj, path: Path) -> bool:
    if path[0] != "spec":
        return path[:2] == ("metadata", "labels")
    operated = PERSONAL if live["kind"] == "GitSource" else ("replicas",)
    return path[1] not in operated and path[-1] not in KEPT_NOTES


def _digest(path: Path) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256("\0".join(path).encode()).digest()).decode()[:_DIGEST_CHARS]
