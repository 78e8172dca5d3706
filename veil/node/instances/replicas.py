"""Turns Instance objects into the replicas that placement is asked for, and bindings into the Instances that the agent runs.

A binding in the journal has everything that its replica needs (template and exact resources), so a node that comes back without
a mesh, or after the workload moved on to another template, still knows what its containers are. Until the projection has
caught up with the chain, a workload that is not in it may only be unread: nothing is ended for that reason.
"""

import logging
from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from typing import Any

from veil.base.types import Generation, Obj, ObjectId, ReplicaKey, Shard, metadata_of
from veil.errors import WireInvalid
from veil.host.agent.plan.builds import by_digest
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.references import in_place
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.manifest.pod_labels import with_given_labels
from veil.model.manifest.steering import has_data
from veil.model.store.envelopes import envelope_of
from veil.model.store.journal import Binding
from veil.model.store.names import object_of
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.store.readers import ObjectReader
from veil.model.wire.codec import decode
from veil.model.wire.objects import BODY_MAX_BYTES, KINDS, Body, Resources
from veil.model.wire.steering import Steering
from veil.node.instances.changes import Among
from veil.node.instances.claims import NOWHERE, LocalNode, find_claims, replicas_waiting_for_claims
from veil.secrecy.access.departed import owner_has_departed
from veil.secrecy.objects.names.containers import by_name
from veil.secrecy.placement.ports import WantedReplica
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.winner.fencing import Permit

Coordinates = Callable[[ObjectId], bool]
"""True if this node coordinates an object's shard right now."""


def instances_of(store: ObjectReader, workload: ObjectId) -> list[Obj]:
    """Returns a Workload's Instances, by name."""
    return store.grouped("Instance", object_of).of(workload)


def stored_workloads(store: ObjectStore, among: Among) -> list[Obj]:
    """Returns the objects of these workloads."""
    if among is None:
        return store.list("Workload")
    return [obj for workload in among for obj in store.grouped("Workload", object_of).of(workload)]


def placed_instances(store: ObjectStore, among: Among = None) -> list[Obj]:
    """Returns the Instances that rounds place: all but the tasks of pools."""
    if among is None:
        return store.grouped("Instance", is_task).of(False)
    return [instance for workload in among for instance in instances_of(store, workload) if not is_task(instance)]


def wanted_replicas(store: ObjectStore, coordinates: Coordinates, among: Among = None) -> list[WantedReplica]:
    """Returns the replicas of the Instances whose shards this node coordinates, except those that are being deleted."""
    return [replica for replica, is_ending in _replicas(store, coordinates, among) if not is_ending]


def ending_replicas(store: ObjectStore, coordinates: Coordinates, among: Among = None) -> list[ReplicaKey]:
    """Returns the replicas whose objects were deleted and stay until nothing of them runs: their successors wait for that."""
    return [replica.key for replica, is_ending in _replicas(store, coordinates, among) if is_ending]


def _coordinated_instances(store: ObjectStore, coordinates: Coordinates, among: Among) -> list[Obj]:
    if among is not None:
        return placed_instances(store, list(filter(coordinates, among)))
    shards = store.grouped("Instance", _shard_of)
    return [instance for shard, sample in shards.samples() if coordinates(object_of(sample)) for instance in shards.of(shard)]


def _replicas(store: ObjectStore, coordinates: Coordinates, among: Among) -> Iterator[tuple[WantedReplica, bool]]:
    coordinated = _coordinated_instances(store, coordinates, among)
    for instance in sorted(coordinated, key=lambda obj: (obj["metadata"]["namespace"], obj["metadata"]["name"])):
        workload_id = object_of(instance)
        spec = instance["spec"]
        metadata = metadata_of(instance)
        replica = WantedReplica(
            workload_id, Generation(spec["generation"]), int(spec["replica"]), metadata["namespace"], metadata["name"]
        )
        yield replica, "deletionTimestamp" in metadata


def _shard_of(instance: Obj) -> Shard | None:
    return None if is_task(instance) else shard_of(object_of(instance))


def drop_foreign_instances(
    store: ObjectStore, coordinates: Coordinates, is_home: Callable[[ObjectId], bool], among: Among = None
) -> None:
    """Forgets Instances that are neither this node's to place nor its users' to see: another node coordinates them now.

    It also clears the deletion mark of Instances that stay for users to see: only the coordinator decides which of them end.
    """
    is_home = cache(is_home)
    for instance in placed_instances(store, among):
        workload_id = object_of(instance)
        metadata = metadata_of(instance)
        if not coordinates(workload_id) and not is_home(workload_id):
            store.delete("Instance", metadata["namespace"], metadata["name"])
        elif not coordinates(workload_id) and "deletionTimestamp" in metadata:
            store.put(without_deletion(instance))


