"""Works out the writes that restart a workload or undo its rollout, for `veil rollout` and the console."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime

from veil.client.kinds import CONTROLLERREVISIONS, REPLICASETS, Obj, Resource
from veil.errors import NotFound
from veil.model.manifest.kubernetes import controller_revisions
from veil.model.manifest.kubernetes.deployments import TEMPLATE_HASH, workload_of
from veil.model.manifest.kubernetes.wishes import with_pod_notes

RESTARTED_AT = "veil.dev/restartedAt"
"""This annotation makes the template another one."""


def restart_change() -> Obj:
    """Returns the merge patch that replaces every instance."""
    now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    return {"spec": {"template": {"metadata": {"annotations": {RESTARTED_AT: now}}}}}


def revision_kinds(live: Obj) -> list[Resource]:
    """Returns the kinds whose lists :func:`revisions_in` needs."""
    return [CONTROLLERREVISIONS] * controller_revisions.holds(live) + [REPLICASETS]


def revisions_in(live: Obj, listed: Mapping[Resource, Sequence[Obj]]) -> dict[int, Obj]:
    """Returns the templates that a workload had, as Workloads with nothing but them, the oldest first. Raises NotFound."""
    name = live["metadata"]["name"]
    uid = live["metadata"]["uid"]

    def own(kind: Resource) -> list[Obj]:
        return [item for item in listed.get(kind, ()) if item["metadata"]["ownerReferences"][0]["uid"] == uid]

    found = {item["revision"]: controller_revisions.workload_of(item) for item in own(CONTROLLERREVISIONS)}
    for item in own(REPLICASETS):
        template = item["spec"]["template"]
        labels = {label: value for label, value in template["metadata"]["labels"].items() if label != TEMPLATE_HASH}
        template = template | {"metadata": template["metadata"] | {"labels": labels}}
        written = {"metadata": {**item["metadata"], "name": name}, "spec": {"template": template}}
        found[item["status"]["veilRevision"]] = workload_of(written)
    if not found:
        raise NotFound(f"this node has no revisions of {name}", hint="ask a home node of its namespace")
    return dict(sorted(found.items()))


def rolled_back(live: Obj, known: Mapping[int, Obj], revision: int) -> tuple[int, Obj]:
    """Returns the revision, which for 0 is the one before the present, and the workload with its template. Raises NotFound."""
    wanted = revision or max([*known][:-1], default=0)
    if wanted not in known:
        what = f"revision {revision}" if revision else "revision before the present one"
        raise NotFound(f"{live['metadata']['name']} has no {what}", hint=f"it has {', '.join(map(str, known))}")
    return wanted, with_pod_notes({**live, "spec": {**live["spec"], **known[wanted]["spec"]}}, known[wanted])
