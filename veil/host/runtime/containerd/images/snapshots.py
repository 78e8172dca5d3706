"""Makes root file systems: image layers unpacked one on the other, and a writable snapshot on top for each container.

A committed snapshot is named by its chain id (OCI image specification), so that images share their layers on disk. A
container's snapshot has the container's id as key and exists only below the container's record, see ``driver``.

2 MiB of an image can be 2 GiB on the disk, and nothing says so before. So the disk is watched while its layers are unpacked.
"""

import asyncio
import contextlib
import secrets
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, NamedTuple

import psutil

from veil.errors import AlreadyExists, DigestMismatch, ImageUnavailable, NotFound, RuntimeUnavailable
from veil.host.runtime.containerd.connection import ContainerdConnection
from veil.host.runtime.containerd.images import content
from veil.host.runtime.containerd.schema import message
from veil.host.runtime.images.oci import Descriptor, sha256
from veil.host.runtime.machine.disk_use import with_inodes

UNPACK_DEADLINE_S = 3600.0
"""How long one layer may take to unpack: 64 GiB at 20 MB/s."""

IMAGE_MAX_BYTES = 64 << 30
"""How large one image's new layers may be, unpacked: more than images with a large model in them have."""

SPARED_BYTES = 1 << 30
"""How much of the disk an image must leave free. If little is free, it must leave half of that."""

LOOK_S = 0.25
"""How often the disk is looked at while a layer unpacks: some 100 MB are written in that time."""


class ImageRoom(NamedTuple):
    """Says when the unpacking of an image is broken off."""

    least_free_bytes: int
    left_bytes: int | None
    """How much its remaining layers may take. The layers themselves are measured, so other writes to the disk do not count."""


def too_large() -> ImageUnavailable:
    """Returns the one error for an image that is over its limit or fills the disk."""
    return ImageUnavailable(
        "unpacked, the image is too large for this node's disk", hint="make it smaller, or see VEIL_IMAGE_MAX_GIB"
    )


