"""Describes a timelock's scheduled operations for people."""

from collections.abc import Sequence
from typing import Any

from veil.base.types import rfc3339
from veil.cluster.chain.governance.call_text import described, effect
from veil.cluster.chain.governance.timelock import ContractCall, Operation


def effects(calls: Sequence[ContractCall], registry: str, timelock: str = "") -> list[str]:
    """Returns what each call changes."""
    texts = []
    for call in calls:
        is_known_target = call.to in (registry, timelock)
        text = effect(call.data) if is_known_target else f"{call.to} is called: {described(call.data)}"
        text += " (of the timelock itself)" if call.to == timelock else ""
        texts.append(f"{text}, with {call.value_wei} wei" if call.value_wei else text)
    return texts


def describe_operation(operation: Operation, registry: str) -> dict[str, Any]:
    """Returns a scheduled operation as commands print it."""
    return {
        "operation": operation.id.hex(),
        "timelock": operation.timelock,
        "does": effects(operation.calls, registry, operation.timelock),
        "readyAt": rfc3339(operation.ready_at_s),
    }
