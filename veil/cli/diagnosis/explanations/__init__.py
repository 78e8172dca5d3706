"""Puts every reason into plain words: which class of reason it is, what it means, what to do. No text here has a figure in it.

`veil why` and the console show this table, and `make docs` lists its reasons. Placement, the agent and the rollout give
the reasons; a test compares the table with them, so that no reason is left without words.
"""

from veil.cli.diagnosis.explanations.datasets import DATASETS
from veil.cli.diagnosis.explanations.instances import ENDING, HELD, RUNNING, WELL
from veil.cli.diagnosis.explanations.keys import RENEWAL
from veil.cli.diagnosis.explanations.network import SERVICES
from veil.cli.diagnosis.explanations.placement import DECLINED, NOT_FINAL, PLACING, WITHHELD
from veil.cli.diagnosis.explanations.rules import RULES
from veil.cli.diagnosis.explanations.standstill import STANDSTILL
from veil.client.command_line.causes import SEE_LOGS, WAIT, Cause, Explanation
from veil.features import modules_named

__all__ = ["EXPLANATIONS", "SILENT", "UNKNOWN", "Cause", "Explanation", "explanation"]

SILENT = Explanation(
    Cause.IN_PROGRESS,
    "This node has no report on it yet.",
    "Wait. If this persists, ask a home node of the namespace, and run `veil doctor`.",
)
"""Explains an object that has no reason yet."""

_PHASES: dict[str, Explanation] = {
    "Pending": SILENT,
    "Creating": Explanation(Cause.IN_PROGRESS, "It is placed, and its containers are not all running yet.", WAIT),
    "Terminating": Explanation(Cause.ENDING, "Its node is stopping it.", WAIT),
    "Failed": Explanation(Cause.CONTAINER, "It ended with an error.", SEE_LOGS),
    "Running": Explanation(Cause.WELL, "It runs.", "Nothing."),
    "Succeeded": Explanation(Cause.WELL, "It succeeded.", "Nothing."),
}
"""Explains the phases, which a condition shows while it has no reason to give."""

EXPLANATIONS: dict[str, Explanation] = (
    {reason: Explanation(*words) for reason, words in (PLACING | RULES | DECLINED | RUNNING | SERVICES | HELD).items()}
    | {reason: Explanation(*words) for reason, words in (DATASETS | RENEWAL).items()}
    | {reason: Explanation(*words) for feature in modules_named("explanations") for reason, words in feature.REASONS.items()}
    | {reason: Explanation(Cause.WITHHELD, *words) for reason, words in WITHHELD.items()}
    | {reason: Explanation(Cause.CHAIN_NOT_FINAL, *words) for reason, words in (NOT_FINAL | STANDSTILL).items()}
    | {reason: Explanation(Cause.ENDING, meaning, WAIT) for reason, meaning in ENDING.items()}
    | {reason: Explanation(Cause.WELL, meaning, "Nothing.") for reason, meaning in WELL.items()}
    | _PHASES
)

UNKNOWN = Explanation(
    Cause.UNKNOWN,
    "This version of `veil` does not know the reason. The node may be newer.",
    "Compare `veil version` on both sides. The node's message may say more.",
)


def explanation(reason: str) -> Explanation:
    """Returns the explanation of ``reason``: :data:`SILENT` if it is empty, and :data:`UNKNOWN` if it is unknown."""
    return EXPLANATIONS.get(reason, UNKNOWN) if reason else SILENT
