"""Defines the state file, in which the node tells the carrier all that it needs. The node replaces the file as a whole.

The carrier is the process that serves the node's Instances.
"""

import signal
from pathlib import Path

import msgspec

from veil.base.durable import replacing
from veil.base.types import NamespaceId
from veil.host.services.routes import GatewayState
from veil.model.wire.network_policies import Protocol

STATE = "services.json"

RECORDS = "services-*.pid"
"""Each of these files beside the state file names a process that reads it (:mod:`veil.host.runtime.machine.detached`)."""

SITES_LOG = "sites.log"
LOG = "services.log"
PORT = "services.port"
"""This file beside the state file holds the port at which other nodes connect, if the process may choose any port."""

DIALS_OUT = 1
"""A node that accepts no connections names this as its port. Nothing listens there, so nodes that try it ask for a call back."""

HOST_PORTS = "services.entrances"
"""This file beside the state file lists the ports at which clients from outside are let in now, as JSON."""

NEW_UPLINK = signal.SIGURG
"""The node sends this when an Instance waits for the process to read the file. A process that is still starting ignores it."""


class Uplink(msgspec.Struct, frozen=True):
    """An Instance's address in another network, and the ranges that it reaches there (:mod:`veil.host.uplink`)."""

    address: str
    networks: tuple[str, ...]


class SiteLimit(msgspec.Struct, frozen=True):
    """The site's limit on the connections of an Instance with a dataset. NetworkPolicies can only narrow it."""

    workloads: tuple[str, ...] = ()
    """The Instance may connect to these workloads of its namespace."""
    incoming: bool = False
    """True if they may connect to it."""
    databases: tuple[tuple[str, int], ...] = ()
    """The Instance may also connect to these IPv4 addresses, each at one TCP port, and to nothing else."""


class ServedInstance(msgspec.Struct, frozen=True, kw_only=True):
    """One Instance of this node."""

    address: str
    namespace: str
    names: tuple[str, ...]
    """The Instance's own name and its workload's."""
    own: bool
    """True if its namespace is one of the node's operator."""
    instance: str = ""
    """The agent's name for the Instance (:class:`veil.base.types.ReplicaKey`)."""
    ports: tuple[int, ...] = ()
    """Others may connect to these TCP ports of the Instance. If it lists none for UDP either, they may connect to any port."""
    udp_ports: tuple[int, ...] = ()
    reach: SiteLimit | None = None
    """None for an Instance without a dataset."""
    uplink: Uplink | None = None
    network: str = ""
    """The path of its network namespace, if it has an uplink."""
    alias: str = ""
    """Its workload's alias, if the name is hidden."""
    link: str = ""
    """The node's end of its link, if the firewall can show it a client's address there."""

    @property
    def workload(self) -> str:
        """What policies and other nodes call the Instance's workload."""
        return self.alias or (self.names[1] if self.names[1:] else "")

    def hears(self, protocol: Protocol, port: int) -> bool:
        """True if others may connect to the Instance at this port."""
        return _hears(self, protocol, port)


class Replica(msgspec.Struct, frozen=True):
    """A replica that is ready, wherever it runs."""

    peer: bytes
    generation: int
    replica: int


class ServiceBackend(msgspec.Struct, frozen=True, kw_only=True):
    """A workload to which a service leads."""

    name: str
    """What the chain and policies call it."""
    object_id: bytes
    targets: tuple[int, ...]
    """The workload's port behind each of the service's, in their order."""
    udp_targets: tuple[int, ...] = ()
    ready: tuple[Replica, ...] = ()
    ranks: int = 0
    """This many replicas, from number 0 on, have their names before they are ready."""
    is_headless: bool = False
    """True if the service's name stands for each of its replicas."""
    hostname: str | None = None
    """What its replicas are called below the service's name, besides their numbers."""
    hidden_name: str = ""

    @property
    def called(self) -> str:
        """The name that its owner wrote, and that DNS knows."""
        return self.hidden_name or self.name


class Service(msgspec.Struct, frozen=True, kw_only=True):
    """Describes a service: a name, its ports, and the workloads that it leads to."""

    namespace: str
    name: str
    ports: tuple[int, ...]
    """The service's TCP ports. If it has none for UDP either, every port leads to the same port of the workload."""
    udp_ports: tuple[int, ...] = ()
    called: tuple[tuple[str, Protocol, int], ...] = ()
    """The names of the service's ports, each with protocol and number."""
    workloads: tuple[ServiceBackend, ...] = ()
    entrance: bool = False
    """True if clients from outside reach it at its ports of this machine."""
    node_ports: tuple[tuple[int, int], ...] = ()
    """Clients from outside also reach the service at these ports of this machine, each given with the service's own."""

    def hears(self, protocol: Protocol, port: int) -> bool:
        """True if the service is reached at this port."""
        return _hears(self, protocol, port)


def _hears(listener: ServedInstance | Service, protocol: Protocol, port: int) -> bool:
    ports = listener.udp_ports if protocol == "UDP" else listener.ports
    return port in ports or not (listener.ports or listener.udp_ports)


