"""Keeps the delete hooks of each unit in a Secret, as Helm keeps a release. Pure.

The commit that removes a unit has none of its files, and the repository of a deleted source may be gone. A sync applies the
Secret like the unit's other objects. Editors can write it, so what is read from it gets an editor's Pod Security.
"""

import base64
from collections.abc import Mapping
from copy import deepcopy
from typing import NamedTuple

import msgspec

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.features.gitops import hooks
from veil.features.gitops.owner import Identity
from veil.features.gitops.status import digest_of
from veil.features.gitops.sync.plan import DescribedObject
from veil.model.kube_rules.field_paths import set_field
from veil.model.manifest.fates.marks import Effect, mark_with
from veil.model.manifest.schemas import API_VERSION, identity_of
from veil.model.manifest.validation.editors import with_mark

_UNIT = "unit"
_STEM_MAX_CHARS = 40


class StoredHooks(NamedTuple):
    """Holds what one Secret says."""

    unit: str
    objects: list[Identity]
    """Names the unit's ordinary objects."""
    by_event: dict[str, list[DescribedObject]]
    """Holds the hooks in their order, after the ConfigMaps and Secrets that they read."""


def with_stored_hooks(objects: Mapping[Identity, DescribedObject], source: Obj) -> dict[Identity, DescribedObject]:
    """Returns the objects of a commit with the delete hooks left out, and with a Secret for each unit that has some."""
    result = dict(objects)
    by_unit: dict[str, list[DescribedObject]] = {}
    for identity, described in sorted(objects.items()):
        if not described.is_left_out:
            by_unit.setdefault(described.unit, []).append(described)
        if hooks.is_only_for_removal(described.obj):
            result[identity] = described._replace(is_left_out=True)
    for unit, own in by_unit.items():
        ordinary = [identity_of(part.obj) for part in own if not hooks.is_only_for_removal(part.obj)]
        if ordinary and (stored := [part for part in own if _is_stored(part.obj)]):
            secret = _secret(source, unit, ordinary, stored)
            result[identity_of(secret.obj)] = secret
    return result


def _is_stored(obj: Obj) -> bool:
    is_disabled = hooks.is_never_pruned(obj) or mark_with(obj, Effect.PAUSED)
    return bool(hooks.delete_events_of(obj)) and hooks.can_serve_ends(obj) and not is_disabled


def _secret(source: Obj, unit: str, ordinary: list[Identity], stored: list[DescribedObject]) -> DescribedObject:
    data = {_UNIT: _encoded([unit, ordinary])}
    random = []
    for hook in stored:
        data[hook.digest] = _encoded([hook.obj, hook.written_as])
        if hook.random:
            twin = deepcopy(hook.obj)
            for path, value in hook.random:
                set_field(twin, path, value)
            random.append((("spec", "data", hook.digest), _encoded([twin, hook.written_as])))
    name = hooks.STORED_PREFIX + digest_of([source["metadata"]["uid"], unit])
    metadata = {"name": name, "namespace": source["metadata"]["namespace"]}
    obj = {"apiVersion": API_VERSION, "kind": "Secret", "metadata": metadata, "spec": {"data": data}}
    return DescribedObject(obj, obj, digest_of(sorted(data)), file=stored[0].file, unit=unit, random=tuple(random))


def _encoded(value: object) -> str:
    return base64.b64encode(msgspec.json.encode(value, order="sorted")).decode()


def stored_in(secret: Obj) -> StoredHooks:
    """Returns what a stored Secret says. Raises InvalidInput if this node cannot read it, or if it is damaged."""
    by_event: dict[str, list[DescribedObject]] = {hooks.PRE_DELETE: [], hooks.POST_DELETE: []}
    try:
        data = {key: base64.b64decode(text) for key, text in secret["spec"]["data"].items()}
        unit, objects = msgspec.json.decode(data.pop(_UNIT), type=tuple[str, list[Identity]])
        for text in data.values():
            obj, written_as = msgspec.json.decode(text, type=tuple[Obj, str])
            for event in hooks.delete_events_of(obj) if hooks.can_serve_ends(obj) else ():
                metadata = obj["metadata"] | {"namespace": secret["metadata"]["namespace"], "name": _name_for(obj, event)}
                sent = with_mark({**obj, "metadata": metadata}, wanted=True)
                by_event[event].append(DescribedObject(sent, sent, written_as=written_as))
        for described in by_event.values():
            described.sort(key=lambda hook: (hook.obj["kind"], hooks.wave_of(hook.obj), hook.obj["metadata"]["name"]))
    except KeyError, TypeError, ValueError, AttributeError, msgspec.DecodeError:
        raise InvalidInput("this node cannot read the delete hooks") from None
    return StoredHooks(unit, objects, by_event)


def _name_for(obj: Obj, event: str) -> str:
    """Returns a hook's name for ``event``. A finished Job records one run, so a Job with several events gets a name for each."""
    name = str(obj["metadata"]["name"])
    if obj["kind"] != "Workload" or (hooks.delete_events_of(obj) == [event] and not hooks.phases_of(obj)):
        return name
    return f"{name if len(name) <= _STEM_MAX_CHARS else f'hook-{digest_of(name)}'}-{event}"