def without_deletion(instance: Obj) -> Obj:
    """Returns the Instance without the marks of a deletion that waits for its containers."""
    return instance | {
        "metadata": {name: value for name, value in metadata_of(instance).items() if not name.startswith("deletion")}
    }


log = logging.getLogger(__name__)


class BoundTemplates:
    """Reads the template and the resources of each binding once.

    Templates are secret, so the cache keeps only those of the last call's bindings, which the agent holds anyway.
    """

    def __init__(self) -> None:
        self._cache: dict[tuple[bytes, bytes, str, int], tuple[dict[str, Any], Resources]] = {}
        """The decoded templates and resources, by all fields of a binding on which they depend."""

    def read(self, bindings: Iterable[Binding]) -> list[tuple[dict[str, Any], Resources]]:
        """Returns the template and the resources of each binding, and forgets those of all others."""
        decode_body = cache(
            partial(decode, kind=Body, max_bytes=BODY_MAX_BYTES)
        )  # the replicas of a workload have the same bytes
        decode_resources = cache(partial(decode, kind=Resources))
        before = self._cache
        self._cache = {}
        templates = []
        for binding in bindings:
            key = (binding.template, binding.resources, binding.workload, binding.replica)
            if key not in before:
                template = template_of(binding, decode_body)
                before[key] = template, by_name(decode_resources(binding.resources), template)
            self._cache[key] = before[key]
            templates.append(self._cache[key])
        return templates


def desired_instances(
    bindings: Iterable[Binding],
    projection: Projection,
    *,
    caught_up: bool,
    permit: Callable[[ReplicaKey], Permit] = lambda key: "start",
    owns: Callable[[ObjectId], bool] = lambda object_id: False,
    node: LocalNode = NOWHERE,
    templates: BoundTemplates | None = None,
) -> dict[ReplicaKey, DesiredInstance]:
    """Returns the replicas that are bound or promised here and whose workload exists, as the agent wants them.

    ``permit``: what is allowed with those that are bound. ``owns``: whether a workload's namespace is this node's operator's.
    ``templates``: what the last call has read.
    """
    desired: dict[ReplicaKey, DesiredInstance] = {}
    readable = [binding for binding in bindings if binding.state != "reserved" or binding.template]
    decoded = list(zip(readable, (templates or BoundTemplates()).read(readable), strict=True))
    to_run = {binding.key for binding in readable if _is_to_run(binding, projection, caught_up=caught_up)}
    waiting = replicas_waiting_for_claims([(binding, template) for binding, (template, _) in decoded], to_run, node)
    for binding, (template, resources) in decoded:
        if binding.key not in to_run:
            continue
        claims = find_claims(binding, template, projection, node)
        key = binding.key
        row = projection.object(KINDS["Workload"], binding.object_id)
        envelope = envelope_of(row) if row is not None and row.envelope else None
        if binding.alias:
            projection.names.learn(binding.object_id, binding.name)
        once = bool(template.get("once"))
        desired[key] = DesiredInstance(
            key=key,
            namespace=binding.namespace,
            workload=binding.name,
            aliases=binding.aliases,
            spec=template,
            resources=resources,
            uid=envelope.uid.hex() if envelope else "",
            line=projection.life(binding.object_id).line,
            own=owns(binding.object_id),
            reserved=binding.state == "reserved",
            starts=permit(key) == "start"
            and (envelope is not None or not has_data({"template": template}))
            and (caught_up or not once),
            claims=claims.directories,
            has_claims=claims.are_here and not claims.are_ending and key not in waiting,
            keeps_claims=claims.are_here and claims.are_ending,
            runs=permit(key) != "end" and not (caught_up and claims.are_gone),
            stop_s=_stop_s(envelope.steering) if once and envelope else None,
        )
    return desired


def _stop_s(steering: Steering) -> int | None:
    """Returns the grace period of a Pod with ``once``. It is 0 if the Pod's end is recorded: a successor may run already."""
    return 0 if steering.ended else steering.grace


def _is_to_run(binding: Binding, projection: Projection, *, caught_up: bool) -> bool:
    if binding.state == "superseded":
        return False
    row = projection.object(KINDS["Workload"], binding.object_id)
    return not caught_up or (row is not None and not row.deleting and not owner_has_departed(projection, binding.object_id))


def template_of(binding: Binding, decode_body: Callable[[bytes], Body]) -> dict[str, Any]:
    """Returns the binding's template; empty if the owner published none, and the agent then says that it cannot be run."""
    try:
        spec = decode_body(binding.template).spec
        own = with_given_labels(spec["template"], binding.name, binding.key.replica)
        template = by_digest(in_place(own, spec.get("objects") or {}), spec.get("images") or {})
    except (WireInvalid, KeyError, TypeError, ValueError, AttributeError) as error:
        log.warning("the template of %s/%s cannot be read: %s", binding.namespace, binding.workload, error)
        return {}
    return template
