"""Runs the containers that `kubectl debug` adds to an Instance. They get one try, and never change the Instance's own state.

What they run is kept in memory alone, so they end with the node's process, as a command of `exec` does. A file beside each one's
log keeps its name, and why it did not start.
"""

import asyncio
from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from veil.base import presence
from veil.base.types import Obj, ReplicaKey
from veil.errors import AlreadyExists, Conflict, InvalidInput, LimitExceeded, StorageUnavailable
from veil.host.agent.assignments import Assignments, Plans
from veil.host.agent.backoff import NOT_STARTED_CODE, History
from veil.host.agent.decisions import ENDED, Action, Decision, Verb, is_running
from veil.host.agent.ends import UNSEEN, UNSEEN_CODE, last_end, reported_end
from veil.host.agent.executor import AgentParts, Executor
from veil.host.agent.plan.keys import LABEL_CONTAINER, LABEL_EPHEMERAL, DesiredInstance
from veil.host.agent.plan.spec import InstancePlan, Planned
from veil.host.runtime.images.reference import parse_reference
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.ports import Container, JoiningRuntime, Runtime
from veil.model.store.journal.restarts import RunEnd
from veil.model.wire.peers.containers import CONTAINERS_MAX, ContainerReport

EPHEMERAL_AT_ONCE = 4
"""How many may wait or run in one Instance. The node has reserved nothing for them."""

_WHY_MAX_BYTES = 400


