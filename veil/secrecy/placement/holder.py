"""Defines the types which prove that the gate has admitted a node. All that a home node gives to a host takes one of them.

Their constructors need :data:`ADMITTED`, which ruff lets only :mod:`veil.secrecy.placement.gate.holders` import.
"""

from dataclasses import dataclass

from veil.base.types import PeerId, ReplicaKey
from veil.model.wire.placement.rounds import AnyBound


class _Proof:
    """The type of ADMITTED, which is its only instance."""


ADMITTED = _Proof()


@dataclass(frozen=True, slots=True, kw_only=True)
class Holder:
    """A node that the gate has admitted as the holder of a replica."""

    proof: _Proof
    key: ReplicaKey
    bound: AnyBound

    @property
    def peer(self) -> PeerId:
        return PeerId(self.bound.leaf.peer)


@dataclass(frozen=True, slots=True, kw_only=True)
class DataHolder:
    """A node that has a claim's data, and may get the key to its backups."""

    proof: _Proof
    peer: PeerId
