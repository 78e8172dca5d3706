"""Adds to :mod:`server-side apply <veil.model.kube_rules.ownership>` what Veil's own field managers do differently.

`veil apply` undoes changes by hand, as `kubectl apply` does without --server-side, and overrules a feature's manager until
that applies again.
"""

import msgspec

from veil.api.extension import OwnManagers
from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.api.status import Rejected
from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.model.kube_rules import ownership
from veil.model.kube_rules.field_paths import Path, fields_of, value_at
from veil.model.manifest.validation.validate import validate
from veil.model.manifest.values.located import Located

MANAGERS_MAX = 64

VEIL = "veil"
"""The manager of `veil apply` and of the console."""


def apply(live: Obj | None, applied: Obj, *, manager: str, force: bool, now: str, own_managers: OwnManagers) -> Obj:
    """Returns the object after ``manager`` applied ``applied``. Raises Rejected: 409 with a cause for each conflict, or 422."""
    earlier = None
    if live and manager in own_managers:
        live = own_managers[manager](live, applied)
        earlier = set[Path]()
    elif live and manager == VEIL:
        earlier = ownership.applied_by(live, VEIL) | _applied_by_kubectl(live)

    def overrules(entry: Obj) -> bool:
        return manager == VEIL and (ownership.owner_of(entry)[1] == ownership.UPDATE or entry["manager"] in own_managers)

    try:
        new = ownership.apply(live, applied, manager=manager, force=force, now=now, earlier=earlier, overrules=overrules)
    except ownership.FieldConflicts as error:
        raise Rejected(409, "Conflict", error.message, causes=error.causes) from error
    if len(new["metadata"]["managedFields"]) > MANAGERS_MAX:
        raise Rejected(
            422, "Invalid", f"over MANAGERS_MAX={MANAGERS_MAX} field managers", hint="use the same field manager for each apply"
        )
    return new


def _applied_by_kubectl(live: Obj) -> set[Path]:
    """Returns the labels and fields that `kubectl apply` has set, so that `veil apply` removes those that its manifest lacks."""
    text = (live["metadata"].get("annotations") or {}).get(LAST_APPLIED)
    try:
        fields = fields_of(validate(Located(msgspec.json.decode(text)), rules=False)) if text else {}
    except msgspec.DecodeError, ManifestInvalid:
        return set()
    paths = {path for path in fields if path[0] == "spec" or path[:2] == ("metadata", "labels")}
    # A value that was changed since is no longer kubectl's. Lists and maps are stored in another form, so they always count.
    return {path for path in paths if isinstance(fields[path], list | dict) or str(value_at(live, path)) == str(fields[path])}


def managed_fields_after_update(live: Obj, new: Obj, *, manager: str, now: str) -> list[Obj]:
    """Returns the managedFields of ``new`` after ``manager`` has replaced ``live`` by a write that is not an apply.

    The manager `veil` is recorded as `veil-edit` here, because --prune goes by the entry of `veil apply` to know what it may
    remove.
    """
    return ownership.managed_fields_after_update(live, new, manager=f"{VEIL}-edit" if manager == VEIL else manager, now=now)
