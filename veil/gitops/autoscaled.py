"""A sync leaves the number of a workload's replicas to its autoscaler. Pure.

To set it back at every interval would stop busy replicas, and spend the owner's hourly allowance on starting them again. So
a commit's ``replicas`` counts only for a new workload, and for a change to or from 0, which pauses the autoscaler.
"""

from collections.abc import Collection, Mapping

from veil.gitops.owner import Identity
from veil.gitops.plan import DescribedObject
from veil.manifest.autoscalers import KIND, scaling
from veil.types import Obj


def with_counts(
    wanted: Mapping[Identity, DescribedObject], live: Mapping[Identity, Obj], inventory: Collection[Identity]
) -> dict[Identity, DescribedObject]:
    """Returns ``wanted``, in which each workload that an autoscaler scales has the replicas that it has now.

    Autoscalers count as the commit describes them; those of the ``inventory`` that it does not describe are about to go.
    """
    present = [obj for identity, obj in live.items() if identity[0] == KIND]
    lasting = [obj for identity, obj in live.items() if identity[0] == KIND and identity not in (*wanted, *inventory)]
    lasting += [one.obj for identity, one in wanted.items() if identity[0] == KIND]
    counted = dict(wanted)
    for identity, one in wanted.items():
        there = live.get(identity)
        if identity[0] != "Workload" or there is None or not scaling(lasting, there):
            continue
        count, given = there["spec"]["replicas"], one.obj["spec"].get("replicas")
        if given is None or (given and count):
            # The API keeps the number of the moment of the write, if it knows of an autoscaler by then.
            sent = _with_replicas(one.obj, None if scaling(present, there) else count)
            counted[identity] = one._replace(obj=sent)
    return counted


def overruled(wanted: Mapping[Identity, DescribedObject], live: Collection[Obj]) -> list[Identity]:
    """Returns the workloads that name their replicas although an autoscaler, of the commit or of ``live``, scales them."""
    autoscalers = [*live, *(one.obj for identity, one in wanted.items() if identity[0] == KIND)]
    workloads = {identity: one.obj for identity, one in wanted.items() if identity[0] == "Workload"}
    return [identity for identity, obj in workloads.items() if obj["spec"].get("replicas") and scaling(autoscalers, obj)]


def _with_replicas(workload: Obj, replicas: int | None) -> Obj:
    rest = {name: value for name, value in workload["spec"].items() if name != "replicas"}
    return {**workload, "spec": rest if replicas is None else {**rest, "replicas": replicas}}