class EphemeralContainers:
    """Keeps the ephemeral containers of one agent."""

    def __init__(self, parts: AgentParts, assignments: Assignments, plans: Plans, executor: Executor) -> None:
        self._parts = parts
        self._assignments = assignments
        self._plans = plans
        self._executor = executor
        self._known: dict[ReplicaKey, dict[str, bytes]] = {}

    def of(self, key: ReplicaKey) -> dict[str, bytes]:
        """Returns the names of all ephemeral containers that an Instance has had, each with why it did not start."""
        if key not in self._known:
            files = [self._file(key, name) for name in self._parts.logs.containers(key.text)]
            self._known[key] = {file.parent.name: file.read_bytes() for file in files if presence.exists(file)}
        return self._known[key]

    def add(self, desired: DesiredInstance, container: Obj, runtime: Runtime) -> None:
        """Adds a container, which :meth:`tend` starts.

        Raises InvalidInput, Conflict, AlreadyExists, LimitExceeded, Unavailable.
        """
        key = desired.key
        plan = self._plans.of(desired)
        planned = self._plans.of_ephemeral(desired, container)
        parse_reference(planned.spec.image)
        _check_runtime(runtime, plan, planned)
        if not self._assignments.goes_on(key) or not self._parts.logs.containers(key.text):
            raise Conflict("the pod has not begun, or has ended", hint="`kubectl debug --copy-to NAME` starts a copy")
        if planned.name in self.of(key):
            raise AlreadyExists(f"the pod has had a container {planned.name}", hint="choose another name")
        if len(self._plans.ephemeral.get(key, ())) >= EPHEMERAL_AT_ONCE:
            raise LimitExceeded(
                f"the pod runs EPHEMERAL_AT_ONCE={EPHEMERAL_AT_ONCE} ephemeral containers", hint="end one of them"
            )
        if len(plan.everything) + len(self.of(key)) >= CONTAINERS_MAX:
            raise LimitExceeded(f"the pod has had CONTAINERS_MAX={CONTAINERS_MAX} containers", hint="restart the pod")
        try:
            self._file(key, planned.name).parent.mkdir(mode=0o700, exist_ok=True)
            self._file(key, planned.name).touch()
        except OSError as error:
            raise StorageUnavailable("the pod's node cannot write its log", hint="ask its operator to check the disk") from error
        self.of(key)[planned.name] = b""
        self._plans.ephemeral.setdefault(key, {})[planned.name] = planned

    async def tend(self, key: ReplicaKey, plan: InstancePlan) -> None:
        """Starts the ephemeral containers that wait. It removes those that have ended, and those of an earlier agent."""
        if not self.of(key):
            return
        wanted = self._plans.ephemeral.get(key, {})
        for planned in list(wanted.values()):
            if not self._executor.history(key, planned.name).started:
                await self._start(key, plan, planned)
        by_name = _ephemeral_among(await self._parts.containers.of(key))
        for name in list(self.of(key)):
            container = by_name.get(name)
            history = self._executor.history(key, name)
            if name in self._plans.ephemeral.get(key, ()) and (is_running(container) or not history.started):
                continue
            if container is not None:
                if container.state in ENDED:
                    with suppress(StorageUnavailable):  # its end shows as unknown
                        self._executor.remember(key, name, replace(history, end=last_end(container, history)))
                await self._parts.containers.remove(key, container.id, grace_s=0)
                if (folder := self._parts.volumes.guest_folder(key.text)) is not None and presence.exists(folder.layer(name)):
                    await asyncio.to_thread(remove_tree, folder.layer(name))
            wanted.pop(name, None)

    async def _start(self, key: ReplicaKey, plan: InstancePlan, planned: Planned) -> None:
        name = planned.name
        troubles = self._parts.troubles
        if not self._assignments.goes_on(key):
            return self._give_up(key, planned, UNSEEN, "the pod has ended")
        actions = tuple(Action(verb=verb, id=planned.spec.id, container=name) for verb in (Verb.CREATE, Verb.START))
        await self._executor.carry_out(key, replace(plan, inits=(*plan.inits, planned)), Decision(actions=actions))
        if (trouble := troubles.of(key).get(name)) is not None:
            troubles.over(key, name)
            self._give_up(key, planned, trouble.reason, ": ".join(filter(None, (trouble.message, trouble.said))))
        return None

    def _give_up(self, key: ReplicaKey, planned: Planned, reason: str, message: str) -> None:
        """Records that a container did not start. The message also goes into its log, which `kubectl debug` prints."""
        del self._plans.ephemeral[key][planned.name]
        self._parts.images.do_without(key, planned.spec.image)
        why = message.encode()[:_WHY_MAX_BYTES]
        self.of(key)[planned.name] = why
        end = RunEnd(reason, NOT_STARTED_CODE, 0.0, self._parts.clock.now_s())
        with suppress(OSError, StorageUnavailable):  # its end shows as unknown
            self._executor.remember(key, planned.name, History(end=end))
            self._file(key, planned.name).write_bytes(why)
            planned.spec.stderr.write_text(f"{message}\n")

    def reports(self, key: ReplicaKey, actual: Collection[Container]) -> tuple[ContainerReport, ...]:
        """Returns a report on each ephemeral container of the Instance."""
        by_name = _ephemeral_among(actual)
        reports = []
        for name, why in self.of(key).items():
            container = by_name.get(name)
            history = self._executor.history(key, name)
            if container is not None and is_running(container):
                reports.append(ContainerReport(name=name, started_s=int(container.started_s)))
            elif name in self._plans.ephemeral.get(key, ()) and not history.started:
                reports.append(ContainerReport(name=name))
            else:
                end = history.end if container is None else last_end(container, history)
                end = end if end.reason else RunEnd(UNSEEN, UNSEEN_CODE, history.last_s)
                reports.append(ContainerReport(name=name, is_over=True, last_end=reported_end(end, why)))
        return tuple(reports)

    def forget(self, key: ReplicaKey) -> None:
        """Forgets the ephemeral containers of an Instance whose containers and logs are gone."""
        self._known.pop(key, None)
        self._plans.ephemeral.pop(key, None)

    def _file(self, key: ReplicaKey, name: str) -> Path:
        return self._parts.logs.paths.container(key.text, name) / "ephemeral"


def _ephemeral_among(actual: Collection[Container]) -> dict[str, Container]:
    return {container.labels[LABEL_CONTAINER]: container for container in actual if LABEL_EPHEMERAL in container.labels}


def _check_runtime(runtime: Runtime, plan: InstancePlan, planned: Planned) -> None:
    joins = planned.spec.processes_of or (plan.network is not None and plan.network.by_runtime)
    if (joins or planned.spec.stdin or planned.spec.tty) and not isinstance(runtime, JoiningRuntime):
        raise InvalidInput("such an ephemeral container needs a node with containerd", hint="use `kubectl exec`")
