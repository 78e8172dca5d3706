"""Knows which containers in the runtime belong to this node's Instances, and alone creates, starts, stops and removes them.

The agent uses the runtime's description of a container (from a listing, or from its start) for one look at it. If something has
happened to the container since, it asks the runtime again. So a look at everything costs one listing, however many containers
there are.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Set
from itertools import groupby

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import ReplicaKey
from veil.errors import NotFound
from veil.host.agent.grace import Grace
from veil.host.agent.plan.keys import LABEL_CONTAINER, PAUSE, grace_of, is_added, owner_of, sidecar_of
from veil.host.agent.plan.spec import GRACE_DEFAULT_S, InstancePlan
from veil.host.agent.probing.before_stop import LEAST_S, BeforeStop
from veil.host.agent.probing.probe_calls import ProbeCalls
from veil.host.runtime.ports import Container, ContainerSpec, ContainerState, ReleasingRuntime, Runtime
from veil.model.manifest.validation.rules import CONTAINERS_MAX


class Containers:
    """Keeps the ids of containers by Instance. An id is known from before its creation until the runtime says that it is gone."""

    def __init__(self, runtime: Runtime, node: str, before_stop: BeforeStop | None = None) -> None:
        self._runtime = runtime
        self._before_stop = before_stop or BeforeStop(ProbeCalls(runtime))
        self._node = node
        self._ids: dict[ReplicaKey, set[str]] = {}
        self._owners: dict[str, ReplicaKey] = {}
        self._views: dict[str, Container] = {}
        """The runtime's latest description of each container, kept until it is used."""
        self._turn = 0
        self._changed_at: dict[str, int] = {}
        """The value of ``_turn`` when each container last changed. An answer that was requested before that may be stale."""
        self._grace = Grace()
        self._stopping: dict[str, asyncio.Future[Container]] = {}
        self.at_rest: set[ReplicaKey] = set()
        """The finished Instances that hold only files. One is taken out when it begins again, or a container changes."""
        self.listed = False
        """True once the agent has listed all of the runtime's containers."""

    def expect(self, plan: InstancePlan) -> None:
        """Notes the preStop hooks of a plan, which run when its containers are stopped."""
        self._before_stop.know((planned.spec.id, planned.pre_stop) for planned in plan.everything)

    def keys(self) -> Set[ReplicaKey]:
        """Returns the Instances that have containers here."""
        return self._ids.keys()

    def allow(self, grace: Grace) -> None:
        """Sets how long a stop may take from now on.

        It cuts a running stop short if ``grace`` says to end that Instance at once.
        """
        hurried = grace.at_once - self._grace.at_once
        self._grace = grace
        for id in [id for id in self._stopping if self._owners.get(id) in hurried]:
            self._stopping[id].cancel()

    def hurry(self, keys: Iterable[ReplicaKey]) -> None:
        """Gives these Instances no time to stop, until the next :meth:`allow`."""
        self.allow(Grace(most_s=self._grace.most_s, at_once=self._grace.at_once.union(keys)))

    def owner(self, id: str) -> ReplicaKey | None:
        """Returns the Instance that a container belongs to; None for one that is not ours."""
        return self._owners.get(id)

    def happened(self, id: str) -> ReplicaKey | None:
        """Notes that something happened to the container ``id``. Returns its Instance; None for one that is not ours."""
        self._touch(id)
        return self._owners.get(id)

    async def learn(self) -> None:
        """Lists the runtime's containers, and remembers each that has this node's labels."""
        turn_before = self._turn
        listing = await self._runtime.list()
        self._views.clear()
        for container in listing:
            if (key := owner_of(container.labels, self._node)) is not None:
                self._remember(key, container.id)
                if self._changed_at.get(container.id, 0) <= turn_before:
                    self._views[container.id] = container
        self._changed_at = {id: changed_at for id, changed_at in self._changed_at.items() if id in self._owners}
        self.listed = True

    async def of(self, key: ReplicaKey, expected: Iterable[str] = ()) -> list[Container]:
        """Returns an Instance's containers: the known ids and, before everything was listed once, the ``expected`` ones."""
        known = self._ids.get(key, set())
        containers: list[Container] = []
        for id in sorted(known if self.listed else {*expected, *known}):
            try:
                containers.append(self._views.pop(id) if id in self._views else await self._runtime.state(id))
                self._remember(key, id)
            except NotFound:
                self._forget(key, id)
        return containers

    async def create(self, key: ReplicaKey, spec: ContainerSpec) -> None:
        self._remember(key, spec.id)
        self._touch(spec.id)
        try:
            await self._runtime.create(spec)
        finally:
            self._touch(spec.id)

    async def start(self, id: str) -> None:
        turn = self._touch(id)
        try:
            view = await self._runtime.start(id)
        finally:
            is_unchanged = self._changed_at.get(id) == turn
            _ = self._touch(id)
        if is_unchanged:  # it has not ended meanwhile
            self._views[id] = view

    async def stop(self, id: str, *, grace_s: float) -> None:
        try:
            await self._stop(id, self._grace.of(self._owners.get(id), grace_s))
        finally:
            self._touch(id)

    async def _stop(self, id: str, grace_s: float) -> None:
        stopping = asyncio.ensure_future(self._end(id, grace_s))
        self._stopping[id] = stopping
        try:
            await asyncio.wait((stopping,))
        finally:
            del self._stopping[id]
            await cancel_and_wait(stopping)
        if stopping.cancelled():
            await self._runtime.stop(id, grace_s=0.0)
        else:
            stopping.result()

    async def _end(self, id: str, grace_s: float) -> Container:
        if id in self._before_stop and (await self._runtime.state(id)).state is ContainerState.RUNNING:
            grace_s = await self._before_stop.run(id, grace_s)
        return await self._runtime.stop(id, grace_s=grace_s)

    async def release(self, key: ReplicaKey) -> bool:
        """Frees what an Instance's containers hold of the machine besides their files. Returns False if one may still run."""
        containers = await self.of(key)
        if not self.listed or any(container.state is ContainerState.RUNNING for container in containers):
            return False
        for container in containers:
            try:
                if isinstance(self._runtime, ReleasingRuntime) and not await self._runtime.release(container.id):
                    return False
            finally:
                self._touch(container.id)
        return True

    async def remove(self, key: ReplicaKey, id: str, *, grace_s: float) -> None:
        """Stops a container within the grace period, then deletes every trace of it. One that is gone already is no error."""
        try:
            await self.stop(id, grace_s=grace_s)
        except NotFound:
            pass
        else:
            await self._runtime.delete(id)
        self._forget(key, id)

    async def remove_all(self, key: ReplicaKey, those: Iterable[Container], *, grace_s: float | None = None) -> None:
        """Removes an Instance's containers, sidecars last.

        Without ``grace_s`` each has the grace period that it was made with.
        """
        await self._end_in_order(those, grace_s, lambda id, left_s: self.remove(key, id, grace_s=left_s))

    async def stop_all(self, those: Iterable[Container], *, grace_s: float) -> None:
        """Stops an Instance's containers, sidecars last, and keeps them."""
        await self._end_in_order(those, grace_s, lambda id, left_s: self.stop(id, grace_s=left_s))

    async def _end_in_order(
        self, containers: Iterable[Container], grace_s: float | None, end: Callable[[str, float], Awaitable[None]]
    ) -> None:
        """Ends sidecars after all other containers, the last sidecar first.

        Each gets what is left of the grace period, but at least LEAST_S unless the whole period is shorter.
        """
        loop = asyncio.get_running_loop()
        began_s = loop.time()

        def left_s(container: Container) -> float:
            asked_s = grace_of(container.labels, GRACE_DEFAULT_S) if grace_s is None else grace_s
            if is_added(container.labels):  # a shell ignores SIGTERM
                return 0.0
            return max(min(LEAST_S, asked_s), asked_s - (loop.time() - began_s))

        def stop_order(container: Container) -> int:
            if container.labels.get(LABEL_CONTAINER) == PAUSE:  # its end kills the others
                return 0
            return -sidecar_of(container.labels) or -CONTAINERS_MAX

        for _, group in groupby(sorted(containers, key=stop_order), key=stop_order):
            ending = [end(container.id, left_s(container)) for container in group]
            for failure in await asyncio.gather(*ending, return_exceptions=True):
                if failure is not None:
                    raise failure

    def _touch(self, id: str) -> int:
        self._views.pop(id, None)
        self.at_rest.discard(self._owners.get(id))
        self._turn += 1
        self._changed_at[id] = self._turn
        return self._turn

    def _remember(self, key: ReplicaKey, id: str) -> None:
        self._ids.setdefault(key, set()).add(id)
        self._owners[id] = key

    def _forget(self, key: ReplicaKey, id: str) -> None:
        self._touch(id)
        self._owners.pop(id, None)
        self._before_stop.forget(id)
        ids = self._ids.get(key, set())
        ids.discard(id)
        if not ids:
            self._ids.pop(key, None)
