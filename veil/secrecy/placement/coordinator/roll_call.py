"""Asks all nodes what they hold, so that a node that begins to coordinate a shard need not listen for a lease.

A coordinator knows of every holder once each node has said what it holds as of the last append that the coordinator has seen. An
append that it has not seen yet makes its own one fail (:mod:`veil.secrecy.placement.coordinator.appends`), and it calls the roll
again. A node that was gone for a lease holds nothing that counts. A node that does not answer, or whose version cannot, is
listened to for a lease.
"""

from collections.abc import Iterable, Mapping

from veil.base.types import PeerId, Shard
from veil.cluster.chain.ports import NodeStatus
from veil.model.wire.placement.holdings import HoldingsQuestion, ShardEnd
from veil.secrecy.placement.effects import AskHoldings, Effects
from veil.secrecy.placement.local import Local


class RollCall:
    """Calls the roll for all shards that this node coordinates."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._present: dict[Shard, set[PeerId]] = {}
        self._asked_s: dict[Shard, float] = {}
        self._gone_since_s: dict[PeerId, float] = {}

    def has_others(self) -> bool:
        """True if another node may hold something."""
        return any(peer != self.local.peer for peer in self._roll())

    def _roll(self) -> tuple[PeerId, ...]:
        """Returns all nodes that may hold something."""
        rows = self.local.view.nodes()
        return rows.derived("roll", lambda: tuple(row.peer for row in rows if row.proven and row.status != NodeStatus.GONE))

    def begin(self, shard: Shard) -> None:
        """Forgets the answers about a shard, which are out of date."""
        self._present.pop(shard, None)
        self._asked_s.pop(shard, None)

    def update_gone(self, *, cut_off: bool) -> None:
        """Notes which nodes are gone. No node counts as gone to a node that is cut off itself."""
        now = self.local.now()
        before = {} if cut_off else self._gone_since_s
        gone = filter(self.local.liveness.is_gone, self._roll())
        self._gone_since_s = {peer: before.get(peer, now) for peer in gone if peer != self.local.peer}

    def ask(self, ends: Mapping[Shard, int]) -> Effects:
        """Asks the nodes that have not answered yet, each for all shards at once.

        ``ends``: the last append that was seen of each.
        """
        now = self.local.now()
        again_s = self.local.settings.bound_retry_s
        due = [shard for shard in ends if now - self._asked_s.get(shard, float("-inf")) >= again_s]
        questions: dict[PeerId, list[ShardEnd]] = {}
        for shard in due:
            self._asked_s[shard] = now
            for peer in self._missing_nodes(shard):
                if peer not in self._gone_since_s:
                    questions.setdefault(peer, []).append(ShardEnd(shard=shard, sequence=ends[shard]))
        return [AskHoldings(peer, HoldingsQuestion(shards=tuple(shards))) for peer, shards in questions.items()]

    def note_answer(self, peer: PeerId, shards: Iterable[Shard]) -> None:
        """Notes that ``peer`` has said all that it holds of these shards."""
        for shard in shards:
            self._present.setdefault(shard, set()).add(peer)

    def is_complete(self, shard: Shard) -> bool:
        """True if every node has answered for the shard, or is long gone. Each answer calls it, so it compares counts first."""
        counted = len(self._present.get(shard, ())) + len(self._gone_since_s)
        return counted >= len(self._roll()) and not self._missing_nodes(shard)

    def _missing_nodes(self, shard: Shard) -> list[PeerId]:
        """Returns the nodes whose answer is missing.

        This node is among them: it may have renewed what it holds only with the coordinators before it.
        """
        present = self._present.get(shard, set())
        now = self.local.now()
        lease_s = self.local.settings.lease_s
        nodes = dict.fromkeys((self.local.peer, *self._roll()))
        return [peer for peer in nodes if peer not in present and now - self._gone_since_s.get(peer, now) < lease_s]
