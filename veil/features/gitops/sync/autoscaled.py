"""A sync leaves the number of a workload's replicas to its autoscaler. Pure.

Setting it back at every interval would stop busy replicas, and spend the owner's hourly allowance on starting them again. So
a commit's ``replicas`` counts only for a new workload, and for a change to or from 0, which pauses the autoscaler.
"""

from collections.abc import Collection, Mapping

from veil.base.types import Obj
from veil.features.gitops.owner import Identity
from veil.features.gitops.sync.plan import DescribedObject
from veil.model.manifest.autoscalers import KIND, scaling


def with_counts(
    wanted: Mapping[Identity, DescribedObject], live: Mapping[Identity, Obj], inventory: Collection[Identity]
) -> dict[Identity, DescribedObject]:
    """Returns ``wanted``, in which each workload that an autoscaler scales has the replicas that it has now.

    Autoscalers count as the commit describes them; those of the ``inventory`` that it does not describe are about to go.
    """
    live_autoscalers = [obj for identity, obj in live.items() if identity[0] == KIND]
    lasting_autoscalers = [obj for identity, obj in live.items() if identity[0] == KIND and identity not in (*wanted, *inventory)]
    lasting_autoscalers += [described.obj for identity, described in wanted.items() if identity[0] == KIND]
    result = dict(wanted)
    for identity, described in wanted.items():
        stored = live.get(identity)
        if identity[0] != "Workload" or stored is None or not scaling(lasting_autoscalers, stored):
            continue
        count = stored["spec"]["replicas"]
        described_count = described.obj["spec"].get("replicas")
        if described_count is None or (described_count and count):
            # If the API already has an autoscaler, it keeps the count that the workload has at the write.
            sent = _with_replicas(described.obj, None if scaling(live_autoscalers, stored) else count)
            result[identity] = described._replace(obj=sent)
    return result


def overruled(wanted: Mapping[Identity, DescribedObject], live: Collection[Obj]) -> list[Identity]:
    """Returns the workloads that name their replicas although an autoscaler, of the commit or of ``live``, scales them."""
    autoscalers = [*live, *(described.obj for identity, described in wanted.items() if identity[0] == KIND)]
    workloads = {identity: described.obj for identity, described in wanted.items() if identity[0] == "Workload"}
    return [identity for identity, obj in workloads.items() if obj["spec"].get("replicas") and scaling(autoscalers, obj)]


def _with_replicas(workload: Obj, replicas: int | None) -> Obj:
    rest = {name: value for name, value in workload["spec"].items() if name != "replicas"}
    return {**workload, "spec": rest if replicas is None else {**rest, "replicas": replicas}}
