"""Keeps the newer ConfigMaps and Secrets of this node's replicas, and uses them instead of those sealed into the template.

The chain says which object has changed, so no other node can hide a change or bring an old value back. Until the new value is
here, the replica's containers run on and none starts. That wait is bounded: work must go on while no node can give the value.
Values are sealed to this node on its disk, so that they outlast a restart without a network.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.identity import Identity, seal
from veil.base.types import Clock, NamespaceId, Obj, ObjectId, ReplicaKey
from veil.errors import VeilError
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.references import MISSING
from veil.model.manifest.references import ObjectReference, changeable_references, sealed_generation
from veil.model.store.envelopes import envelope_of
from veil.model.store.journal import Binding
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.aliases import public_name_in
from veil.model.wire.codec import decode
from veil.model.wire.objects import BODY_MAX_BYTES, KINDS, Body, object_id
from veil.node.instances.replicas import template_of

log = logging.getLogger(__name__)

FOLDER = "updated-objects"


class _Update(msgspec.Struct, frozen=True):
    format: Literal["updated-object/1"]
    generation: int
    digest: bytes
    values: dict[str, Any]

    def __repr__(self) -> str:
        return f"_Update(generation={self.generation})"


@dataclass(slots=True)
class _Replica:
    binding: Binding
    sealed: dict[ObjectReference, int]
    """The generation of each object in its sealed template."""
    changes: dict[ObjectReference, _Update | None] = field(default_factory=dict)
    """The updates from which ``spec`` was built; None stands for an optional object that was deleted."""
    spec: Obj = field(default_factory=dict)
    lacking: list[ObjectRow] = field(default_factory=list)
    lacks_since_s: float = 0.0
    has_given_up: bool = False


class UpdatedObjects:
    """Follows the objects that the desired Instances name. :mod:`veil.node.updates` fetches what they lack."""

    def __init__(self, directory: Path, identity: Identity, projection: Projection, clock: Clock) -> None:
        self._folder = directory / FOLDER
        self._identity = identity
        self._projection = projection
        self._clock = clock
        self._replicas: dict[ReplicaKey, _Replica] = {}
        self._updates: dict[str, _Update | None] = {}
        """The content of each file that has been looked up; None for one that is missing or damaged."""
        self._is_known = False
        self.patience_s: Callable[[NamespaceId], float] = lambda namespace: 0.0
        """Returns how long a start waits for a value."""

    def apply_to(
        self, desired: dict[ReplicaKey, DesiredInstance], bindings: Iterable[Binding]
    ) -> dict[ReplicaKey, DesiredInstance]:
        """Returns all desired Instances with the newest values. One that cannot be run waits for another template instead."""
        before = self._replicas
        self._replicas = {}
        self._is_known = True
        updated = dict(desired)
        for binding in bindings:
            instance = desired.get(binding.key)
            if instance is None or not instance.spec or MISSING in instance.spec:
                continue
            replica = before.get(binding.key)
            if replica is None or (replica.binding.leaf, replica.binding.state) != (binding.leaf, binding.state):
                replica = _Replica(binding, _sealed_generations(binding))
            self._replicas[binding.key] = replica
            if replica.sealed:
                self._find_changes(replica)
                updated[binding.key] = self._with_updates(instance, replica)
        return updated

    def _find_changes(self, replica: _Replica) -> None:
        binding = replica.binding
        changes = dict[ObjectReference, _Update | None]()
        lacking = []
        workload = self._projection.object(KINDS["Workload"], binding.object_id)
        has_read = workload is not None and workload.generation >= binding.generation
        for reference, sealed in replica.sealed.items():
            row_key = _row_key(binding, reference)
            row = self._projection.object(*row_key)
            update = self._read(self._file_name(*row_key))
            if update is not None and update.generation > sealed:
                changes[reference] = update
            if row is None and reference.optional and has_read:
                changes[reference] = None
            is_newer = row is not None and row.template_generation > sealed
            if row is not None and is_newer and sealed_spec_of(row) not in (b"", update and update.digest):
                lacking.append(row)
        if changes != replica.changes:
            replica.spec = _template_with(binding, changes)
            replica.changes = changes
        if lacking and not replica.lacking:
            replica.lacks_since_s = self._clock.monotonic_s()
            replica.has_given_up = False
        replica.lacking = lacking

    def _with_updates(self, instance: DesiredInstance, replica: _Replica) -> DesiredInstance:
        waited_s = self._clock.monotonic_s() - replica.lacks_since_s
        waits = bool(replica.lacking) and waited_s < self.patience_s(instance.key.namespace_id)
        if replica.lacking and not waits and not replica.has_given_up and not instance.reserved:
            replica.has_given_up = True
            log.info("%s keeps its last ConfigMaps and Secrets until a home node gives the present ones", instance.key.text)
        if not replica.changes:
            return replace(instance, awaits_objects=waits)
        spec = replica.spec or instance.spec
        return replace(instance, awaits_objects=waits, spec=spec, sealed_spec=instance.spec, lacks_key=not replica.spec)

    def missing_values(self) -> dict[ReplicaKey, list[ObjectRow]]:
        """Returns the objects whose present values each replica lacked at the last :meth:`apply_to`."""
        return {key: replica.lacking for key, replica in self._replicas.items() if replica.lacking}

    def is_awaited(self, namespace: NamespaceId) -> bool:
        """True if a start in the namespace would wait for a value."""
        return any(key.namespace_id == namespace and not self._replicas[key].has_given_up for key in self.missing_values())

    def has(self, row: ObjectRow) -> bool:
        update = self._read(self._file_name(row.kind, row.object_id))
        return update is not None and update.digest == sealed_spec_of(row)

    async def keep(self, row: ObjectRow, values: Obj) -> None:
        """Keeps an object's values; on a full disk only in memory."""
        name = self._file_name(row.kind, row.object_id)
        update = _Update("updated-object/1", row.template_generation, sealed_spec_of(row), values)
        self._updates[name] = update
        try:
            await asyncio.to_thread(replace_file, self._folder / name, seal(self._identity.peer_id, msgspec.json.encode(update)))
        except OSError as error:
            log.warning("a changed ConfigMap or Secret has to be fetched again after a restart: %s", error.strerror)

    async def sweep(self) -> None:
        """Forgets the values that no replica here names."""
        named = set()
        for replica in self._replicas.values():
            named |= {self._file_name(*_row_key(replica.binding, reference)) for reference in replica.sealed}
        self._updates = {name: update for name, update in self._updates.items() if name in named}
        for path in presence.glob(self._folder, "[0-9]*") if self._is_known else ():
            if path.name not in named:
                path.unlink(missing_ok=True)

    def _file_name(self, kind: int, config_id: ObjectId) -> str:
        """Returns the name of an object's file. A later namespace of the same name has other files."""
        return f"{kind}-{(config_id + self._projection.life(config_id).name).hex()}"

    def _read(self, name: str) -> _Update | None:
        if name not in self._updates:
            try:
                self._updates[name] = msgspec.json.decode(self._identity.open((self._folder / name).read_bytes()), type=_Update)
            except OSError, VeilError, msgspec.DecodeError:  # it is fetched again
                self._updates[name] = None
        return self._updates[name]