class Snapshots:
    """Keeps the snapshots of one snapshotter (``overlayfs`` or ``native``)."""

    def __init__(self, connection: ContainerdConnection, snapshotter: str, image_max_bytes: int = IMAGE_MAX_BYTES) -> None:
        self._connection = connection
        self._image_max_bytes = image_max_bytes
        self.snapshotter = snapshotter

    async def root(self) -> Path:
        """Returns where the snapshotter keeps its snapshots on the machine's disk. Raises RuntimeUnavailable."""
        kind = "io.containerd.snapshotter.v1"
        filters = [f"type=={kind},id=={self.snapshotter}", "type==io.containerd.content.v1"]
        plugins = (await self._connection.call("introspection", "Plugins", filters=filters)).plugins
        roots = {plugin.type: plugin.exports.get("root", "") for plugin in plugins}
        if roots.get(kind):
            return Path(roots[kind])
        if kind in roots and (content_root := roots.get("io.containerd.content.v1")):  # native reports no root: it is beside this
            return Path(content_root).parent / f"{kind}.{self.snapshotter}"
        raise RuntimeUnavailable(f"containerd has no snapshotter {self.snapshotter}", hint="set VEIL_CONTAINERD_SNAPSHOTTER")

    async def exists(self, key: str) -> bool:
        try:
            await self._call("Stat", key=key)
        except NotFound:
            return False
        return True

    async def prepare(self, key: str, parent: str, *, lease: str = "") -> Any:
        """Makes a writable snapshot on ``parent``, unless it is there already, and returns its mounts."""
        try:
            return (await self._call("Prepare", lease=lease, key=key, parent=parent)).mounts
        except AlreadyExists:
            return (await self._call("Mounts", key=key)).mounts

    @contextlib.asynccontextmanager
    async def borrowed(self, key: str, parent: str) -> AsyncIterator[Any]:
        """Yields the mounts of a snapshot that no container owns. Only its lease keeps the garbage collector from removing it."""
        async with self._connection.lease() as lease:
            await self.remove(key)
            try:
                yield await self.prepare(key, parent, lease=lease)
            finally:
                await self.remove(key)

    async def mounts(self, key: str) -> Any | None:
        """Returns a snapshot's mounts; None when there is no such snapshot."""
        try:
            return (await self._call("Mounts", key=key)).mounts
        except NotFound:
            return None

    async def usage(self, key: str) -> int:
        """Returns the bytes that the snapshot itself takes, without those below it; 0 when there is none.

        Many empty files count, too.
        """
        try:
            usage = await self._call("Usage", key=key)
        except NotFound:
            return 0
        return with_inodes(usage.size, usage.inodes)

    async def remove(self, key: str) -> None:
        with contextlib.suppress(NotFound):
            await self._call("Remove", key=key)

    async def room(self, most_bytes: int | None) -> ImageRoom:
        """Returns the room for an image, from the free space and from the image's own limit, if it has one."""
        free_bytes = await self._free_bytes()
        if most_bytes is None:
            return ImageRoom(least_free_bytes(free_bytes, self._image_max_bytes), None)
        return ImageRoom(least_free_bytes(free_bytes, free_bytes), min(most_bytes, self._image_max_bytes))

    async def room_after(self, room: ImageRoom, key: str) -> ImageRoom:
        """Returns the room that a snapshot leaves. Raises ImageUnavailable if it takes more than there is."""
        if room.left_bytes is None:
            return room
        if (left_bytes := room.left_bytes - await self.usage(key)) < 0:
            raise too_large()
        return ImageRoom(room.least_free_bytes, left_bytes)

    async def check_fit(self, room: ImageRoom, size_bytes: int) -> None:
        """Raises ImageUnavailable if so many bytes are more than the room."""
        is_over_limit = room.left_bytes is not None and size_bytes > room.left_bytes
        if is_over_limit or await self._free_bytes() - size_bytes < room.least_free_bytes:
            raise too_large()

    async def keep(self, key: str, lease: str) -> bool:
        """Puts a snapshot under the lease; False if there is none."""
        await content.keep(self._connection, lease, key, f"snapshots/{self.snapshotter}")
        return await self.exists(key)

    async def _free_bytes(self) -> int:
        return (await asyncio.to_thread(psutil.disk_usage, str(await self.root()))).free

    async def unpack(self, layer: Descriptor, diff_id: str, parent: str, *, lease: str, room: ImageRoom, scope: str = "") -> str:
        """Unpacks ``layer`` on ``parent``, unless that was done already, and returns the chain id.

        Raises DigestMismatch, ImageUnavailable.
        """
        chain = chain_id(parent, diff_id, scope)
        if await self.keep(chain, lease):
            return chain
        key = f"extract-{secrets.token_hex(8)} {chain}"
        labels = {"containerd.io/snapshot.ref": chain}
        prepared = await self._call("Prepare", lease=lease, key=key, parent=parent, labels=labels)
        try:
            applying = asyncio.create_task(self._apply(layer, diff_id, prepared.mounts, lease))
            await self._wait_within_room(applying, key, room)
            await self._call("Commit", lease=lease, name=chain, key=key)
        except AlreadyExists:
            await self.remove(key)
        except BaseException:
            await self.remove(key)
            raise
        return chain

    async def _wait_within_room(self, applying: asyncio.Task[None], key: str, room: ImageRoom) -> None:
        """Waits for a layer to unpack, and cancels that if it takes too much of the disk. Raises ImageUnavailable."""
        try:
            was_free_bytes = await self._free_bytes()
            while not (await asyncio.wait((applying,), timeout=LOOK_S))[0]:
                if (free_bytes := await self._free_bytes()) < room.least_free_bytes:
                    raise too_large()
                if room.left_bytes is not None and was_free_bytes - free_bytes > room.left_bytes:
                    await self.room_after(room, key)  # only then, because it walks through all the layer's files
        finally:
            applying.cancel()
            await asyncio.gather(applying, return_exceptions=True)
        applying.result()

    async def _apply(self, layer: Descriptor, diff_id: str, mounts: Any, lease: str) -> None:
        descriptor = message("containerd.types.Descriptor")(
            media_type=layer.media_type, digest=layer.digest, size=layer.size_bytes
        )
        applied = await self._connection.call(
            "diff", "Apply", deadline_s=UNPACK_DEADLINE_S, lease=lease, diff=descriptor, mounts=mounts
        )
        if applied.applied.digest != diff_id:
            raise DigestMismatch(
                f"layer {layer.digest} unpacks to {applied.applied.digest}, its image says {diff_id}",
                hint="the image is broken: rebuild it",
            )
        await content.label(self._connection, layer.digest, {"containerd.io/uncompressed": diff_id})

    async def _call(self, method: str, /, *, lease: str = "", **fields: Any) -> Any:
        return await self._connection.call("snapshots", method, lease=lease, snapshotter=self.snapshotter, **fields)


def least_free_bytes(free_bytes: int, image_max_bytes: int = IMAGE_MAX_BYTES) -> int:
    """Returns what has to be free while an image is unpacked on a disk that had ``free_bytes``. Pure."""
    return max(min(SPARED_BYTES, free_bytes // 2), free_bytes - image_max_bytes)


def chain_id(parent: str, diff_id: str, scope: str = "") -> str:
    """Returns the name of a layer together with all below it (``parent`` is empty for the lowest).

    No image without the ``scope`` can have a name that begins with it.
    """
    chain = sha256(f"{parent} {diff_id}".encode()) if parent else diff_id
    return f"{scope}#{chain}" if scope else chain
