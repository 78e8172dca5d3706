"""For the same requests of guests and any two loads of the owners, all that any party gets about guests' work is the same.

Each history runs twice on the real state machines. The observer reads every table in clear, as the whole committee could, and
every message. Only the time is left out: observations are compared step by step, and without the names of rounds, which have it.
"""

from dataclasses import replace
from random import Random

import pytest

from tests.unit.secrecy.placement.shares.lending_world import HALF, MACHINE, LendingWorld
from tests.unit.secrecy.placement.simulator.doubles import GIB
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, SETTINGS, seeds
from tests.unit.secrecy.placement.takeovers.succession import HOME
from veil.base.types import NOTHING, Figures
from veil.model.wire.compatibility import WORK_AT_HOME
from veil.model.wire.objects import namespace_id
from veil.model.wire.placement.groups import TrialAnswer
from veil.model.wire.placement.rounds import Accept, Decline, Open
from veil.model.wire.placement.takeovers import OfferedPlaces, PoolWanted, Takeover
from veil.model.wire.placement.waiting import RoomFor, TryAgain
from veil.secrecy.placement import reasons, status_reader
from veil.secrecy.placement.coordinator.offers import Handout
from veil.secrecy.placement.log.leaves import hash_of, key_of
from veil.secrecy.placement.rules.policies import POLICIES
from veil.secrecy.placement.rules.rooms import Rooms
from veil.secrecy.placement.winner import vacancies

pytestmark = pytest.mark.long(in_ci=True)

GUESTS = (8, 9)
STEP_S = 14
QUIET = replace(SETTINGS, tick_s=1.0, waiting_max_s=3600)
KINDS = ("start", "trial", "roll", "job", "group", "pool", "start", "delete", "trial")
UNDER_WAY = (reasons.PLACING, reasons.APPENDING, reasons.LISTENING)


class SameLots:
    """Draws the same lot every time, so that the owners' rounds do not move the guests' lots."""

    def bytes(self, count):
        return b"\x80" * count


class ObservedWorld(LendingWorld):
    def __init__(self, shares):
        self.guests, self.seen = set(), set()
        super().__init__(
            shares, policy={"hourly": 0, "fewest": 1}, evaluation_s=(0.05, 0.05), settings=QUIET, least=WORK_AT_HOME.since
        )
        self.faults.lag_s = 0
        self.machines[0].quotas["operator-8"] = replace(HALF, cpu_milli=1000)

    def travel_s(self):
        return 0.001

    def prepare(self, node):
        super().prepare(node)
        candidate, pads, node.core.local.random = node.core.candidate, node.core.own_pads, SameLots()
        on_open, tell, asked = candidate.on_open, pads.make_telemetry, []

        def noting(sender, opened, signed):
            asked[:] = [opened.object_id]
            return on_open(sender, opened, signed)

        def reading(parts, free, score, *, optimistic):
            self.note("table", asked[0], node.number, free, score)
            return tell(parts, free, score, optimistic=optimistic)

        candidate.on_open, pads.make_telemetry = noting, reading

    def note(self, kind, workload, *what):
        if workload in self.guests:
            self.seen.add((kind, workload, *what))

    def observe(self, since):
        """Returns what was seen since the message ``since``."""
        workloads = {opened.round: opened.object_id for _, opened in self.heard(Open)}
        for sender, receiver, message in self.said[since:]:
            match message:
                case Accept():
                    self.note("acceptance", workloads.get(message.round), sender, message.offered, message.replicas)
                case Decline():
                    self.note("refusal", workloads.get(message.round), sender, message.replicas, message.reason)
                case Takeover():
                    self.note("takeover", message.places[0].leaf.object_id, receiver, len(message.places))
                case TrialAnswer():
                    self.note("answer", message.object_id, message.places, message.reason, message.message)
                case RoomFor():
                    self.note("news", message.object_id, sender)
                case TryAgain():
                    self.seen.add(("news", sender, receiver))
        for key, (status, bound) in self.nodes[HOME].reports.shown.items():
            if status.reason not in UNDER_WAY:
                self.note("status", *key, status.phase, status.reason, status.message, bound and bound.leaf.peer)
        seen, self.seen = self.seen, set()
        return seen

    def tell(self, workload, message):
        home = self.nodes[HOME]
        self.perform(home, [home.core.local.send(self.coordinator_of(workload).peer, message)])


def any_size(dice):
    cpu_milli, memory_gib, disk_gib = dice.choice([0, 100, 400, 900]), dice.choice([0, 1, 3]), dice.choice([0, 2, 12])
    return Figures(
        cpu_milli=cpu_milli, memory_bytes=memory_gib * GIB, disk_bytes=disk_gib * GIB, gpu_count=int(dice.random() < 0.1)
    )