def sealed_spec_of(row: ObjectRow) -> bytes:
    """Returns the digest of an object's sealed spec; empty without one."""
    envelope = envelope_of(row) if row.envelope else None
    return envelope.template if envelope is not None else b""


def _sealed_generations(binding: Binding) -> dict[ObjectReference, int]:
    spec = decode(binding.template, Body, max_bytes=BODY_MAX_BYTES).spec
    try:
        named = (reference for reference in changeable_references(spec["template"]) if isinstance(reference.name, str))
        return {reference: sealed_generation(spec.get("objects") or {}, reference) for reference in named}
    except KeyError, TypeError, ValueError, AttributeError, OverflowError:  # only its author's node has validated it
        return {}


def _template_with(binding: Binding, changes: dict[ObjectReference, _Update | None]) -> Obj:
    spec = decode(binding.template, Body, max_bytes=BODY_MAX_BYTES).spec
    objects = spec.get("objects") or {}
    for reference, update in changes.items():
        objects.setdefault(reference.kind, {})[reference.name] = update.values if update is not None else {}
    return template_of(binding, lambda _: Body(spec={**spec, "objects": objects}))


def _row_key(binding: Binding, reference: ObjectReference) -> tuple[int, ObjectId]:
    return KINDS[reference.kind], object_id(binding.namespace, public_name_in(binding.aliases, reference.kind, reference.name))
