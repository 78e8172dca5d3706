"""A coordinator remembers its rounds for users: the steps with their times, the nodes left out, and the outcome.

That includes rounds that placed nothing, of which the chain has no trace. The history is in memory, as events are, and nothing
depends on it. It has no figure of resources, and nothing of the order of candidates.

The workloads' home nodes can read the last 1,024 rounds. Nodes also log each step under the round's name:
``round 1a2b3c4d committed``.
"""

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field

from veil.base.types import Epoch, Generation, ObjectId, PeerId, RoundId

ROUNDS_NOTED_MAX = 1024
"""How many rounds are remembered, of all workloads together; the oldest go first."""


@dataclass(slots=True, kw_only=True)
class RoundSummary:
    """Describes one round; it changes until it has an ``outcome``."""

    round: RoundId
    object_id: ObjectId
    generation: Generation
    replicas: Sequence[int]
    epoch: Epoch
    opened_s: int
    """When the round was opened (Unix time)."""
    candidates: int
    """How many nodes were asked."""
    left_out: Sequence[tuple[PeerId, str]]
    """The nodes that were not asked, each with the reason."""
    steps_ms: dict[str, int] = field(default_factory=dict)
    """How long it took from the opening to the end of each step."""
    outcome: str = ""
    """``Placed``, ``Abandoned`` or the reason why nothing was placed."""
    message: str = ""


class RoundHistory:
    def __init__(self) -> None:
        self._rounds: deque[RoundSummary] = deque(maxlen=ROUNDS_NOTED_MAX)

    def keep(self, summary: RoundSummary) -> None:
        self._rounds.append(summary)

    def rounds_of(self, object_id: ObjectId) -> list[RoundSummary]:
        """Returns the rounds of one workload, the oldest first."""
        return [summary for summary in self._rounds if summary.object_id == object_id]
