"""Names the states of the condition KeysRenewed."""

from veil.node.conditions.health import ConditionVerdict

OFF = ConditionVerdict(True, "RenewalOff", "operators rotate the keys by hand; `veil key renewal on` lets this node take part")


def not_due(message: str) -> ConditionVerdict:
    return ConditionVerdict(True, "RenewalNotDue", message)


def under_way(message: str) -> ConditionVerdict:
    return ConditionVerdict(True, "RenewalUnderWay", message)


def waits(message: str) -> ConditionVerdict:
    """Returns the state of a renewal that goes on by itself once another party has done its part."""
    return ConditionVerdict(False, "RenewalWaits", message)


def needs_administrator(message: str) -> ConditionVerdict:
    return ConditionVerdict(False, "KeyAdminNeeded", message)


def stopped(message: str) -> ConditionVerdict:
    """Returns the state of a renewal that this node does not go on with."""
    return ConditionVerdict(False, "RenewalStopped", message)
