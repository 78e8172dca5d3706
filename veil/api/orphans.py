"""Handles `--cascade=orphan`. Data stays, as in Kubernetes. Pods cannot, because no Instance runs without its Workload."""

from collections.abc import Mapping

from veil.base.types import Obj
from veil.cluster.channel.remarks import remark
from veil.errors import Forbidden, InvalidInput
from veil.model.manifest.finalizers.by_kind import SPEC_FINALIZERS
from veil.model.manifest.withheld import withheld_from

_POLICIES = ("Orphan", "Background", "Foreground")


def asks_to_orphan(options: Mapping[str, object]) -> bool:
    """True if a deletion's options ask to leave the object's dependents. Raises InvalidInput."""
    policy = options.get("propagationPolicy")
    if policy and policy not in _POLICIES:
        raise InvalidInput(f"propagationPolicy: Unsupported value: {policy!r}", hint=f"write one of {', '.join(_POLICIES)}")
    return policy == "Orphan" or options.get("orphanDependents") in (True, "true")


def without_dependents(obj: Obj) -> Obj:
    """Returns ``obj`` as it has to be stored before its deletion, so that no data ends with it. Raises Forbidden."""
    name = obj["metadata"]["name"]
    spec = obj.get("spec") or {}
    if finalizer := SPEC_FINALIZERS.get(obj["kind"]):
        finalizer.check_orphaning(obj)
    if obj["kind"] == "CronJob":
        remark(f"the Jobs of {name} end with it: Veil cannot orphan them")
    if obj["kind"] != "Workload":
        return obj
    remark(f"the pods of {name} end with it, because Veil cannot orphan them; its claims stay")
    if not spec.get("claimsEndWithWorkload"):
        return obj
    if withheld_from(obj):
        raise Forbidden(f"this node cannot change the retention policy of {name}", hint="ask one of the namespace's home nodes")
    return {**obj, "spec": {field: value for field, value in spec.items() if field != "claimsEndWithWorkload"}}
