"""Says which objects outlast their manifests: claims, and what is marked to stay. Pure.

Sources: Flux's "Kustomization" (Prune), Argo CD's "Sync Options", and Helm's "Chart Development Tips and Tricks".
"""

from veil.manifest.kubernetes import volume_claims
from veil.types import Obj

_ARGO = "argocd.argoproj.io/sync-options"

MARKS = (
    ("kustomize.toolkit.fluxcd.io/prune", "disabled"),
    ("kustomize.toolkit.fluxcd.io/reconcile", "disabled"),
    (_ARGO, "Prune=false"),
    (_ARGO, "Delete=false"),
    ("helm.sh/resource-policy", "keep"),
)
"""With one of these annotations or labels, no prune removes an object."""


def why_kept(obj: Obj) -> str:
    """Returns why no prune removes the object; empty if one may."""
    if obj["kind"] == volume_claims.KIND:
        return "it holds data"
    return next((f"it is marked {name}: {value}" for name, value in MARKS if _has(obj, name, value)), "")


def why_confirmed(obj: Obj) -> str:
    """Returns why a person has to agree before the object is removed; empty if nobody has to."""
    if obj["kind"] == "Workload" and (obj.get("spec") or {}).get("claimsEndWithWorkload"):
        return "its claims would end with it"
    return f"it is marked {_ARGO}: Prune=confirm" if _has(obj, _ARGO, "Prune=confirm") else ""


def _has(obj: Obj, name: str, value: str) -> bool:
    said = (str((obj["metadata"].get(part) or {}).get(name, "")) for part in ("annotations", "labels"))
    return value.lower() in (word.strip().lower() for text in said for word in text.split(","))
