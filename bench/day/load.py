"""Adds the messages that the simulation leaves out to the nodes' load, and finds the busiest nodes."""

from collections import Counter
from collections.abc import Iterable
from typing import Any

from bench.day.cluster import Cluster
from bench.day.node import SETTINGS, Node
from bench.growth import REPLICAS_EACH, home_load
from bench.made_up import in_virtual_time
from veil.base.types import Shard

LEFT_OUT = "left out"


def measure_home(nodes: int, replicas: int) -> dict[str, float]:
    """Returns the cores that a real home node of so many replicas needs, and its processor time for one renewal."""
    replicas = max(1, replicas // REPLICAS_EACH) * REPLICAS_EACH
    load = in_virtual_time(home_load(nodes, replicas, periods=1))
    renewal_cpu_s = load["steady"]["renewals"] * SETTINGS.renew_s / replicas
    return {"replicas": replicas, "cores": round(load["changing"]["all"], 3), "renewal_cpu_us": round(1e6 * renewal_cpu_s, 1)}


def count_left_out(cluster: Cluster, cpu_s: float) -> None:
    """Charges ``cpu_s`` for each renewal, announcement and cover telemetry of this minute and of each later one."""
    minute, cadences = int(cluster.timeline.now_s // 60), 60 / SETTINGS.renew_s
    for shard, wanted in cluster.replicas.wanted.items():
        for node in cluster.ranks(Shard(shard)):
            node.cpu_s[LEFT_OUT][minute] += node.is_alive * cpu_s * cadences * len(wanted)
    alive = sum(node.is_alive for node in cluster.nodes.values())
    for member in cluster.members:
        member.cpu_s[LEFT_OUT][minute] += member.is_alive * cpu_s * (cadences + 1) * alive
    cluster.timeline.after(60, count_left_out, cluster, cpu_s)


def busiest(nodes: Iterable[Node], length_s: float) -> dict[str, Any]:
    """Returns the cores by cause: of the node with the busiest minute in that minute, and of the busiest node over the day."""
    minutes = Counter[tuple[Node, int]]()
    days = Counter[Node]()
    for node in nodes:
        for by_minute in node.cpu_s.values():
            minutes.update({(node, minute): spent_s for minute, spent_s in by_minute.items()})
            days.update({node: sum(by_minute.values())})
    (node, minute), of_day = max(minutes, key=minutes.__getitem__), max(days, key=days.__getitem__)
    return {
        "minute": minute,
        "cores_in_that_minute": {cause: round(spent.get(minute, 0.0) / 60, 3) for cause, spent in node.cpu_s.items()},
        "cores_over_the_day": {cause: round(sum(spent.values()) / length_s, 4) for cause, spent in of_day.cpu_s.items()},
    }
