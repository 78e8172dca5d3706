"""Stands in for the renewals and announcements that say nothing new.

A receiver counts a living holder as heard for ever. When the holder dies, the receiver gets the time at which it would have heard
it last. So leases end, and members count holders off, when they would with every message.
"""

from collections.abc import Iterable

from bench.day.node import Node
from veil.base.types import ReplicaKey

FOR_EVER = float("inf")


def set_renewed(coordinator: Node, holder: Node, keys: Iterable[ReplicaKey], at_s: float) -> None:
    """Sets when ``coordinator`` last heard ``holder`` renew those replicas, by the nodes' clock."""
    for key in keys:
        lease = coordinator.core.leases.get(key)
        if lease is not None and lease.renewed and lease.peer == holder.peer:
            lease.heard_s = at_s


def set_announced(member: Node, holder: Node, at_s: float) -> None:
    """Sets when ``member`` last heard ``holder``, by the nodes' clock."""
    if (known := member.core.holders._holders.get(holder.peer)) is not None:
        known.heard_s = at_s
