"""The node's operator limits how long a container may take to end, whatever its Workload asks for."""

from dataclasses import dataclass

from veil.base.types import ReplicaKey
from veil.host.agent.plan.spec import GRACE_MAX_S


@dataclass(frozen=True, slots=True, kw_only=True)
class Grace:
    """Limits how long stops may take: ``most_s`` from the stop signal to SIGKILL, and no time for the Instances ``at_once``."""

    most_s: float = GRACE_MAX_S
    at_once: frozenset[ReplicaKey] = frozenset()

    def of(self, key: ReplicaKey | None, asked_s: float) -> float:
        """Returns how much an Instance gets of the time that it asks for."""
        return 0.0 if key in self.at_once else min(asked_s, self.most_s)
