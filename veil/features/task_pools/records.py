"""Keeps tasks: Pods and Jobs that run in a slot of a task pool. Each is a Workload with Instances, but is not on the chain.

The record that counts is in this node's journal, ``journal.db``, which is never deleted. The store, from which the API serves
objects, gets a copy so that clients see the task. Changes that clients make to that copy go back to the journal.
"""

from collections.abc import Callable, Sequence

from veil.base.types import Obj
from veil.model.manifest.kubernetes.task_pools import POOL, is_task
from veil.model.manifest.references import Objects, gather_contents
from veil.model.store.groups import Name
from veil.model.store.journal.tasks import TaskObjects
from veil.model.store.objects import WatchEvent
from veil.node.ports.granted import FindSecret
from veil.node.ports.store import FeatureStore


def name_of(obj: Obj) -> Name:
    return obj["metadata"]["namespace"], obj["metadata"]["name"]


def task_of(obj: Obj) -> Name:
    """Returns the name of a Workload, or of an Instance's Workload."""
    return obj["metadata"]["namespace"], obj["spec"].get("workload", obj["metadata"]["name"])


class TaskRecords:
    """Writes tasks to the journal, and then to the store. Methods raise StorageUnavailable, and have changed nothing then.

    ``namespace_uid`` returns a namespace's uid on the chain; empty for a namespace that the chain lacks.
    """

    def __init__(
        self, table: TaskObjects, store: FeatureStore, find_secret: FindSecret, namespace_uid: Callable[[str], str]
    ) -> None:
        self.store = store
        self.namespace_uid = namespace_uid
        self._table = table
        self._find_secret = find_secret
        self._is_writing = False
        self._touched: set[Name] = set()
        """The tasks that another part of the node has changed in the store."""
        self.on_written: Callable[[Obj, bool], None] = lambda obj, exists: None
        self.on_touched: Callable[[], None] = lambda: None
        for kind in ("Workload", "Instance"):
            store.subscribe(kind, self._on_store_event)

    def contents_for(self, task: Obj) -> Objects:
        """Returns the present contents of the objects that the task's template names."""
        namespace = task["metadata"]["namespace"]

        def find(kind: str, name: str) -> Obj | None:
            return self._find_secret(namespace, name) if kind == "Secret" else self.store.find(kind, namespace, name)

        return gather_contents(task["spec"]["template"], find)

    def restore(self) -> None:
        """Replaces the tasks in the store by those of the journal."""
        names = self._table.names()
        stored = [obj for kind in ("Instance", "Workload") for obj in self.store.list(kind) if is_task(obj)]
        self._update_store([obj for name in names if not self._is_name_taken(name) for obj in self._table.of(*name)], stored)
        self._touched.update(names)

    def find(self, name: Name) -> Obj | None:
        workload = self.store.find("Workload", *name)
        return workload if workload is not None and is_task(workload) else None

    def instances(self, name: Name) -> list[Obj]:
        return self.store.grouped("Instance", _task_of).of(name)

    def write(self, put: Sequence[Obj], removed: Sequence[Obj] = ()) -> None:
        """Removes objects, and then stores others. New ones bring their uid and their time."""
        if put or removed:
            self._table.write(put, removed)
            self._update_store(put, removed)

    def remove(self, task: Obj) -> None:
        self.write([], [*self.instances(name_of(task)), task])

    def follow_store(self) -> None:
        """Records what clients have changed. A task ends with its namespace, and gives way to a Workload of the chain."""
        for name in list(self._touched):
            recorded = self._table.of(*name)
            task = self.find(name)
            if (
                not recorded
                or self._is_name_taken(name)
                or recorded[0]["status"][POOL]["namespaceUID"] != self.namespace_uid(name[0])
            ):
                self.write([], [*reversed(recorded), *filter(None, [task])])
            elif task is None:
                # The node reads the chain again from its start. It has replayed the deletion of an older namespace of the same
                # name, and that has removed this task from the store too.
                self._update_store(recorded, [])
            else:
                recorded_by_name = {name_of(obj): _unversioned(obj) for obj in recorded}
                self.write(
                    [obj for obj in (task, *self.instances(name)) if _unversioned(obj) != recorded_by_name.get(name_of(obj))]
                )
            self._touched.remove(name)

    def _is_name_taken(self, name: Name) -> bool:
        """True if a Workload of the chain has this name."""
        workload = self.store.find("Workload", *name)
        return workload is not None and not is_task(workload)

    def _update_store(self, put: Sequence[Obj], removed: Sequence[Obj]) -> None:
        self._is_writing = True
        try:
            with self.store.batch(hurried=False):
                for obj in removed:
                    if is_task(self.store.find(obj["kind"], *name_of(obj)) or {}):
                        self.store.delete(obj["kind"], *name_of(obj))
                    self.on_written(obj, False)
                for obj in put:
                    self.on_written(self.store.put(obj), True)
        finally:
            self._is_writing = False

    def _on_store_event(self, event: WatchEvent) -> None:
        if not self._is_writing and is_task(event.before or event.object):
            self._touched.add(task_of(event.object))
            self.on_touched()


def _unversioned(obj: Obj) -> Obj:
    return obj | {"metadata": obj["metadata"] | {"resourceVersion": ""}}


def _task_of(instance: Obj) -> tuple[str, str] | None:
    return (instance["metadata"]["namespace"], instance["spec"]["workload"]) if is_task(instance) else None
