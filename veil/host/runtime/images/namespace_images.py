"""Keeps the images that a tenant has loaded for one namespace, as files of its home node. No runtime is involved.

A command changes them while the node reads: blobs are written before the list names them, and deleted after they are off the
list.
"""

import asyncio
import os
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import locked, make_folder, replace_file, replacing, sync_folder
from veil.errors import ImageUnavailable, InvalidInput
from veil.host.runtime.images.config import config_of
from veil.host.runtime.images.oci import Descriptor, ImageSource, resolve, verified
from veil.host.runtime.images.reference import ImageReference, parse_reference

FOLDER = "images"

_NAMESPACE = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")


class NamespaceImage(msgspec.Struct, frozen=True, tag="veil/namespace-image.1"):
    """Describes one loaded image. If a later image has taken its tag, ``name`` has its digest instead."""

    name: str
    digest: str
    indexes: tuple[str, ...]
    """The digests of the archive's indexes that lead to it. A registry shows one of these for the image."""
    blobs: dict[str, int]
    """The sizes of its manifest, config and layers, by their digests."""

    def is_named(self, reference: ImageReference) -> bool:
        return reference.names(self.name, (self.digest, *self.indexes))


def namespaces_in(directory: Path) -> list[str]:
    """Returns the namespaces for which images were loaded into the node in ``directory``."""
    return sorted(path.parent.name for path in presence.glob(directory, f"{FOLDER}/*/images.json"))


class NamespaceImages:
    """Reads and changes the images of ``namespace`` in a node's ``directory``. Methods block, and raise ImageUnavailable."""

    def __init__(self, directory: Path, namespace: str) -> None:
        if not _NAMESPACE.fullmatch(namespace):
            raise InvalidInput(f"{namespace!r} is not the name of a namespace", hint="`veil get namespaces` lists them")
        self._folder = directory / FOLDER / namespace
        self._list = self._folder / "images.json"
        self._blobs = self._folder / "blobs"

    def all(self) -> list[NamespaceImage]:
        try:
            return msgspec.json.decode(self._list.read_bytes(), type=list[NamespaceImage])
        except FileNotFoundError:
            return []
        except (OSError, msgspec.DecodeError) as error:
            hint = "check its permissions, or delete it and load the images again"
            raise ImageUnavailable(f"{self._list} cannot be read: {error}", hint=hint) from error

    def read(self, digest: bytes, offset: int, count: int) -> bytes | None:
        """Returns up to ``count`` bytes of the blob with this SHA-256; None if it cannot be read."""
        try:
            with (self._blobs / digest.hex()).open("rb") as file:
                return os.pread(file.fileno(), count, offset)
        except OSError, OverflowError:
            return None

    async def load(self, name: str, source: ImageSource, on_bytes: Callable[[int, int], None]) -> NamespaceImage:
        """Adds an image whole or not at all. ``on_bytes`` gets the bytes copied and the total. Raises DigestMismatch too.

        An image that had the name stays under its digest, which running workloads name.
        """
        reference = parse_reference(name)
        manifest = await resolve(source, name)
        await config_of(source, manifest, name)
        parts = {
            part.digest: part for part in (replace(manifest.descriptor, data=manifest.raw), manifest.config, *manifest.layers)
        }
        sizes = {digest: part.size_bytes for digest, part in parts.items()}
        image = NamespaceImage(
            _name_for(reference, manifest.descriptor.digest), manifest.descriptor.digest, manifest.indexes, sizes
        )
        if not image.is_named(reference):
            raise ImageUnavailable(f"the image's digest is {image.digest}, not {reference.digest}", hint="leave the digest out")
        done_bytes = 0

        def count(size_bytes: int) -> None:
            nonlocal done_bytes
            done_bytes += size_bytes
            on_bytes(done_bytes, sum(sizes.values()))

        with self._changing() as images:
            for part in parts.values():
                await self._copy(source, part, count)
            sync_folder(self._blobs)
            untagged = replace(reference, tag="")
            if (former := images.pop(image.name, None)) is not None:
                former = msgspec.structs.replace(former, name=_name_for(untagged, former.digest))
                images[former.name] = former
            images.pop(_name_for(untagged, image.digest), None)
            images[image.name] = image
        return image

    def remove(self, name: str) -> list[NamespaceImage]:
        """Removes the images that ``name`` stands for, and returns them."""
        reference = parse_reference(name)
        if not self.all():
            return []
        with self._changing() as images:
            return [images.pop(image.name) for image in list(images.values()) if image.is_named(reference)]

    async def _copy(self, source: ImageSource, part: Descriptor, count: Callable[[int], None]) -> None:
        """Copies a blob. It also replaces one that is here, so that loading an image again repairs it."""
        with replacing(self._blobs / part.digest.partition(":")[2]) as file:
            async for chunk in verified(source, part):
                count(file.write(chunk))
            file.flush()
            await asyncio.to_thread(os.fsync, file.fileno())

    @contextmanager
    def _changing(self) -> Iterator[dict[str, NamespaceImage]]:
        """Yields the images by name, stores them if the block succeeds, and deletes the blobs that no stored image has."""
        try:
            with locked(self._folder / "lock"):
                make_folder(self._blobs)
                images = {image.name: image for image in self.all()}
                try:
                    yield images
                    replace_file(self._list, msgspec.json.encode([images[name] for name in sorted(images)]))
                finally:
                    needed = {digest for image in self.all() for digest in image.blobs}
                    for path in self._blobs.iterdir():
                        if f"sha256:{path.name}" not in needed:
                            path.unlink()
        except OSError as error:
            hint = "run the command as the node's user, and check the room on that disk"
            raise ImageUnavailable(f"{self._folder} cannot be changed: {error.strerror}", hint=hint) from error


def _name_for(reference: ImageReference, digest: str) -> str:
    return str(replace(reference, digest="" if reference.tag else digest))
