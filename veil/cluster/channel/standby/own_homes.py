"""Says which machines of a namespace's owner keep its ledger, as this node sees the chain."""

from collections.abc import Collection, Iterable

from veil.base.identity import peer_id_text
from veil.base.types import NamespaceId, PeerId
from veil.cluster.channel.authority import Authority
from veil.cluster.channel.journal import NO_BLOCK, ChannelJournal
from veil.cluster.channel.ledger import TERM_SHIFT
from veil.cluster.channel.state import ChannelState
from veil.model.wire.channel import WriterUpdate


class OwnHomes:
    """Answers questions about a namespace's own homes, and about this node's part among them."""

    def __init__(self, state: ChannelState, journal: ChannelJournal) -> None:
        self._projection = state.projection
        self._members = state.members
        self._ledgers = state.ledgers
        self._journal = journal

    def present(self, namespace: NamespaceId) -> tuple[PeerId, ...]:
        """Returns the own homes, the writer first."""
        return self._members.own_homes(namespace)

    def present_and_former(self, namespace: NamespaceId) -> tuple[PeerId, ...]:
        """Returns the owner's members that can have opened the ledger."""
        return self._members.of_owner(namespace, self._projection.home_history(namespace))

    def opener(self, namespace: NamespaceId) -> PeerId | None:
        """Returns the writer of the ledger while this node's copy is open; None while it is closed."""
        head = self._ledgers.of(namespace).head
        if head is None or not isinstance(head.update, WriterUpdate) or not head.update.is_open:
            return None
        if not self._members.generation(namespace) or head.update.block < self._projection.life_block(namespace):
            return None  # its namespace has been deleted
        return PeerId(head.update.writer)

    def may_record(self, namespace: NamespaceId, peer: PeerId) -> bool:
        """True if ``peer`` may sign and pay for the ledger's rows. Any owner can name a stranger as editor and home node.

        A standby ledger of 0.9.0 has the receipts of most organisations, and nodes of that release leave it to any editor.
        """
        head = self._ledgers.of(namespace).head
        is_certified = self._members.is_standby and head is not None and not isinstance(head.update, WriterUpdate)
        return is_certified or bool(self._members.of_owner(namespace, [peer]))

    def is_current(self, namespace: NamespaceId) -> bool:
        """True if this node is an own home, and no machine can have written to the ledger without its knowledge."""
        if self._members.own not in self.present(namespace) or self._journal.first_block is None:
            return False
        change = self._projection.home_history(namespace)[self._members.own]
        if namespace in self._journal.joined:
            return self._journal.joined[namespace] == change.block
        return change.is_first_list and change.block > self._journal.first_block

    def note_current(self, namespace: NamespaceId, since_block: int) -> None:
        """Stores that this node has joined the own homes, for as long as it is the home node that it became in that block."""
        self._journal.join(namespace, since_block)

    def note_not_current(self, namespace: NamespaceId) -> None:
        """Stores that the ledger can be opened without this home node, because it does not belong to the owner."""
        if self._journal.joined.get(namespace) != NO_BLOCK:
            self._journal.join(namespace, NO_BLOCK)

    def has_lost_all(self, namespace: NamespaceId) -> bool:
        """True if the namespace has no own home, and one that has left can have written what the chain lacks.

        That includes a former home node, unless the ledger was closed in a series that began after it ceased to be one.
        """
        if self.present(namespace):
            return False
        if (opener := self.opener(namespace)) is not None:
            return opener not in self.present_and_former(namespace)
        head = self._ledgers.of(namespace).head
        closed_series = NO_BLOCK
        if head is not None and isinstance(head.update, WriterUpdate):
            closed_series = head.update.number >> TERM_SHIFT
        listed = self._projection.namespace(namespace).homes
        history = self._projection.home_history(namespace)
        openers = [peer for peer, change in history.items() if peer in listed or change.block > closed_series]
        gone = [node.operator for node in map(self._projection.node, openers) if node is not None and not node.is_member]
        authority = Authority(self._projection, self._members.block)
        return any(
            authority.is_of_owner(namespace, account) or authority.has_held_owners_role(namespace, account) for account in gone
        )

    def forget_all_but(self, namespaces: Collection[NamespaceId]) -> None:
        """Forgets that this node has joined any other namespace."""
        for namespace in self._journal.joined.keys() - namespaces:
            self._journal.leave(namespace)

    def names(self, peers: Iterable[PeerId]) -> str:
        """Returns the nodes' names for a message."""
        rows = self._projection.nodes().by_peer
        return " and ".join(rows[peer].name if peer in rows else peer_id_text(peer) for peer in peers)
