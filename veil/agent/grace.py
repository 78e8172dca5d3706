"""How long what is ended here may take, whatever its Workload asks for: the word of who operates the node."""

from dataclasses import dataclass

from veil.agent.plan.spec import GRACE_MAX_S
from veil.types import ReplicaKey


@dataclass(frozen=True, slots=True, kw_only=True)
class Grace:
    """``most_s``: between a container's stop signal and SIGKILL. ``at_once``: those that get no time at all."""

    most_s: float = GRACE_MAX_S
    at_once: frozenset[ReplicaKey] = frozenset()

    def of(self, key: ReplicaKey | None, asked_s: float) -> float:
        """What an Instance is given of the time that it asks for."""
        return 0.0 if key in self.at_once else min(asked_s, self.most_s)
