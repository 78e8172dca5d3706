"""Finds writes whose requests and limits only say in other words what a Workload has. Pure.

Resources that are sealed anew replace all replicas. So such a write leaves the stored ones as they are.
"""

from veil.manifest.kubernetes.init_resources import in_annotation
from veil.manifest.values.container_resources import amounts, as_reserved, is_reserved_only, with_resources, written_in
from veil.manifest.withheld import withheld_from
from veil.types import Obj


def with_stored_resources(new: Obj, live: Obj) -> Obj:
    """Returns ``new`` with the template of ``live`` if that is the same in other words; otherwise ``new`` itself.

    Both specs are as the API shows them. Where ``live`` lacks what its author wrote, all that reserves as much is the same.
    """
    template, stored = ((obj.get("spec") or {}).get("template") if obj["kind"] == "Workload" else None for obj in (new, live))
    if not template or not stored or template == stored or with_resources(template, {}) != _bare(stored):
        return new
    if is_reserved_only(live) or "resources" in withheld_from(live):
        if as_reserved(template) != stored:
            return new
        new = in_annotation(new)
    elif _amounts(template) != _amounts(stored):
        return new
    return {**new, "spec": {**new["spec"], "template": stored}}


def _bare(stored: Obj) -> Obj | None:
    """Returns the template without its resources; None for a malformed one, which a writer can store."""
    try:
        return with_resources(stored, {})
    except (AttributeError, KeyError, TypeError):
        return None


def _amounts(template: Obj) -> dict[str, object]:
    return {name: amounts(resources) for name, resources in written_in(template).items()}
