"""Fetches the parts of a workload that are not on the chain by its envelope's digests, and opens them where this node may."""

from collections.abc import Iterable, Mapping
from typing import Any

from veil.errors import Forbidden, MeshUnavailable, NotFound, Untrusted
from veil.identity import Identity
from veil.mesh.ports import Mesh
from veil.types import Digest, PeerId, Secret
from veil.wire.codec import decode
from veil.wire.objects import BODY_MAX_BYTES, Annex, Body, Envelope, Resources, SealedPart
from veil.wire.sealed import home_key, open_part

FETCH_TIMEOUT_S = 5.0
SEALED_MAX_BYTES = 2 * BODY_MAX_BYTES
CACHE_MAX = 4096


class Contents:
    """Fetches bodies and sealed parts, verified by digest; opened parts are kept in memory only."""

    def __init__(self, mesh: Mesh, identity: Identity) -> None:
        self._mesh = mesh
        self._identity = identity
        self._bodies: dict[Digest, Body] = {}
        self._parts: dict[Digest, bytes | None] = {}
        self._keys: dict[Digest, Secret | None] = {}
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
        opened = await self._opened(Digest(envelope.resources))
        return None if opened is None else decode(opened, Resources)

    async def record(self, envelope: Envelope) -> Body | None:
        """Returns what was applied from a GitSource, where this node may read it; None elsewhere.

        Raises MeshUnavailable, Untrusted.
        """
        if envelope.kind != "GitSource":
            return None
        opened = await self._opened(Digest(envelope.resources))
        return None if opened is None else decode(opened, Body, max_bytes=BODY_MAX_BYTES)

    async def template(self, envelope: Envelope) -> Body | None:
        """Returns a confidential template or a GitSource's spec, where this node may read it; None elsewhere.

        Raises MeshUnavailable, Untrusted.
        """
        opened = await self._opened(Digest(envelope.template))
        return None if opened is None else decode(opened, Body, max_bytes=BODY_MAX_BYTES)

    async def key(self, digest: Digest) -> Secret | None:
        """Returns the key to a sealed part, on a home node; None elsewhere. Raises MeshUnavailable, Untrusted."""
        if digest not in self._keys:
            part = await self._sealed(digest)
            try:
                self._keys[digest] = home_key(part, self._identity)
            except Forbidden:
                self._keys[digest] = None
            _bound(self._keys)
        return self._keys[digest]

    async def readers(self, digest: Digest) -> frozenset[PeerId]:
        """Returns the home nodes to which a part is sealed. Raises MeshUnavailable, Untrusted."""
        return frozenset(PeerId(home) for home, _ in (await self._sealed(digest)).homes)

    def lend(self, keys: Mapping[Digest, Secret], *, instead_of: Iterable[Digest]) -> None:
        """Opens these sealed parts with ``keys``, which home nodes gave away, and stops opening those in ``instead_of``."""
        for digest in {*instead_of, *keys}:
            self._lent.pop(digest, None)
            self._parts.pop(digest, None)
        self._lent |= keys
        self.lendings += 1

    def is_lent(self, envelope: Envelope) -> bool:
        """True if a home node lent this node a key to one of the envelope's sealed parts."""
        return bool({envelope.resources, envelope.template} & self._lent.keys())

    async def _opened(self, digest: Digest) -> bytes | None:
        if not digest:
            return None
        if digest not in self._parts:
            key = self._lent.get(digest) or await self.key(digest)
            self._parts[digest] = None if key is None else open_part(await self._sealed(digest), key)
            _bound(self._parts)
        return self._parts[digest]

    async def _sealed(self, digest: Digest) -> SealedPart:
        return decode(await _fetch(self._mesh, digest), SealedPart, max_bytes=SEALED_MAX_BYTES)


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


def _bound(cache: dict[Digest, Any]) -> None:
    """Drops the oldest entries past CACHE_MAX."""
    while len(cache) > CACHE_MAX:
        cache.pop(next(iter(cache)))
