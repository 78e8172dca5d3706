"""The members that tried say whether they reach this node at the addresses that it publishes."""

from collections.abc import Callable, Sequence

from veil.mesh.ports import Reach
from veil.node.conditions.health import ConditionVerdict
from veil.types import PeerId


def judge(reach: Reach, name: Callable[[PeerId], str]) -> ConditionVerdict:
    """Returns the verdict of the condition Dialled. ``name`` returns what people call a member."""
    if not reach.told:
        return ConditionVerdict(
            False, "NotPublished", "this node publishes no address, because it listens only for its own machine"
        )
    there = _listed(reach.told)
    if not reach.trials:
        return ConditionVerdict(True, "NotTried", f"no member has tried to reach this node at {there} yet")
    well = [trial for trial in reach.trials if trial.reached]
    failed = _listed(sorted(name(trial.peer) for trial in reach.trials if not trial.reached))
    if not well:
        return ConditionVerdict(False, "ByNobody", f"{failed} tried to reach this node at {there}, and nothing answered")
    at = _listed([address for address in reach.told if any(address in trial.reached for trial in well)])
    tried = _listed(sorted(name(trial.peer) for trial in well))
    if failed:
        return ConditionVerdict(True, "BySome", f"{tried} reached this node at {at}, but {failed} did not reach it at {there}")
    return ConditionVerdict(True, "ByPeers", f"peers reach this node at {at}: {tried} tried")


def _listed(words: Sequence[str]) -> str:
    return " and ".join([", ".join(words[:-1]), words[-1]] if len(words) > 1 else words)
