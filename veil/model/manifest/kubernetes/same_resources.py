"""Finds writes whose template differs from a Workload's only in spelling: that of requests and limits, or empty texts. Pure.

Sealing the template again would replace all replicas. So such a write leaves the stored one as it is.
"""

from veil.base.types import Obj
from veil.model.manifest.fates.empty_texts import without_empty_texts
from veil.model.manifest.kubernetes.init_resources import in_annotation
from veil.model.manifest.values.container_resources import amounts, as_reserved, is_reserved_only, with_resources, written_in
from veil.model.manifest.withheld import withheld_from


def with_stored_resources(new: Obj, live: Obj) -> Obj:
    """Returns ``new`` with the template of ``live`` if both differ only in spelling; otherwise ``new`` itself.

    Both specs are as the API shows them. Where ``live`` lacks the figures that its author wrote, any template that reserves as
    much counts as the same.
    """
    template, stored = ((obj.get("spec") or {}).get("template") if obj["kind"] == "Workload" else None for obj in (new, live))
    if not template or not stored or template == stored or _bare(template) != _bare(stored):
        return new
    if is_reserved_only(live) or "resources" in withheld_from(live):
        if _plain(as_reserved(template)) != _plain(stored):
            return new
        new = in_annotation(new)
    elif _amounts(template) != _amounts(stored):
        return new
    return {**new, "spec": {**new["spec"], "template": stored}}


def _plain(template: Obj) -> Obj:
    plain: Obj = without_empty_texts(template, "core/v1.PodSpec")
    return plain


def _bare(template: Obj) -> Obj | None:
    """Returns the template without resources and empty texts; None for a malformed one, which a writer can store."""
    try:
        return _plain(with_resources(template, {}))
    except AttributeError, KeyError, TypeError:
        return None


def _amounts(template: Obj) -> dict[str, object]:
    return {name: amounts(resources) for name, resources in written_in(template).items()}
