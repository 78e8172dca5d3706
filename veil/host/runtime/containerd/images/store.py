"""Brings images into containerd: from a source (registry or archive) to unpacked layers and a record under the image's name.

containerd 1.6 has no service that pulls, so this does: blobs into the content store, layers into snapshots, labels that link the
documents, so that containerd's garbage collector keeps exactly what the record needs, and a lease over it all until the record is
there.
"""

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from itertools import accumulate
from pathlib import Path
from typing import Any

from veil.errors import AlreadyExists, ImageUnavailable, NotFound
from veil.host.runtime.containerd.connection import COLLECT_DEADLINE_S, ContainerdConnection
from veil.host.runtime.containerd.images import content
from veil.host.runtime.containerd.images.scoped import unpack_scoped
from veil.host.runtime.containerd.images.snapshots import Snapshots, chain_id, too_large
from veil.host.runtime.containerd.schema import message
from veil.host.runtime.images.config import parse_config
from veil.host.runtime.images.credentials import RegistryLogin, usable
from veil.host.runtime.images.layout import LayoutSource
from veil.host.runtime.images.oci import Descriptor, ImageSource, Manifest, resolve
from veil.host.runtime.images.pull_policy import ASK_TIMEOUT_S, PullPolicy, asks_again, never_pulled
from veil.host.runtime.images.reference import ImageReference, parse_reference
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.ports import Image as NamedImage

log = logging.getLogger(__name__)

PARALLEL_BLOBS = 3
LABEL_PULLED = "veil.dev/pulled"
"""This label marks the record of an image that came from a registry, and could come from there again."""
LABEL_GUARDED = "veil.dev/guarded"
"""This label marks an image that was fetched with a caller's own login: the registry says who else may have it."""
LABEL_FOR_ALL = "veil.dev/for-all"
"""This label of a pulled image says whether callers that are not trusted may use it without asking the registry."""
LABEL_INDEXES = "veil.dev/indexes"
"""This label of a loaded image has the digests of its archive's indexes. A registry shows one of these for the image."""


@dataclass(frozen=True, slots=True)
class UnpackedImage:
    """An unpacked image: its manifest's digest, its layers' snapshots from the bottom up, the config's defaults for a process."""

    digest: str
    layers: tuple[str, ...]
    config: dict[str, Any] = field(default_factory=dict)

    @property
    def chain(self) -> str:
        """The top snapshot, on which a container's own is made."""
        return self.layers[-1] if self.layers else ""


