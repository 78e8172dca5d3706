"""Parses the values of settings. Each function raises a ValueError that says what the value must be."""

import re
from collections.abc import Callable
from decimal import Decimal, DecimalException
from ipaddress import IPv4Address, IPv4Network, IPv6Address, ip_address, ip_network
from pathlib import Path
from typing import Literal, NamedTuple, cast

from veil.base.types import TAINTS_MAX

_HOST = re.compile(r"(?:\*\.)?[\w.-]+|[0-9A-Fa-f:]+(?:\.[0-9.]+)?")

_SERVER = r"(?:[a-z0-9][a-z0-9.-]*|\[[0-9a-f:]+\])(?::[0-9]{1,5})?"
_MIRROR = re.compile(rf"(\*|{_SERVER})=(https?://{_SERVER})(?:/v2)?((?:/[a-z0-9][a-z0-9._-]*)*)/?")

_EXPORT = re.compile(r"[^:/=]+:/[^=]*")

HOST_PORTS_MAX = 32
"""Ports or ranges. Each takes up to 7 of the 1,024 bytes that the registry takes of a node's info."""

RUNTIMES_MAX = 16
"""Each takes its name's length of those bytes."""

_RUNTIME_CLASS = re.compile(r"[a-z0-9]([-a-z0-9.]{0,53}[a-z0-9])?")

PORT_MAX = 65535

USUAL_POD_NETWORK = IPv4Network("10.48.0.0/12")
"""The defaults of Docker, podman, Kubernetes and home routers are elsewhere. It has a /24 for each of 4,096 nodes."""

_PRIVATE = tuple(map(IPv4Network, ("10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12")))

WEI_PER = {"ether": 10**18, "gwei": 10**9}

_DESTINATION = re.compile(r"([0-9./]+)(?::(?:(tcp|udp):)?(\d+)(?:-(\d+))?)?")


class Destination(NamedTuple):
    """Whom somebody may connect to: by TCP and UDP where ``protocol`` is empty, in any way where ``ports`` is None."""

    network: IPv4Network
    protocol: Literal["", "tcp", "udp"] = ""
    ports: range | None = None


class SitePorts(NamedTuple):
    """By HTTP, by HTTPS."""

    http: int
    https: int

    def __str__(self) -> str:
        return f"{self.http},{self.https}"


def wei(number: str, unit: str = "ether", *, least: int = 1) -> int:
    """Returns a decimal number of ether or gwei in wei. ``least`` is 1, or 0 where nothing is an amount too."""
    try:
        amount = Decimal(number) * WEI_PER[unit]
    except DecimalException:
        raise ValueError(f"is not an amount of {unit}, such as 0.5") from None
    if not amount.is_finite() or amount < least or amount != int(amount):
        decimals = Decimal(WEI_PER[unit]).adjusted()
        raise ValueError(f"must be {'more than 0' if least else '0 or more'}, with at most {decimals} decimals")
    return int(amount)


def fee(text: str) -> int:
    """Returns an amount with its unit in wei."""
    found = re.fullmatch(r"([0-9.]+) ?(ether|gwei)", text.strip())
    if not found:
        raise ValueError("must be an amount with its unit, ether or gwei, such as 0.05ether")
    return wei(found[1], found[2])