class Space(msgspec.Struct, frozen=True, kw_only=True):
    """A namespace that has Instances here."""

    name: str
    id: NamespaceId
    """The namespace's id has 16 bytes, as in the registry."""
    homes: tuple[bytes, ...] = ()
    ticket: bytes = b""
    """A Signed ServiceTicket for this node; empty before the first one."""
    policies: bytes = b""
    """The encoded NamespacePolicies; empty for none."""
    open: bool = False
    """True if its Instances reach each other at ports that they do not list."""
    blocks: dict[str, bytes] = {}
    """The other nodes that run it, by their blocks of the Pod network."""
    holders: tuple[bytes, ...] = ()
    holders_until_s: int = 0
    """The committee has confirmed that these nodes run it. Until that Unix time they need no home node's ticket."""


class ServiceAddress(msgspec.Struct, frozen=True, kw_only=True):
    """Says where another node accepts connections."""

    peer: bytes
    hosts: tuple[str, ...]
    """The node's addresses, or its tunnel's HOST:PORT; none, with a token, if it waits at this node's own port."""
    port: int
    token: bytes = b""
    """If the node accepts no connections, this token leads to one that it keeps waiting (:mod:`veil.host.services.meeting`)."""


class Meeting(msgspec.Struct, frozen=True, kw_only=True):
    """Says where this node keeps connections waiting for a node that cannot dial it."""

    peer: bytes
    hosts: tuple[str, ...]
    port: int
    token: bytes


class SiteRoute(msgspec.Struct, frozen=True, omit_defaults=True):
    """A path of a site, and where requests for it go. Defaults are omitted, so that an older carrier computes the same mark."""

    path: str
    exact: bool
    """True if the route matches only this path, and none below it."""
    service: str
    """The service that gets the requests, as ``namespace/name``."""
    port: int
    """The service's port; 0 where it has no such port."""
    weight: int = 1
    """Routes of one site with the same path share its requests in proportion to this."""
    by_suffix: bool = False
    """True if it serves every host that the site's wildcard is a suffix of, as an HTTPRoute does."""


class Site(msgspec.Struct, frozen=True, kw_only=True):
    """A host name under which clients from outside reach services by HTTP."""

    host: str
    """The host name; ``*.example.org`` stands for all with one more part, and empty for all that no other site has."""
    namespace: str
    ways: tuple[SiteRoute, ...]
    redirect: bool = False
    """True if clients are sent from HTTP to HTTPS."""
    thumbprint: str = ""
    """The thumbprint of the account for which an issuer of certificates asks here (RFC 8555, 8.1)."""


class Certificate(msgspec.Struct, frozen=True):
    """A site's certificate, with its chain and its key."""

    hosts: tuple[str, ...]
    pem: str


class Tunnel(msgspec.Struct, frozen=True, kw_only=True):
    """Says how this machine serves its tunnel (:mod:`veil.cluster.dialling.tunnel`)."""

    port: int
    pem: str
    """A certificate, with its chain and its key."""
    targets: dict[str, tuple[str, int]]
    """Where each service listens on this machine."""
    name: str = ""
    """No site's certificate replaces the operator's for this name. Empty if the operator gave none."""


class CarrierState(msgspec.Struct, frozen=True, kw_only=True):
    """All that the node tells the process that carries connections.

    Fields that are added have defaults: a process of another version may read it.
    """

    served: tuple[ServedInstance, ...] = ()
    node: tuple[int, int] = (0, 0)
    """The process that wrote it last (:class:`veil.host.runtime.machine.detached.ProcessId`)."""
    cluster: bytes = b""
    members: tuple[bytes, ...] = ()
    spaces: tuple[Space, ...] = ()
    services: tuple[Service, ...] = ()
    doors: tuple[ServiceAddress, ...] = ()
    meetings: tuple[Meeting, ...] = ()
    sites: tuple[Site, ...] = ()
    certificates: tuple[Certificate, ...] = ()
    site_ports: tuple[int, int] = (80, 443)
    """This machine serves the sites at these ports: by HTTP, by HTTPS."""
    addresses: dict[str, str] = {}
    """The addresses of services, by ``namespace/name``, and of each of their replicas, by ``namespace/name/workload-replica``
    (:mod:`veil.host.services.addresses`)."""
    pod_network: str = ""
    """The range of all nodes' Pod addresses; empty for none."""
    block_numbers: tuple[tuple[bytes, int], ...] = ()
    """Each member with the number of its block of that range, as the registry has it."""
    gateway: GatewayState = msgspec.field(default_factory=GatewayState)
    """Empty on a machine."""
    tunnel: Tunnel | None = None


class StateFile:
    """The file that the node writes and the process that carries connections reads."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._seen: tuple[int, int] = (0, 0)
        self._state = CarrierState()

    def write(self, state: CarrierState) -> None:
        """Replaces the file, which only its owner may read. Raises OSError."""
        with replacing(self._path) as file:
            file.write(msgspec.json.encode(state))

    def read(self) -> CarrierState:
        """Returns the newest state; that costs next to nothing while it is the same file. Raises OSError where there is none."""
        file_stat = self._path.stat()
        if (version := (file_stat.st_ino, file_stat.st_mtime_ns)) != self._seen:
            self._state = msgspec.json.decode(self._path.read_bytes(), type=CarrierState)
            self._seen = version
        return self._state
