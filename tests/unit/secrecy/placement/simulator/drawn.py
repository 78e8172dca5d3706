"""The table of one round in a cluster whose least version is 0.3.0: its rounds leave their coordinator no choice."""

import msgspec

from tests.unit.secrecy.placement.simulator.table import Table
from veil.model.wire import compatibility
from veil.model.wire.placement.rounds import DrawnOpen, Exclusion, Open, round_name
from veil.secrecy.placement.rules.draws import CandidateDraws
from veil.secrecy.placement.rules.eligibility import circuit_of, eligible_nodes, find_workload


class DrawnTable(Table):
    def __init__(self, **more):
        super().__init__(**more)
        self.view.least = compatibility.DRAWS.since

    def opened(self, *, by=None, draw=0, **changes):
        """Named as its contents and its coordinator want it; :attr:`round` is its name from then on."""
        plain = super().opened(**changes)
        fields = {name: getattr(plain, name) for name in Open.__struct_fields__}
        if "candidates" not in changes:
            found, circuit = find_workload(self.view, self.workload.id), circuit_of(self.key_epoch, plain.circuit)
            able = eligible_nodes(self.view, found.envelope) - set(plain.excluded)
            among = CandidateDraws(view=self.view, workload=found, term=plain.term, able=able, places=circuit.candidates)
            fields["candidates"] = among.candidates(draw)
        made = DrawnOpen(**(fields | {"round": bytes(16)}), draw=draw)
        name = round_name(made, self.peers[self.coordinator if by is None else by])
        self.round = name
        return msgspec.structs.replace(made, round=name)

    def request(self, *, opened=None, by=None, **more):
        """As that of the table; telemetry is fresh for each round."""
        names = {"committed", "members", "evaluation", "exclusions"}
        changes = {name: more.pop(name) for name in list(more) if name not in names}
        opened = opened or self.opened(by=by, **changes)
        self.telemetry = {number: one for number, one in self.telemetry.items() if one.round == opened.round}
        return super().request(opened=opened, by=by, **more)

    def without(self, *numbers, reason, round, words=()):
        """What a request takes to leave those nodes out; ``words`` by number."""
        left = sorted(numbers, key=lambda number: self.peers[number])
        why = tuple(Exclusion(peer=self.peers[one], reason=reason, round=round, word=dict(words).get(one)) for one in left)
        return {"excluded": tuple(self.peers[one] for one in left), "exclusions": why}
