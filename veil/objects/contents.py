"""Fetches the parts of a workload that are not on the chain by its envelope's digests, and opens them where this node may."""

from collections.abc import Iterable, Mapping
from typing import Any

from veil.errors import Forbidden, MeshUnavailable, NotFound, Untrusted
from veil.identity import Identity
from veil.mesh.ports import Mesh
from veil.types import Digest, ObjectId, PeerId, Secret
from veil.wire.codec import decode
from veil.wire.objects import BODY_MAX_BYTES, Annex, Body, Envelope, Resources, SealedPart
from veil.wire.sealed import home_key, open_part, part_of

FETCH_TIMEOUT_S = 5.0
CACHE_MAX = 4096


class Contents:
    """Fetches bodies and sealed parts, verified by digest; opened parts are kept in memory only."""

    def __init__(self, mesh: Mesh, identity: Identity) -> None:
        self._mesh = mesh
        self._identity = identity
        self._bodies: dict[Digest, Body] = {}
        self._parts: dict[tuple[ObjectId, Digest], bytes | None] = {}
        self._keys: dict[tuple[ObjectId, Digest], Secret | None] = {}
        self._lent: dict[Digest, Secret] = {}
        self.lendings = 0
        """How often :meth:`lend` changed what can be opened."""

    async def body(self, envelope: Envelope) -> Body | None:
        """Returns the public part of the spec; None when there is none. Raises MeshUnavailable while nobody reachable has it."""
        if not envelope.body:
            return None
        digest = Digest(envelope.body)
        if digest not in self._bodies:
            self._bodies[digest] = decode(await _fetch(self._mesh, digest), Body, max_bytes=BODY_MAX_BYTES)
            _bound(self._bodies)
        return self._bodies[digest]

    async def resources(self, envelope: Envelope) -> Resources | None:
        """Returns the exact resources, where this node may read them; None elsewhere. Raises MeshUnavailable, Untrusted."""
        if envelope.kind == "GitSource":
            return None
        opened = await self._opened(envelope, Digest(envelope.resources))
        return None if opened is None else decode(opened, Resources)

    async def record(self, envelope: Envelope) -> Body | None:
        """Returns what was applied from a GitSource, where this node may read it; None elsewhere.

        Raises MeshUnavailable, Untrusted.
        """
        if envelope.kind != "GitSource":
            return None
        opened = await self._opened(envelope, Digest(envelope.resources))
        return None if opened is None else decode(opened, Body, max_bytes=BODY_MAX_BYTES)

    async def template(self, envelope: Envelope) -> Body | None:
        """Returns a confidential template or a GitSource's spec, where this node may read it; None elsewhere.

        Raises MeshUnavailable, Untrusted.
        """
        opened = await self._opened(envelope, Digest(envelope.template))
        return None if opened is None else decode(opened, Body, max_bytes=BODY_MAX_BYTES)

    async def key(self, envelope: Envelope, digest: Digest) -> Secret | None:
        """Returns the key to an object's sealed part, on a home node; None elsewhere. Raises MeshUnavailable, Untrusted."""
        named = envelope.object_id, digest
        if named not in self._keys:
            part = await self._sealed(envelope, digest)
            try:
                self._keys[named] = home_key(part, self._identity)
            except Forbidden:
                self._keys[named] = None
            _bound(self._keys)
        return self._keys[named]

    async def readers(self, envelope: Envelope, digest: Digest) -> frozenset[PeerId]:
        """Returns the home nodes to which a part is sealed. Raises MeshUnavailable, Untrusted."""
        return frozenset(PeerId(home) for home, _ in (await self._sealed(envelope, digest)).homes)

    def lend(self, keys: Mapping[Digest, Secret], *, instead_of: Iterable[Digest]) -> None:
        """Opens these sealed parts with ``keys``, which home nodes gave away, and stops opening those in ``instead_of``."""
        changed = {*instead_of, *keys}
        self._parts = {named: opened for named, opened in self._parts.items() if named[1] not in changed}
        self._lent = {digest: key for digest, key in self._lent.items() if digest not in changed} | dict(keys)
        self.lendings += 1

    def is_lent(self, envelope: Envelope) -> bool:
        """True if a home node lent this node a key to one of the envelope's sealed parts."""
        return bool({envelope.resources, envelope.template} & self._lent.keys())

    async def _opened(self, envelope: Envelope, digest: Digest) -> bytes | None:
        if not digest:
            return None
        named = envelope.object_id, digest
        if named not in self._parts:
            key = self._lent.get(digest) or await self.key(envelope, digest)
            opened = None if key is None else open_part(await self._sealed(envelope, digest), key)
            self._parts[named] = opened
            _bound(self._parts)
        return self._parts[named]

    async def _sealed(self, envelope: Envelope, digest: Digest) -> SealedPart:
        return part_of(await _fetch(self._mesh, digest), envelope.object_id)


async def fetch_annex(mesh: Mesh, envelope: Envelope) -> Annex | None:
    """Returns the annex that ``envelope`` names; None where it names none. Raises MeshUnavailable, Untrusted."""
    if not envelope.annex:
        return None
    annex = decode(await _fetch(mesh, Digest(envelope.annex)), Annex, max_bytes=BODY_MAX_BYTES)
    if annex.object_id != envelope.object_id:
        raise Untrusted(f"the annex that {envelope.kind} {envelope.name} names belongs to another object")
    return annex


async def _fetch(mesh: Mesh, digest: Digest) -> bytes:
    try:
        return await mesh.get(digest, deadline_s=FETCH_TIMEOUT_S)
    except NotFound as error:
        raise MeshUnavailable(f"no reachable member has content {digest.hex()[:16]}") from error


def _bound(cache: dict[Any, Any]) -> None:
    """Drops the oldest entries past CACHE_MAX."""
    while len(cache) > CACHE_MAX:
        cache.pop(next(iter(cache)))
