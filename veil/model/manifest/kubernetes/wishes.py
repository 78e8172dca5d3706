"""Sets aside the preferences in Kubernetes' kinds that a cluster cannot honour: the object is accepted, with a warning.

Wishes are topology spread constraints, a preferred anti-affinity, and the annotation that starts all pods together. Charts write
the first two by default, so a cluster that still allows older nodes has to accept them. The translation knows no cluster. It
notes which rules come from wishes, and the node that writes the object takes these out again.
"""

from collections.abc import Callable

from veil.base.types import Obj
from veil.model.manifest.kubernetes import bare_pods, cronjobs, daemonsets, deployments, jobs, statefulsets
from veil.model.manifest.kubernetes.pod_owners import TOGETHER, PodOwner
from veil.model.manifest.kubernetes.pod_placement import apart_of
from veil.model.manifest.kubernetes.spreading import wishes_of
from veil.model.manifest.placement import group_remarks
from veil.model.manifest.values.located import Path

_KINDS: tuple[tuple[PodOwner, Callable[[Path], Path]], ...] = (
    (deployments.OWNER, lambda path: path),
    (statefulsets.OWNER, lambda path: path),
    (daemonsets.OWNER, lambda path: path),
    (jobs.OWNER, lambda path: path),
    (bare_pods.OWNER, bare_pods.of_pod),
)


def without_wishes(obj: Obj) -> tuple[Obj, list[Path]]:
    """Returns ``obj`` without the rules that come from wishes, and the paths of those wishes. ``obj`` must fit its schema."""
    if obj["kind"] == cronjobs.KIND:
        run, paths = without_wishes({"kind": "Workload", "metadata": {}, **obj["spec"]["workload"]})
        spec = {**obj["spec"], "workload": {name: run[name] for name in obj["spec"]["workload"]}}
        return {**obj, "spec": spec}, [("spec", "jobTemplate", *path) for path in paths]
    for owner, written_at in _KINDS if obj["kind"] == "Workload" else ():
        rest, paths = _set_aside(owner, obj)
        if paths:
            return rest, [written_at(path) for path in paths]
    return obj, []


def with_pod_notes(workload: Obj, revision: Obj) -> Obj:
    """Returns ``workload`` with the ignored pod fields of an earlier ``revision``, whose placement may come from wishes."""
    for owner, _ in _KINDS:
        earlier = owner.ignored_fields(revision)
        kept = owner.ignored_fields(workload)
        if earlier.pod or earlier.wishes:
            kept.pod = earlier.pod
            kept.wishes = {name: value for name, value in kept.wishes.items() if name != "apart"} | earlier.wishes
            return owner.with_note(workload, kept)
    return workload


def _set_aside(owner: PodOwner, workload: Obj) -> tuple[Obj, list[Path]]:
    kept = owner.ignored_fields(workload)
    spec = dict(workload["spec"])
    own = owner.pods_of(workload)
    paths: list[Path] = []
    placement = dict(spec.get("placement", {}))
    if kept.wishes.get("apart") and placement.pop("apart", None) == apart_of(kept.pod, own, wishes=True):
        required = apart_of(kept.pod, own, wishes=False)
        spec["placement"] = placement | ({"apart": required} if required else {})
        del kept.wishes["apart"]
        paths += [("spec", "template", "spec", *wish.path) for wish in wishes_of(kept.pod, own) if wish.rule]
    if kept.wishes.get("together") and spec.pop("together", False):
        kept.wishes["together"] = False
        paths.append(("metadata", "annotations", TOGETHER))
    return owner.with_note({**workload, "spec": spec}, kept), paths


def remarks_on_groups(obj: Obj) -> list[tuple[Path, str]]:
    """Returns where ``together`` means something else in a valid object than its author may think."""
    if obj["kind"] == cronjobs.KIND:
        run_remarks = group_remarks(obj["spec"]["workload"]["spec"])
        return [*_misplaced(obj), *((("spec", "workload", *path), remark) for path, remark in run_remarks)]
    return [*_misplaced(obj), *group_remarks(obj["spec"])] if obj["kind"] == "Workload" else []


def _misplaced(obj: Obj) -> list[tuple[Path, str]]:
    """Returns where a valid object has the annotation for ``together`` to no effect, and where it belongs."""
    places: list[Path] = []
    if obj["kind"] == cronjobs.KIND:
        places = [("metadata",), ("spec", "workload", "spec", "template", "metadata")]
    elif not obj["spec"].get("together"):
        places = [("spec", "template", "metadata")]
    owner = "its jobTemplate" if obj["kind"] == cronjobs.KIND else "the object itself"
    why = f"is ignored here: it belongs in the metadata of {owner}"
    return [((*path, "annotations", TOGETHER), why) for path in places if TOGETHER in _annotations(obj, path)]


def _annotations(obj: Obj, path: Path) -> Obj:
    for name in path:
        obj = obj.get(str(name), {})
    return dict(obj.get("annotations", {}))
