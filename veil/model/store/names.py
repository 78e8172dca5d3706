"""Translates between the names that users write and those that the chain has (:mod:`veil.model.wire.aliases`)."""

from collections.abc import Callable, Container

from veil.base.bounded_dict import BoundedDict
from veil.base.caches import ObjectCache
from veil.base.types import NamespaceId, Obj, ObjectId, namespace_object_id, public_name
from veil.model.store.envelopes import envelope_of
from veil.model.store.name_reuse import NamespaceLife
from veil.model.store.readers import ObjectReader
from veil.model.store.rows import ObjectRow
from veil.model.wire.aliases import NameKey, is_alias
from veil.model.wire.objects import ENVELOPES_REMEMBERED, KINDS, Envelope, SealedName, namespace_id, object_id


class NameBook:
    """Holds the name keys that this node may use, and the names that it has learnt."""

    def __init__(self, row: Callable[[int, ObjectId], ObjectRow | None], life: Callable[[bytes], NamespaceLife]) -> None:
        self._row = row
        self._life = life
        self._keys: dict[NamespaceId, tuple[bytes, bytes, NameKey]] = {}
        self._learnt = BoundedDict[ObjectId, str](ENVELOPES_REMEMBERED)
        self._unused: set[ObjectId] = set()
        self.opened = ObjectCache[tuple[ObjectId, str, bytes, NameKey], SealedName](ENVELOPES_REMEMBERED)
        """The names that this node has sealed or opened, by id, kind, digest and key. A write then reads none back."""
        self.revision = 0
        """Rises when the keys change."""

    def set_key(self, namespace: NamespaceId, key: NameKey | None) -> None:
        """Uses ``key`` for the namespace's present life; None ends that."""
        before = self._keys.pop(namespace, None)
        if key is not None:
            self._keys[namespace] = key.fingerprint, self._life(namespace).name, key
        self.revision += before != self._keys.get(namespace)

    def key(self, namespace: NamespaceId) -> NameKey | None:
        """Returns the namespace's key; None if its names are public, or hidden from this node."""
        if namespace not in self._keys:
            return None
        fingerprint, life, key = self._keys[namespace]
        return key if (fingerprint, life) == (self.fingerprint(namespace), self._life(namespace).name) else None

    def lacks_key(self, namespace: NamespaceId) -> bool:
        return bool(self.fingerprint(namespace)) and self.key(namespace) is None

    def fingerprint(self, namespace: NamespaceId) -> bytes:
        """Returns the fingerprint of the namespace's key; empty if its names are public."""
        envelope = self.namespace_envelope(namespace)
        return envelope.name_key if envelope is not None else b""

    def namespace_envelope(self, namespace: NamespaceId) -> Envelope | None:
        row = self._row(KINDS["Namespace"], namespace_object_id(namespace))
        return envelope_of(row) if row is not None else None

    def public_name(self, kind: str, namespace: str, name: str) -> str:
        """Returns what the chain calls an object. Without the key that is ``name``, so a write has to get the key first."""
        key = self.key(namespace_id(namespace))
        return name if key is None else key.alias(kind, name)

    def id_of(self, kind: str, namespace: str, name: str) -> ObjectId:
        """Returns the id under which to look for an object."""
        return object_id(namespace, self.public_name(kind, namespace, name))

    def learn(self, of: ObjectId, name: str) -> None:
        self._learnt[of] = name
        self._unused.discard(of)

    def forget_unused(self, used: Container[ObjectId]) -> None:
        """Forgets the names that were not ``used`` at the last call either. A write learns its name before the chain has it."""
        unused = {of for of in self._learnt if of not in used}
        for of in unused & self._unused:
            del self._learnt[of]
        self._unused = unused - self._unused

    def name_of(self, envelope: Envelope) -> str:
        """Returns an object's name if this node has learnt it, and else what the chain calls it."""
        return self._learnt.get(envelope.object_id, envelope.name)


def object_of(obj: Obj) -> ObjectId:
    """Returns the id of a stored object, or of an Instance's Workload."""
    if obj.get("kind") == "Namespace":
        return object_id(obj["metadata"]["name"], "")
    return object_id(obj["metadata"].get("namespace", ""), public_name(obj))


def find_public(store: ObjectReader, kind: str, namespace: str, name: str) -> Obj | None:
    """Returns the stored object that the chain calls ``name``."""
    if kind == "Namespace" or not is_alias(name):
        return store.find(kind, namespace, name)
    return next(iter(store.grouped(kind, object_of).of(object_id(namespace, name))), None)


def find_stored(store: ObjectReader, envelope: Envelope) -> Obj | None:
    """Returns the stored object of an envelope, whether this node knows its name or not."""
    return find_public(store, envelope.kind, envelope.namespace, envelope.name)
