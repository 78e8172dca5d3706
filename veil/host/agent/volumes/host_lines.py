"""Writes the lines of the hosts files that containers find; no other module does.

Addresses and names come from templates and from the registry. They are validated, so that none can end a line or begin a new one.
"""

from ipaddress import ip_address

from veil.model.kube_rules.pod_names import ALIASES_HEAD, HOSTS_HEAD
from veil.model.wire.names import is_host_name

LOOPBACK_HOSTS = "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n"
"""Every container's /etc/hosts begins with these lines."""


def host_line(address: str, *names: str) -> str:
    """Returns one line of a hosts file. Raises ValueError for an invalid address or host name."""
    if not names or not all(map(is_host_name, names)):
        raise ValueError("a host name is invalid")
    return f"{ip_address(address)}\t{' '.join(names)}\n"


def kubelets_hosts(address: str, names: list[str], aliases: str) -> str:
    """Returns the whole hosts file of a Pod; ``aliases`` are lines. Raises as :func:`host_line` does."""
    return HOSTS_HEAD + host_line(address, *names).replace(" ", "\t") + (aliases and ALIASES_HEAD + aliases)
