"""Only the journal that the registry names for this node and epoch may use a key share.

A member journals each round before it releases its part of a decision, and that journal is all that keeps it from releasing
two parts for one round. A member that lost its journal still has its key, so it could open its sealed share again as if
nothing had been released. Only a memory outside the node tells a lost journal from a new member: the chain's. So a journal has a
random id, and before a share is used, the node's own entry in the registry must name that id for the epoch. The first journal
to be named keeps the share; any later one abstains until the epoch is retired, and hands the name on unchanged.

This binds an honest node to its own past. An older copy of the same journal is the matter of :mod:`veil.node.rollback`.
"""

from collections.abc import Callable
from enum import Enum, auto

from veil.base.identity import Identity
from veil.base.types import Epoch
from veil.model.store.projection import Projection
from veil.model.wire.nodes import JOURNALS_MAX


class ShareOwner(Enum):
    """Says which journal owns this node's share of an epoch."""

    UNKNOWN = auto()
    """The chain has not been read to its end yet."""
    NOBODYS = auto()
    OURS = auto()
    ANOTHERS = auto()


class ShareClaims:
    """Reads from the registry which journal owns each share. The node sends :meth:`journals_to_publish` with its addresses."""

    def __init__(self, identity: Identity, projection: Projection, journal_id: bytes, caught_up: Callable[[], bool]) -> None:
        self._peer = identity.peer_id
        self._projection = projection
        self._journal_id = journal_id
        self._caught_up = caught_up
        self._claimed: set[Epoch] = set()

    @property
    def readable(self) -> bool:
        """True once the node has read its newest entry in the registry. Until then it must not replace that entry."""
        return self._caught_up()

    def owner_of(self, epoch: Epoch) -> ShareOwner:
        """Returns which journal owns this node's share of ``epoch``, according to the registry."""
        if not self.readable:
            return ShareOwner.UNKNOWN
        journal_id = self._published_journals().get(epoch)
        if journal_id is None:
            return ShareOwner.NOBODYS
        return ShareOwner.OURS if journal_id == self._journal_id else ShareOwner.ANOTHERS

    def claim(self, epoch: Epoch) -> None:
        """Has the registry name this journal for ``epoch``, unless it names one already."""
        self._claimed.add(epoch)

    def journals_to_publish(self) -> tuple[tuple[int, bytes], ...]:
        """Returns the journal id to publish for each unretired epoch: the registry's, or else this journal's claim."""
        living = {row.epoch for row in self._projection.epochs() if row.active}
        claims = dict.fromkeys(self._claimed, self._journal_id) | self._published_journals()
        kept = sorted((epoch, journal) for epoch, journal in claims.items() if epoch in living)
        return tuple((int(epoch), journal) for epoch, journal in kept[:JOURNALS_MAX])

    def _published_journals(self) -> dict[Epoch, bytes]:
        row = self._projection.node(self._peer)
        return {Epoch(epoch): journal for epoch, journal in row.info.journals} if row is not None and row.info else {}
