"""Decides whether an object's pods run by Kubernetes' rules, and writes that into its template as ``podRules``. Pure.

The rules change what ``$$`` means and what a pod calls itself, so they can change a password or a database's identity. Hence
only a new object of Kubernetes' kinds gets them by default, and a stored one keeps its own until an annotation chooses others.
The translation knows neither the stored object nor the cluster, so the node that writes the object decides.
"""

from collections.abc import Iterator
from typing import Any

from veil.base.types import Obj
from veil.errors import FieldError, ManifestInvalid
from veil.model.kube_rules.expansion import has_two_meanings
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.kubernetes import bare_pods, cronjobs, daemonsets, deployments, jobs, statefulsets
from veil.model.manifest.kubernetes.pod_owners import CHOSEN_RULES
from veil.model.manifest.kubernetes.pods import NAMING, POD_RULES, PROBES
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.wire import compatibility

KUBERNETES = "Kubernetes"
VEIL = "Veil"

_OWNERS = (deployments.OWNER, daemonsets.OWNER, statefulsets.OWNER, jobs.OWNER, bare_pods.OWNER)
_OLD_BACKOFF_MAX = 1000
_CHOOSE = f"set the annotation {CHOSEN_RULES}"
_RAISE_LEAST_VERSION = compatibility.least_version_hint(compatibility.POD_RULES.version)


def with_pod_rules(new: Obj, live: Obj | None, *, as_kubernetes: bool, are_known: bool) -> Obj:
    """Returns ``new``, which no schema has checked yet, with the rules that it is to have. Raises ManifestInvalid.

    ``as_kubernetes`` is true if its author wrote one of Kubernetes' kinds, and ``are_known`` if all nodes know the rules.
    """
    workload = _workload(new)
    template = _template(new)
    stored = _template(live)
    if not template or POOL in template:
        return new
    chosen = _chosen(new)
    if chosen not in (None, KUBERNETES, VEIL):
        raise ManifestInvalid([FieldError(f"metadata.annotations.{CHOSEN_RULES}", f"must be {KUBERNETES} or {VEIL}")])
    if new["kind"] == cronjobs.KIND and "parallelism" in workload["spec"] and "backoffLimit" in template:
        as_kubernetes = True  # `veil apply` sends our form, with the two fields that every Job has
    if not (chosen or as_kubernetes):
        return new
    is_wanted = chosen == KUBERNETES if chosen else POD_RULES in stored if stored else are_known
    template = {name: value for name, value in template.items() if name != POD_RULES}
    if is_wanted:
        template[POD_RULES] = _rules(workload, stored)
    workload = workload | {"spec": workload["spec"] | {"template": template}}
    return new | {"spec": new["spec"] | {"workload": workload}} if new["kind"] == cronjobs.KIND else workload


def check_pod_rules(new: Obj, live: Obj | None, *, as_kubernetes: bool, are_known: bool) -> tuple[str, ...]:
    """Returns warnings where the rules of a valid object may surprise. Raises ManifestInvalid for what older nodes misread."""
    if not (template := _template(new)):
        return ()
    is_changed = template != _template(live)  # a stored template may be malformed
    if is_changed and not are_known and (field := next(_new_fields(template), "")):
        message = f"the cluster allows nodes before {compatibility.POD_RULES.version}, which do not know {field}"
        raise ManifestInvalid([FieldError("", message)], hint=_RAISE_LEAST_VERSION)
    has_dollars = is_changed and not _chosen(new) and not template.get("once") and depends_on_rules(template)
    if POD_RULES in template:
        is_new = has_dollars and not _template(live)
        return ("$$ in a command or variable is one $, as in Kubernetes: for two, write $$$$",) if is_new else ()
    remedy = f"{_CHOOSE} to {KUBERNETES}, which replaces the pods" if are_known else _RAISE_LEAST_VERSION
    names = _naming(_workload(new))
    stored_names = _naming(_workload(live))
    warnings = [f"{name} is ignored: {remedy}" for name in names if names[name] != stored_names.get(name)]
    if has_dollars and as_kubernetes:
        warnings.append(f"$$ stays two signs here, unlike in Kubernetes: {remedy}")
    return tuple(warnings)


def depends_on_rules(pod: Obj) -> bool:
    """True if a valid template or pod has a ``$$`` that the rules read differently."""
    for container in _containers(pod):
        texts = [*container.get("command", ()), *container.get("args", ())]
        texts += [variable.get("value", "") for variable in container.get("env", ())]
        for probe in PROBES:
            texts += dig(container, [probe, "exec", "command"]) or ()
        if any(has_two_meanings(str(text)) for text in texts):
            return True
    return False


def _rules(workload: Obj, stored: Obj) -> Obj:
    """Returns the value of ``podRules``.

    Kubernetes lets neither serviceName nor completionMode change, so a write without them keeps the stored ones.
    """
    rules = _naming(workload)
    before = _mapping(stored.get(POD_RULES))
    annotated = _notes(workload)
    if workload["spec"].get("ordered"):  # a StatefulSet names its pods itself
        rules |= {"hostname": "", "subdomain": statefulsets.OWNER.kept_of(annotated).get("serviceName", before.get("subdomain"))}
    mode = jobs.OWNER.kept_of(annotated).get("completionMode")
    if mode == "Indexed" or (mode is None and before.get("indexed")):
        rules |= {"hostname": "", "indexed": True}
    return {name: value for name, value in rules.items() if value}


def _naming(workload: Obj) -> Obj:
    """Returns the pod's fields of NAMING, such as hostname, which the translation has kept in its annotation."""
    kept: Obj = {}
    for owner in _OWNERS:
        kept |= owner.ignored_fields(_notes(workload)).pod
    return {name: kept[name] for name in NAMING if kept.get(name)}


def _new_fields(template: Obj) -> Iterator[str]:
    if POD_RULES in template:
        yield CHOSEN_RULES
    if template.get("shareProcessNamespace"):
        yield "shareProcessNamespace"
    if template.get("backoffLimit", 0) > _OLD_BACKOFF_MAX:
        yield f"a backoffLimit above {_OLD_BACKOFF_MAX}"
    for container in _containers(template):
        yield from ("subPathExpr" for mount in container.get("volumeMounts", ()) if "subPathExpr" in mount)
    for path in bare_pods.field_paths(template.get("volumes")):
        if path in ("metadata.name", "metadata.namespace"):
            yield f"{path} in a file"
    for volume in template.get("volumes", ()):
        for source in volume.get("projected", {}).get("sources") or [volume]:
            if any("resourceFieldRef" in item for item in source.get("downwardAPI", {}).get("items", ())):
                yield "resourceFieldRef in a file"


def _containers(pod: Obj) -> list[Obj]:
    return [*pod["containers"], *pod.get("initContainers", ())]


def _chosen(obj: Obj) -> Any:
    return dig(obj, ["metadata", "annotations", CHOSEN_RULES])


def _notes(workload: Obj) -> Obj:
    return {"metadata": {"annotations": _mapping(dig(workload, ["metadata", "annotations"]))}}


def _workload(obj: Obj | None) -> Obj:
    if obj is not None and obj["kind"] == cronjobs.KIND:
        return _mapping(dig(obj, ["spec", "workload"]))
    return obj if obj is not None and obj["kind"] == "Workload" else {}


def _template(obj: Obj | None) -> Obj:
    return _mapping(dig(_workload(obj), ["spec", "template"]))


def _mapping(value: object) -> Obj:
    return value if isinstance(value, dict) else {}
