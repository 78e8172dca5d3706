"""Estimates what each other organisation can know of this node's free memory, from the rounds that the node has answered.

The node cannot see what a party made of a round. So it assumes an unchanged load, and the party that learns most in the leakage
meter, ``bench.leakage``. The *reserve* limits what a party can learn: it is a secret amount of room, up to a percentage of the
node's size, that the node never offers to other organisations (:mod:`veil.node.free_room.secret_reserve`).
"""

import logging
from collections import Counter
from collections.abc import Callable

from veil.base.types import Clock, Obj, ObjectId, PeerId
from veil.errors import StorageUnavailable
from veil.model.store.journal.counters import Counters
from veil.model.store.projection import Projection
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.promises import organisation_in

log = logging.getLogger(__name__)

ALL_BITS = 5.4
"""All that placement can reveal of a node's free memory. Each bit halves the range in which the amount can lie."""

ROUNDS = (1, 2, 24)
"""The numbers of answered rounds for which KNOWN_BITS has a measurement."""

KNOWN_BITS = {
    0: (3.4, 4.7, 4.9, 5.4),
    5: (3.1, 3.6, 3.7, 3.8),
    10: (2.6, 3.0, 3.1, 3.1),
    20: (2.1, 2.3, 2.4, 2.4),
}
"""Maps the reserve's percentage to the bits of free memory that a party knows.

A row has one value for each of ROUNDS, and a fourth for any higher number of rounds: the most that the party can ever know. The
figures are those of ``python -m bench.leakage --party worst --json``.
"""

OTHERS = "others"
"""Stands for all accounts whose organisation operates no member: they cost nothing to make."""

SAVE_S = 60
"""How often counts go to the journal and the Node. A round never waits for the disk, and a stop loses this much."""

_ANSWERED = "rounds-answered-"
_UNRESERVED = "rounds-unreserved-"
"""These prefixes name an organisation's two counters: of all rounds, and of those that were answered without the reserve."""


def known_bits(rounds: int, percent: int) -> float:
    """Returns the bits from KNOWN_BITS, for the next higher number of rounds and the next smaller reserve that were measured."""
    curve = KNOWN_BITS[max(measured_percent for measured_percent in KNOWN_BITS if measured_percent <= percent)]
    return curve[sum(measured_rounds < rounds for measured_rounds in ROUNDS)] if rounds else 0.0


class Exposure:
    """Counts the answered rounds of each organisation.

    ``percent`` is the reserve's percentage. ``strangers`` returns the other organisations that own a workload. ``has_share``
    returns True while the node lends a fixed share of its machine.
    """

    def __init__(
        self,
        counters: Counters,
        clock: Clock,
        percent: int,
        strangers: Callable[[ObjectId], set[str]],
        has_share: Callable[[], bool] = lambda: False,
    ) -> None:
        self._has_share = has_share
        self._counters = counters
        self._clock = clock
        self._percent = percent
        self._strangers = strangers
        self._unsaved: Counter[str] = Counter()
        self._save_s = float("-inf")
        self._saved_facts: Obj = {}

    def count_round(self, workload: ObjectId, *, with_reserve: bool) -> None:
        """Counts one round about the workload."""
        kinds = (_ANSWERED,) if with_reserve else (_ANSWERED, _UNRESERVED)
        self._unsaved.update(kind + organisation for organisation in self._strangers(workload) for kind in kinds)

    def facts(self) -> Obj:
        """Saves the counts if that is due, and returns the saved ones for the status of the Node."""
        if self._clock.monotonic_s() >= self._save_s:
            self._save_s = self._clock.monotonic_s() + SAVE_S
            self._save()
            rows = [self._row(*entry) for entry in Counter(self._counters.under(_ANSWERED)).most_common()]
            self._saved_facts = {"reservePercent": self._percent, "allBits": ALL_BITS, "organisations": rows}
        return {"exposure": self._saved_facts | ({"fixedShare": True} if self._has_share() else {})}

    def _save(self) -> None:
        try:
            for name, count in list(self._unsaved.items()):
                self._counters.reserve(name, count)  # adds ``count`` to the counter; unrelated to the secret reserve
                del self._unsaved[name]
        except StorageUnavailable as error:
            log.warning("the counts of answered rounds are saved later: %s", error.message)

    def _row(self, organisation: str, rounds: int) -> Obj:
        bits = max(known_bits(rounds, self._percent), known_bits(self._counters.value(_UNRESERVED + organisation), 0))
        return {"organisation": organisation, "rounds": rounds, "knownBits": bits}


def other_organisations(view: ClusterView, projection: Projection, peer: PeerId, workload: ObjectId) -> set[str]:
    """Returns the organisations that own the workload, without that of the node ``peer``."""
    rows = view.nodes()
    operating = rows.derived("operating", lambda: frozenset(row.organisation for row in rows if row.is_member))
    owners = set(map(projection.organisation_of, view.asker(workload).accounts))
    own = organisation_in(projection, peer)
    return {owner if owner in operating else OTHERS for owner in owners if owner != own} if owners else {OTHERS}
