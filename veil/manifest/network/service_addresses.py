"""A Service has an address in Kubernetes' form. It is shown and never stored.

Helm and others take a Service for ready once it has one. It is one by which Instances know services on their own node
(:mod:`veil.services.addresses`), so that no manifest needs to name it.
"""

from ipaddress import IPv4Address, IPv4Network

POOL = IPv4Network("198.18.0.0/15")
"""This range is kept for benchmarks of networks, so no network at home, at work or in a VPN has it (RFC 2544)."""


def is_shown_alone(address: object) -> bool:
    """True if ``address`` comes from a Service that a node has shown."""
    try:
        return isinstance(address, str) and IPv4Address(address) in POOL
    except ValueError:
        return False
