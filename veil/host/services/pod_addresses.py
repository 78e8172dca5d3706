"""Divides the Pod network into the blocks of its nodes (:mod:`veil.model.store.address_blocks`). Pure.

No packet with such an address leaves a machine. The firewall leads connections to other nodes' blocks into the carrier.
"""

from ipaddress import IPv4Address, IPv4Network

BLOCK_BITS = 24


def block_at(network: IPv4Network, number: int) -> IPv4Network:
    """Returns the block of ``network`` that has this number."""
    return block_around(network[number << (32 - BLOCK_BITS)])


def block_around(address: IPv4Address) -> IPv4Network:
    """Returns the block that has this address."""
    return IPv4Network((int(address), BLOCK_BITS), strict=False)
