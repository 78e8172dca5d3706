"""A coordinator offers the replicas of a round down the order of nodes that the round decided.

Pure: told what was accepted and refused, it says what to offer next. Filling gives everything that is left to one node until
it refuses some; spreading gives one to each node, and begins again at the first when there are more replicas than nodes. A
node that refused any of them is full and is not asked again in this round.

Where marks are sealed, the order holds the nodes that showed a mark, and :class:`Handout` adds what earlier decisions did.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from veil.base.types import PeerId
from veil.model.wire.steering import Steering, is_at
from veil.secrecy.placement.rules.apart import NO_RULES, Tally
from veil.secrecy.placement.rules.decision import shown_max
from veil.secrecy.placement.rules.mark_counts import NO_PROGRESS, OfferAnswers, PlacementProgress, share_of
from veil.secrecy.placement.rules.policies import APART, FILL, Manner


class Offers:
    """Hands replicas out down ``order``, which is best first; at most :func:`shown_max` of its nodes are ever asked.

    The ``skipped`` nodes get no offer. No node is offered more than ``share`` replicas in all.
    """

    def __init__(
        self, order: Sequence[PeerId], replicas: Sequence[int], manner: Manner, skipped: Collection[PeerId] = ()
    ) -> None:
        self._marked = frozenset(order)
        self._order = [peer for peer in order if peer not in skipped][: shown_max(len(replicas))]
        self._manner = manner
        self._waiting = sorted(replicas)
        self._open: dict[PeerId, tuple[int, ...]] = {}
        self._taken: dict[PeerId, int] = {}
        self.refused: set[PeerId] = set()
        self.share = len(replicas)

    @property
    def unplaced(self) -> list[int]:
        """Returns the replicas that no node has accepted, offered or not."""
        return sorted([*self._waiting, *(replica for offered in self._open.values() for replica in offered)])

    @property
    def is_over(self) -> bool:
        """True if no offer is under way and nothing more can be offered."""
        return not self._open and not (self._waiting and self._askable_nodes())

    @property
    def answers(self) -> OfferAnswers:
        """Returns how the nodes have answered so far."""
        taken = {peer: count for peer, count in self._taken.items() if count}
        return OfferAnswers(shown=self._marked, taken=taken, refused=frozenset(self.refused))

    def open_offer(self, peer: PeerId) -> tuple[int, ...]:
        """Returns the replicas of the offer that ``peer`` has not answered yet."""
        return self._open.get(peer, ())

    def next(self) -> list[tuple[PeerId, tuple[int, ...]]]:
        """Returns the offers to make now; they count as made."""
        free = self._askable_nodes()
        if not self._waiting or not free or (self._open and not self._manner.spread):
            return []
        if self._manner.spread:
            offers = self._deal(free)
        else:
            room = self._room(free[0])
            offers = {free[0]: self._waiting[:room]}
            self._waiting = self._waiting[room:]
        self._open |= {peer: tuple(replicas) for peer, replicas in offers.items()}
        return [(peer, self._open[peer]) for peer in offers]

    def note_answer(self, peer: PeerId, accepted: Sequence[int]) -> None:
        """Notes that ``peer`` accepts these of the replicas that it was offered, perhaps none, and refuses the others."""
        offered = self._open.pop(peer)
        self._taken[peer] = self._taken.get(peer, 0) + len(accepted)
        if rest := sorted(set(offered) - set(accepted)):
            self.refused.add(peer)
            self._waiting = sorted(self._waiting + rest)

    def withdraw(self, replica: int) -> None:
        """Stops offering a replica; an acceptance of it that still comes is not used."""
        self._waiting = [other for other in self._waiting if other != replica]

    def _askable_nodes(self) -> list[PeerId]:
        """Returns nodes that can be asked, those with the fewest of this round's replicas first when they are to be spread."""
        free = [peer for peer in self._order if peer not in self.refused and peer not in self._open and self._room(peer)]
        if not self._manner.again:
            free = [peer for peer in free if not self._taken.get(peer)]
        return sorted(free, key=lambda peer: self._taken.get(peer, 0)) if self._manner.spread else free

    def _room(self, peer: PeerId) -> int:
        """Returns how many more replicas ``peer`` may be offered."""
        return max(0, self.share - self._taken.get(peer, 0))

    def _deal(self, free: list[PeerId]) -> dict[PeerId, list[int]]:
        offers: dict[PeerId, list[int]] = {}
        laps = self.share if self._manner.again else 1
        turns = [peer for lap in range(laps) for peer in free if lap < self._room(peer)]
        for peer, replica in zip(turns, self._waiting, strict=False):
            offers.setdefault(peer, []).append(replica)
        self._waiting = self._waiting[len(turns) :]
        return offers


