"""Brings images into containerd: from a source (registry or archive) to unpacked layers and a record under the image's name.

containerd 1.6 has no service that pulls, so this does: blobs into the content store, layers into snapshots, labels from
document to document so that containerd's garbage collector keeps exactly what the record needs, and a lease over it all until
the record is there.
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
from veil.runtime.containerd.connection import COLLECT_DEADLINE_S, ContainerdConnection
from veil.runtime.containerd.images import content
from veil.runtime.containerd.images.scoped import unpack_scoped
from veil.runtime.containerd.images.snapshots import Snapshots, chain_id, too_large
from veil.runtime.containerd.schema import message
from veil.runtime.images.config import parse_config
from veil.runtime.images.credentials import RegistryLogin, usable
from veil.runtime.images.layout import LayoutSource
from veil.runtime.images.oci import Descriptor, ImageSource, Manifest, resolve
from veil.runtime.images.pull_policy import ASK_TIMEOUT_S, PullPolicy, asks_again, never_pulled
from veil.runtime.images.reference import ImageReference, parse_reference
from veil.runtime.images.registries import Registries
from veil.runtime.ports import Image as NamedImage

log = logging.getLogger(__name__)

PARALLEL_BLOBS = 3
LABEL_PULLED = "veil.dev/pulled"
"""This label marks the record of an image that came from a registry, and could come from there again."""
LABEL_GUARDED = "veil.dev/guarded"
"""This label marks an image that was fetched with a caller's own login: the registry says who else may have it."""
LABEL_FOR_ALL = "veil.dev/for-all"
"""This label of a pulled image says whether callers that are not trusted may have it without a question."""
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
        """The snapshot to stand on."""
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
        """Names with the manifest that the registry gave to this login, of those that are guarded."""
        self._given_to_all: set[tuple[str, str]] = set()
        """Names with the manifest that the registry gave to a caller that is not trusted."""

    async def get(self, name: str) -> UnpackedImage:
        """Returns an image. Raises ImageUnavailable when it is not here, whole and unpacked."""
        return (await self._find(str(parse_reference(name))))[0]

    async def _find(self, full: str) -> tuple[UnpackedImage, Mapping[str, str]]:
        """Returns an image, and the labels of its record."""
        try:
            record = await self._record_of(full)
            image = self._known.get(record.target.digest) or await self._read(full, record.target.digest)
        except NotFound as error:
            raise ImageUnavailable(f"image {full} is not on this node", hint="pull it first") from error
        self._known[record.target.digest] = image
        return image, record.labels

    async def _record_of(self, full: str) -> Any:
        """Returns the record of that name, or of a loaded image with that digest. Raises NotFound."""
        try:
            return (await self._connection.call("images", "Get", name=full)).image
        except NotFound:
            if (reference := parse_reference(full)).digest:
                for record in (await self._connection.call("images", "List")).images:
                    if reference.names(record.name, _digests(record)):
                        return record
            raise

    async def pull_scoped(
        self, reference: ImageReference, source: ImageSource, policy: PullPolicy | None, most_bytes: int | None
    ) -> str:
        """Does what :meth:`pull` does for an image with a scope, which comes from ``source``."""
        full = str(reference)
        async with self._pulls.setdefault(full, asyncio.Lock()):
            with contextlib.suppress(ImageUnavailable):
                if await self._snapshots.exists((await self.get(full)).chain):
                    return reference.digest
            if policy is PullPolicy.NEVER:
                raise never_pulled(reference, guarded=False)
            async with self._connection.lease(collects=True) as lease:
                manifest, chain = await unpack_scoped(
                    self._connection, self._snapshots, reference, source, lease=lease, most_bytes=most_bytes
                )
                await self._store_manifest(manifest, chain, lease)
                await self._record(full, manifest, lease, {LABEL_PULLED: "true"})
        return reference.digest

    async def pull(
        self, name: str, login: RegistryLogin | None, policy: PullPolicy | None, *, trusted: bool, most_bytes: int | None = None
    ) -> str:
        """Makes an image present and returns its digest.

        ``login``: the caller's own; ``trusted``: see :class:`Registries`; ``most_bytes``: what the image may take,
        packed or unpacked, with the layers that are here already. Raises ImageUnavailable, DigestMismatch.
        """
        reference, own = parse_reference(name), usable(login)
        full, here, is_given, pulled = str(reference), "", False, False
        async with self._pulls.setdefault(full, asyncio.Lock()):
            with contextlib.suppress(ImageUnavailable):
                image, labels = await self._find(full)
                if await self._snapshots.exists(image.chain):
                    here, pulled = image.digest, LABEL_PULLED in labels
                    is_given = await self._is_given(reference, here, labels, own, trusted=trusted)
            if is_given and not asks_again(reference, policy, pulled=pulled):
                return here
            if policy is PullPolicy.NEVER:
                raise never_pulled(reference, guarded=bool(here))
            would_do = is_given and policy is None
            try:
                ask_timeout_s = ASK_TIMEOUT_S if would_do else None
                return await self._fetch(
                    reference, login, here, trusted=trusted, ask_timeout_s=ask_timeout_s, most_bytes=most_bytes
                )
            except ImageUnavailable as error:
                if not would_do:
                    raise
                log.warning("%s: using the local image, which may be out of date", error.message)
                return here

    async def _is_given(
        self, reference: ImageReference, here: str, labels: Mapping[str, str], own: RegistryLogin | None, *, trusted: bool
    ) -> bool:
        """True if the caller may have the image that is here without the registry's word."""
        full = str(reference)
        if LABEL_GUARDED in labels:
            return own is not None and (full, here, own) in self._granted
        if trusted or LABEL_PULLED not in labels or (full, here) in self._given_to_all:
            return True
        if LABEL_FOR_ALL in labels:
            return labels[LABEL_FOR_ALL] == "true"
        return await asyncio.to_thread(self._registries.gives_to_all, reference)  # an earlier version fetched it

    async def _fetch(
        self,
        reference: ImageReference,
        login: RegistryLogin | None,
        here: str,
        *,
        trusted: bool,
        ask_timeout_s: float | None,
        most_bytes: int | None,
    ) -> str:
        """What the registry has now, unless that is ``here``."""
        full, own = str(reference), usable(login)
        used = await asyncio.to_thread(self._registries.login, login, reference, trusted=trusted)
        async with contextlib.AsyncExitStack() as stack:
            try:
                async with asyncio.timeout(ask_timeout_s):
                    source = await stack.enter_async_context(self._registries.source(reference, used, trusted=trusted))
                    manifest = await resolve(source, full)
            except TimeoutError as error:
                raise ImageUnavailable(f"image {full}: its registry did not answer within {ask_timeout_s} s") from error
            digest = manifest.descriptor.digest
            if digest != here:
                for_all = not trusted or await asyncio.to_thread(self._registries.gives_to_all, reference)
                labels = {LABEL_PULLED: "true", LABEL_FOR_ALL: str(for_all).lower()}
                labels |= {LABEL_GUARDED: "true"} if own is not None else {}
                await self._ingest(full, source, manifest, labels=labels, most_bytes=most_bytes)
        if own is not None:
            self._granted.add((full, digest, own))
        elif not trusted:
            self._given_to_all.add((full, digest))
        return digest

    async def list(self) -> "list[NamedImage]":
        found = (await self._connection.call("images", "List")).images
        return [NamedImage(name=image.name, pulled=LABEL_PULLED in image.labels, digests=_digests(image)) for image in found]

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
            full = str(parse_reference(name))
            manifest = await resolve(source, full)
            await self._ingest(full, source, manifest, labels={LABEL_INDEXES: " ".join(manifest.indexes)})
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
        chain, room = "", await self._snapshots.room(most_bytes)
        for layer, diff_id in zip(manifest.layers, diff_ids, strict=True):
            chain = await self._snapshots.unpack(layer, diff_id, chain, lease=lease, room=room)
            room = await self._snapshots.less(room, chain)
        return chain

    async def _store_manifest(self, manifest: Manifest, chain: str, lease: str) -> None:
        """The manifest keeps its parts, the config keeps the snapshot: containerd's own convention."""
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
        """``digest``: what the name stands for, a manifest or (as others file images here) an index."""
        manifest = await resolve(_Kept(self._connection, digest), name)
        config = parse_config(await content.read_json(self._connection, manifest.config.digest), name)
        reference = parse_reference(name)
        layers = tuple(accumulate(config.diff_ids, partial(chain_id, scope=reference.scope), initial=""))[1:]
        return UnpackedImage(reference.digest if reference.scope else manifest.descriptor.digest, layers, config.defaults)


def _digests(record: Any) -> tuple[str, ...]:
    """A pulled image has none: whether a caller may have it is decided by its name."""
    return () if LABEL_PULLED in record.labels else (record.target.digest, *record.labels.get(LABEL_INDEXES, "").split())


class _Kept:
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
