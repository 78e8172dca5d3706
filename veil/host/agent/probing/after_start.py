"""Runs a container's ``lifecycle.postStart``, once in each run. The semantics are the kubelet's.

The journal records which runs have done it. If the node was killed during the hook, the hook runs again.
"""

import asyncio
import logging

from veil.base.concurrency.retries import retrying
from veil.base.types import ReplicaKey
from veil.errors import NotFound, RuntimeUnavailable, VeilError
from veil.host.agent.executor import RestartTable
from veil.host.agent.plan.lifecycle import Hook, HookAction, SleepAction
from veil.host.agent.probing.probe_calls import ProbeCaller
from veil.host.runtime.ports import Container, ContainerState, Runtime
from veil.model.store.journal import RestartRow

log = logging.getLogger(__name__)

MOST_S = 3600.0
"""A postStart that takes longer than this has failed; its container does not count as started meanwhile."""

AGAIN_S = 1.0
"""How long to wait between two attempts while the runtime does not answer."""


class AfterStart:
    """Runs postStart hooks, and knows which runs have done theirs."""

    def __init__(self, runtime: Runtime, caller: ProbeCaller, runs: RestartTable) -> None:
        self._runtime = runtime
        self._caller = caller
        self._runs = runs

    def is_due(self, key: ReplicaKey, name: str, container: Container) -> bool:
        """True if this run of the container called ``name`` has not done its postStart."""
        return self._runs.get(key.text, _row(name)).last_s != container.started_s

    async def run(self, key: ReplicaKey, name: str, container: Container, action: HookAction) -> bool | None:
        """Runs the hook. True if it succeeded; None when the container has ended by itself, which is no failure of the hook."""
        succeeded = await self._run_hook(container.id, action)
        if not await self._still_runs(container):
            return None
        if succeeded:
            self._runs.put(key.text, _row(name), RestartRow(last_s=container.started_s))
        return succeeded

    async def _run_hook(self, id: str, action: HookAction) -> bool:
        if isinstance(action, SleepAction):
            await asyncio.sleep(action.seconds)
            return True
        try:
            return await retrying(RuntimeUnavailable, first_s=AGAIN_S, most_s=AGAIN_S)(self._caller.ask, id, action, MOST_S)
        except VeilError as error:
            log.warning("%s: its postStart failed: %s", id, error.message)
            return False

    async def _still_runs(self, container: Container) -> bool:
        try:
            current: Container = await retrying(RuntimeUnavailable, first_s=AGAIN_S, most_s=AGAIN_S)(
                self._runtime.state, container.id
            )
        except NotFound:
            return False
        return current.state is ContainerState.RUNNING and current.started_s == container.started_s


def _row(name: str) -> str:
    """Returns the name of the hook's row among those of the Instance's containers. None of them has such a name."""
    return f"{name}/{Hook.POST_START}"
