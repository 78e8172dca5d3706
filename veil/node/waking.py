"""Decides which change wakes which loop of :mod:`veil.node.duties`.

Some loops look at all objects, so one that every change woke would cost the square of their number. Each is woken only by what it
reads. Each also has a period: a change that is missing here costs that time, and nothing else. The tables here are for the
loops that a :class:`Duty` names; every other loop says itself what wakes it (:class:`veil.node.loop.Periodic`).
"""

from collections.abc import Callable, Iterator, Sequence

from veil.base.types import Obj
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.manifest.steering import has_data
from veil.model.store.objects import ObjectStore, WatchEvent
from veil.model.store.projection import Projection
from veil.node.instances.reports import InstanceReports
from veil.node.loop import Periodic
from veil.node.parts.forward_references import Duty

WOKEN_BY_REGISTRY = (Duty.OBJECTS, Duty.MEMBERSHIP, Duty.KEY_EPOCH, Duty.AGENT, Duty.IMAGES)
WOKEN_BY_MESH = (Duty.OBJECTS, Duty.MEMBERSHIP, Duty.ACTING, Duty.COPIES)
WOKEN_BY_BINDINGS = (Duty.AGENT, Duty.APPENDS)
WOKEN_BY_KIND = {
    "Namespace": (Duty.STATUS,),
    "PersistentVolumeClaim": (Duty.AGENT, Duty.DATA),
}
"""Every change of these kinds wakes these loops. What a Workload, an Instance or a Service wakes depends on the change."""


def woken_by_mesh(loops: Sequence[Periodic]) -> list[str]:
    """Returns the names of the loops that a change of a member concerns."""
    return [*WOKEN_BY_MESH, *(loop.name for loop in loops if loop.woken_by_mesh)]


def wake_on_changes(
    projection: Projection,
    store: ObjectStore,
    reports: InstanceReports,
    wake: Callable[..., None],
    loops: Sequence[Periodic] = (),
) -> None:
    """Has ``wake`` called with the loops that a change of the projection or of an object concerns, from now on."""
    revision = projection.revision
    log_revision = projection.log_revision
    by_registry = [*WOKEN_BY_REGISTRY, *(loop.name for loop in loops if loop.woken_by_registry)]
    by_kind: dict[str, list[str]] = {kind: [*duties] for kind, duties in WOKEN_BY_KIND.items()}
    for loop in loops:
        for kind in loop.woken_by_kinds:
            by_kind.setdefault(kind, []).append(loop.name)

    def on_chain_change() -> None:
        nonlocal revision, log_revision
        if revision != projection.revision:
            wake(*by_registry)
        if log_revision != projection.log_revision:
            wake(Duty.APPENDS)
        revision = projection.revision
        log_revision = projection.log_revision

    def on_workload_event(event: WatchEvent) -> None:
        if not reports.is_writing_status:
            wake(Duty.STATUS)
        wake(*_recording_duties(event.object))

    def on_service_event(event: WatchEvent) -> None:
        if not event.is_of_status:  # the loop writes the status itself, whenever the number of ready replicas changes
            wake(Duty.SERVICES)

    projection.subscribe(on_chain_change)

    def subscribe(kind: str, callback: Callable[[WatchEvent], None]) -> None:
        """Tasks of pools have a loop of their own, and change too often for the others."""
        store.subscribe(kind, lambda event: None if is_task(event.object) else callback(event))

    subscribe("Service", on_service_event)
    subscribe("Workload", on_workload_event)
    subscribe("Instance", lambda event: wake(*_duties_for_instance(event, store)))
    for kind in by_kind:
        subscribe(kind, lambda event: wake(*by_kind[event.object["kind"]]))


def _duties_for_instance(event: WatchEvent, store: ObjectStore) -> Iterator[Duty]:
    """Yields the loops that an Instance's change wakes. Placement needs only which Instances exist, and which are deleted."""
    before = event.before
    after = event.object
    yield Duty.STATUS
    if before is None or event.type == "DELETED" or before["spec"] != after["spec"] or _is_deleted(before) or _is_deleted(after):
        yield Duty.PLACEMENT
    if event.type != "DELETED" and _is_deleted(after) and not (before is not None and _is_deleted(before)):
        yield Duty.FOREIGN
    if (before is not None and _is_ready(before)) != (event.type != "DELETED" and _is_ready(after)):
        yield Duty.SERVICES  # a replica that stops has to be out of its services before its preStop hook ends
    workload = store.find("Workload", after["metadata"]["namespace"], after["spec"]["workload"])
    if workload is not None and Duty.DATA in _recording_duties(workload):
        yield Duty.DATA


def _is_ready(instance: Obj) -> bool:
    return bool((instance.get("status") or {}).get("ready"))


def _is_deleted(instance: Obj) -> bool:
    return "deletionTimestamp" in instance["metadata"]


def _recording_duties(workload: Obj) -> list[Duty]:
    """Returns the loops that record something of the workload; none if its writer has sent a template of another form."""
    spec = workload["spec"]
    try:
        concerns = {Duty.ENDINGS: is_to_end(spec), Duty.EVERYWHERE: spec.get("everyNode"), Duty.DATA: has_data(spec)}
    except AttributeError, TypeError:
        return []
    return [duty for duty, is_concerned in concerns.items() if is_concerned]