class ContainerdImages:
    """Pulls, loads and removes the images of one namespace."""

    def __init__(self, connection: ContainerdConnection, snapshots: Snapshots, registries: Registries) -> None:
        self._registries = registries
        self._connection = connection
        self._snapshots = snapshots
        self._known: dict[str, UnpackedImage] = {}
        self._pulls: dict[str, asyncio.Lock] = {}
        self._granted: set[tuple[str, str, RegistryLogin]] = set()
        """Holds the guarded images that the registry has granted, as (name, manifest digest, login)."""
        self._given_to_all: set[tuple[str, str]] = set()
        """Holds the images that the registry has granted to an untrusted caller, as (name, manifest digest)."""

    async def get(self, name: str) -> UnpackedImage:
        """Returns an image. Raises ImageUnavailable when it is not here, whole and unpacked."""
        return (await self._find(str(parse_reference(name))))[0]

    async def _find(self, full_name: str) -> tuple[UnpackedImage, Mapping[str, str]]:
        """Returns an image, and the labels of its record."""
        try:
            record = await self._record_of(full_name)
            image = self._known.get(record.target.digest) or await self._read(full_name, record.target.digest)
        except NotFound as error:
            raise ImageUnavailable(f"image {full_name} is not on this node", hint="pull it first") from error
        self._known[record.target.digest] = image
        return image, record.labels

    async def _record_of(self, full_name: str) -> Any:
        """Returns the record of that name, or of a loaded image with that digest. Raises NotFound."""
        try:
            return (await self._connection.call("images", "Get", name=full_name)).image
        except NotFound:
            if (reference := parse_reference(full_name)).digest:
                for record in (await self._connection.call("images", "List")).images:
                    if reference.names(record.name, _digests(record)):
                        return record
            raise

    async def pull_scoped(
        self, reference: ImageReference, source: ImageSource, policy: PullPolicy | None, most_bytes: int | None
    ) -> str:
        """Does what :meth:`pull` does for an image with a scope, which comes from ``source``."""
        full_name = str(reference)
        async with self._pulls.setdefault(full_name, asyncio.Lock()):
            with contextlib.suppress(ImageUnavailable):
                if await self._snapshots.exists((await self.get(full_name)).chain):
                    return reference.digest
            if policy is PullPolicy.NEVER:
                raise never_pulled(reference, guarded=False)
            async with self._connection.lease(collects=True) as lease:
                manifest, chain = await unpack_scoped(
                    self._connection, self._snapshots, reference, source, lease=lease, most_bytes=most_bytes
                )
                await self._store_manifest(manifest, chain, lease)
                await self._record(full_name, manifest, lease, {LABEL_PULLED: "true"})
        return reference.digest

    async def pull(
        self, name: str, login: RegistryLogin | None, policy: PullPolicy | None, *, trusted: bool, most_bytes: int | None = None
    ) -> str:
        """Makes an image present and returns its digest.

        ``login`` is the caller's own. For ``trusted`` see :class:`Registries`. ``most_bytes`` limits the image's size, packed or
        unpacked, including the layers that are here already. Raises ImageUnavailable, DigestMismatch.
        """
        reference = parse_reference(name)
        own_login = usable(login)
        full_name = str(reference)
        local_digest = ""
        may_use_local = False
        pulled = False
        async with self._pulls.setdefault(full_name, asyncio.Lock()):
            with contextlib.suppress(ImageUnavailable):
                image, labels = await self._find(full_name)
                if await self._snapshots.exists(image.chain):
                    local_digest = image.digest
                    pulled = LABEL_PULLED in labels
                    may_use_local = await self._may_use_local(reference, local_digest, labels, own_login, trusted=trusted)
            if may_use_local and not asks_again(reference, policy, pulled=pulled):
                return local_digest
            if policy is PullPolicy.NEVER:
                raise never_pulled(reference, guarded=bool(local_digest))
            can_fall_back = may_use_local and policy is None
            try:
                ask_timeout_s = ASK_TIMEOUT_S if can_fall_back else None
                return await self._fetch(
                    reference, login, local_digest, trusted=trusted, ask_timeout_s=ask_timeout_s, most_bytes=most_bytes
                )
            except ImageUnavailable as error:
                if not can_fall_back:
                    raise
                log.warning("%s: using the local image, which may be out of date", error.message)
                return local_digest

    async def _may_use_local(
        self,
        reference: ImageReference,
        local_digest: str,
        labels: Mapping[str, str],
        own_login: RegistryLogin | None,
        *,
        trusted: bool,
    ) -> bool:
        """True if the caller may have the image that is here without asking the registry."""
        full_name = str(reference)
        if LABEL_GUARDED in labels:
            return own_login is not None and (full_name, local_digest, own_login) in self._granted
        if trusted or LABEL_PULLED not in labels or (full_name, local_digest) in self._given_to_all:
            return True
        if LABEL_FOR_ALL in labels:
            return labels[LABEL_FOR_ALL] == "true"
        return await asyncio.to_thread(self._registries.gives_to_all, reference)  # an earlier version fetched it

    async def _fetch(
        self,
        reference: ImageReference,
        login: RegistryLogin | None,
        local_digest: str,
        *,
        trusted: bool,
        ask_timeout_s: float | None,
        most_bytes: int | None,
    ) -> str:
        """Fetches the registry's current image, unless its digest is ``local_digest``. Returns the digest."""
        full_name = str(reference)
        own_login = usable(login)
        used_login = await asyncio.to_thread(self._registries.login, login, reference, trusted=trusted)
        async with contextlib.AsyncExitStack() as stack:
            try:
                async with asyncio.timeout(ask_timeout_s):
                    source = await stack.enter_async_context(self._registries.source(reference, used_login, trusted=trusted))
                    manifest = await resolve(source, full_name)
            except TimeoutError as error:
                raise ImageUnavailable(f"image {full_name}: its registry did not answer within {ask_timeout_s} s") from error
            digest = manifest.descriptor.digest
            if digest != local_digest:
                for_all = not trusted or await asyncio.to_thread(self._registries.gives_to_all, reference)
                labels = {LABEL_PULLED: "true", LABEL_FOR_ALL: str(for_all).lower()}
                labels |= {LABEL_GUARDED: "true"} if own_login is not None else {}
                await self._ingest(full_name, source, manifest, labels=labels, most_bytes=most_bytes)
        if own_login is not None:
            self._granted.add((full_name, digest, own_login))
        elif not trusted:
            self._given_to_all.add((full_name, digest))
        return digest

    async def list(self) -> list[NamedImage]:
        records = (await self._connection.call("images", "List")).images
        return [NamedImage(name=image.name, pulled=LABEL_PULLED in image.labels, digests=_digests(image)) for image in records]

    async def size_bytes(self, name: str) -> int:
        try:
            image = await self.get(name)
        except ImageUnavailable:
            return 0
        return sum([await self._snapshots.usage(layer) for layer in image.layers])

    async def remove(self, name: str) -> None:
        """Removes an image; containerd collects what nothing else needs before it answers."""
        with contextlib.suppress(NotFound):
            await self._connection.call("images", "Delete", deadline_s=COLLECT_DEADLINE_S, name=name, sync=True)

    async def load(self, name: str, archive: Path) -> str:
        """Loads an archive under ``name`` and returns its digest. Raises ImageUnavailable, DigestMismatch."""
        async with LayoutSource(archive) as source:
            full_name = str(parse_reference(name))
            manifest = await resolve(source, full_name)
            await self._ingest(full_name, source, manifest, labels={LABEL_INDEXES: " ".join(manifest.indexes)})
            return manifest.descriptor.digest

    async def _ingest(
        self,
        name: str,
        source: ImageSource,
        manifest: Manifest,
        *,
        labels: Mapping[str, str],
        most_bytes: int | None = None,
    ) -> None:
        if most_bytes is not None and sum(layer.size_bytes for layer in manifest.layers) > most_bytes:
            raise too_large()
        slots = asyncio.Semaphore(PARALLEL_BLOBS)  # noqa: TID251 - only one image's blobs fill it
        async with self._connection.lease() as lease:

            async def fetch(descriptor: Descriptor) -> None:
                async with slots:
                    await content.write(
                        self._connection,
                        descriptor.digest,
                        descriptor.size_bytes,
                        _once(descriptor.data) if descriptor.data else source.blob(descriptor),
                        labels={},
                        lease=lease,
                    )

            try:
                async with asyncio.TaskGroup() as group:
                    for descriptor in {manifest.config, *manifest.layers}:
                        group.create_task(fetch(descriptor))
            except ExceptionGroup as errors:
                raise errors.exceptions[0] from None
            chain = await self._unpack(manifest, name, lease, most_bytes)
            await self._store_manifest(manifest, chain, lease)
            await self._record(name, manifest, lease, labels)

    async def _unpack(self, manifest: Manifest, name: str, lease: str, most_bytes: int | None) -> str:
        diff_ids = parse_config(await content.read_json(self._connection, manifest.config.digest), name).diff_ids
        if len(diff_ids) != len(manifest.layers):
            raise ImageUnavailable(f"image {name}: its config does not match its layers", hint="rebuild the image")
        chain = ""
        room = await self._snapshots.room(most_bytes)
        for layer, diff_id in zip(manifest.layers, diff_ids, strict=True):
            chain = await self._snapshots.unpack(layer, diff_id, chain, lease=lease, room=room)
            room = await self._snapshots.room_after(room, chain)
        return chain

    async def _store_manifest(self, manifest: Manifest, chain: str, lease: str) -> None:
        """Stores the manifest with containerd's usual labels: it keeps its parts, and the config keeps the snapshot."""
        labels = {"containerd.io/gc.ref.content.config": manifest.config.digest}
        labels |= {f"containerd.io/gc.ref.content.l.{i}": layer.digest for i, layer in enumerate(manifest.layers)}
        await content.label(
            self._connection,
            manifest.config.digest,
            {f"containerd.io/gc.ref.snapshot.{self._snapshots.snapshotter}": chain},
        )
        descriptor = manifest.descriptor
        await content.write(
            self._connection, descriptor.digest, descriptor.size_bytes, _once(manifest.raw), labels=labels, lease=lease
        )

    async def _record(self, name: str, manifest: Manifest, lease: str, labels: Mapping[str, str]) -> None:
        descriptor = manifest.descriptor
        target = message("containerd.types.Descriptor")(
            media_type=descriptor.media_type, digest=descriptor.digest, size=descriptor.size_bytes
        )
        image = message("containerd.services.images.v1.Image")(name=name, target=target, labels=labels)
        try:
            await self._connection.call("images", "Create", lease=lease, image=image)
        except AlreadyExists:
            await self._connection.call("images", "Update", lease=lease, image=image)

    async def _read(self, name: str, digest: str) -> UnpackedImage:
        """Reads a stored image. ``digest`` names its manifest, or an index if another program has stored it."""
        manifest = await resolve(_StoredDocuments(self._connection, digest), name)
        config = parse_config(await content.read_json(self._connection, manifest.config.digest), name)
        reference = parse_reference(name)
        layers = tuple(accumulate(config.diff_ids, partial(chain_id, scope=reference.scope), initial=""))[1:]
        return UnpackedImage(reference.digest if reference.scope else manifest.descriptor.digest, layers, config.defaults)


def _digests(record: Any) -> tuple[str, ...]:
    """Returns the digests that also find a loaded image. A pulled image has none, because access to it goes by its name."""
    return () if LABEL_PULLED in record.labels else (record.target.digest, *record.labels.get(LABEL_INDEXES, "").split())


class _StoredDocuments:
    """An ImageSource of the documents that containerd has."""

    def __init__(self, connection: ContainerdConnection, digest: str) -> None:
        self._connection = connection
        self._digest = digest

    async def root(self) -> tuple[bytes, str]:
        return await content.read(self._connection, self._digest), ""

    async def document(self, descriptor: Descriptor) -> bytes:
        return await content.read(self._connection, descriptor.digest)

    def blob(self, descriptor: Descriptor) -> AsyncIterator[bytes]:
        raise NotImplementedError("layers are unpacked already")


async def _once(data: bytes) -> AsyncIterator[bytes]:
    yield data
