"""Finds out from the Node objects whether some machines reach the others only through one. It is pure."""

from collections.abc import Sequence
from typing import NamedTuple

from veil.base.types import Obj
from veil.cluster.mesh.addresses import tunnel_in
from veil.model.manifest.values.conditions import conditions_of


class SoleWay(NamedTuple):
    """Names the one machine that can be dialled, and the ``closed`` ones that depend on it."""

    machine: str
    closed: tuple[str, ...]


def dialled_reason(node: Obj) -> str:
    """Returns what a node reports of the members that have tried to dial it; empty if that is not known."""
    return next((condition["reason"] for condition in conditions_of(node) if condition["type"] == "Dialled"), "")


def sole_way(nodes: Sequence[Obj]) -> SoleWay | None:
    """Where a machine has a tunnel, only tunnels count: a closed machine may be behind a proxy."""
    closed = []
    with_tunnel: list[str] = []
    others: list[str] = []
    for node in nodes:
        name = node["metadata"]["name"]
        addresses = node["status"].get("addresses")
        if node["status"].get("phase") not in ("Active", "Cordoned"):
            continue
        if not addresses or dialled_reason(node) == "ByNobody":
            closed.append(name)
        else:
            (with_tunnel if tunnel_in(addresses) else others).append(name)
    reachable = with_tunnel or others
    return SoleWay(reachable[0], tuple(sorted(closed))) if closed and len(reachable) == 1 else None
