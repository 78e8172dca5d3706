"""Words the results of `veil doctor` for a founded cluster, which has no administrator, and whose nodes make its keys.

Some messages come from the node, which may be of an older release. So the words are changed here, after all checks.
"""

import re

from veil.base.types import Obj
from veil.client.command_line.check_results import CheckResult, Level
from veil.node.founding.report import awaited_founders

_VOTED_ON = ("KeysRenewed", "LimitsKept", "SealedByDefault", "WorkAtHome", "registry", "update")
"""These checks name a role of the registry. Others can name the administrator of a Kubernetes cluster, who stays one."""

_ROLE = re.compile(r"(?:a vote or )?(?:an administrator|the administrators|a holder of KEY_ADMIN|a proposer)")
_MAJORITY = "a majority of the organisations"

_RENEWAL = "the nodes make new keys by themselves; `veil why keys` says whether anybody has to act"
_RENEWED_CHECKS = ("BudgetLeft", "KeyHolders")
_RENEWED_REASONS = ("JournalLost", "SealingKeyMissing")

_REGISTRY_STATES = ("", "NotActive")


def for_founders(result: CheckResult, overview: Obj) -> CheckResult:
    """Returns ``result`` with a founder's next step. ``overview`` is the report of `veil status`; empty if it is unknown."""
    if result.level is Level.OK:
        return result
    if result.check in _VOTED_ON:
        return result._replace(message=_ROLE.sub(_MAJORITY, result.message), todo=_ROLE.sub(_MAJORITY, result.todo))
    if result.check in _RENEWED_CHECKS or result.reason in _RENEWED_REASONS:
        return result._replace(todo=_RENEWAL)
    if result.check == "KeysReady":
        return result._replace(todo=_for_keys(overview))
    if result.check == "Registered" and result.reason in _REGISTRY_STATES:
        todo = "a machine that has just joined first catches up with the chain; `veil status` lists the members"
        return result._replace(todo=todo)
    return result


def _for_keys(overview: Obj) -> str:
    if not overview or overview["keys"]:
        return "it passes if the other members' machines run; `veil why keys` says whether anybody has to act"
    if awaited := awaited_founders(overview):
        return f"the first keys wait for {awaited} to join; `veil status` says who has to act"
    return "the nodes are making the first keys; `veil why keys` says whether anybody has to act"
