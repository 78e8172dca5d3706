"""Joins the service names that a home node has left with the committee, and the holders that the committee confirms. Pure."""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from veil.base.types import PeerId
from veil.model.manifest.network.replica_choices import ALL_REPLICAS, ReplicaChoice
from veil.model.wire.objects import object_id
from veil.model.wire.peers.services import HeldReplica, NarrowedNames, ReadyReplica, StandbyNames


class CommitteeView(NamedTuple):
    """Holds what the committee says of a namespace.

    ``names`` is None if it has none; ``digest`` identifies the encrypted names.
    """

    replicas: Sequence[HeldReplica]
    names: StandbyNames | None
    digest: bytes

    @property
    def holders(self) -> tuple[PeerId, ...]:
        return tuple(sorted({PeerId(held.peer) for held in self.replicas}))


def with_replicas(names: StandbyNames, namespace: str, replicas: Sequence[HeldReplica]) -> StandbyNames:
    """Returns ``names`` with exactly these replicas behind them, and with their nodes in the policies."""
    by_workload: dict[bytes, list[HeldReplica]] = defaultdict(list)
    for held in sorted(replicas, key=lambda held: (held.generation, held.replica, held.peer)):
        by_workload[held.object_id].append(held)

    unready = set(names.unready)
    chosen = names.chosen if isinstance(names, NarrowedNames) else ()
    choices = {(entry.service, entry.workload): ReplicaChoice(entry.generations, entry.replica) for entry in chosen}

    def ready(service: str, workload: str) -> tuple[ReadyReplica, ...]:
        choice = choices.get((service, workload), ALL_REPLICAS)
        return tuple(
            ReadyReplica(peer=held.peer, generation=held.generation, replica=held.replica)
            for held in by_workload[object_id(namespace, workload)]
            if (held.is_ready or (service in unready and held.is_running)) and choice.includes(held.generation, held.replica)
        )

    def nodes(workload: str) -> tuple[bytes, ...]:
        return tuple(sorted({held.peer for held in by_workload[object_id(namespace, workload)]}))

    services = []
    for service in names.services:
        backends = (replace(backend, ready=ready(service.name, backend.name)) for backend in service.workloads)
        services.append(replace(service, workloads=tuple(backends)))
    if (policies := names.policies) is not None:
        policies = replace(
            policies, workloads=tuple(replace(workload, peers=nodes(workload.name)) for workload in policies.workloads)
        )
    return replace(names, services=tuple(services), policies=policies)
