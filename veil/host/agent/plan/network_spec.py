"""Reads what a template asks of the network. Pure."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any, Literal

from veil.host.agent.plan.resolvers import NO_WISHES, Wishes, wishes_of
from veil.host.agent.volumes.host_lines import host_line
from veil.host.runtime.ports import BRIDGE, Mount, PortMapping
from veil.host.services.state import SiteLimit, Uplink
from veil.model.kube_rules.pod_names import PodNames
from veil.model.manifest.datasets import datasets_of
from veil.model.manifest.sidecars import lasting

NAMESPACE = "netns"
HOSTS = "hosts"
RESOLV = "resolv.conf"
ALIASES = "aliases"
HOSTNAME = "hostname"
"""These files are in the directory of an Instance's network."""

UPLINK_NETWORKS_MAX = 32


@dataclass(frozen=True, slots=True, kw_only=True)
class Network:
    """What one Instance asks for. ``namespace`` is Veil's; ``names`` are those by which its neighbours know it."""

    home: Path
    namespace: str
    names: tuple[str, ...]
    own: bool = False
    """True if the namespace is one of the node's operator."""
    ports: tuple[PortMapping, ...] = ()
    listens: tuple[int, ...] = ()
    """Others of its namespace may connect to these TCP ports of it; to all ports if it lists none for UDP either."""
    datagrams: tuple[int, ...] = ()
    """Others of its namespace may send to these UDP ports of it."""
    aliases: str = ""
    """What its template adds to its hosts file: whole lines."""
    wishes: Wishes = NO_WISHES
    """Its wishes for how names are resolved."""
    shared: bool = False
    """True if several containers share the network."""
    by_runtime: bool = False
    """True if the runtime makes a network for each container."""
    reach: SiteLimit | None = None
    """The site's limit, for an Instance with a dataset."""
    uplink: Uplink | None = None
    pod_names: PodNames | None = None
    """If these names are set, it gets the hosts, hostname and resolv.conf files that a kubelet writes."""
    alias: str = ""
    """What policies and other nodes call its workload, if the name is hidden."""

    @property
    def runtime_setting(self) -> str:
        """What the runtime is asked for: the network namespace's path, or one that it makes."""
        return BRIDGE if self.by_runtime else str(self.home / NAMESPACE)

    @property
    def published(self) -> tuple[PortMapping, ...]:
        """The ports that the runtime has to publish."""
        return self.ports if self.by_runtime else ()

    @property
    def mounts(self) -> tuple[Mount, ...]:
        """The mounts of the files by which containers resolve names."""
        if self.by_runtime:
            return ()
        names = (HOSTS, RESOLV) if self.pod_names is None else (HOSTS, RESOLV, HOSTNAME)
        return tuple(Mount(source=self.home / name, destination=f"/etc/{name}", read_only=True) for name in names)


def network_of(
    template: Mapping[str, Any],
    home: Path | None,
    namespace: str,
    names: Iterable[str],
    *,
    own: bool = False,
    by_runtime: bool = False,
) -> Network | None:
    """Returns what a template asks for; None for the machine's network, for loopback alone, or if ``home`` is None.

    Raises KeyError, TypeError, ValueError.
    """
    uplink = _uplink_of(template)
    if home is None:
        return None
    all_ports = [port for container in lasting(template) for port in container.get("ports") or ()]
    mode = template.get("network", "none")
    if template.get("hostNetwork", False) or (mode == "none" and not all_ports and uplink is None):
        return None
    if mode not in ("none", "bridge"):
        raise ValueError("a network")
    ports = tuple(_mapping(port) for port in all_ports if port.get("hostPort"))
    shared = len(lasting(template)) > 1
    tcp, udp = (
        tuple(sorted({int(port["containerPort"]) for port in all_ports if port.get("protocol", "TCP") == protocol}))
        for protocol in ("TCP", "UDP")
    )
    return Network(
        home=home,
        namespace=namespace,
        names=tuple(names),
        own=own,
        ports=ports,
        listens=tcp,
        datagrams=udp,
        aliases=aliases_of(template),
        wishes=wishes_of(template),
        shared=shared,
        by_runtime=by_runtime,
        reach=SiteLimit() if datasets_of(template) else None,
        uplink=uplink,
    )


def _uplink_of(template: Mapping[str, Any]) -> Uplink | None:
    """Returns the template's uplink, if any. It checks the fields again, because only the owner's node has validated them."""
    if (uplink := template.get("uplink")) is None:
        return None
    if datasets_of(template) or template.get("hostNetwork") or not 0 < len(uplink["networks"]) <= UPLINK_NETWORKS_MAX:
        raise ValueError("an uplink")
    return Uplink(str(IPv4Address(uplink["address"])), tuple(str(IPv4Network(network)) for network in uplink["networks"]))


def aliases_of(template: Mapping[str, Any]) -> str:
    """Returns ``hostAliases`` as lines of a hosts file, with the tabs that a kubelet writes. Raises KeyError, ValueError."""
    aliases = template.get("hostAliases") or ()
    return "".join(host_line(str(alias["ip"]), *map(str, alias["hostnames"])) for alias in aliases).replace(" ", "\t")


def _mapping(port: Mapping[str, Any]) -> PortMapping:
    protocols: dict[str, Literal["tcp", "udp"]] = {"TCP": "tcp", "UDP": "udp"}
    protocol = protocols[str(port.get("protocol", "TCP"))]
    return PortMapping(host_port=int(port["hostPort"]), container_port=int(port["containerPort"]), protocol=protocol)
