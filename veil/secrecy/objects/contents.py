"""Fetches the parts of a workload that are not on the chain, by the digests in its envelope. Opens them where this node may."""

from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

import msgspec

from veil.base.caches import ObjectCache
from veil.base.identity import Identity
from veil.base.types import Digest, ObjectId, PeerId, Secret, namespace_of
from veil.cluster.mesh.holders import get_from
from veil.cluster.mesh.ports import Mesh
from veil.errors import Forbidden, MeshUnavailable, NotFound, Untrusted
from veil.model.store.projection import Projection
from veil.model.store.rows import DeletedRow
from veil.model.wire.aliases import NameKey
from veil.model.wire.codec import decode
from veil.model.wire.objects import BODY_MAX_BYTES, Annex, Body, Envelope, Resources, SealedName, SealedPart, read_envelope
from veil.model.wire.sealed import home_key, open_part, part_of
from veil.secrecy.objects.metadata.notes import ObjectNotes
from veil.secrecy.objects.names.sealed_name import open_name

FETCH_TIMEOUT_S = 5.0
CACHE_MAX = 4096


class _PartId(NamedTuple):
    """Identifies a sealed part of one object. ``life`` distinguishes namespaces that had the same name at different times."""

    object_id: ObjectId
    life: bytes
    digest: Digest


