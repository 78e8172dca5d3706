"""The members that tried say whether they reach this node at the addresses that it publishes."""

from collections.abc import Callable, Sequence

from veil.base.types import PeerId
from veil.cluster.mesh.ports import Reach
from veil.node.conditions.health import ConditionVerdict


def judge_reachability(reach: Reach, name: Callable[[PeerId], str], *, has_joined: bool = False) -> ConditionVerdict:
    """Returns the verdict of the condition Dialled. ``name`` returns what people call a member.

    On a machine that ``has_joined`` a founded cluster, its operator has chosen to give no address.
    """
    if not reach.published and has_joined:
        return ConditionVerdict(True, "NotPublished", "this machine only dials out")
    if not reach.published:
        return ConditionVerdict(
            False, "NotPublished", "this node publishes no address, because it listens only for its own machine"
        )
    published = _join_with_and(reach.published)
    if not reach.trials:
        return ConditionVerdict(True, "NotTried", f"no member has tried to reach this node at {published} yet")
    successes = [trial for trial in reach.trials if trial.reached]
    failed = _join_with_and(sorted(name(trial.peer) for trial in reach.trials if not trial.reached))
    if not successes:
        return ConditionVerdict(False, "ByNobody", f"{failed} tried to reach this node at {published}, and nothing answered")
    reached_at = _join_with_and([address for address in reach.published if any(address in trial.reached for trial in successes)])
    tried = _join_with_and(sorted(name(trial.peer) for trial in successes))
    if failed:
        return ConditionVerdict(
            True, "BySome", f"{tried} reached this node at {reached_at}, but {failed} did not reach it at {published}"
        )
    return ConditionVerdict(True, "ByPeers", f"peers reach this node at {reached_at}: {tried} tried")


def _join_with_and(words: Sequence[str]) -> str:
    return " and ".join([", ".join(words[:-1]), words[-1]] if len(words) > 1 else words)
