"""Names the parts of an object that this node cannot read, and gives an object without them."""

from copy import deepcopy

from veil.base.types import Obj
from veil.model.manifest.values import gpus

WITHHELD = "veil.dev/withheld"
"""This annotation names the parts of an object (template, resources, spec) that this node is not allowed to read.

``labels`` is there while the node lacks the annex of the object's envelope, and ``strategy`` while it lacks a Workload's body.
"""


def withheld_from(obj: Obj | None) -> frozenset[str]:
    """Returns the parts of an object that this node cannot read."""
    annotations = (obj or {"metadata": {}})["metadata"].get("annotations") or {}
    return frozenset(str(annotations.get(WITHHELD, "")).split(",")) - {""}


def spec_without(parts: frozenset[str], obj: Obj) -> Obj:
    """Returns the spec as a node shows it that cannot read these parts. The strategy is kept with the template."""
    if "spec" in parts:
        return {}
    spec: Obj = deepcopy(obj.get("spec") or {})
    if "template" in parts:
        spec.pop("template", None)
    if parts & {"template", "strategy"}:
        spec.pop("strategy", None)
    if "resources" in parts:
        template = spec.get("template") or {}
        for field in gpus.FIELDS:
            template.pop(field, None)
        for container in (*(template.get("containers") or ()), *(template.get("initContainers") or ())):
            container.pop("resources", None)
    return spec
