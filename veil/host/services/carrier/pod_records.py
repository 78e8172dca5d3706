"""Finds the DNS records that Kubernetes has for single pods: those behind a headless Service, and reverse names. Pure.

Another replica has the address by which this node knows it, which stays when the replica moves. The asker has its own.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from veil.host.services.state import ServedInstance, Service, ServiceBackend
from veil.model.kube_rules.pod_names import SERVICES_DOMAIN, PodNames
from veil.model.rollout.names import instance_name


class HeadlessPod(NamedTuple):
    """Describes one ready replica behind a headless Service."""

    names: PodNames
    address: str
    backend: ServiceBackend


class PodDns:
    """Answers from one CarrierState. It indexes that at the first question."""

    def __init__(self, services: Sequence[Service] = (), addresses: Mapping[str, str] | None = None) -> None:
        self._services = services
        self._addresses = addresses or {}

    @cached_property
    def _headless(self) -> dict[tuple[str, str], Service]:
        headless = [service for service in self._services if any(backend.is_headless for backend in service.workloads)]
        return {(service.namespace, service.name): service for service in headless}

    @cached_property
    def _by_address(self) -> dict[str, str]:
        return {address: called for called, address in self._addresses.items()}

    def behind(self, name: str, asker: ServedInstance) -> Iterator[HeadlessPod]:
        """Yields the ready replicas, if ``name`` is a headless Service of the asker's namespace."""
        service = self._headless.get((asker.namespace, name))
        for backend in service.workloads if service else ():
            for ready in backend.ready:
                numbered = f"{backend.called}-{ready.replica}"
                is_asker = instance_name(backend.called, ready.generation, ready.replica) in asker.names[:1]
                if address := asker.address if is_asker else self._addresses.get(f"{asker.namespace}/{name}/{numbered}"):
                    yield HeadlessPod(PodNames(backend.hostname or numbered, name, asker.namespace), address, backend)

    def ports(self, name: str, asker: ServedInstance, wanted: Sequence[tuple[str, int]] = ()) -> list[tuple[int, str]]:
        """Returns each pod's port and full name, for the ``wanted`` ports of a headless Service or for all of them."""
        records: list[tuple[int, str]] = []
        for pod in self.behind(name, asker):
            service = self._headless[asker.namespace, name]
            targets = {("TCP", port): target for port, target in zip(service.ports, pod.backend.targets, strict=False)}
            targets |= {("UDP", port): target for port, target in zip(service.udp_ports, pod.backend.udp_targets, strict=False)}
            for protocol, port in wanted or list(targets) or [("TCP", 0)]:
                target = targets.get((protocol, port), port)
                records.append((target if (protocol, target) in targets else port, pod.names.in_full))
        return records

    def name_of(self, address: str, asker: ServedInstance) -> str:
        """Returns the full name of an address of the asker's namespace; empty for any other."""
        if address == asker.address:
            return next((name for name in asker.names if name.endswith(f".{SERVICES_DOMAIN}")), "")
        match self._by_address.get(address, "").split("/"):
            case [asker.namespace, service]:
                return f"{service}.{asker.namespace}.{SERVICES_DOMAIN}"
            case [asker.namespace, service, replica]:
                named = (pod.names for pod in self.behind(service, asker) if pod.address == address)
                return next(named, PodNames(replica, service, asker.namespace)).in_full
        return ""
