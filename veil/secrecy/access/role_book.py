"""Keeps the roles and bindings that count for one organisation, in one file for each scope, and shows them in the object store.

Decisions read this book alone. So an object that reached the store in another way gives no permission.
"""

import logging
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import Clock, Obj
from veil.base.write_steps import note_step
from veil.client.kinds import RBAC_GROUP
from veil.errors import ManifestInvalid, NotFound, StorageUnavailable, WireInvalid
from veil.model.store.objects import ObjectStore
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.peers.roles import RoleScope
from veil.secrecy.access.authorizer import RolesInEffect
from veil.secrecy.access.built_in import BUILT_IN
from veil.secrecy.access.role_scopes import merge_records, write_record
from veil.secrecy.access.roles import BINDING_KINDS, ROLE_KINDS, RoleKey, binding_in, rules_in

log = logging.getLogger(__name__)

IN_EFFECT = "veil.dev/in-effect"
"""Each object of the book has this annotation. It only informs."""


class RoleBook:
    """Keeps its files in ``folder``.

    ``life_of`` returns an identifier that tells a namespace from earlier ones of its name; None if the namespace is missing.
    """

    def __init__(self, folder: Path, store: ObjectStore, life_of: Callable[[str], bytes | None], clock: Clock) -> None:
        self._folder = folder
        self._store = store
        self._life_of = life_of
        self._clock = clock
        self._scopes: dict[str, RoleScope] = {}
        self._objects: dict[str, dict[RoleKey, Obj]] = {}
        self._digests: dict[str, bytes] = {}
        self._unsaved: set[str] = set()
        self._in_effect: RolesInEffect | None = None
        self.write_count = 0
        """How many changes this node's own users have made."""
        for path in sorted(presence.glob(folder, "*.roles")):
            try:
                scope = decode(path.read_bytes(), RoleScope)
                self._hold(scope, _objects_in(scope))
            except (OSError, WireInvalid) as error:
                log.warning("%s is unreadable, so its bindings count only once another node sends them: %s", path, error)

    def in_effect(self) -> RolesInEffect:
        """Returns the roles and bindings that count. An object that is being deleted does not count."""
        if self._in_effect is None:
            objects = {key: obj for key, obj in self._current_objects().items() if not obj["metadata"].get("deletionTimestamp")}
            self._in_effect = RolesInEffect(
                {key: rules_in(obj) for key, obj in objects.items() if key.kind in ROLE_KINDS},
                [binding_in(obj) for key, obj in objects.items() if key.kind in BINDING_KINDS],
            )
        return self._in_effect

    def namespaces_changed(self) -> None:
        """Notes that ``life_of`` may give other answers now."""
        self._in_effect = None

    def has(self, key: RoleKey) -> bool:
        return key in self._objects.get(key.namespace, ()) and self._lives(self._scopes[key.namespace])

    def write(self, key: RoleKey, obj: Obj | None) -> None:
        """Keeps a valid object, or deletes it for None. Raises NotFound, LimitExceeded, StorageUnavailable."""
        if (scope := self._present(key.namespace)) is None:
            raise NotFound.of_object("namespaces", key.namespace)
        content = b"" if obj is None else msgspec.json.encode(marked(obj, in_effect=True), order="sorted")
        changed = write_record(scope, key, content, self._clock.now_s())
        objects = _objects_in(changed)
        self._save(changed)
        self._hold(changed, objects)
        self.write_count += 1
        note_step(f"{key.kind} {key.name} is {'deleted' if obj is None else 'stored'}")
        self.show()

    def scopes(self) -> dict[bytes, RoleScope]:
        """Returns the scopes by their digests."""
        return {self._digests[name]: scope for name, scope in self._scopes.items()}

    def hear(self, theirs: RoleScope) -> bool:
        """Merges another node's scope; false if this node knows no such namespace. Raises WireInvalid, LimitExceeded."""
        ours = self._present(theirs.namespace)
        if ours is None or ours.life != theirs.life:
            return False
        if (merged := merge_records(ours, theirs.records)) != ours:
            self._hold(merged, _objects_in(merged))
            self.show()
            try:
                self._save(merged)
            except StorageUnavailable as error:  # a revocation counts on a full disk too
                log.warning("%s", error.message)
                self._unsaved.add(merged.namespace)
        return True

    def save_again(self) -> None:
        """Writes the scopes that were heard while the disk was full, if it has room now."""
        self._unsaved &= self._scopes.keys()
        for name in sorted(self._unsaved):
            with suppress(StorageUnavailable):
                self._save(self._scopes[name])
                self._unsaved.remove(name)

    def forget_ended(self) -> None:
        """Drops the scopes of deleted namespaces. Call it only once the chain has been read. Raises OSError."""
        for name in [name for name, scope in self._scopes.items() if not self._lives(scope)]:
            del self._scopes[name], self._objects[name], self._digests[name]
            self.show()
            self._path(name).unlink(missing_ok=True)

    def show(self) -> None:
        """Makes the store show the book and the built-in roles."""
        wanted = self._current_objects() | _BUILT_IN
        with self._store.batch():
            for obj in (obj for kind in (*ROLE_KINDS, *BINDING_KINDS) for obj in self._store.list(kind)):
                if RoleKey.of(obj) not in wanted and IN_EFFECT in (obj["metadata"].get("annotations") or {}):
                    self._store.delete(*RoleKey.of(obj))
            for obj in wanted.values():
                self._store.put(obj)

    def _current_objects(self) -> dict[RoleKey, Obj]:
        living = (self._objects[name] for name, scope in self._scopes.items() if self._lives(scope))
        return {key: obj for objects in living for key, obj in objects.items()}

    def _lives(self, scope: RoleScope) -> bool:
        return not scope.namespace or scope.life == self._life_of(scope.namespace)

    def _present(self, namespace: str) -> RoleScope | None:
        if (scope := self._scopes.get(namespace)) is not None and self._lives(scope):
            return scope
        life = self._life_of(namespace) if namespace else b""
        return None if life is None else RoleScope(namespace=namespace, life=life, records=())

    def _hold(self, scope: RoleScope, objects: dict[RoleKey, Obj]) -> None:
        name = scope.namespace
        self._digests[name] = sha256(encode(scope))
        self._scopes[name] = scope
        self._objects[name] = objects
        self._in_effect = None

    def _save(self, scope: RoleScope) -> None:
        try:
            replace_file(self._path(scope.namespace), encode(scope))
        except OSError as error:
            raise StorageUnavailable(f"{self._folder}: {error.strerror}", hint="make room on the disk") from error

    def _path(self, namespace: str) -> Path:
        return self._folder / f"{namespace or '_cluster'}.roles"


