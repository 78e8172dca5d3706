"""Runs a container's ``lifecycle.preStop`` before it is told to end, as a part of its grace period.

The agent knows the hooks only from its own plans. So a container whose Instance was given up while no agent ran ends without it.
"""

import asyncio
import logging
from collections.abc import Iterable

from veil.errors import VeilError
from veil.host.agent.plan.lifecycle import HookAction, SleepAction
from veil.host.agent.probing.probe_calls import ProbeCaller

log = logging.getLogger(__name__)

LEAST_S = 2.0
"""A program keeps at least this much of its grace period to end: the kubelet's figure."""


class BeforeStop:
    """Keeps and runs the preStop hooks of the containers that are here, by id."""

    def __init__(self, caller: ProbeCaller) -> None:
        self._caller = caller
        self._actions: dict[str, HookAction] = {}

    def know(self, actions: Iterable[tuple[str, HookAction | None]]) -> None:
        for id, action in actions:
            if action is None:
                self._actions.pop(id, None)
            else:
                self._actions[id] = action

    def forget(self, id: str) -> None:
        self._actions.pop(id, None)

    def __contains__(self, id: str) -> bool:
        return id in self._actions

    async def run(self, id: str, grace_s: float) -> float:
        """Runs the hook and returns what is left of ``grace_s``. Whatever comes of it, the container is stopped."""
        action = self._actions.get(id)
        if action is None or grace_s <= 0:
            return grace_s
        loop = asyncio.get_running_loop()
        began_s = loop.time()
        try:
            if isinstance(action, SleepAction):
                await asyncio.sleep(min(action.seconds, grace_s))
            elif not await self._caller.ask(id, action, grace_s):
                log.warning("%s: its preStop has failed", id)
        except VeilError as error:
            log.info("%s: its preStop could not run: %s", id, error.message)
        return max(LEAST_S, grace_s - (loop.time() - began_s))
