"""A write to a workload leaves the number of replicas to its autoscaler, and warns a client that sets the number anyway."""

from veil.api.extension import ApiExtension, WriteHooks
from veil.api.kinds import Kind
from veil.base.types import Obj
from veil.cluster.channel.remarks import remark
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.autoscalers import KIND, scaling
from veil.model.manifest.withheld import withheld_from
from veil.node.ports.store import FeatureStore


def autoscaling_api(store: FeatureStore) -> ApiExtension:
    """Returns the extension."""
    return ApiExtension(writes=_ScaledWrites(store))


class _ScaledWrites(WriteHooks):
    def __init__(self, store: FeatureStore) -> None:
        self._store = store

    def spec_fields(self, kind: Kind, new: Obj, live: Obj | None) -> Obj:
        return kept_count(new, live, self._store) if kind.scales else {}

    def warn_of_change(self, kind: Kind, sent: Obj, new: Obj, live: Obj | None) -> None:
        if kind.scales and (live is None or live["spec"].get("replicas") != new["spec"]["replicas"]):
            warn_of_count(sent, new, self._store)

    def warn_of_apply(self, kind: Kind, applied: Obj, live: Obj) -> None:
        if kind.scales:
            warn_of_count(applied, live, self._store)


def kept_count(new: Obj, live: Obj | None, store: FeatureStore) -> Obj:
    """Returns the field ``replicas`` of ``live``, if the Workload ``new`` sets none and an autoscaler may have set them.

    Only a home node can read what an autoscaler scales, so on other nodes any autoscaler of the namespace counts.
    """
    spec = new.get("spec")
    if live is None or not isinstance(spec, dict) or spec.get("replicas") is not None:
        return {}
    autoscalers = store.list(KIND, live["metadata"]["namespace"])
    if scaling(autoscalers, live) or any("spec" in withheld_from(autoscaler) for autoscaler in autoscalers):
        return {"replicas": live["spec"]["replicas"]}
    return {}


def warn_of_count(written: Obj, workload: Obj, store: FeatureStore) -> None:
    """Warns if ``written`` sets the replicas of the valid ``workload`` although an autoscaler scales it.

    0 gets no warning, because that is how users pause an autoscaler.
    """
    if not dig(written, ["spec", "replicas"]):
        return
    for name in scaling(store.list(KIND, workload["metadata"]["namespace"]), workload):
        remark(
            f"spec.replicas overwrites the number that {KIND} {name} sets: "
            "remove it from the manifest, and change the autoscaler's minReplicas and maxReplicas instead"
        )
