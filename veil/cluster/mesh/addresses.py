"""Parses the multiaddrs of nodes, and chooses those that a node announces.

A node binds addresses of its machine and tells others some that they can dial. These are the same only on a machine whose
address everybody reaches: a wildcard stands for the addresses of all interfaces, and behind NAT or in most clouds others know the
machine by an address that it does not have.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import NamedTuple

from veil.base.identity import parse_peer_id, peer_id_text
from veil.base.outbound.inside import IpAddress, is_local
from veil.base.types import PeerId
from veil.cluster.dialling.address import MachineAddress
from veil.errors import ConfigInvalid

ADDRESSES_MAX = 8
"""How many addresses a NodeInfo holds. Every reader would ignore more."""

FORM = "/ip4/203.0.113.7/tcp/4001, or /dns4/node.example.org/tcp/4001"
HOW_TO_BE_DIALLED = (
    "set VEIL_LIBP2P_LISTEN=/ip4/0.0.0.0/tcp/4001, and VEIL_LIBP2P_ANNOUNCE where others know this machine by another address"
)
_IP_KINDS = {"ip4": IPv4Address, "ip6": IPv6Address}
_NAME_KINDS = ("dns4", "dns6", "dns")
_TUNNEL = "/https"


class TcpAddress(NamedTuple):
    """A TCP port of a machine."""

    kind: str
    """ip4, ip6, dns4, dns6 or dns."""
    host: str
    port: int
    is_tunnel: bool = False
    """True for the port of a tunnel (:mod:`veil.cluster.dialling.tunnel`)."""

    def __str__(self) -> str:
        return f"/{self.kind}/{self.host}/tcp/{self.port}{_TUNNEL * self.is_tunnel}"

    @property
    def machine(self) -> MachineAddress:
        return MachineAddress(self.host, self.port if self.is_tunnel else 0)

    @property
    def ip(self) -> IpAddress | None:
        """The host as an IP address; None for a name."""
        return ip_address(self.host) if self.kind in _IP_KINDS else None

    @property
    def is_local(self) -> bool:
        """True if only this machine can reach the address."""
        return self.ip.is_loopback if self.ip else self.host == "localhost" or self.host.endswith(".localhost")


def parse_place(text: str) -> TcpAddress:
    """Parses the multiaddr of a TCP port, or of a tunnel. Raises ConfigInvalid for anything else."""
    parts = text.removesuffix(_TUNNEL).split("/")
    if len(parts) == 5 and not parts[0] and parts[3] == "tcp":
        kind = parts[1]
        host = parts[2]
        port = parts[4]
    else:
        kind = ""
        host = ""
        port = ""
    try:
        if kind in _IP_KINDS:
            host = str(_IP_KINDS[kind](host))
        elif kind not in _NAME_KINDS or not host or not host.isascii() or " " in host:
            raise ValueError
        if not port.isdecimal() or int(port) > 65535:
            raise ValueError
        if text.endswith(_TUNNEL) and not (int(port) and MachineAddress(host).is_valid):
            raise ValueError
    except ValueError as error:
        hint = f"write it as {_as_multiaddr(text) or FORM}"
        raise ConfigInvalid(f"{text!r} is not a multiaddr of a TCP port", hint=hint) from error
    return TcpAddress(kind, host, int(port), text.endswith(_TUNNEL))


def _as_multiaddr(text: str) -> str:
    """Returns the multiaddr for ``host:port``, as other programs write it, with ``[…]`` around IPv6; empty for anything else."""
    host, _, port = text.rpartition(":")
    host = host.removeprefix("[").removesuffix("]")
    try:
        kind = f"ip{ip_address(host).version}"
    except ValueError:
        kind = "dns4"
    try:
        return str(parse_place(f"/{kind}/{host}/tcp/{port}")) if host and "/" not in text and ":" not in port else ""
    except ConfigInvalid:
        return ""


def split_peer(text: str) -> tuple[str, PeerId | None]:
    """Returns an address and the peer that it names at its end, after ``/p2p/`` or the older ``/ipfs/``. Raises ConfigInvalid."""
    for separator in ("/p2p/", "/ipfs/"):
        address, has_separator, peer = text.rpartition(separator)
        if has_separator:
            return address, parse_peer_id(peer)
    return text, None


def check_peer_id(text: str, me: PeerId) -> None:
    """Checks VEIL_NODE_PEERID of the node ``me``: it is empty, or its ID in any form.

    Raises ConfigInvalid with the right value.
    """
    own_id = peer_id_text(me)
    reason = f"this node's key is {own_id}"
    try:
        if not text or parse_peer_id(text) == me:
            return
    except ConfigInvalid as error:
        reason = f"{error.message}; {reason}"
    raise ConfigInvalid(
        f"VEIL_NODE_PEERID is {text}: {reason}", hint=f"put {own_id} there, or start with the directory of the other node"
    )


def parse_listen(text: str) -> tuple[str, ...]:
    """Parses VEIL_LIBP2P_LISTEN, which is comma separated. Raises ConfigInvalid, which names the setting."""
    places = _parse_all("VEIL_LIBP2P_LISTEN", text.split(","), None)
    if any(place.is_tunnel for place in places):
        raise ConfigInvalid("VEIL_LIBP2P_LISTEN names a tunnel", hint=f"put the address with {_TUNNEL} into VEIL_LIBP2P_ANNOUNCE")
    return tuple(str(place) for place in places)


def parse_announce(texts: Iterable[str], me: PeerId) -> tuple[str, ...]:
    """Parses VEIL_LIBP2P_ANNOUNCE of the node ``me``. Raises ConfigInvalid, which names the setting."""
    places = _parse_all("VEIL_LIBP2P_ANNOUNCE", texts, me)
    for place in places:
        if place.port == 0 or (place.ip and place.ip.is_unspecified):
            raise ConfigInvalid(
                f"VEIL_LIBP2P_ANNOUNCE: other nodes cannot dial {place}",
                hint=f"give the address at which other nodes reach this node, for example {FORM}",
            )
    if len({place.port for place in places if place.is_tunnel}) > 1:
        raise ConfigInvalid("VEIL_LIBP2P_ANNOUNCE names tunnels at several ports", hint="a node has one: keep one port")
    if len(places) > ADDRESSES_MAX:
        raise ConfigInvalid(f"VEIL_LIBP2P_ANNOUNCE: {len(places)} addresses", hint=f"at most {ADDRESSES_MAX} are published")
    return tuple(str(place) for place in places)


def _parse_all(setting: str, texts: Iterable[str], me: PeerId | None) -> list[TcpAddress]:
    places = []
    for text in (text.strip() for text in texts):
        try:
            address, peer = split_peer(text)
            places.append(parse_place(address))
        except ConfigInvalid as error:
            raise ConfigInvalid(f"{setting}: {error.message}", hint=error.hint) from error
        if peer is not None and me is not None and peer != me:
            raise ConfigInvalid(f"{setting}: {text} names another node", hint=f"this one is {peer_id_text(me)}")
    return places


def parse_bootstrap(texts: Iterable[str]) -> dict[PeerId, tuple[str, ...]]:
    """Parses VEIL_LIBP2P_BOOTSTRAP into addresses by peer. Raises ConfigInvalid, which names the setting."""
    addresses: dict[PeerId, tuple[str, ...]] = {}
    for text in texts:
        try:
            address, peer = split_peer(text)
            if peer is None:
                raise ConfigInvalid(f"{text!r} has no peer ID", hint="add the peer ID: /ip4/…/tcp/…/p2p/12D3KooW…")
            addresses[peer] = (*addresses.get(peer, ()), str(parse_place(address)))
        except ConfigInvalid as error:
            raise ConfigInvalid(f"VEIL_LIBP2P_BOOTSTRAP: {error.message}", hint=error.hint) from error
    return addresses


def published(
    bound: Iterable[str], announced: Sequence[str], interfaces: Callable[[], Sequence[IpAddress]], *, local: bool
) -> tuple[str, ...]:
    """Returns the addresses to publish: ``announced``, or else the bound ones, with those of ``interfaces`` for a wildcard.

    Addresses that only this machine reaches are left out unless ``local`` says that the whole cluster is on it.
    """
    places = [parse_place(text) for text in announced] or [
        place for text in bound for place in _expanded(parse_place(text), interfaces, local=local)
    ]
    return tuple(dict.fromkeys(str(place) for place in places if local or not place.is_local))[:ADDRESSES_MAX]


def places_in(multiaddrs: Iterable[str]) -> list[TcpAddress]:
    """Returns those that are valid."""
    places = []
    for text in multiaddrs:
        with suppress(ConfigInvalid):
            places.append(parse_place(split_peer(text.strip())[0]))
    return places


def tunnel_in(multiaddrs: Iterable[str]) -> MachineAddress | None:
    return next((place.machine for place in places_in(multiaddrs) if place.is_tunnel), None)


def leads_away(text: str) -> bool:
    """True if other machines could reach the node that published this address. Members may share a private network.

    A node that dialled any other address would reach its own machine, or a service of its cloud.
    """
    try:
        ip = parse_place(text).ip
    except ConfigInvalid:
        return False
    return ip is None or not is_local(ip)


def _expanded(place: TcpAddress, interfaces: Callable[[], Sequence[IpAddress]], *, local: bool) -> list[TcpAddress]:
    if place.ip is None or not place.ip.is_unspecified:
        return [place]
    # A socket bound to [::] takes IPv4 as well.
    versions = (4,) if place.kind == "ip4" else (4, 6)
    expanded = [TcpAddress(f"ip{ip.version}", str(ip), place.port) for ip in interfaces() if ip.version in versions]
    return expanded or ([TcpAddress("ip4", "127.0.0.1", place.port)] if local else [])
