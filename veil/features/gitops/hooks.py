"""Reads from an object's marks (its annotations and labels) when it is applied, and whether it is a hook. Pure."""

from enum import IntEnum

from veil.base.types import Obj
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.fates.marks import ARGO_HOOK, DELETE_POLICIES, HELM_HOOK, HOOK_WEIGHT, PARTS, SYNC_WAVE, values_in

RUN = "veil.dev/hook-run"
"""This label says for which event a hook was started. Labels are on the chain, so the node that acts next sees it."""

SUCCEEDED = "Succeeded"
FAILED = "Failed"

PRE_DELETE = "pre-delete"
POST_DELETE = "post-delete"

STORED_PREFIX = "veil-delete-hooks-"
"""The Secrets of :mod:`veil.features.gitops.sync.order.stored_hooks` have such names."""


class SyncPhase(IntEnum):
    """Lists the phases of a sync. They have Argo CD's names, which messages show."""

    PreSync = 0
    Sync = 1
    PostSync = 2
    SyncFail = 3


def _values(obj: Obj, name: str) -> list[str]:
    return [value.lower() for part in PARTS for value in values_in((obj["metadata"].get(part) or {}).get(name))]


def phases_of(obj: Obj, *events: str) -> list[SyncPhase]:
    """Returns the phases that the marks name for Helm's ``events``, by default for both. Argo CD's mark overrules Helm's."""
    if argo_phases := _values(obj, ARGO_HOOK):
        return [phase for phase in SyncPhase if phase.name.lower() in argo_phases]
    phases = []
    for phase, prefix in ((SyncPhase.PreSync, "pre"), (SyncPhase.PostSync, "post")):
        if any(f"{prefix}-{event}" in _values(obj, HELM_HOOK) for event in events or ("install", "upgrade")):
            phases.append(phase)
    return phases


def delete_events_of(obj: Obj) -> list[str]:
    """Returns the events of a removal that the marks name, in Helm's spelling."""
    marked_events = _values(obj, ARGO_HOOK) or _values(obj, HELM_HOOK)
    return [event for event in (PRE_DELETE, POST_DELETE) if event in marked_events or event.replace("-", "") in marked_events]


def is_never_pruned(obj: Obj) -> bool:
    """True below a Kustomization with ``prune: false``, where Flux uninstalls nothing."""
    return "disabled" in _values(obj, "kustomize.toolkit.fluxcd.io/prune")


def is_only_for_removal(obj: Obj) -> bool:
    """True for a delete hook that has no other event."""
    return bool(delete_events_of(obj)) and not phases_of(obj)


def is_only_for_ends(obj: Obj) -> bool:
    """True if only a removal or a failure needs the object."""
    return is_only_for_removal(obj) or phases_of(obj) == [SyncPhase.SyncFail]


def can_serve_ends(obj: Obj) -> bool:
    """True for a Job or Pod, and for the kinds that it reads."""
    return obj["kind"] in ("ConfigMap", "Secret") or (obj["kind"] == "Workload" and is_to_end(obj["spec"]))


def is_hook(obj: Obj) -> bool:
    """True for a Job or Pod that runs once for each event. Other objects with such a mark are only applied in its phase."""
    return obj["kind"] == "Workload" and bool(phases_of(obj)) and is_to_end(obj["spec"])


def runs_alone(obj: Obj) -> bool:
    """True for a hook of Helm, which runs those of one weight one after the other."""
    return is_hook(obj) and not _values(obj, ARGO_HOOK)


def wave_of(obj: Obj) -> int:
    """Returns the wave, or else the weight of a hook."""
    numbers = _values(obj, SYNC_WAVE) or (_values(obj, HOOK_WEIGHT) if phases_of(obj) or delete_events_of(obj) else [])
    return int(numbers[0]) if numbers else 0


def is_deleted_after(obj: Obj, outcome: str) -> bool:
    """True if the hook's policy deletes it once it has this outcome."""
    return any(value.replace("-", "") == f"hook{outcome.lower()}" for name in DELETE_POLICIES for value in _values(obj, name))


def for_run(obj: Obj, run: str) -> Obj:
    """Returns the hook as it is started. It has no time to live: a hook that went before its outcome is recorded runs again."""
    metadata = {**obj["metadata"], "labels": {**(obj["metadata"].get("labels") or {}), RUN: run}}
    spec = {name: value for name, value in obj["spec"].items() if name != "ttlSecondsAfterFinished"}
    return {**obj, "metadata": metadata, "spec": spec}
