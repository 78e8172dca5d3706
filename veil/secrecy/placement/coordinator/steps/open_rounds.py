"""Holds the rounds that a coordinator has open, and learns from each one that ends."""

from collections.abc import Iterator

from veil.base.types import ObjectId, ReplicaKey, RoundId, Shard
from veil.secrecy.placement.coordinator.notes import RoundHistory
from veil.secrecy.placement.coordinator.pace import RoundPace
from veil.secrecy.placement.coordinator.quorum import MemberOrder
from veil.secrecy.placement.coordinator.round import Round
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local


class OpenRounds:
    """Holds the rounds of all shards, in the order in which they were opened."""

    def __init__(self, local: Local) -> None:
        self.pace = RoundPace(local)
        self.members = MemberOrder(local)
        self.history = RoundHistory()
        self._rounds: dict[RoundId, Round] = {}
        self._last_messages: Effects = []

    def __iter__(self) -> Iterator[Round]:
        """Iterates over a copy, so that rounds may end meanwhile."""
        return iter(list(self._rounds.values()))

    def get(self, round_id: bytes) -> Round | None:
        return self._rounds.get(RoundId(round_id))

    def has_round_for(self, object_id: ObjectId) -> bool:
        return any(round.open.object_id == object_id for round in self._rounds.values())

    def undecided(self) -> list[RoundId]:
        """Returns the rounds that the committee still works on."""
        return [round.id for round in self._rounds.values() if round.undecided]

    def has_room(self) -> bool:
        """True if the pace allows one more round."""
        return self.pace.allows(len(self.undecided()))

    def add(self, round: Round) -> None:
        self._rounds[round.id] = round
        self.history.keep(round.summary)

    def remove_if_over(self, round: Round) -> bool:
        """Removes a round that has come to its end, and notes how the committee did in it. True if it was removed now."""
        if not round.over or self._rounds.pop(round.id, None) is None:
            return False
        self.members.note_end(round.open.epoch, silent=round.silent, liars=round.liars)
        self.pace.note_end(decided=round.decided, failed=round.failure)
        return True

    def withdraw(self, key: ReplicaKey, *, but_held: bool = False) -> None:
        """Takes a replica out of its rounds. With ``but_held`` it stays in those that are to replace its holder."""
        for round in self:
            if key in round.keys and not (but_held and round.held):
                self._last_messages += round.withdraw(key)
                if round.over:
                    del self._rounds[round.id]

    def end_stale(self, shard: Shard, foreign_appends: int) -> bool:
        """Ends the shard's rounds that were opened before another node's last append. True if there were any."""
        stale = [round for round in self._rounds.values() if round.shard == shard and round.base != foreign_appends]
        for round in stale:
            self._last_messages += round.end()
            del self._rounds[round.id]
        return bool(stale)

    def take_last_messages(self) -> Effects:
        """Returns the messages that :meth:`withdraw` and :meth:`end_stale` have left to be sent."""
        messages = self._last_messages
        self._last_messages = []
        return messages
