"""A simulated cluster with replicas that fit nowhere, whose hours pass in a minute each."""

from dataclasses import replace

from tests.unit.secrecy.placement.simulator.doubles import GIB, Workload, identity_of
from tests.unit.secrecy.placement.simulator.fencing import FencedWorld
from tests.unit.secrecy.placement.simulator.nodes import NODE, SMALL
from veil.base.types import ReplicaKey
from veil.model.store import terms
from veil.model.wire import compatibility
from veil.secrecy.placement.settings import LAN

HOUR_S = 60
DAY_S = 24 * HOUR_S
PACE = HOUR_S / 3600

SETTINGS = replace(
    LAN,
    tick_s=1.0,
    cover_tick_s=0.0,
    finality="latest",
    backoff_min_s=PACE * LAN.backoff_min_s,
    backoff_max_s=PACE * LAN.backoff_max_s,
    waiting_max_s=PACE * LAN.waiting_max_s,
)
"""Pauses shrink with the hour; messages and rounds take their usual time."""

HUGE = replace(SMALL, memory_bytes=4 * NODE.memory_bytes)
HALF = replace(SMALL, memory_bytes=NODE.memory_bytes // 2 + GIB)
"""No node has room for two of these."""


def use_short_hours(monkeypatch):
    monkeypatch.setattr(terms, "TERM_S", HOUR_S)


def workload_of(name, replicas, figures):
    return Workload(name, replicas, figures, [identity_of(number).peer_id for number in range(3)], 2)


class WaitingWorld(FencedWorld):
    def __init__(self, workloads, *, settings=SETTINGS, **more):
        some = {
            "hourly": True,
            "sealed": True,
            "least": compatibility.ENDORSEMENTS.since,
            "block_s": 4.0,
            "evaluation_s": (0.05, 0.1),
        }
        super().__init__(1, workloads=workloads, settings=settings, **some, **more)

    def add(self, workload):
        self.workloads.append(workload)
        self.blobs |= workload.blobs
        self.keys += [ReplicaKey(workload.id, 1, index) for index in range(workload.replicas)]
        for node in self.nodes:
            node.view.add(*workload.rows(block=self.chain.number))

    def decisions_about(self, workload):
        return self.nodes[0].journal.rounds.decided_since(workload.id, 0)

    def runs_all_of(self, workload):
        return all(numbers for key, numbers in self.running().items() if key.object_id == workload.id)
