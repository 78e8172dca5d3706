"""Turns a home node's answer about one namespace into services for the carrier, one changed name at a time. Pure.

The *carrier* is the process that carries connections to Instances. An *entrance* is a port of this machine at which clients from
outside reach a Service.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence

from msgspec import structs

from veil.base.types import LABEL_WORKLOAD, Obj, PeerId
from veil.host.services.differences import differences
from veil.host.services.state import Replica, Service, ServiceBackend
from veil.model.manifest.network.label_index import LabelIndex
from veil.model.manifest.network.services import node_ports_of
from veil.model.manifest.network.sorted_table import SortedTable
from veil.model.wire.objects import object_id
from veil.model.wire.peers.services import AliasedWorkload, HeadlessWorkload, NamedService
from veil.node.peers.ranks import early_names, ranks_of


class ServiceTable:
    """Holds the services of one namespace. Until the first answer, these are the ``remembered`` ones of the node's last run.

    ``spec_of`` returns the spec of a Workload by what the chain calls it, and an empty one if there is none.
    """

    def __init__(self, namespace: str, spec_of: Callable[[str], Obj], remembered: Iterable[Service]) -> None:
        self.peers = Counter[PeerId]()
        """How often the services lead to each node."""
        self._namespace = namespace
        self._spec_of = spec_of
        self._services = SortedTable[Service]()
        self._answer: Sequence[NamedService] = ()
        self._by_name: dict[str, NamedService] = {}
        self._names_by_workload = LabelIndex()
        """The names, by the workloads that they lead to."""
        self._ranked: set[str] = set()
        """The names that lead to a workload whose replicas get DNS names before they run (:mod:`veil.node.peers.ranks`).

        They share one limit, so a change of one can concern the others.
        """
        self._ranks: dict[tuple[str, str], int] = {}
        self._due: set[str] = set()
        for service in remembered:
            self._put(service.name, service)
            self._due.add(service.name)
        self._with_entrance = set(self._due)
        """The names that may have an entrance."""

    @property
    def services(self) -> Sequence[Service]:
        """The services, sorted by name."""
        return self._services.values

    def note_written(self, workload: str) -> None:
        """Has the next :meth:`follow` read the workload's spec again."""
        self._due.update(self._names_by_workload.of((LABEL_WORKLOAD, workload)))

    def follow(self, answer: Sequence[NamedService]) -> None:
        """Accepts the newest answer, which has no name twice. Call :meth:`open` afterwards."""
        for name, service in differences(self._answer, answer, lambda service: service.name).items():
            self._due.add(name)
            self._names_by_workload.put(
                name, [(LABEL_WORKLOAD, workload.name) for workload in service.workloads] if service else []
            )
            if service is None:
                del self._by_name[name]
            else:
                self._by_name[name] = service
        self._answer = answer
        self._share_ranks()
        for name in self._due:
            self._put(name, self._to_carrier_service(self._by_name[name]) if name in self._by_name else None)
        self._due.clear()

    def open(self, entrances: Mapping[str, Obj]) -> None:
        """Gives exactly these Services, by name, the ports of this machine at which clients from outside reach them."""
        self._with_entrance.update(entrances)
        for name in self._with_entrance:
            if (service := self._services.get(name)) is not None:
                self._services.put(name, _with_entrance_ports(service, entrances.get(name)))
        self._with_entrance = set(entrances)

    def _share_ranks(self) -> None:
        """Divides the limit of early names again if a due name has such names, or had them. Those that change become due."""
        ranked_now = set(filter(self._has_ranks, self._due))
        if not ranked_now and self._ranked.isdisjoint(self._due):
            return
        self._ranked = (self._ranked - self._due) | ranked_now
        backends = ((name, workload.name) for name in sorted(self._ranked) for workload in self._by_name[name].workloads)
        ranks = early_names(backends, self._spec_of)
        for (name, _workload), _count in ranks.items() ^ self._ranks.items():
            self._due.add(name)
        self._ranks = ranks

    def _has_ranks(self, name: str) -> bool:
        workloads = self._by_name[name].workloads if name in self._by_name else ()
        return any(ranks_of(self._spec_of(workload.name)) for workload in workloads)

    def _put(self, name: str, service: Service | None) -> None:
        self.peers.update(_peers_of(service))
        for peer in _peers_of(self._services.get(name)):
            self.peers[peer] -= 1
            if not self.peers[peer]:
                del self.peers[peer]
        self._services.put(name, service)

    def _to_carrier_service(self, service: NamedService) -> Service:
        return Service(
            namespace=self._namespace,
            name=service.name,
            ports=service.ports,
            udp_ports=service.udp_ports,
            called=tuple((port.name, port.protocol, port.port) for port in service.named),
            workloads=tuple(
                ServiceBackend(
                    name=workload.name,
                    object_id=object_id(self._namespace, workload.name),
                    targets=workload.targets,
                    udp_targets=workload.udp_targets,
                    ready=tuple(Replica(ready.peer, ready.generation, ready.replica) for ready in workload.ready),
                    ranks=self._ranks.get((service.name, workload.name), 0),
                    is_headless=_is_headless(workload),
                    hostname=workload.hostname if isinstance(workload, HeadlessWorkload | AliasedWorkload) else None,
                    hidden_name=workload.called if isinstance(workload, AliasedWorkload) else "",
                )
                for workload in service.workloads
            ),
        )


def _is_headless(workload: object) -> bool:
    return workload.is_headless if isinstance(workload, AliasedWorkload) else isinstance(workload, HeadlessWorkload)


def _peers_of(service: Service | None) -> list[PeerId]:
    return [PeerId(replica.peer) for workload in service.workloads for replica in workload.ready] if service else []


def _with_entrance_ports(service: Service, manifest: Obj | None) -> Service:
    if manifest is None:
        return structs.replace(service, entrance=False, node_ports=())
    node_ports = [(node_port, port) for node_port, port in node_ports_of(manifest) if port in service.ports]
    return structs.replace(service, entrance=manifest["spec"]["type"] == "LoadBalancer", node_ports=tuple(node_ports))
