"""Turns a simulated day into figures, and checks what it left behind."""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import astuple
from operator import le
from typing import Any

from bench.day.events import Day
from bench.day.load import busiest
from bench.day.replicas import Placement
from veil.base.types import ReplicaKey

SUSTAINED_MINUTES = 5


def figures(day: Day) -> dict[str, Any]:
    cluster, length_s = day.cluster, day.cluster.timeline.now_s
    placements, nodes = cluster.replicas.placements, cluster.nodes.values()
    decided_s = [at_s for rounds in cluster.decisions.values() for at_s in rounds.values()]
    causes = sorted({one.cause for one in placements})
    return {
        "hours_run": round(length_s / 3600, 3),
        "replicas_running": len(cluster.replicas.running),
        "placements": len(placements),
        "placements_a_minute": _rates([one.at_s for one in placements], length_s),
        "decisions": len(decided_s),
        "decisions_a_minute": _rates(decided_s, length_s),
        "decisions_of": {kind: _decisions_of(day, kind) for kind in ("daemonset", "one node", "nowhere")},
        "decisions_until_daemonset_ran": _decisions_until_placed(day, "daemonset"),
        "waiting_s": {"all": _waits(placements)}
        | {cause: _waits([one for one in placements if one.cause == cause]) for cause in causes},
        "busiest_member": busiest(cluster.members, length_s),
        "busiest_other_node": busiest((node for node in nodes if not node.is_member), length_s),
        "counts": dict(cluster.counts),
        "unplaced": dict(Counter(day.workloads.all[key.object_id].kind for key in cluster.replicas.waiting)),
        "faults": {
            "ran_twice": len(cluster.replicas.twice),
            "unplaced_that_fit": sum(_fits(day, key) for key in cluster.replicas.waiting),
            "unwanted_that_run": len(cluster.replicas.ending),
            "stopped_without_cause": sum(one.cause == "stopped" for one in placements),
        },
    }


def _rates(times_s: Sequence[float], length_s: float) -> dict[str, float]:
    by_minute = Counter(int(at_s // 60) for at_s in times_s)
    best = max((sum(by_minute[first + step] for step in range(SUSTAINED_MINUTES)) for first in by_minute), default=0)
    return {
        "day": round(60 * len(times_s) / length_s, 1),
        "best_minute": max(by_minute.values(), default=0),
        f"best_{SUSTAINED_MINUTES}_minutes": best / SUSTAINED_MINUTES,
    }


def _waits(placements: Sequence[Placement]) -> dict[str, float]:
    waits = sorted(one.waited_s for one in placements)
    shares = {"median": 0.5, "p99": 0.99, "most": 1.0} if waits else {}
    return {"replicas": len(waits)} | {name: round(waits[math.ceil(share * len(waits)) - 1], 1) for name, share in shares.items()}


def _decisions_of(day: Day, kind: str) -> list[int]:
    return [len(day.cluster.decisions.get(of, ())) for of, one in day.workloads.all.items() if one.kind == kind]


def _decisions_until_placed(day: Day, kind: str) -> int:
    """Counts the decisions until the replicas that were wanted first had their nodes."""
    last_s = max((one.at_s for one in day.cluster.replicas.placements if one.cause == kind), default=0.0)
    own = (day.cluster.decisions[of] for of, one in day.workloads.all.items() if one.kind == kind)
    return sum(at_s <= last_s for rounds in own for at_s in rounds.values())


def _fits(day: Day, key: ReplicaKey) -> bool:
    """True if a living, Active node has room for the replica, and may take it."""
    workload, cluster = day.workloads.all[key.object_id], day.cluster
    taken = {peer for other, peer in cluster.replicas.running.items() if other.object_id == key.object_id}
    active = (cluster.nodes[row.peer] for row in cluster.chain.nodes() if row.status == "Active")
    able = (node for node in active if node.is_alive and not (workload.kind == "daemonset" and node.peer in taken))
    return any(all(map(le, astuple(workload.size), astuple(node.capacity.free()))) for node in able)