class Tenant:
    """Plays the requests of one organisation. ``marked`` gets the ids of its workloads."""

    def __init__(self, world, team, dice, marked, **placement):
        self.world, self.team, self.dice, self.marked, self.placement = world, team, dice, marked, placement
        self.running, self.pool = [], None

    def ask(self, name, replicas, figures, **more):
        workload = self.world.submit(self.team, name, replicas, figures, **self.placement, **more)
        self.marked.add(workload.id)
        return workload

    def act(self, kind, name):
        replicas, figures, policy = self.dice.randint(1, 3), any_size(self.dice), self.dice.choice(POLICIES)
        if kind == "delete" and self.running:
            self.world.delete(self.running.pop(0))
        elif kind == "roll" and self.running:
            old = self.running[-1]
            self.ask(old.name, old.replicas, old.figures, policy=old.policy)
        elif kind == "trial":
            self.world.after(STEP_S / 2, self.world.delete, self.ask(name, 8, figures, trial=True))
        elif kind == "job":
            self.ask(name, 2, figures, parallelism=1)
        elif kind == "pool":
            self.pool = self.ask(name, 2, replace(figures, gpu_count=0), confidential=False, fields={"pool": True, "body": b""})
            self.world.tell(self.pool, PoolWanted(object_id=self.pool.id))
            self.world.after(4, self.join_pool, f"{name}-heir")
        else:
            self.running.append(self.ask(name, replicas, figures, policy=policy, together=kind == "group"))

    def join_pool(self, name):
        heir = self.ask(name, 1, self.pool.figures)
        places = tuple(bound for _, bound in self.world.places(self.pool).values())
        self.world.tell(heir, OfferedPlaces(object_id=heir.id, places=places[:1]))


def history(seed, load_seed, shares=(HALF,) * 3):
    """Yields what is seen in each step. The owners act, and then a guest does."""
    world, requests, load = ObservedWorld(shares), Random(seed), Random(load_seed)
    guests = [Tenant(world, team, requests, world.guests) for team in GUESTS]
    owners = [Tenant(world, team, load, set(), selector={"node": str(team)}) for team in range(len(shares))]
    offers = Handout.offers

    def reading_marks(handout, shown, replicas):
        for node in world.nodes:
            for round in node.core.coordinator.rounds:
                if round.handout is handout:
                    world.note("marks", round.open.object_id, frozenset(shown))
        return offers(handout, sorted(shown), replicas)

    for step, kind in enumerate(KINDS):
        since = len(world.said)
        for owner, machine, node in zip(owners, world.machines, world.nodes, strict=True):
            machine.has_pressure = load.random() < 0.2
            machine.disk_taken_bytes = load.choice([0, 0, load.randrange(MACHINE.disk_bytes)])
            node.capacity.keep_memory(load.randrange(2 * GIB), 3 << 20)
            owner.act(load.choice(KINDS), f"own-{step}")
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Handout, "offers", reading_marks)
            world.pass_s(STEP_S / 2)
            guests[step % 2].act(kind, f"guest-{step}")
            world.pass_s(STEP_S)
        yield world.observe(since)


def pairs(seed, **more):
    """Yields what is seen in each step under two loads."""
    return zip(history(seed, f"{seed} a", **more), history(seed, f"{seed} b", **more), strict=True)


@pytest.mark.parametrize("seed", seeds(HISTORIES // 12))
def test_guests_and_the_committee_see_the_same_under_any_two_loads(seed):
    kinds = set()
    for step, (first, second) in enumerate(pairs(seed)):
        assert first == second, f"seed {seed}, step {step}"
        kinds |= {kind for kind, *_ in first}
    assert kinds >= {"table", "marks", "acceptance", "status", "news", "takeover"}


def test_a_node_that_lends_whatever_is_free_is_caught():
    assert any(first != second for first, second in pairs(0, shares=(HALF, None, HALF)))


OF_GUESTS = Rooms._of_guests


def leaking(change):
    return lambda rooms, *given: change(OF_GUESTS(rooms, *given), rooms._capacity)


def with_free_disk(room, capacity):
    return replace(room, free=room.free.without(replace(NOTHING, disk_bytes=capacity._disk_taken())))


TWINS = {
    "pressure": (Rooms, "_of_guests", leaking(lambda room, capacity: replace(room, closed=capacity.closed))),
    "disk": (Rooms, "_of_guests", leaking(with_free_disk)),
    "news": (status_reader, "has_share", lambda view, peer: False),
    "kept places": (
        vacancies,
        "_room_of",
        lambda place: key_of(place.leaf)._replace(object_id=namespace_id("team-8") + hash_of(place.leaf)[:16]),
    ),
}


@pytest.mark.parametrize("leak", TWINS)
def test_a_share_with_one_leak_is_caught(monkeypatch, leak):
    monkeypatch.setattr(*TWINS[leak])
    assert any(first != second for seed in range(8) for first, second in pairs(seed))
