"""Gives an Instance a new pod identity each time that its replica starts afresh, on the same node or another. Pure.

A replica keeps its name and its Instance. Kubernetes' tools take a pod that is deleted, or that moves, for the end of one object
and the beginning of another. Each home node finds out for itself, from the reports of the replicas' nodes, when that happens.
"""

from collections.abc import Mapping

from veil.base.types import Obj, rfc3339
from veil.model.wire.placement.rounds import InstanceStatus

IDENTITY_SINCE = "veil.dev/begun-anew"
"""This annotation says when an Instance got its present pod identity."""

ENDING_SINCE = "veil.dev/ending-since"
"""This annotation says since when the old pod is terminating."""

DELETED = "veil.dev/pod-deleted"
"""This annotation says when a client deleted the finished pod."""

SINGLE_POD = "veil.dev/single-pod"
"""This annotation has the uid of the Pod without an owner that an Instance runs."""

ONCE = "veil.dev/once"
"""The Instance of a Pod with ``once`` has this annotation, and one identity for life."""

RUNS_SINCE = "veil.dev/runs-since"
"""This annotation says where and since when the present pod runs."""

_COUNTED = "*"
"""This mark follows RUNS_SINCE once this node has seen that pod end, so that the next start is not counted again."""


def is_of_once(instance: Obj) -> bool:
    """True for the Instance of a Pod with ``once``, also after that Pod is gone."""
    return ONCE in (instance["metadata"].get("annotations") or {})


def metrics_name(instance: Obj) -> str:
    """Returns the name of an Instance's PodMetrics."""
    return str(instance["spec"]["workload"] if is_of_once(instance) else instance["metadata"]["name"])


def ended(annotations: Mapping[str, str], now: str) -> dict[str, str | None]:
    """Returns the changes to the annotations when the old pod has ended here, at ``now``."""
    runs_since = annotations.get(RUNS_SINCE)
    return {
        ENDING_SINCE: None,
        IDENTITY_SINCE: now,
        **({RUNS_SINCE: runs_since.rstrip(_COUNTED) + _COUNTED} if runs_since else {}),
    }


def changes_after_report(annotations: Mapping[str, str], peer: str, status: InstanceStatus) -> dict[str, str | None]:
    """Returns the changes to the annotations when ``peer`` reports ``status`` of the Instance.

    Only a Running status counts. All containers run then, so a later start time without a restart means a new pod.
    """
    if status.phase != "Running" or not status.started_s or not peer or ONCE in annotations:
        return {}
    runs_since = f"{peer}.{status.started_s}"
    recorded = annotations.get(RUNS_SINCE, "")
    recorded_peer, _, recorded_start = recorded.rstrip(_COUNTED).partition(".")
    is_same = recorded_peer == peer and (status.restarts > 0 or recorded_start == str(status.started_s))
    if recorded and is_same:
        return {}
    is_counted = not recorded or recorded.endswith(_COUNTED)
    return {RUNS_SINCE: runs_since} | ({} if is_counted else {IDENTITY_SINCE: rfc3339(status.started_s), ENDING_SINCE: None})


def changed(annotations: Mapping[str, str], changes: Mapping[str, str | None]) -> dict[str, str]:
    return {name: value for name, value in {**annotations, **changes}.items() if value is not None}
