"""A simulated cluster without faults places one workload; each node has its own room and traits, and members count for real."""

import sqlite3
from dataclasses import replace

from tests.unit.secrecy.placement.simulator import doubles
from tests.unit.secrecy.placement.simulator.doubles import GIB
from tests.unit.secrecy.placement.simulator.nodes import SETTINGS, SMALL, NoFaults
from tests.unit.secrecy.placement.simulator.world import World
from veil.base.types import Figures
from veil.model.store.journal.asked import FIRST_HOURS, SAVED_HOURS, QuestionCounts
from veil.model.store.journal.schema import MIGRATIONS
from veil.model.wire import compatibility
from veil.secrecy.fhe.circuits.spec import epoch_circuits
from veil.secrecy.placement.rules.eligibility import circuit_of
from veil.secrecy.placement.rules.policies import Traits

NO_RETRY = replace(SETTINGS, backoff_min_s=1000.0, backoff_max_s=1000.0, waiting_max_s=1000.0)
"""What is placed under these settings is placed without a back-off."""


def use_circuits_for_16(monkeypatch):
    for name, sealed in (("SPECS", False), ("SEALED_SPECS", True)):
        specs = epoch_circuits(("default", "precise"), (8, 16), sealed=sealed)
        monkeypatch.setattr(doubles, name, specs)
        for spec in specs:
            monkeypatch.setitem(doubles.CIRCUITS, spec.name, spec)


def room_for(replicas):
    return Figures(cpu_milli=replicas * SMALL.cpu_milli, memory_bytes=64 * GIB, disk_bytes=256 * GIB, gpu_count=0)


class Unwatched:
    """Takes the place of the histories' watch, which expects every eligible node in every round and so knows no draws."""

    def __getattr__(self, name):
        return self

    def __call__(self, *arguments, **more):
        return self


class PlacingWorld(World):
    """``rooms`` has each node's room in replicas. ``traits`` and ``alter`` are by node number."""

    def __init__(self, rooms, replicas, *, traits=None, alter=None, profile="default", sealed=True, settings=NO_RETRY, **more):
        self.rooms, self.traits, self.alter, self.profile = rooms, traits or {}, alter or {}, profile
        self.databases = {}
        self.decisions = {}
        """The opening of each round that a member evaluated."""
        more = {"least": compatibility.DRAWS.since, "evaluation_s": (0.01, 0.02), "quiet_at": 0.0} | more
        super().__init__(
            1,
            nodes=len(rooms),
            replicas=(replicas,),
            customise=self.set_up,
            faults=NoFaults(),
            sealed=sealed,
            settings=settings,
            **more,
        )

    def set_up(self, node):
        self.watch, room = Unwatched(), self.rooms[node.number]
        node.capacity._total = room_for(room) if isinstance(room, int) else room
        node.core.local.traits = self.traits.get(node.number, Traits())
        node.view.hourly, node.view.profile_name = 8, self.profile
        self.databases[node.number] = database = sqlite3.connect(":memory:", isolation_level=None)
        database.executescript("".join(MIGRATIONS))
        node.core.member._allowance._asked = QuestionCounts(database)
        self.alter.get(node.number, lambda node: None)(node)

    def evaluate(self, node, life, effect):
        self.decisions.setdefault(effect.round, node.core.member._requests[effect.round].open)
        super().evaluate(node, life, effect)

    def placed(self, seconds=6.0):
        """Runs until every replica is accepted, for ``seconds`` at most, and returns how many each node holds."""
        until_s = self.now + seconds
        while self.now < until_s and sum(self.held) < len(self.keys):
            self.run(until_s=self.now - self.began + 0.05, must_settle=False)
        return self.held

    @property
    def held(self):
        return [len(node.journal.bindings.all()) for node in self.nodes]

    @property
    def marks(self):
        """How many marks each decision asked for."""
        return [circuit_of(self.key_epoch, opened.circuit).marks for opened in self.decisions.values()]

    @property
    def counted(self):
        """What a member has taken from the allowance for new replicas, and from the one for replicas that are asked again."""
        used = dict(self.databases[0].execute("SELECT again, used FROM allowances"))
        unsaved = self.nodes[0].view.hourly * (SAVED_HOURS - FIRST_HOURS)
        return round(used.get(0, unsaved)) - unsaved, round(used.get(1, unsaved)) - unsaved

    @property
    def reasons(self):
        """Every reason that was shown to the user."""
        return {reason for node in self.nodes for reason in node.reports.history}

    @property
    def waiting(self):
        """The reasons of the replicas that have no node."""
        return {status.reason for node in self.nodes for status, bound in node.reports.shown.values() if bound is None}

    def close(self):
        for database in self.databases.values():
            database.close()
