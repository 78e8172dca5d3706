"""Adds PodDisruptionBudgets to the node, and the *turns* by which replicas get permission to leave a draining node."""

from collections.abc import Mapping

from veil.cluster.mesh.serving import CheckedHandler
from veil.model.manifest.kubernetes.disruption_budgets import KIND
from veil.model.wire.placement.moves import MOVE_TURNS
from veil.node.loop import IDLE_S, Periodic
from veil.node.moves.asking import TurnRequests
from veil.node.moves.judge import TurnJudge
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability

ASK_S = 1.0
STATUS_S = 15.0
STATUS_REST_S = 1.0


class MovesCapability(Capability):
    """Asks for turns while this node drains, and gives turns to other draining nodes."""

    def __init__(self, node: CoreParts) -> None:
        self._judge = TurnJudge(node)
        self._requests = TurnRequests(node, self._judge.serve)

    def loops(self) -> list[Periodic]:
        statuses = self._judge.sync_statuses
        kinds = (KIND, "Instance")
        return [
            Periodic("turns to leave", self._requests.sync, ASK_S, needs_chain=True, idle_s=IDLE_S),
            Periodic("disruption budgets", statuses, STATUS_S, rest_s=STATUS_REST_S, needs_chain=True, woken_by_kinds=kinds),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {MOVE_TURNS: self._judge.serve}
