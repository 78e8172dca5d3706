"""Fetches, serves and finally deletes the keys to namespaces' names.

A key reaches a node in two ways. It is sealed to the home nodes and kept by other members, exactly as a Secret is. And each node
that has it gives it to the nodes of the owner, the viewers and the editors, by its own reading of the chain.
"""

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from veil.base.identity import Identity
from veil.base.types import Digest, NamespaceId, PeerId, Secret, namespace_object_id, namespace_of
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import Forbidden, MeshUnavailable, NotFound, Unavailable, Untrusted, VeilError
from veil.model.store.deleted_claims import HELD_S
from veil.model.store.projection import Projection
from veil.model.store.tables import LIVES, NAMESPACES, NODES, OWNER_ROLES, RIGHTS, ROLES
from veil.model.wire.aliases import NameKey
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import KINDS, Envelope
from veil.model.wire.peers.views import NAME_KEY, NameKeyAnswer, NameKeyQuestion
from veil.model.wire.sealed import make_part, new_content_key, open_part, part_of
from veil.secrecy.access.access import Access
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.names.key_files import KeptKey, KeyFiles
from veil.secrecy.objects.sealing import Homes

log = logging.getLogger(__name__)

ASK_DEADLINE_S = 5.0


class NameKeys:
    """Keeps the projection's name book equal to what this node may know. ``on_change`` is called after a change."""

    def __init__(
        self,
        directory: Path | None,
        identity: Identity,
        mesh: Mesh,
        projection: Projection,
        on_change: Callable[[], None] = lambda: None,
    ) -> None:
        self._files = KeyFiles(directory, identity)
        self._mesh = mesh
        self._projection = projection
        self._names = projection.names
        self._access = Access(projection)
        self._contents = Contents(mesh, identity, projection)
        self._on_change: Callable[[], None] = lambda: None
        self._rights_as_of = -1
        self._wanted: set[NamespaceId] = set()
        """The namespaces with hidden names that this node may know."""
        projection.subscribe_objects(self._on_object)
        projection.subscribe(self._follow_rights)
        self._follow_rights()
        self._on_change = on_change
        mesh.serve(NAME_KEY, CheckedHandler(self._check, self._serve))

    def _on_object(self, key: tuple[int, bytes]) -> None:
        if key[0] == KINDS["Namespace"]:
            self._rights_as_of = -1

    def _follow_rights(self) -> None:
        revision = self._projection.revision_of(LIVES, NAMESPACES, NODES, OWNER_ROLES, RIGHTS, ROLES)
        if revision == self._rights_as_of:
            return
        namespaces = (namespace_of(row.object_id) for row in self._projection.objects(KINDS["Namespace"]))
        hidden_namespaces = filter(self._names.fingerprint, namespaces)
        previously_wanted = self._wanted
        self._rights_as_of = revision
        self._wanted = {namespace for namespace in hidden_namespaces if self._access.knows_names(self._mesh.peer_id, namespace)}
        for namespace in previously_wanted | self._wanted:
            self._update_book(namespace)

    def _update_book(self, namespace: NamespaceId) -> None:
        previous_revision = self._names.revision
        self._names.set_key(namespace, self._kept_key(namespace) if namespace in self._wanted else None)
        if self._names.revision != previous_revision:
            self._on_change()

    def _kept_key(self, namespace: NamespaceId) -> NameKey | None:
        """Returns the present key. Another owner can create a deleted namespace with the old fingerprint, and must not get it."""
        kept = self._files.kept.get((namespace, self._names.fingerprint(namespace)))
        if kept is None:
            return None
        is_present = kept.life == self._projection.life(namespace).name or self._access.is_own(self._mesh.peer_id, namespace)
        return kept.key if is_present else None

    # making and deleting

    def create(self, namespace: NamespaceId) -> NameKey:
        """Returns a new key, which is on the disk before the chain names it. Raises StorageUnavailable."""
        kept = KeptKey(namespace=namespace, secret=new_content_key().reveal(), life=None)
        self._files.put(kept)
        return kept.key

    def earlier_keys(self, namespace: NamespaceId) -> list[NameKey]:
        """Returns the keys that this node still has of a deleted namespace."""
        return [kept.key for kept in self._files.kept.values() if kept.namespace == namespace]

    def note_use(self) -> None:
        """Records which keys are in use, and since when the others are not. Level-triggered."""
        if (tip := self._projection.tip()) is None:
            return
        for kept in list(self._files.kept.values()):
            space = self._names.namespace_envelope(kept.namespace)
            life = self._projection.life(kept.namespace).name
            if space is not None and self._names.key(kept.namespace) == kept.key:
                self._files.put(replace(kept, life=life, copies=kept.copies | {space.steering.sealed_key}, unused_since_s=None))
            elif kept.unused_since_s is None:
                self._files.put(replace(kept, unused_since_s=tip.timestamp_s))

    async def sweep(self) -> None:
        """Deletes the keys that have been unused for as long as a deleted claim's data is held. The view must be complete."""
        self.note_use()
        tip = self._projection.tip()
        for kept in list(self._files.kept.values()):
            if tip is not None and kept.unused_since_s is not None and tip.timestamp_s >= kept.unused_since_s + HELD_S:
                space = self._names.namespace_envelope(kept.namespace)
                self._files.delete(kept)
                if space is None or space.name_key != kept.key.fingerprint:
                    await self._drop_copies(kept)

    async def _drop_copies(self, kept: KeptKey) -> None:
        """Drops the key's sealed copies with the key, even if :mod:`veil.secrecy.objects.sweep` would still wait.

        It drops only what the key opens, because an owner may have named another owner's content.
        """
        for digest in map(Digest, kept.copies):
            with suppress(NotFound, Untrusted):
                if digest and await self._mesh.has(digest):
                    open_part(part_of(await self._mesh.get(digest), namespace_object_id(kept.namespace)), kept.key.secret)
                    await self._mesh.drop(digest)

    # the copy for home nodes

    async def is_sealed_to(self, homes: Homes, space: Envelope, key: NameKey) -> bool:
        """True if all ``homes`` can open the copy that the Namespace names."""
        try:
            part = await self._contents.sealed_part(space, Digest(space.steering.sealed_key))
            return open_part(part, key.secret) == homes.life and set(homes.peers) <= {home for home, _ in part.homes}
        except Unavailable, Untrusted:
            return False

    # getting

    async def sync(self) -> None:
        """Gets the keys that this node may have and lacks. Level-triggered."""

        async def try_to_get(namespace: NamespaceId) -> None:
            try:
                await self.get(namespace)
            except VeilError as error:
                log.debug("%s", error.message)

        await asyncio.gather(*map(try_to_get, filter(self._names.lacks_key, self._wanted)))

    async def get(self, namespace: NamespaceId) -> NameKey:
        """Returns the key of a namespace with hidden names.

        Raises Forbidden if this node may not have it, MeshUnavailable while no node gives it, and NotFound if none ever will.
        """
        if (key := self._names.key(namespace)) is not None:
            return key
        space = self._names.namespace_envelope(namespace)
        life = self._projection.life(namespace).name
        if space is None or namespace not in self._wanted:
            raise Forbidden(
                f"this node's operator may not write in the namespace {space.name if space else namespace.hex()}",
                hint="ask its owner to add the account to the Namespace's editors",
            )
        key = await self._open_copy(space) or await self._ask_others(space)
        self._files.put(KeptKey(namespace=namespace, secret=key.secret.reveal(), life=life))
        self._update_book(namespace)
        return key

    async def _open_copy(self, space: Envelope) -> NameKey | None:
        with suppress(Unavailable, Untrusted):
            secret = await self._contents.key(space, Digest(space.steering.sealed_key))
            if secret is not None and NameKey(secret).fingerprint == space.name_key:
                return NameKey(secret)
        return None

    async def _ask_others(self, space: Envelope) -> NameKey:
        """Asks the nodes that may have the key, also former home nodes. Raises MeshUnavailable, NotFound."""
        namespace = namespace_of(space.object_id)
        members = self._projection.members()
        try:
            readers = members.keys() & await self._contents.readers(space, Digest(space.steering.sealed_key))
            may_return = bool(readers)
        except Unavailable, Untrusted:
            readers = set()
            may_return = True
        others = {peer for peer in members if self._access.knows_names(peer, namespace)} - readers
        dead = {member.peer for member in self._mesh.members() if member.state is PeerState.DEAD}
        question = encode(NameKeyQuestion(namespace=namespace, fingerprint=space.name_key))
        for peer in (*readers, *others):
            may_return |= peer in dead
            if peer == self._mesh.peer_id or peer in dead:
                continue
            try:
                answer = decode(await self._mesh.request(peer, NAME_KEY, question, deadline_s=ASK_DEADLINE_S), NameKeyAnswer)
            except VeilError:
                may_return = True
                continue
            if answer.key and (key := NameKey(Secret(answer.key))).fingerprint == space.name_key:
                return key
        if may_return:
            raise MeshUnavailable(
                f"no node that answers has the key to the names in the namespace {space.name}",
                hint="start one of its home nodes, or restore one from a backup; if all are lost, remove them from the cluster",
            )
        raise NotFound(
            f"the key to the names in the namespace {space.name} was lost with its home nodes",
            hint="its owner's next write there makes a new key",
        )

    async def _check(self, sender: PeerId, payload: bytes) -> tuple[NamespaceId, Envelope]:
        question = decode(payload, NameKeyQuestion)
        space = self._names.namespace_envelope(question.namespace)
        if space is None or space.name_key != question.fingerprint or not self._access.knows_names(sender, question.namespace):
            raise Forbidden("the key to a namespace's names is for its home nodes, viewers and editors")
        return question.namespace, space

    async def _serve(self, request: tuple[NamespaceId, Envelope]) -> bytes:
        namespace, space = request
        key = self._kept_key(namespace) or await self._open_copy(space)
        return encode(NameKeyAnswer(key=key.secret.reveal() if key else b""))


def seal_key(key: NameKey, namespace: NamespaceId, homes: Homes) -> bytes:
    """Returns the copy for home nodes: a part whose content key is ``key``.

    Its plaintext is the namespace's life, so that other nodes with the key can tell which life the copy is for.
    """
    namespace_object = namespace_object_id(namespace)
    return encode(
        make_part(
            homes.life,
            key.secret,
            piece="resources",
            object_id=namespace_object,
            epoch=0,
            threshold=1,
            shares=(),
            homes=homes.peers,
            life=homes.life,
        )
    )
