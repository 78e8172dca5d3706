"""Makes a coordinator's openings: which nodes a round asks, and under which name."""

from collections import OrderedDict
from collections.abc import Sequence
from typing import Any

from msgspec.structs import replace

from veil.placement import reasons
from veil.placement.local import Local
from veil.placement.refusals import lacks_room
from veil.placement.rules import draws
from veil.placement.rules.company import keeps_company
from veil.placement.rules.eligibility import Anchored, candidates_of
from veil.placement.settings import ROUNDS_HELD_MAX
from veil.types import PeerId, RoundId
from veil.wire.nodes import CircuitInfo
from veil.wire.placement.rounds import DrawnOpen, Exclusion, Open, round_name


class RoundOpenings:
    """Makes the openings of one coordinator, and gives no name twice."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._named: OrderedDict[RoundId, None] = OrderedDict()

    def make(self, fields: dict[str, Any], among: draws.CandidateDraws, circuit: CircuitInfo, draw: int) -> Open:
        """Returns an opening with ``fields`` and its candidates: as many of the able nodes as the circuit takes."""
        if not draws.are_due(self.local.view):
            round = RoundId(self.local.random.bytes(16))
            return Open(**fields, round=round, candidates=candidates_of(among.found.seed, round, among.able, circuit))
        opened = DrawnOpen(**fields, round=bytes(16), candidates=among.candidates(draw), draw=draw)
        while (name := round_name(opened, self.local.peer)) in self._named:
            opened = replace(opened, expires_s=opened.expires_s + 1)  # the same one in the same second is another round
        self._named[name] = None
        while len(self._named) > ROUNDS_HELD_MAX:
            self._named.popitem(last=False)
        return replace(opened, round=name)

    def keeps_company(self, found: Anchored, opened: Open, exclusions: Sequence[Exclusion], most: int) -> bool:
        """True if members will hold that enough nodes of other organisations are asked together, as far as this node can tell."""
        asked, certain = map(PeerId, opened.candidates), self.certain(exclusions)
        return not isinstance(opened, DrawnOpen) or keeps_company(self.local.view, found, asked, certain, most=most)

    def certain(self, exclusions: Sequence[Exclusion]) -> set[PeerId]:
        """Returns the nodes that are left out by their own doing."""
        known = (reasons.GONE, reasons.TELEMETRY_MISSING, reasons.BUDGET_EXHAUSTED)
        return {PeerId(one.peer) for one in exclusions if one.reason in known or lacks_room(one, self.local.cluster)}
