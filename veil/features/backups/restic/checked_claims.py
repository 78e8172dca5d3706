"""Defines the types which prove that the node has checked an order about a claim: any home node can send one to any node.

Making one requires :data:`CHECKED`, which ruff lets only :mod:`veil.features.backups.node.local_claims` import.
"""

from dataclasses import dataclass
from pathlib import Path

from veil.features.backups.restic.repositories import ClaimRepository


class _Proof:
    """Has exactly one instance, :data:`CHECKED`."""


CHECKED = _Proof()


@dataclass(frozen=True, slots=True, kw_only=True)
class ListableClaim:
    """Stands for a claim whose repository this node may read."""

    proof: _Proof
    repository: ClaimRepository


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalClaim(ListableClaim):
    """Stands for a claim whose data this node may back up or replace."""

    directory: Path
    in_share: bool = False
    """True if it lies on the guests' file system, where nothing has to stay free for the machine."""
