"""Reads what a node reports when its chain makes no blocks. Only the answering node's own Node object has this."""

from collections.abc import Iterable

from veil.base.types import Obj
from veil.model.manifest.values.conditions import StatusCondition, find_condition

BLOCKS_COME = "BlocksCome"
WORKLOADS_GO_ON = "WorkloadsGoOn"
WORKLOADS_WAIT = "WorkloadsWait"


def standstill_condition(nodes: Iterable[Obj]) -> StatusCondition:
    """Returns the condition BlocksCome if it is False, and else an empty one."""
    for node in nodes:
        if (condition := find_condition(node, BLOCKS_COME)).get("status") == "False":
            return condition
    return {}


def standstill_field(nodes: Iterable[Obj]) -> Obj:
    """Returns ``block`` and ``silent`` while that condition is False, and else nothing."""
    return next((node["status"].get("standstill", {}) for node in nodes if standstill_condition([node])), {})
