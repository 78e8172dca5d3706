"""Follows a search for room through a cluster that has more nodes than one decision asks. Pure.

A replica is told that nothing fits only when each node that could take it was asked, with its figures rounded up. Later attempts
ask a few slices each, because a waiting replica may cost few decisions
(:mod:`veil.secrecy.placement.coordinator.waiting.credit`).

The node with a replica's data is asked at once, and so is a node that lacks a DaemonSet's replica.
"""

from collections.abc import Collection
from dataclasses import dataclass, replace

from veil.base.types import PeerId
from veil.secrecy.placement.rules.draws import CandidateDraws, are_sliced, is_any_draw_allowed

SLICES_PER_RETRY = 4
"""How many slices a later attempt asks: all nodes of a cluster of 64."""

NODES_WATCHED_MAX = 64
"""Up to so many eligible nodes, each change of them is worth an attempt. Among more, some node comes or goes all the time."""


@dataclass(frozen=True, slots=True)
class RoomSearch:
    """Says how far the search for some replicas is."""

    draw: int = 0
    """The number of the next draw."""
    full: frozenset[PeerId] = frozenset()
    """The nodes that have no room."""
    slices: int = 0
    """How many slices the present attempt has found full."""
    is_complete: bool = False
    """True once it has found every node full."""
    is_retry: bool = False
    """True if an earlier attempt has found every node full."""

    def after_full(self, asked: Collection[PeerId], sought: Collection[PeerId]) -> RoomSearch:
        """Returns the search after a decision that found no room on the nodes ``asked``."""
        full = self.full.union(asked)
        return replace(self, full=full, slices=self.slices + 1, is_complete=full.issuperset(sought))

    def for_next_attempt(self) -> RoomSearch:
        """Returns the search for the attempt after a pause."""
        return RoomSearch(draw=self.draw, is_retry=self.is_retry or self.is_complete)

    @property
    def goes_on(self) -> bool:
        """True if the attempt has another slice to ask."""
        return not self.is_complete and not (self.is_retry and self.slices >= SLICES_PER_RETRY)


@dataclass(frozen=True, slots=True)
class Slice:
    """Holds the number of the draw that a round asks, and all nodes that could take its replicas (``sought``).

    ``sought`` is empty below the least version 0.8.0, where each draw has an order of its own.
    """

    draw: int = 0
    sought: frozenset[PeerId] = frozenset()


def next_slice(draws: CandidateDraws, search: RoomSearch, holders: Collection[PeerId]) -> Slice:
    """Returns what the search asks next. ``holders`` have a replica of a workload for every node already."""
    if not are_sliced(draws.view):
        return Slice(search.draw)
    slices = draws.slices()
    sought = frozenset(peer for nodes in slices for peer in nodes)
    if all(map(draws.workload.envelope.steering.place, draws.replicas)):
        return Slice(search.draw, sought.intersection(draws.with_data()))
    if not is_any_draw_allowed(draws.view, draws.workload):
        if search.slices < len(slices):
            return Slice(search.draw, sought)
        # Nodes have come or gone during the lap. After so many decisions, members allow the draw of any slice.
        return Slice(max(range(len(slices)), key=lambda draw: len(set(slices[draw]) - search.full)), sought)
    lacking = sought.difference(holders)
    unasked = lacking - search.full
    next_draws = range(search.draw, search.draw + len(slices))
    return Slice(next((draw for draw in next_draws if not unasked.isdisjoint(slices[draw % len(slices)])), search.draw), lacking)
