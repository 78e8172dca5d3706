"""Says which objects outlast their manifests, and which a sync leaves as they are. Pure."""

from veil.base.types import Obj
from veil.model.manifest.fates.marks import Effect, mark_with
from veil.model.manifest.kubernetes import volume_claims


def why_kept(obj: Obj) -> str:
    """Returns why no prune removes the object; empty if one may."""
    if obj["kind"] == volume_claims.KIND:
        return "it holds data"
    return _marked(obj, Effect.KEPT, Effect.PAUSED)


def why_confirmed(obj: Obj) -> str:
    """Returns why a person has to agree before the object is removed; empty if that is not needed."""
    if obj["kind"] == "Workload" and (obj.get("spec") or {}).get("claimsEndWithWorkload"):
        return "its claims would end with it"
    return _marked(obj, Effect.CONFIRMED)


def is_left_alone(described: Obj, live: Obj | None) -> bool:
    """True if a mark in Git, or on the stored object, keeps a sync from writing the object."""
    if live is None:
        return bool(mark_with(described, Effect.PAUSED))
    is_paused = mark_with(live, Effect.PAUSED) and not mark_with(described, Effect.RESUMED)
    return bool(is_paused or mark_with(described, Effect.PAUSED, Effect.CREATED_ONLY))


def _marked(obj: Obj, *effects: Effect) -> str:
    mark = mark_with(obj, *effects)
    return f"it is marked {mark}" if mark else ""
