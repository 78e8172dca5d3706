"""Finds the workload that an autoscaler scales, or the reason why it can scale none."""

from collections.abc import Sequence
from typing import NamedTuple

from veil.base.types import Obj
from veil.errors import InvalidInput, ManifestInvalid
from veil.features.autoscaling.rules.decision import ABLE, ACTIVE, FOUND, ScalingVerdict
from veil.features.autoscaling.rules.proposals import Requests
from veil.model.manifest.autoscalers import KIND, PARSERS, scales, scaling
from veil.model.manifest.sidecars import lasting
from veil.model.manifest.validation.validate import validate_object
from veil.model.manifest.values.container_resources import reservation_of
from veil.model.manifest.withheld import withheld_from

_INVALID = ScalingVerdict(False, "InvalidSpec", "its spec is not valid: apply the autoscaler again")
_SEALED = ScalingVerdict(False, "FailedGetScale", "the acting home node cannot read the spec yet: it waits to be sealed to it")


class ScaleTarget(NamedTuple):
    """Holds a workload that can be scaled, and what a node sets aside for its containers."""

    workload: Obj
    requests: Requests


def target_of(autoscaler: Obj, others: Sequence[Obj], workload: Obj | None) -> ScaleTarget | dict[str, ScalingVerdict]:
    """Returns the target, or the conditions that say why there is none.

    ``others`` are all autoscalers of the namespace. ``workload`` is the one that ``autoscaler`` names, if it exists.
    """
    if "spec" in withheld_from(autoscaler):
        return {ABLE: _SEALED}
    if not _is_valid(autoscaler):
        return {ABLE: _INVALID}
    reference = autoscaler["spec"]["scaleTargetRef"]
    target_name = f"{reference['kind']} {reference['name']}"
    if workload is None:
        return _missing(f"there is no {target_name}: apply it, or correct scaleTargetRef")
    if withheld_from(workload):
        return _missing(f"the acting home node cannot read {target_name}: apply its manifest again through that node")
    try:
        is_scaled = scales(autoscaler, workload)
        requests = _requests(workload["spec"]["template"])
    except AttributeError, InvalidInput, KeyError, TypeError:  # a writer can seal any template
        return _missing(f"the template of {target_name} is not valid: apply it again")
    if not is_scaled:
        return _missing(f"{reference['name']} is no {reference['kind']} with a free number of replicas: correct scaleTargetRef")
    if len(names := scaling(others, workload)) > 1:
        message = f"several autoscalers scale {target_name}: delete all but one of {', '.join(names[:5])}"
        return {ABLE: FOUND, ACTIVE: ScalingVerdict(False, "AmbiguousSelector", message)}
    return ScaleTarget(workload, requests)


def _missing(message: str) -> dict[str, ScalingVerdict]:
    return {ABLE: ScalingVerdict(False, "FailedGetScale", message)}


def _is_valid(autoscaler: Obj) -> bool:
    """True if the spec passes this release's validation. A writer can seal any spec, and a later release may know more fields."""
    plain = {name: autoscaler[name] for name in ("apiVersion", "kind", "spec")}
    try:
        checked = validate_object({**plain, "metadata": {"name": autoscaler["metadata"]["name"]}}, kinds=(KIND,))
    except ManifestInvalid:
        return False
    return bool(checked["spec"] == autoscaler["spec"])  # validation drops nulls


def _requests(template: Obj) -> Requests:
    reserved = {container["name"]: reservation_of(container.get("resources", {})) for container in lasting(template)}
    return {
        name: {resource: parse(figures.get(resource, 0)) for resource, parse in PARSERS.items()}
        for name, figures in reserved.items()
    }