def _fraction(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        raise ValueError("must be a number, such as 0.5") from None


def whole_number(text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise ValueError("must be written in whole numbers") from None


def share(text: str) -> float:
    value = _fraction(text)
    if not 0 < value <= 1:
        raise ValueError("must be over 0 and at most 1")
    return value


def count(text: str) -> int:
    value = whole_number(text)
    if value < 0:
        raise ValueError("must be 0 or more")
    return value


def at_most(largest: int) -> Callable[[str], int]:
    def parse(text: str) -> int:
        if (value := count(text)) > largest:
            raise ValueError(f"must be at most {largest}")
        return value

    return parse


def between(least: int, most: int) -> Callable[[str], int]:
    def parse(text: str) -> int:
        if not least <= (value := whole_number(text)) <= most:
            raise ValueError(f"must be {least} to {most}")
        return value

    parse.__doc__ = f"{least} to {most}"
    return parse


def latencies(text: str) -> tuple[tuple[str, float], ...]:
    latencies = tuple((region, float(milliseconds)) for region, milliseconds in labels(text))
    if not all(0 <= milliseconds < float("inf") for _, milliseconds in latencies):
        raise ValueError("must be 0 or more milliseconds")
    return latencies


def labels(text: str) -> tuple[tuple[str, str], ...]:
    pairs = [part.strip().partition("=") for part in text.split(",") if part.strip()]
    if any(not name or not equals for name, equals, _ in pairs):
        raise ValueError("must be name=value pairs, comma separated")
    return tuple((name, value) for name, _, value in pairs)


def paths(text: str) -> tuple[Path, ...]:
    paths = tuple(Path(part.strip()) for part in text.split(",") if part.strip())
    if any(not path.is_absolute() or ".." in path.parts for path in paths):
        raise ValueError("must be absolute paths without .., comma separated")
    return paths


def mounts(text: str) -> tuple[tuple[str, Path], ...]:
    """Each SERVER:/DIRECTORY=/PATH: what is mounted, and where."""
    pairs = [part.partition("=") for part in texts(text)]
    if wrong := [name for name, _, path in pairs if not _EXPORT.fullmatch(name) or not path.startswith("/") or ".." in path]:
        raise ValueError(f"must be SERVER:/DIRECTORY=/PATH, comma separated: {', '.join(wrong)}")
    return tuple((name, Path(path)) for name, _, path in pairs)


def hosts(text: str) -> tuple[str, ...]:
    """See :class:`veil.base.outbound.hosts.Hosts`."""
    found = texts(text)
    for entry in found:
        if "/" in entry:
            ip_network(entry, strict=False)
        elif entry != "*" and not _HOST.fullmatch(entry):
            raise ValueError("must be names, *.names, addresses and networks, comma separated, without https:// and port")
    return found


def mirrors(text: str) -> tuple[tuple[str, str], ...]:
    """Each REGISTRY=URL or *=URL. The URL's path, without /v2, goes before the names of repositories."""
    pairs = []
    for entry in texts(text.lower()):
        if (match := _MIRROR.fullmatch(entry)) is None:
            raise ValueError("must be REGISTRY=URL or *=URL, comma separated, without logins: docker.io=https://mirror.example")
        pairs.append((re.sub(r"^(index|registry-1)\.docker\.io$", "docker.io", match[1]), match[2] + match[3]))
    return tuple(pairs)


def ports(text: str) -> tuple[range, ...]:
    """Each alone, or first-last."""
    pairs = [part.strip().partition("-") for part in text.split(",") if part.strip()]
    ports = tuple(range(whole_number(first), whole_number(last or first) + 1) for first, _, last in pairs)
    if any(not part or part[0] < 1 or part[-1] > PORT_MAX for part in ports) or len(ports) > HOST_PORTS_MAX:
        raise ValueError(f"must be ports or first-last, comma separated, at most {HOST_PORTS_MAX}")
    return ports


def site_ports(text: str) -> SitePorts:
    """Two different ones."""
    found = [whole_number(part) for part in texts(text)]
    if len(found) != 2 or len(set(found)) != 2 or not all(1 <= port <= PORT_MAX for port in found):
        raise ValueError("must be two ports, such as 80,443")
    return SitePorts(*found)


def place(text: str) -> str:
    """An address of this machine and a port; IPv6 in brackets."""
    host, _, port = text.rpartition(":")
    if not port.isdecimal() or int(port) > PORT_MAX:
        raise ValueError("must be host:port, for example 0.0.0.0:4002, or [::]:4002 for IPv6 as well")
    if host.startswith("[") and host.endswith("]"):
        return f"[{IPv6Address(host[1:-1])}]:{int(port)}"
    return f"{IPv4Address(host)}:{int(port)}"


def listen_address(text: str) -> tuple[str, int]:
    """Returns the host and the port at which to listen. An IPv6 address stands in brackets."""
    host, _, port = text.rpartition(":")
    if not port.isdecimal() or int(port) > PORT_MAX:
        raise ValueError("must be host:port, for example 0.0.0.0:8443")
    return str(ip_address(host.removeprefix("[").removesuffix("]"))), int(port)


def pod_network(text: str) -> IPv4Network:
    """Returns a private network of the usual one's size."""
    network = IPv4Network(text)
    if network.prefixlen != USUAL_POD_NETWORK.prefixlen or not any(map(network.subnet_of, _PRIVATE)):
        raise ValueError(f"must be a /{USUAL_POD_NETWORK.prefixlen} within one of {', '.join(map(str, _PRIVATE))}")
    return network


def destinations(text: str) -> tuple[Destination, ...]:
    """Each an address or network, alone or with :PORT, :FIRST-LAST or :tcp:PORT."""
    return tuple(map(_destination, texts(text)))


def networks(text: str) -> tuple[IPv4Network, ...]:
    """Each an IPv4 address or network."""
    return tuple(IPv4Network(one, strict=False) for one in texts(text))


def _destination(text: str) -> Destination:
    found = _DESTINATION.fullmatch(text)
    if found is None:
        raise ValueError("must be IPv4 addresses and networks, alone or with :PORT or :tcp:PORT, comma separated")
    network = IPv4Network(found[1], strict=False)
    if network.is_loopback:
        raise ValueError(f"{found[1]} is each Pod's own loopback: name the address that this machine has for others")
    if found[3] is None:
        return Destination(network)
    given = range(int(found[3]), int(found[4] or found[3]) + 1)
    if not given or given[0] < 1 or given[-1] > PORT_MAX:
        raise ValueError(f"{text} has no valid port: ports are 1 to {PORT_MAX}")
    return Destination(network, cast(Literal["", "tcp", "udp"], found[2] or ""), given)


def runtimes(text: str) -> tuple[tuple[str, str], ...]:
    """Each runc, or name=/program, or name=SHIM."""
    pairs = _by_runtime_class(text)
    for name, runs in pairs:
        if not (name == "runc" and not runs) and not re.fullmatch(r"/.+|io\.containerd\.[a-z0-9-]+\.v[0-9]+", runs):
            raise ValueError(
                f"must name the program for {name}: {name}=/path/of/a/program, or the name of a shim such as "
                "io.containerd.kata.v2"
            )
    return pairs


def cluster_runtimes(text: str) -> tuple[tuple[str, str], ...]:
    """Each runc, or name=RUNTIMECLASS."""
    pairs = _by_runtime_class(text)
    for name, of_cluster in pairs:
        if not (name == "runc" and not of_cluster) and not re.fullmatch(r"[a-z0-9]([a-z0-9.-]*[a-z0-9])?", of_cluster):
            raise ValueError(f"must name the cluster's RuntimeClass for {name}, as in {name}=kata-qemu")
    return pairs


def _by_runtime_class(text: str) -> tuple[tuple[str, str], ...]:
    pairs = [part.partition("=") for part in texts(text)]
    names = [name for name, _, _ in pairs]
    if len(names) > RUNTIMES_MAX or len(set(names)) < len(names) or not all(map(_RUNTIME_CLASS.fullmatch, names)):
        raise ValueError(f"must be names of lower-case letters, digits, - and ., at most {RUNTIMES_MAX}, none of them twice")
    return tuple((name, what) for name, _, what in pairs)


def hours(text: str) -> tuple[tuple[int, int], ...]:
    """Each HH:MM-HH:MM, as minutes of a day."""
    spans = tuple(tuple(map(minute, part.split("-", 1))) for part in texts(text))
    if any(len(span) != 2 or span[0] == span[1] for span in spans):
        raise ValueError("must be spans such as 22:00-06:00, comma separated")
    return tuple((first, last) for first, last in spans)


def minute(text: str) -> int:
    found = re.fullmatch(r"([01]?\d|2[0-4]):([0-5]\d)", text.strip())
    minute = 60 * int(found[1]) + int(found[2]) if found else -1
    if not 0 <= minute <= 24 * 60:
        raise ValueError(f"must be spans such as 22:00-06:00, comma separated: {text.strip()!r} is not a time of day")
    return minute


def accounts(text: str) -> tuple[str, ...]:
    accounts = texts(text)
    if wrong := [account for account in accounts if not re.fullmatch(r"0x[0-9a-fA-F]{40}", account)]:
        raise ValueError(f"must be accounts, 0x and 40 hexadecimal digits, comma separated: {', '.join(wrong)}")
    return accounts


def taints(text: str) -> tuple[tuple[str, str], ...]:
    if len(taints := labels(text)) > TAINTS_MAX:
        raise ValueError(f"must be at most {TAINTS_MAX}")
    return taints


def one_of(*words: str) -> Callable[[str], str]:
    def parse(text: str) -> str:
        if text not in words:
            raise ValueError(f"must be one of {', '.join(words)}")
        return text

    return parse


def some_of(*words: str) -> Callable[[str], tuple[str, ...]]:
    return lambda text: tuple(map(one_of(*words), texts(text)))


def url(text: str) -> str:
    """One alone."""
    if len(found := urls(text)) != 1:
        raise ValueError("must be one address")
    return found[0]


def issuer(text: str) -> str:
    if not re.fullmatch(r"https://[^\s/?#@]+[^\s?#@]*", text):
        raise ValueError("must be an address that begins with https://, without a query")
    return text


def urls(text: str) -> tuple[str, ...]:
    urls = tuple(part.strip() for part in text.split(",") if part.strip())
    if wrong := [url for url in urls if not url.startswith(("http://", "https://"))]:
        raise ValueError(f"must begin with http:// or https://: {', '.join(wrong)}")
    return urls


def texts(text: str) -> tuple[str, ...]:
    return tuple(part.strip() for part in text.split(",") if part.strip())
