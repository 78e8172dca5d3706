"""Stops a node's containers when its machine shuts down, each with its preStop hook and its grace period.

This runs after the node has ended, and needs only the journal and the runtime. So it also works where the node was stopped, hung
or lacked its chain. The journal notes which runs were interrupted, and the next node starts those again.
"""

import asyncio
import logging
from collections.abc import Iterable
from contextlib import ExitStack, closing
from dataclasses import replace

from veil.base import presence
from veil.base.settings.node import NodeSettings
from veil.base.types import ReplicaKey
from veil.errors import NotFound, StorageUnavailable, VeilError
from veil.host.agent.backoff import NODE_SHUTDOWN, history_in
from veil.host.agent.containers import Containers
from veil.host.agent.decisions import is_running
from veil.host.agent.ends import UNSEEN_CODE, last_end
from veil.host.agent.executor import RestartTable
from veil.host.agent.plan.keys import LABEL_CONTAINER, container_id, grace_of
from veil.host.agent.plan.lifecycle import Hook, HookAction, hook_of
from veil.host.agent.plan.spec import GRACE_DEFAULT_S
from veil.host.agent.probing.before_stop import BeforeStop
from veil.host.agent.probing.probe_calls import ProbeCalls
from veil.host.runtime.ports import Container, Runtime
from veil.model.manifest.sidecars import lasting
from veil.model.store.journal import Binding, open_journal
from veil.model.store.journal.restarts import RunEnd
from veil.model.wire.codec import decode
from veil.model.wire.peers.tasks import HostedTask
from veil.node.instances.replicas import BoundTemplates
from veil.node.instances.slot_rules import binding_of
from veil.node.runtimes import make_runtime

log = logging.getLogger(__name__)

Hooks = Iterable[tuple[str, HookAction | None]]
"""The preStop hooks by container ID."""


async def stop_containers(settings: NodeSettings, *, grace_max_s: float) -> int:
    """Stops the containers of a node that does not run, and returns how many ran. Raises VeilError."""
    runtime = make_runtime(settings, for_containers=False)
    await runtime.start_driver()
    try:
        with ExitStack() as stack:
            try:
                if not presence.exists(settings.directory / "journal.db"):  # an empty one would hide the loss from the next start
                    raise NotFound("the node has no journal")
                journal = stack.enter_context(closing(open_journal(settings.directory)))
                tasks = (decode(data, HostedTask) for data in journal.hosted_tasks.all())
                bindings = [*journal.bindings.all(), *(binding_of(task.order, task.namespace) for task in tasks)]
                shutdown = Shutdown(runtime, settings.name, journal.restarts, hooks_in(bindings))
            except VeilError as error:
                log.warning("containers are stopped without their preStop: %s", error.message)
                shutdown = Shutdown(runtime, settings.name, None, ())
            return await shutdown.run(min(grace_max_s, settings.grace_max_s))
    finally:
        await runtime.close()


def hooks_in(bindings: Iterable[Binding]) -> Hooks:
    """Yields the hooks of the bindings' containers. A malformed template is skipped, so that other tenants keep their hooks."""
    for binding in (binding for binding in bindings if binding.template):
        try:
            ((template, _),) = BoundTemplates().read([binding])
            yield from [
                (container_id(binding.key, container["name"]), hook_of(container, Hook.PRE_STOP))
                for container in lasting(template)
            ]
        except (VeilError, KeyError, TypeError, ValueError, AttributeError) as error:
            log.info("%s: its template cannot be read: %s", binding.key.text, type(error).__name__)


class Shutdown:
    """Stops all Instances of ``node`` at the same time. ``restarts`` is None where the journal cannot be opened."""

    def __init__(self, runtime: Runtime, node: str, restarts: RestartTable | None, hooks: Hooks) -> None:
        before_stop = BeforeStop(ProbeCalls(runtime))
        before_stop.know(hooks)
        self._containers = Containers(runtime, node, before_stop)
        self._restarts = restarts

    async def run(self, grace_max_s: float) -> int:
        """Returns how many containers ran. Raises the first failure, once all other Instances have stopped."""
        await self._containers.learn()
        stops = [asyncio.create_task(self._stop(key, grace_max_s)) for key in self._containers.keys()]  # noqa: SIM118 - no dict
        await asyncio.gather(*stops, return_exceptions=True)
        return sum(stop.result() for stop in stops)

    async def _stop(self, key: ReplicaKey, grace_max_s: float) -> int:
        containers = await self._containers.of(key)
        for container in containers:
            self._record_end(key, container)  # first: the power may go at any time
        running = list(filter(is_running, containers))
        asked_s = max((grace_of(container.labels, GRACE_DEFAULT_S) for container in running), default=0)
        await self._containers.stop_all(running, grace_s=min(asked_s, grace_max_s))
        return len(running)

    def _record_end(self, key: ReplicaKey, container: Container) -> None:
        """Records that a run is interrupted, or how it has ended while no node ran."""
        if self._restarts is None:
            return
        name = container.labels.get(LABEL_CONTAINER, "")
        row = self._restarts.get(key.text, name)
        end = RunEnd(NODE_SHUTDOWN, UNSEEN_CODE, row.last_s) if is_running(container) else last_end(container, history_in(row))
        try:
            if row.last_s and end != row.end:
                self._restarts.put(key.text, name, replace(row, end=end))
        except StorageUnavailable as error:
            log.warning("%s will count as failed: %s", container.id, error.message)
