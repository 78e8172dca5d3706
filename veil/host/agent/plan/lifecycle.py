"""Reads a template's ``lifecycle``: what a container does once it has started, and before it is told to end. Pure."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from veil.host.agent.plan.probes import ExecAction, HttpAction, action_of, port_names


class Hook(StrEnum):
    """When a hook runs; the values are the template's fields."""

    POST_START = "postStart"
    PRE_STOP = "preStop"

    @property
    def words(self) -> str:
        return self.value


@dataclass(frozen=True, slots=True)
class SleepAction:
    """A hook that waits, so that others learn that the container has started, or is about to end."""

    seconds: int


HookAction = ExecAction | HttpAction | SleepAction


def hook_of(container: Mapping[str, Any], hook: Hook) -> HookAction | None:
    """Returns a container's hook, or None. Raises KeyError, TypeError, ValueError for what admission would have refused."""
    handler = (container.get("lifecycle") or {}).get(hook.value)
    if not handler:
        return None
    if "sleep" in handler:
        return SleepAction(int(handler["sleep"]["seconds"]))
    action = action_of(handler, port_names(container))
    if not isinstance(action, ExecAction | HttpAction):
        raise ValueError(hook.value)
    return action