def marked(obj: Obj, *, in_effect: bool) -> Obj:
    """Returns ``obj`` with or without the annotation IN_EFFECT, and without one node's resourceVersion."""
    metadata = {key: value for key, value in obj["metadata"].items() if key not in ("annotations", "resourceVersion")}
    annotations = {key: value for key, value in (obj["metadata"].get("annotations") or {}).items() if key != IN_EFFECT}
    annotations |= {IN_EFFECT: "true"} if in_effect else {}
    return {**obj, "metadata": metadata | ({"annotations": annotations} if annotations else {})}


def _objects_in(scope: RoleScope) -> dict[RoleKey, Obj]:
    """Decodes a scope's records. Raises WireInvalid for a record that is not the role or binding that it claims to be."""
    objects = {}
    for record in (record for record in scope.records if record.content):
        key = RoleKey(record.kind, scope.namespace, record.name)
        try:
            obj = marked(msgspec.json.decode(record.content, type=Obj), in_effect=True)
            objects[key] = obj
            (rules_in if key.kind in ROLE_KINDS else binding_in)(obj)
            is_misplaced = RoleKey.of(obj) != key or key.kind.startswith("Cluster") == bool(key.namespace)
        except (msgspec.DecodeError, ValueError, KeyError, AttributeError, ManifestInvalid) as error:
            raise WireInvalid(f"the {key.kind} {key.name!r} is invalid: {error}") from error
        if is_misplaced or key.kind not in (*ROLE_KINDS, *BINDING_KINDS):
            raise WireInvalid(f"the record of the {key.kind} {key.name!r} holds another object")
    return objects


_BUILT_IN: dict[RoleKey, Obj] = {
    RoleKey("ClusterRole", "", name): {
        "apiVersion": f"{RBAC_GROUP}/v1",
        "kind": "ClusterRole",
        "metadata": {"name": name, "annotations": {IN_EFFECT: "true"}},
        "rules": msgspec.to_builtins(rules),
    }
    for name, rules in BUILT_IN.items()
}
