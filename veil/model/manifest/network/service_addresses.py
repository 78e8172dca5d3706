"""Recognises the ``clusterIP`` that a node shows for a Service in Kubernetes' form. That address is never stored.

Helm and others consider a Service ready once it has one. It is an address by which Instances know services on their own node
(:mod:`veil.host.services.addresses`), so that no manifest needs to name it.
"""

from ipaddress import IPv4Address, IPv4Network

POOL = IPv4Network("198.18.0.0/15")
"""This range is reserved for benchmarks of networks, so no network at home, at work or in a VPN has it (RFC 2544)."""


def is_shown_alone(address: object) -> bool:
    """True if ``address`` comes from a Service that a node has shown."""
    try:
        return isinstance(address, str) and IPv4Address(address) in POOL
    except ValueError:
        return False
