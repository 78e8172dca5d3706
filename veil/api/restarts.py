"""Restarts an Instance at a user's request: by `veil restart`, or because a pod was deleted.

A user who deletes a pod expects a new one in its place. In Veil the replica keeps its name and its node. The API shows its pod as
being deleted until nothing of it runs, and then gives it a new identity (:mod:`veil.model.rollout.pod_identity`).
"""

import logging
from collections.abc import Callable
from datetime import UTC, datetime

from veil.api.kubernetes.pods import has_ended
from veil.api.ports import ExecSource
from veil.base.concurrency.task_set import TaskSet
from veil.base.types import Clock, Obj, metadata_of, rfc3339
from veil.errors import Conflict, VeilError
from veil.host.runtime.ports import ExecSession
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.rollout.instance import observed_of
from veil.model.rollout.pod_identity import DELETED, ENDING_SINCE, changed, ended, is_of_once
from veil.model.store.objects import ObjectStore

log = logging.getLogger(__name__)


class PodRestarts:
    """Follows the restarts that are under way on behalf of this node's users."""

    def __init__(self, store: ObjectStore, execs: ExecSource, clock: Clock) -> None:
        self._store = store
        self._execs = execs
        self._clock = clock
        self._tasks = TaskSet()

    async def replace(self, instance: Obj, *, grace_s: int | None, user: str = "") -> None:
        """Restarts the Instance of a pod that a client deletes.

        A Job's finished pod only disappears, and that of a task counts as a failed try. A pod without a node only gets a new
        identity. Raises Conflict on a cordoned node, because `kubectl drain` deletes pods too, and would wait for them to leave
        the node. Also raises as :meth:`begin` does.
        """
        workload = self._store.find("Workload", instance["metadata"]["namespace"], instance["spec"]["workload"])
        if is_task(instance) or (has_ended(instance) and workload is not None and is_to_end(workload["spec"])):
            self._annotate(instance, lambda _: {DELETED: rfc3339(self._clock.now_s())})
            return
        status = instance.get("status") or {}
        waits_for_node = observed_of(instance).is_heard and status["phase"] == "Pending" and "peer" not in status
        if waits_for_node and not is_of_once(instance):
            self._renew_identity(instance)
            return
        node = status.get("node", "")
        if (self._store.find("Node", "", node) or {"spec": {}})["spec"].get("unschedulable"):
            raise Conflict(f"{node} is cordoned: the pod would restart on that node", hint="`veil node drain` moves what it runs")
        await self.begin(instance, grace_s=grace_s, user=user)

    async def begin(self, instance: Obj, *, grace_s: int | None = None, user: str = "") -> None:
        """Begins a restart, and returns once the Instance's node has accepted it.

        Raises Conflict for an Instance whose work would be done twice: one that has ended for good, a task, or a Pod with
        ``once``. Also raises what :class:`ExecSource` does.
        """
        if has_ended(instance):
            name = instance["metadata"]["name"]
            raise Conflict(f"{name} has finished permanently", hint="`veil rollout restart` runs its whole workload again")
        if is_task(instance):
            raise Conflict("a task of a pool runs at most once", hint="delete it, and create it again")
        if is_of_once(instance):
            raise Conflict("a Pod with once does not start afresh", hint="delete it, and create it again")
        session = await self._execs.restart(instance, grace_s=grace_s, user=user)
        now = rfc3339(self._clock.now_s())
        self._annotate(instance, lambda _: {ENDING_SINCE: now})
        self._tasks.start(self._follow(instance, session))

    async def close(self) -> None:
        """Stops following restarts; those that were begun go on."""
        await self._tasks.close()

    async def _follow(self, instance: Obj, session: ExecSession) -> None:
        """Waits until the old pod has ended, which ends ``session``, and then gives the Instance its new pod identity."""
        try:
            while await session.read() is not None:
                pass
        except VeilError as error:
            log.warning("cannot find out whether %s has ended: %s", instance["metadata"]["name"], error.message)
            self._annotate(instance, lambda annotations: {ENDING_SINCE: None})
            return
        self._renew_identity(instance)

    def _renew_identity(self, instance: Obj) -> None:
        now = datetime.fromtimestamp(self._clock.now_s(), UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        self._annotate(instance, lambda annotations: ended(annotations, now))

    def _annotate(self, instance: Obj, change: Callable[[Obj], dict[str, str | None]]) -> None:
        """Applies ``change`` to the annotations of the stored Instance, unless it was deleted or replaced meanwhile."""
        metadata = metadata_of(instance)
        live = self._store.find("Instance", metadata["namespace"], metadata["name"])
        if live is None or live["metadata"]["uid"] != metadata["uid"]:
            return
        annotations = live["metadata"].get("annotations") or {}
        self._store.put({**live, "metadata": {**live["metadata"], "annotations": changed(annotations, change(annotations))}})
