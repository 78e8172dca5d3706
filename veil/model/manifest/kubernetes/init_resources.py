"""Moves the resources of init containers between a Workload's annotation and its template. Pure.

Nodes before 0.8.0 refuse them in a template, so clients and CronJobs send them in the annotation that keeps ignored fields. That
annotation stays on one node. The API therefore moves them into the template, where they are sealed with the other figures.
"""

from contextlib import suppress

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.manifest.kubernetes import bare_pods, daemonsets, deployments, jobs, statefulsets
from veil.model.manifest.kubernetes.shared_names import kind_of
from veil.model.manifest.sidecars import is_sidecar
from veil.model.manifest.values.container_resources import amounts, as_text

_OWNERS = {form.OWNER.kind: form.OWNER for form in (deployments, statefulsets, daemonsets, jobs, bare_pods)}


def in_template(workload: Obj) -> Obj:
    """Returns ``workload``, which may be malformed, with its init containers' valid resources moved into its template."""
    for owner in _OWNERS.values():
        with suppress(AttributeError, KeyError, TypeError):  # validation names what is malformed
            kept = owner.ignored_fields(workload)
            inits = [dict(init) for init in workload["spec"]["template"]["initContainers"]]
            moved = [init for init in inits if _is_valid(kept.containers.get(init["name"], {}).get("resources"))]
            for init in moved:
                init["resources"] = as_text(kept.containers[init["name"]].pop("resources"))
            if moved:
                kept.containers = {name: rest for name, rest in kept.containers.items() if rest}
                workload = _with_inits(owner.with_note(workload, kept), inits)
    return workload


def in_annotation(workload: Obj) -> Obj:
    """Returns a valid Workload with these resources in its annotation: the inverse of :func:`in_template`."""
    inits = [dict(init) for init in workload["spec"]["template"].get("initContainers", ())]
    moved = [init for init in inits if "resources" in init and not is_sidecar(init)]
    if not moved:
        return workload
    owner = _OWNERS[kind_of(workload)]
    kept = owner.ignored_fields(workload)
    for init in moved:
        kept.containers.setdefault(init["name"], {})["resources"] = init.pop("resources")
    return _with_inits(owner.with_note(workload, kept), inits)


def _is_valid(resources: object) -> bool:
    with suppress(InvalidInput):
        return isinstance(resources, dict) and bool(amounts(resources))
    return False


def _with_inits(workload: Obj, inits: list[Obj]) -> Obj:
    spec = workload["spec"]
    return {**workload, "spec": {**spec, "template": {**spec["template"], "initContainers": inits}}}