class OffersApart(Offers):
    """Hands each replica to a node of the emptiest domain that the workload's rules allow.

    It asks as few nodes as :class:`Offers` does, but picks them from all of ``order``: the first may be of one organisation. Only
    an exposed node (:attr:`Tally.exposed`) has to be among the first, as without rules.
    """

    def __init__(
        self, order: Sequence[PeerId], replicas: Sequence[int], manner: Manner, skipped: Collection[PeerId], tally: Tally
    ) -> None:
        super().__init__(order, replicas, manner, skipped)
        drawn = [peer for peer in order if peer not in skipped]
        exposed = tally.exposed
        self._order = [peer for place, peer in enumerate(drawn) if place < len(replicas) or peer not in exposed]
        self._nodes_max = shown_max(len(replicas))
        self._tally = tally

    def _askable_nodes(self) -> list[PeerId]:
        return self._allowed_nodes(super()._askable_nodes(), self._open)

    def _deal(self, free: list[PeerId]) -> dict[PeerId, list[int]]:
        offers: dict[PeerId, list[int]] = {}
        while self._waiting and (allowed := self._allowed_nodes(free, offered := {**self._open, **offers})):
            peer = self._tally.emptiest(allowed, Counter(self._taken) + _count_by_node(offered))
            offers.setdefault(peer, []).append(self._waiting.pop(0))
        return offers

    def _allowed_nodes(self, free: Sequence[PeerId], offered: Mapping[PeerId, Sequence[int]]) -> list[PeerId]:
        barred = self._tally.barred_nodes(self._taken, _count_by_node(offered))
        asked = {*self._taken, *offered}
        may_ask_more = len(asked) < self._nodes_max
        roomy = [peer for peer in free if len(offered.get(peer, ())) < self._room(peer)]
        return [peer for peer in roomy if peer not in barred and (self._manner.again if peer in asked else may_ask_more)]


class OffersToData(Offers):
    """Hands each replica to the node that has its data. Any other node would refuse it, and then get no further offer."""

    def __init__(
        self, order: Sequence[PeerId], replicas: Sequence[int], manner: Manner, skipped: Collection[PeerId], data: Steering
    ) -> None:
        super().__init__(order, replicas, manner, skipped)
        self._data = data

    def _askable_nodes(self) -> list[PeerId]:
        return [peer for peer in super()._askable_nodes() if self._with_data_on(peer)]

    def _deal(self, free: list[PeerId]) -> dict[PeerId, list[int]]:
        offers: dict[PeerId, list[int]] = {}
        for peer in free:
            if replicas := self._with_data_on(peer)[: self._room(peer)]:  # a short place may name two nodes
                self._waiting = [other for other in self._waiting if other not in replicas]
                offers[peer] = replicas
        return offers

    def _with_data_on(self, peer: PeerId) -> list[int]:
        return [replica for replica in self._waiting if is_at(self._data.place(replica), peer)]


def _count_by_node(offered: Mapping[PeerId, Sequence[int]]) -> Counter[PeerId]:
    return Counter({peer: len(replicas) for peer, replicas in offered.items()})


@dataclass(frozen=True, slots=True)
class Handout:
    """Says how one round hands out its replicas."""

    manner: Manner = FILL
    progress: PlacementProgress = NO_PROGRESS
    marks: int = 1
    """How many marks the round asks for."""
    marks_all: bool = False
    """True if the round marks every candidate that fits."""
    tally: Tally = NO_RULES
    data: Steering | None = None
    """Says where the data is, if each of the round's replicas has some."""
    exact: bool = False
    """True if the round's circuit leaves nodes unmarked that tie with marked ones."""

    def offers(self, marked: Sequence[PeerId], replicas: Sequence[int]) -> Offers:
        """Returns the offers to the nodes that showed a mark, given in the coordinator's secret order."""
        offers = self._offers(marked, replicas)
        offers.share = share_of(len(replicas), self.marks)
        return offers

    def _offers(self, marked: Sequence[PeerId], replicas: Sequence[int]) -> Offers:
        """Gives each node one replica where they are spread, and leaves the rest to the next decision.

        It gives more if all nodes that fit are marked. That is so if a circuit with several marks (``top``) marks a node that
        stepped back after its turn, because that node has the worst score. But an exact circuit that has used all its marks may
        have left out a node whose turn it is. Nodes that stepped back then wait for a decision with more marks.
        """
        taken = self.progress.taken
        refused = self.progress.refused
        if not self.manner.spread:
            return Offers(marked, replicas, self.manner, refused)
        order = sorted(marked, key=lambda peer: taken.get(peer, 0))
        if not self.manner.again:
            return self.offers_in_order(order, replicas, self.manner, refused.union(taken))
        if self.exact and self.marks <= len(marked) and not self.marks_all and self.data is None:
            had_turn = taken if self.marks > 1 and not self.progress.saw_all else ()
            return self.offers_in_order(order, replicas, APART, refused.union(had_turn, self.tally.ahead))
        all_marked = self.marks_all or (self.marks > 1 and any(peer in taken for peer in marked))
        return self.offers_in_order(order, replicas, self.manner if all_marked else APART, refused)

    def offers_in_order(
        self, order: Sequence[PeerId], replicas: Sequence[int], manner: Manner, skipped: Collection[PeerId] = ()
    ) -> Offers:
        """Returns the offers down ``order`` that keep the workload's rules."""
        if self.data is not None and manner.spread:
            return OffersToData(order, replicas, manner, skipped, self.data)
        if self.tally.rules:
            return OffersApart(order, replicas, manner, skipped, self.tally)
        return Offers(order, replicas, manner, skipped)
