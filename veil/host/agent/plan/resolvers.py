"""Writes the resolv.conf of containers that have a network of their own.

They ask their node. On a shared bridge they ask those of the machine's DNS servers that they can reach. Source: Docker does the
same for its default bridge.
"""

import logging
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Address, ip_address
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.model.kube_rules.pod_names import NDOTS, searched_domains
from veil.model.rollout.names import ZONE
from veil.model.wire.names import is_host_name

log = logging.getLogger(__name__)

MACHINE = Path("/etc/resolv.conf")
BEHIND_SYSTEMD = Path("/run/systemd/resolve/resolv.conf")
"""This file lists the servers that systemd-resolved asks, for a machine that asks only systemd-resolved."""

SYSTEMD = "127.0.0.53"
_OPTION = re.compile(r"[a-z0-9-]{1,32}(:[a-z0-9]{0,16})?")
"""An option of resolv.conf(5) has this form."""

PUBLIC = ("8.8.8.8", "8.8.4.4")
"""Containers ask these servers where the machine asks only a program of its own, which no container reaches."""


SERVERS_MAX = 3
"""Programs ask only so many servers. Source: resolv.conf(5)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Wishes:
    """What a template says of how its programs resolve names (``dnsConfig``)."""

    servers: tuple[str, ...] = ()
    searched: tuple[str, ...] = ()
    options: tuple[str, ...] = ()
    alone: bool = False
    """True if only these wishes count, and the node's own settings do not (``dnsPolicy: None``)."""

    def applied(self, text: str) -> str:
        """Returns ``text``, a resolv.conf, with these wishes; where both set an option, the template's counts."""
        if self == NO_WISHES:
            return text
        lines = [] if self.alone else [line.split() for line in text.splitlines()]

        def values_of(word: str) -> list[str]:
            return [value for line in lines if line[:1] == [word] for value in line[1:]]

        searched = list(dict.fromkeys([*values_of("search"), *self.searched]))
        options = {option.partition(":")[0]: option for option in [*values_of("options"), *self.options]}
        parts = [
            f"nameserver {server}" for server in list(dict.fromkeys([*values_of("nameserver"), *self.servers]))[:SERVERS_MAX]
        ]
        parts += [f"search {' '.join(searched)}"] if searched else []
        parts += [f"options {' '.join(options.values())}"] if options else []
        return "".join(f"{part}\n" for part in parts)


NO_WISHES = Wishes()


def wishes_of(template: Mapping[str, Any]) -> Wishes:
    """Returns a template's ``dnsConfig``. Raises KeyError, ValueError for what admission would have refused."""
    config = template.get("dnsConfig") or {}
    options = [(str(option["name"]), option.get("value")) for option in config.get("options") or ()]
    wishes = Wishes(
        servers=tuple(str(ip_address(server)) for server in config.get("nameservers") or ()),
        searched=tuple(map(str, config.get("searches") or ())),
        options=tuple(name if value is None else f"{name}:{value}" for name, value in options),
        alone=template.get("dnsPolicy") == "None",
    )
    if not all(map(is_host_name, wishes.searched)) or not all(map(_OPTION.fullmatch, wishes.options)):
        raise ValueError("the DNS settings are invalid")
    return wishes


def resolv_conf(machine: Path = MACHINE, behind_systemd: Path = BEHIND_SYSTEMD) -> str:
    """Returns the resolv.conf for a container on the shared bridge. Blocks. Raises OSError."""
    text = machine.read_text(errors="replace") if presence.exists(machine) else ""
    if _servers(text.splitlines()) == [SYSTEMD] and presence.exists(behind_systemd):
        text = behind_systemd.read_text(errors="replace")
    lines = text.splitlines()
    reached = [server for server in _servers(lines) if _is_reached(server)]
    if not reached:
        log.warning("%s names no DNS server that containers can reach: they use %s", machine, ", ".join(PUBLIC))
    others = [line for line in lines if line.split()[:1] not in ([], ["nameserver"])]
    return "".join(f"{line}\n" for line in (*others, *(f"nameserver {server}" for server in reached or PUBLIC)))


def names_conf(gateway: IPv4Address, namespace: str, *, own: bool, as_kubelet: bool = False, machine: Path = MACHINE) -> str:
    """Returns the resolv.conf for a container whose node answers it.

    The operator's own namespaces also get the company's short names.
    """
    searched = [*searched_domains(namespace)] if as_kubelet else [f"{namespace}.{ZONE}"]
    if own and presence.exists(machine):
        lines = [line.split() for line in machine.read_text(errors="replace").splitlines()]
        searched += next((words[1:] for words in reversed(lines) if words[:1] in (["search"], ["domain"])), [])
    return f"nameserver {gateway}\nsearch {' '.join(searched)}\n" + (f"options ndots:{NDOTS}\n" if as_kubelet else "")


def _servers(lines: Iterable[str]) -> list[str]:
    return [words[1] for words in map(str.split, lines) if len(words) > 1 and words[0] == "nameserver"]


def _is_reached(server: str) -> bool:
    """True if a container reaches the server: not over a loopback, which is its own, nor over IPv6, which it lacks."""
    try:
        address = ip_address(server)
    except ValueError:
        return False
    return isinstance(address, IPv4Address) and not address.is_loopback
