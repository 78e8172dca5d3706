"""Says what happens during the day. All times are shares of its length, so a short run has the same events."""

from collections.abc import Callable
from dataclasses import replace
from random import Random
from typing import Any

from bench.day.cluster import Cluster
from bench.day.costs import DETECTION_S
from bench.day.node import COMMITTEE, SETTINGS, Node
from bench.day.workloads import Workload, Workloads
from veil.base.types import Address, Figures, ObjectId
from veil.model.wire.objects import REPLICAS_MAX
from veil.node.peers.down_marks import MARKS

GIB = 1 << 30
NODE = Figures(cpu_milli=16_000, memory_bytes=64 * GIB, disk_bytes=512 * GIB, gpu_count=0)
GPU_NODE = Figures(cpu_milli=256_000, memory_bytes=1024 * GIB, disk_bytes=4096 * GIB, gpu_count=4)
TINY = Figures(cpu_milli=50, memory_bytes=GIB // 16, disk_bytes=GIB // 16, gpu_count=0)

SITES = [Address(f"site-{number}") for number in range(10)]
"""Each is an organisation with a tenth of the nodes. The first owns all workloads, and the first five have a member each."""

LOST_SITE = SITES[COMMITTEE - 1]
NAMESPACES = 10
REPLICAS = (1, 1, 2, 3, 3, 5, 10, 15, 20, 40)
"""A workload has one of these counts, 10 on average."""

FIRST, DAEMONSET_AT, BURST_AT, LAST, LOSS_AT = 0.01, 0.02, 0.4, 0.75, 0.8
"""Workloads and nodes come and go between FIRST and LAST."""

BURST_SHARE, SCALED_SHARE, DELETED_SHARE = 0.1, 0.1, 0.05
"""Shares of the workloads."""

CHURN_SHARE = 0.02
"""The share of the nodes that are drained and leave. As many join."""

RARE = 2
"""How many replicas fit only the node with GPUs, and how many fit no node."""


class Day:
    """Puts the events on the cluster's timeline."""

    def __init__(self, cluster: Cluster, dice: Random, *, nodes: int, workloads: int, length_s: float) -> None:
        self.cluster, self.workloads = cluster, Workloads(cluster)
        self._dice, self._length_s = dice, length_s
        self._daemonset: Workload | None = None
        for number in range(nodes):
            cluster.add(SITES[number % len(SITES)], GPU_NODE if number == COMMITTEE else NODE)
        cluster.begin_term()
        burst = round(BURST_SHARE * workloads)
        for _ in range(burst):
            self._at(BURST_AT, self._arrive, "burst")
        self._scatter(workloads - burst, self._arrive, "arrival")
        self._scatter(SCALED_SHARE * workloads, self._scale, 2)
        self._scatter(DELETED_SHARE * workloads, self._scale, 0)
        self._scatter(CHURN_SHARE * nodes, self._join)
        self._scatter(CHURN_SHARE * nodes, self._drain)
        self._scatter(RARE, self._apply_one, "one node", replace(TINY, gpu_count=1))
        self._scatter(RARE, self._apply_one, "nowhere", replace(TINY, gpu_count=2 * GPU_NODE.gpu_count))
        self._at(DAEMONSET_AT, self._apply_daemonset)
        self._at(LOSS_AT, self._lose_site)

    def _at(self, share: float, action: Callable[..., None], *arguments: Any) -> None:
        self.cluster.timeline.after(share * self._length_s, action, *arguments)

    def _scatter(self, times: float, action: Callable[..., None], *arguments: Any) -> None:
        for _ in range(max(1, round(times))):
            self._at(self._dice.uniform(FIRST, LAST), action, *arguments)

    # workloads

    def _arrive(self, kind: str) -> None:
        dice = self._dice
        cpu_milli, memory_bytes = dice.choice((100, 250, 500)), dice.choice((GIB // 4, GIB // 2, GIB, 2 * GIB))
        size = Figures(cpu_milli=cpu_milli, memory_bytes=memory_bytes, disk_bytes=GIB, gpu_count=0)
        namespace, policy = f"team-{dice.randrange(NAMESPACES)}", dice.choice(("BinPack", "Spread"))
        self.workloads.apply(kind, dice.choice(REPLICAS), size, namespace=namespace, policy=policy)

    def _apply_one(self, kind: str, size: Figures) -> None:
        self.workloads.apply(kind, 1, size, namespace="team-0", policy="BinPack")

    def _scale(self, factor_max: int) -> None:
        """Gives a workload a count from 1 up to so many times its own; deletes it with 0."""
        if usual := [one for one in self.workloads.all.values() if one.kind in ("arrival", "burst") and one.replicas]:
            chosen = self._dice.choice(usual)
            self.workloads.scale(chosen, factor_max and self._dice.randint(1, factor_max * chosen.replicas), "scaling")

    def _apply_daemonset(self) -> None:
        self._daemonset = self.workloads.apply("daemonset", self._node_count(), TINY, namespace="system", policy="BinPack")

    def _node_count(self) -> int:
        return min(REPLICAS_MAX, sum(row.is_member and row.down_incarnation is None for row in self.cluster.chain.nodes()))

    def _is_daemonset(self, of: ObjectId) -> bool:
        return self.workloads.all[of] is self._daemonset

    # nodes

    def _nodes_changed(self) -> None:
        self.cluster.nodes_changed()
        if self._daemonset is not None:
            self.workloads.scale(self._daemonset, self._node_count(), "joined node")

    def _join(self) -> None:
        self.cluster.add(self._dice.choice(SITES), NODE)
        self._nodes_changed()

    def _drain(self) -> None:
        """The committee and the node with GPUs stay."""
        peer = self._dice.choice([row.peer for row in self.cluster.chain.nodes()[COMMITTEE + 1 :] if row.status == "Active"])
        self.cluster.chain.change_node(peer, status="Cordoned")
        self.cluster.nodes_changed()
        self._leave_when_empty(self.cluster.nodes[peer])

    def _leave_when_empty(self, node: Node) -> None:
        if not node.is_alive:
            return
        if keys := frozenset(one.key for one in node.core.holdings.bindings() if not self._is_daemonset(one.object_id)):
            node.core.renewals.move(keys)
            self.cluster.wake(node, 0.0)
            self.cluster.timeline.after(SETTINGS.lease_s, self._leave_when_empty, node)
            return
        self.cluster.kill(node, "left node")
        self.cluster.chain.change_node(node.peer, status="Gone")
        self._nodes_changed()

    def _lose_site(self) -> None:
        """Members mark the nodes down: each marks MARKS of them, and the next one takes over a lease later."""
        lost = [node for node in self.cluster.nodes.values() if node.site == LOST_SITE and node.is_alive]
        for node in lost:
            self.cluster.kill(node, "lost site")
        for turn, first in enumerate(range(0, len(lost), MARKS), start=1):
            self.cluster.timeline.after(DETECTION_S + turn * SETTINGS.lease_s, self._mark_down, lost[first : first + MARKS])

    def _mark_down(self, nodes: list[Node]) -> None:
        for node in nodes:
            self.cluster.chain.change_node(node.peer, down_incarnation=1)
        self._nodes_changed()
