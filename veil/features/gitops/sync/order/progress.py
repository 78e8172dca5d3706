"""Keeps how far each unit has got, in the part of the status that is anchored. Pure.

An event is a change of a unit: of its chart or values, or else of its objects. A hook runs once for each. Its outcome is
recorded before the hook is deleted and before the next step begins, so the node that acts next does not repeat it.
"""

from collections.abc import Sequence

import msgspec
from msgspec.structs import replace

from veil.base.types import Obj
from veil.features.gitops.build.units import SyncUnit
from veil.features.gitops.hooks import FAILED, SyncPhase
from veil.features.gitops.owner import Identity


class UnitProgress(msgspec.Struct, kw_only=True, rename="camel"):
    """Holds the newest event of one unit."""

    name: str
    revision: str = ""
    attempt: int = 0
    """Counts events and retries, so that a revert is an event of its own."""
    failed_commit: str = ""
    """A hook failed under this commit. Any other commit tries again."""
    installed: bool = False
    done: bool = False
    hooks: dict[str, str] = {}
    """Holds the outcomes, by phase and name."""
    objects: list[list[str]] = []
    """Holds the kinds and names of its objects and those of the units below, which stay while it is suspended."""


def recorded(source: Obj) -> dict[str, UnitProgress]:
    """Returns what the status has, by unit."""
    units = msgspec.convert((source.get("status") or {}).get("units") or [], list[UnitProgress])
    return {progress.name: progress for progress in units}


def suspended_objects(source: Obj, units: Sequence[SyncUnit]) -> set[Identity]:
    """Returns what the suspended units had when they were last synced."""
    names = {unit.name for unit in units if unit.is_suspended}
    namespace = source["metadata"]["namespace"]
    suspended = [progress for progress in recorded(source).values() if progress.name in names]
    return {(kind, namespace, name) for progress in suspended for kind, name in progress.objects}


def continued(before: UnitProgress, revision: str, commit: str) -> UnitProgress:
    """Returns a unit's progress for ``commit``. A new ``revision`` starts an event, and a new commit retries failed hooks."""
    if revision != before.revision:
        return UnitProgress(name=before.name, revision=revision, attempt=before.attempt + 1, installed=before.installed)
    if before.failed_commit in ("", commit):
        return before
    succeeded = {
        hook: outcome
        for hook, outcome in before.hooks.items()
        if outcome != FAILED and not hook.startswith(SyncPhase.SyncFail.name)
    }
    return replace(before, attempt=before.attempt + 1, failed_commit="", hooks=succeeded)