class Contents:
    """Fetches bodies and sealed parts, verified by digest; opened parts are kept in memory only.

    It asks the namespace's home nodes first, and fetches a sealed part only where it may open it. Opened parts and lent keys
    become invalid when their namespace is deleted and created again.
    """

    def __init__(self, mesh: Mesh, identity: Identity, projection: Projection) -> None:
        self._mesh = mesh
        self._identity = identity
        self._projection = projection
        self._bodies = ObjectCache[Digest, Body](CACHE_MAX)
        self._names = projection.names.opened
        self._parts = ObjectCache[_PartId, bytes](CACHE_MAX)
        self._keys = ObjectCache[_PartId, Secret | None](CACHE_MAX)
        self._lent: dict[Digest, tuple[bytes, Secret]] = {}
        self.lendings = 0
        """How often :meth:`lend` changed what can be opened."""

    async def body(self, envelope: Envelope) -> Body | None:
        """Returns the public part of the spec; None when there is none. Raises MeshUnavailable if no reachable node has it."""
        if not envelope.body:
            return None
        digest = Digest(envelope.body)
        if digest not in self._bodies:
            self._bodies[digest] = decode(await _fetch(self._mesh, digest, self._homes(envelope)), Body, max_bytes=BODY_MAX_BYTES)
        return self._bodies[digest]

    async def annex(self, envelope: Envelope) -> Annex | None:
        """Returns the envelope's annex; None if it names none. Raises MeshUnavailable, Untrusted."""
        return await fetch_annex(self._mesh, envelope, self._homes(envelope))

    async def name(self, envelope: Envelope, key: NameKey) -> SealedName:
        """Returns the name and labels that the envelope leaves out. Raises MeshUnavailable, Untrusted."""
        digest = Digest(envelope.steering.sealed_name)
        if (cache_key := (envelope.object_id, envelope.kind, digest, key)) not in self._names:
            self._names[cache_key] = open_name(await self.sealed_part(envelope, digest), envelope, key)
        return self._names[cache_key]

    async def resources(self, envelope: Envelope) -> Resources | None:
        """Returns the exact resources, where this node may read them; None elsewhere. Raises MeshUnavailable, Untrusted."""
        if envelope.kind == "GitSource":
            return None
        plaintext = await self._open(envelope, Digest(envelope.resources))
        return None if plaintext is None else decode(plaintext, Resources)

    async def record(self, envelope: Envelope) -> Body | None:
        """Returns what was applied from a GitSource, where this node may read it; None elsewhere.

        Raises MeshUnavailable, Untrusted.
        """
        if envelope.kind != "GitSource":
            return None
        plaintext = await self._open(envelope, Digest(envelope.resources))
        return None if plaintext is None else decode(plaintext, Body, max_bytes=BODY_MAX_BYTES)

    async def template(self, envelope: Envelope) -> Body | None:
        """Returns a confidential template or a GitSource's spec, where this node may read it; None elsewhere.

        Raises MeshUnavailable, Untrusted.
        """
        plaintext = await self._open(envelope, Digest(envelope.template))
        return None if plaintext is None else decode(plaintext, Body, max_bytes=BODY_MAX_BYTES)

    async def notes(self, envelope: Envelope) -> ObjectNotes | None:
        """Returns an object's notes, where this node may read them; None elsewhere. Raises MeshUnavailable, Untrusted."""
        digest = Digest(envelope.steering.notes)
        if not digest or (key := await self.key(envelope, digest)) is None:
            return None
        body = decode(open_part(await self.sealed_part(envelope, digest), key), Body, max_bytes=BODY_MAX_BYTES)
        try:
            return msgspec.convert(body.spec, ObjectNotes)
        except msgspec.ValidationError as error:
            raise Untrusted(f"the metadata of {envelope.kind} {envelope.name} is malformed: {error}") from error

    async def deleted_template(self, deleted: DeletedRow) -> Body | None:
        """Returns the sealed spec of a deleted object; None if this node cannot open it.

        It also works after the same owner has deleted the namespace and created it again.
        """
        envelope = read_envelope(deleted.envelope)
        life = self._projection.life(deleted.object_id)
        if not deleted.namespace_owner or life.before is None:
            return await self.template(envelope)
        part = await self.sealed_part(envelope, Digest(envelope.template))
        try:
            return decode(open_part(part, home_key(part, self._identity, life.before)), Body, max_bytes=BODY_MAX_BYTES)
        except Forbidden, Untrusted:
            return None

    async def key(self, envelope: Envelope, digest: Digest) -> Secret | None:
        """Returns the key to an object's sealed part, on a home node; None elsewhere. Raises MeshUnavailable, Untrusted."""
        part_id = self._part_id(envelope, digest)
        if part_id not in self._keys:
            if not self.may_be_home(envelope) and not await self._mesh.has(digest):
                return None
            part = await self.sealed_part(envelope, digest)
            try:
                self._keys[part_id] = home_key(part, self._identity, part_id.life)
            except Forbidden:
                self._keys[part_id] = None
        return self._keys[part_id] or (self._lent_key(part_id) if self.may_be_home(envelope) else None)

    async def adopt(self, envelope: Envelope, digest: Digest, key: Secret) -> None:
        """Checks and keeps the ``key`` that another home node gave. Raises MeshUnavailable, and Untrusted for a wrong key."""
        life = self._part_id(envelope, digest).life
        open_part(await self.sealed_part(envelope, digest), key)
        self.lend({digest: key}, life=life, instead_of=())

    async def template_by(self, envelope: Envelope, key: Secret) -> Body:
        """Opens a sealed spec with ``key``, and caches neither. Raises MeshUnavailable, and Untrusted for a wrong key."""
        return decode(open_part(await self.sealed_part(envelope, Digest(envelope.template)), key), Body, max_bytes=BODY_MAX_BYTES)

    async def readers(self, envelope: Envelope, digest: Digest) -> frozenset[PeerId]:
        """Returns the home nodes to which a part is sealed. Raises MeshUnavailable, Untrusted."""
        return frozenset(PeerId(home) for home, _ in (await self.sealed_part(envelope, digest)).homes)

    def lend(self, keys: Mapping[Digest, Secret], *, life: bytes, instead_of: Iterable[Digest]) -> None:
        """Adds the ``keys`` that home nodes gave in this ``life`` of a namespace, and drops those of ``instead_of``."""
        changed = {*instead_of, *keys}
        for part_id in list(self._parts):
            if part_id.digest in changed:
                del self._parts[part_id]
        self._lent = {digest: lent for digest, lent in self._lent.items() if digest not in changed}
        self._lent |= {digest: (life, key) for digest, key in keys.items()}
        self.lendings += 1

    def lent_key(self, object_id: ObjectId, digest: Digest) -> Secret | None:
        """Returns the key to an object's part that a home node has given to this node."""
        return self._lent_key(_PartId(object_id, self._projection.life(object_id).name, digest))

    def lent_count(self, envelope: Envelope) -> int:
        """Returns how many of the envelope's sealed parts this node can open with a key that a home node has lent it."""
        parts = (envelope.resources, envelope.template)
        return sum(self._lent_key(self._part_id(envelope, Digest(digest))) is not None for digest in parts)

    def may_be_home(self, envelope: Envelope) -> bool:
        """True on a home node of the object's namespace, and on every node while the registry names none."""
        homes = self._homes(envelope)
        return not homes or self._identity.peer_id in homes

    def _homes(self, envelope: Envelope) -> tuple[PeerId, ...]:
        return self._projection.namespace(namespace_of(envelope.object_id)).homes

    def _part_id(self, envelope: Envelope, digest: Digest) -> _PartId:
        return _PartId(envelope.object_id, self._projection.life(envelope.object_id).name, digest)

    def _lent_key(self, part_id: _PartId) -> Secret | None:
        life, key = self._lent.get(part_id.digest, (None, None))
        return key if life == part_id.life else None

    async def _open(self, envelope: Envelope, digest: Digest) -> bytes | None:
        if not digest:
            return None
        part_id = self._part_id(envelope, digest)
        if part_id in self._parts:
            return self._parts[part_id]
        lendings = self.lendings
        key = self._lent_key(part_id) or await self.key(envelope, digest)
        if key is None:
            return None
        plaintext = open_part(await self.sealed_part(envelope, digest), key)
        if lendings == self.lendings:  # or the key may have been taken back meanwhile
            self._parts[part_id] = plaintext
        return plaintext

    async def sealed_part(self, envelope: Envelope, digest: Digest) -> SealedPart:
        """Returns one of the object's parts, unopened. Raises MeshUnavailable, Untrusted."""
        return part_of(await _fetch(self._mesh, digest, self._homes(envelope)), envelope.object_id)


async def fetch_annex(mesh: Mesh, envelope: Envelope, holders: Collection[PeerId] = ()) -> Annex | None:
    """Returns the annex that ``envelope`` names; None where it names none. Raises MeshUnavailable, Untrusted."""
    if not envelope.annex:
        return None
    annex = decode(await _fetch(mesh, Digest(envelope.annex), holders), Annex, max_bytes=BODY_MAX_BYTES)
    if annex.object_id != envelope.object_id:
        raise Untrusted(f"the annex that {envelope.kind} {envelope.name} names belongs to another object")
    return annex


async def _fetch(mesh: Mesh, digest: Digest, holders: Collection[PeerId]) -> bytes:
    try:
        return await get_from(mesh, digest, holders, deadline_s=FETCH_TIMEOUT_S)
    except NotFound as error:
        raise MeshUnavailable(f"no reachable member has content {digest.hex()[:16]}") from error
