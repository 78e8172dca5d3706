"""A cluster that is asked for more than its committee can evaluate: one evaluator a member, and what it is used for."""

from dataclasses import replace

from tests.unit.secrecy.placement.simulator.doubles import GIB, Workload, identity_of
from tests.unit.secrecy.placement.simulator.invariants import request_of
from tests.unit.secrecy.placement.simulator.world import World
from veil.base.types import Figures
from veil.secrecy.placement.coordinator.round import Phase, Round
from veil.secrecy.placement.coordinator.steps import opening
from veil.secrecy.placement.effects import Evaluate
from veil.secrecy.placement.rules import ranking
from veil.secrecy.placement.settings import DEV

SETTINGS = replace(DEV, tick_s=0.2, renew_s=3.0, reserve_s=6.0, cover_tick_s=0.0, bound_retry_s=3.0)
COMMITTEE = 3
TINY = Figures(cpu_milli=100, memory_bytes=GIB // 8, disk_bytes=GIB // 8, gpu_count=0)
ROOMY = Figures(cpu_milli=256_000, memory_bytes=1024 * GIB, disk_bytes=4096 * GIB, gpu_count=0)
IN_FLIGHT_S = 0.05
"""A member cannot know what it has not heard yet: longer than any message here travels."""


class LoadWorld(World):
    """``coordinators`` have equal shares of the shards. ``arrivals`` has the second at which each workload is wanted.

    A member's evaluator does one round after the other, in the order in which it is asked, each in ``evaluation_s``, a little
    more or less. :func:`watch_rounds` is to be called before.
    """

    def __init__(
        self, seed, *, evaluation_s, arrivals, coordinators=4, committee=COMMITTEE, namespace_of=lambda number: "team", **more
    ):
        self.queues, self.evaluating = {}, set()
        self.given_up_s, self.decided_s, self.placed_s = {}, {}, {}
        """When the committee's part of a round was over for its coordinator, when it was decided, when a workload had a node."""
        self.begun, self.useless, self.wasted = 0, 0, 0
        """Evaluations; those begun, and decisions spent, for rounds that nobody waited for."""
        members = [identity_of(number).peer_id for number in range(committee)]
        workloads = [
            Workload(f"w{number}", 1, TINY, members, 2, namespace=namespace_of(number)) for number in range(len(arrivals))
        ]
        self.arrives_s = {workload.id: second for workload, second in zip(workloads, arrivals, strict=True)}
        common = {
            "evaluation_s": (0.9 * evaluation_s, 1.1 * evaluation_s),
            "committee": committee,
            "nodes": nodes_for(coordinators),
            "capacity": ROOMY,
            "settings": SETTINGS,
            "quiet_at": 0.0,
        }
        Noted.world = self
        super().__init__(seed, workloads=workloads, **(common | more))
        self.watch.partial = self.partial

    def run_for(self, seconds):
        self.run(until_s=seconds, settled_s=1e9, must_settle=False)

    def wanted(self, node):
        since_s = self.now - self.began
        return [one for one in super().wanted(node) if self.arrives_s[one.object_id] <= since_s]

    def is_awaited(self, round):
        return self.now - self.given_up_s.get(round, self.now) <= IN_FLIGHT_S

    def partial(self, node, result, members):
        self.wasted += not self.is_awaited(request_of(node, result).open.round)

    def perform(self, node, effects):
        asked = [effect for effect in effects if isinstance(effect, Evaluate)]
        super().perform(node, [effect for effect in effects if not isinstance(effect, Evaluate)])
        self.queues.setdefault((node.number, node.life), []).extend(asked)
        self.evaluate_next(node, node.life)

    def evaluate_next(self, node, life):
        evaluator = (node.number, life)
        if evaluator in self.evaluating or not self.queues[evaluator]:
            return
        effect = self.queues[evaluator].pop(0)
        self.evaluating.add(evaluator)
        self.begun += 1
        self.useless += not self.is_awaited(effect.round)
        self.after(self.dice.uniform(*self.evaluation_s), self.evaluate, node, life, effect)

    def evaluate(self, node, life, effect):
        self.evaluating.discard((node.number, life))
        super().evaluate(node, life, effect)
        self.evaluate_next(node, life)


def nodes_for(coordinators):
    return max(COMMITTEE + 1, coordinators)


class Noted(Round):
    """A coordinator's round that tells the world how it goes."""

    world = None

    def __setattr__(self, name, value):
        super().__setattr__(name, value)
        if name == "phase" and value in (Phase.OFFERING, Phase.OVER):
            self.world.given_up_s.setdefault(self.open.round, self.world.now)
        if name == "phase" and value is Phase.OFFERING:
            self.world.decided_s[self.open.round] = self.world.now

    def on_accept(self, signer, accept, signed):
        self.world.placed_s.setdefault(self.open.object_id, self.world.now)
        return super().on_accept(signer, accept, signed)


def watch_rounds(monkeypatch, coordinators):
    """And give so many nodes equal shares of the shards, in place of rendezvous hashing."""

    peers = [identity_of(number).peer_id for number in range(nodes_for(coordinators))]

    def order(shard, term, members, seed):
        first = shard % coordinators
        return tuple(peers[first:] + peers[:first])

    monkeypatch.setattr(ranking, "order", order)
    monkeypatch.setattr(opening, "Round", Noted)
