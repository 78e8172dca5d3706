"""What the node tells the process that serves its Instances: one file, replaced as a whole."""

from pathlib import Path

import msgspec

from veil.wire.network_policies import Protocol

RECORDS = "services-*.pid"
"""Beside the state file: each names a process that reads it (:mod:`veil.runtime.machine.detached`)."""

LOG = "services.log"
PORT = "services.port"
"""There as well: the port at which other nodes connect, where any may be taken."""

HOST_PORTS = "services.entrances"
"""There as well: the ports at which clients from outside are let in now, as JSON."""


class ServedInstance(msgspec.Struct, frozen=True, kw_only=True):
    """One Instance of this node."""

    address: str
    namespace: str
    names: tuple[str, ...]
    """Its own and its workload's."""
    own: bool
    """Whether its namespace is one of the node's operator."""
    instance: str = ""
    """How the agent calls it (:class:`veil.types.ReplicaKey`)."""
    ports: tuple[int, ...] = ()
    """At which others may connect to it, by TCP. Where it has none for UDP either, they may at any."""
    udp_ports: tuple[int, ...] = ()

    @property
    def workload(self) -> str:
        """Its name."""
        return self.names[1] if self.names[1:] else ""

    def hears(self, protocol: Protocol, port: int) -> bool:
        """Whether others may connect to it there."""
        return _hears(self, protocol, port)


class Replica(msgspec.Struct, frozen=True):
    """One that is ready, wherever it runs."""

    peer: bytes
    generation: int
    replica: int


class ServiceBackend(msgspec.Struct, frozen=True, kw_only=True):
    """A workload to which a service leads."""

    name: str
    object_id: bytes
    targets: tuple[int, ...]
    """Its port behind each of the service's, in their order."""
    udp_targets: tuple[int, ...] = ()
    ready: tuple[Replica, ...] = ()


class Service(msgspec.Struct, frozen=True, kw_only=True):
    """What a name leads to."""

    namespace: str
    name: str
    ports: tuple[int, ...]
    """For TCP. Where there are none for UDP either, it is any, which is then the workload's own as well."""
    udp_ports: tuple[int, ...] = ()
    called: tuple[tuple[str, Protocol, int], ...] = ()
    """Names of ports."""
    workloads: tuple[ServiceBackend, ...] = ()
    entrance: bool = False
    """Whether clients from outside reach it at its ports of this machine."""
    node_ports: tuple[tuple[int, int], ...] = ()
    """Other ports of this machine at which they do, each with the service's own."""

    def hears(self, protocol: Protocol, port: int) -> bool:
        """Whether it is reached there."""
        return _hears(self, protocol, port)


def _hears(one: ServedInstance | Service, protocol: Protocol, port: int) -> bool:
    ports = one.udp_ports if protocol == "UDP" else one.ports
    return port in ports or not (one.ports or one.udp_ports)


class Space(msgspec.Struct, frozen=True, kw_only=True):
    """A namespace that has Instances here."""

    name: str
    id: bytes
    """16 bytes, as the registry has it."""
    homes: tuple[bytes, ...] = ()
    ticket: bytes = b""
    """A Signed ServiceTicket for this node; empty before the first one."""
    policies: bytes = b""
    """NamespacePolicies; empty for none."""
    open: bool = False
    """Whether its Instances reach each other at ports that they do not list."""


class ServiceAddress(msgspec.Struct, frozen=True, kw_only=True):
    """Where another node takes connections."""

    peer: bytes
    hosts: tuple[str, ...]
    """None with a token: it waits at this node's own door."""
    port: int
    token: bytes = b""
    """Where it takes none: what leads to a connection that it keeps waiting there (:mod:`veil.services.meeting`)."""


class Meeting(msgspec.Struct, frozen=True, kw_only=True):
    """Where this node keeps connections waiting for one that cannot dial it."""

    peer: bytes
    hosts: tuple[str, ...]
    port: int
    token: bytes


class SiteRoute(msgspec.Struct, frozen=True):
    """A path of a site, and where requests for it go."""

    path: str
    exact: bool
    """Whether what is below it is not meant."""
    service: str
    """``namespace/name``."""
    port: int
    """The service's; 0 where it has no such port."""


class Site(msgspec.Struct, frozen=True, kw_only=True):
    """A host name under which clients from outside reach services by HTTP."""

    host: str
    """``*.example.org`` for all with one more part; empty for all that are nobody's."""
    namespace: str
    ways: tuple[SiteRoute, ...]
    redirect: bool = False
    """Whether clients are sent from HTTP to HTTPS."""
    thumbprint: str = ""
    """Of the account for which an issuer of certificates asks here (RFC 8555, 8.1)."""


class Certificate(msgspec.Struct, frozen=True):
    """With its chain and its key."""

    hosts: tuple[str, ...]
    pem: str


class CarrierState(msgspec.Struct, frozen=True, kw_only=True):
    """Everything. Fields that are added have defaults: a process of another version may read it."""

    served: tuple[ServedInstance, ...] = ()
    node: tuple[int, int] = (0, 0)
    """The process that wrote it last (:class:`veil.runtime.machine.detached.ProcessId`)."""
    cluster: bytes = b""
    members: tuple[bytes, ...] = ()
    spaces: tuple[Space, ...] = ()
    services: tuple[Service, ...] = ()
    doors: tuple[ServiceAddress, ...] = ()
    meetings: tuple[Meeting, ...] = ()
    sites: tuple[Site, ...] = ()
    certificates: tuple[Certificate, ...] = ()
    site_ports: tuple[int, int] = (80, 443)
    """At which this machine serves them: by HTTP, by HTTPS."""
    addresses: dict[str, str] = {}
    """Of services, by ``namespace/name``, and of each of their replicas, by ``namespace/name/workload-replica``
    (:mod:`veil.services.addresses`)."""


class StateFile:
    """Written by one process and read by another."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._seen: tuple[int, int] = (0, 0)
        self._state = CarrierState()

    def write(self, state: CarrierState) -> None:
        """For its owner alone. Raises OSError."""
        new = self._path.with_name(f".{self._path.name}.new")
        new.touch(mode=0o600)
        new.write_bytes(msgspec.json.encode(state))
        new.replace(self._path)

    def read(self) -> CarrierState:
        """The newest one; costs next to nothing while it is the same file. Raises OSError where there is none."""
        there = self._path.stat()
        if (seen := (there.st_ino, there.st_mtime_ns)) != self._seen:
            self._state = msgspec.json.decode(self._path.read_bytes(), type=CarrierState)
            self._seen = seen
        return self._state
