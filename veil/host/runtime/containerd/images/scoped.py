"""Unpacks an image that is for one namespace, so that it shares nothing with the images of others.

containerd finds blobs and snapshots by their digests, and a tenant can write any digest into an image of its own. So the
snapshots have the scope in their keys, a packed layer stays only until it is unpacked, and the stored documents have a salt.
"""

import json
import secrets
from contextlib import aclosing

from veil.errors import ImageUnavailable
from veil.host.runtime.containerd.connection import ContainerdConnection
from veil.host.runtime.containerd.images import content
from veil.host.runtime.containerd.images.snapshots import Snapshots, chain_id
from veil.host.runtime.images.config import ImageConfig, config_of
from veil.host.runtime.images.oci import (
    CONFIG_TYPES,
    MANIFEST_TYPES,
    Descriptor,
    ImageSource,
    Manifest,
    resolve,
    sha256,
    verified,
)
from veil.host.runtime.images.reference import ImageReference


async def unpack_scoped(
    connection: ContainerdConnection,
    snapshots: Snapshots,
    reference: ImageReference,
    source: ImageSource,
    *,
    lease: str,
    most_bytes: int | None,
) -> tuple[Manifest, str]:
    """Returns the manifest to store for the image, and its top snapshot. Raises ImageUnavailable, DigestMismatch."""
    manifest = await resolve(source, str(reference))
    if manifest.indexes:  # the cluster's rules judge the digest in the name as a manifest's
        raise ImageUnavailable(f"image {reference}: its home node sent an index in place of a manifest")
    chain = ""
    room = await snapshots.room(most_bytes)
    await snapshots.check_fit(room, sum(layer.size_bytes for layer in manifest.layers))
    config = await config_of(source, manifest, str(reference))
    for layer, diff_id in zip(manifest.layers, config.diff_ids, strict=True):
        parent = chain
        chain = chain_id(chain, diff_id, reference.scope)
        if not await snapshots.keep(chain, lease):
            async with connection.lease(collects=True) as short_lease:
                await _write(connection, source, layer, short_lease)
                await snapshots.unpack(layer, diff_id, parent, lease=lease, room=room, scope=reference.scope)
        room = await snapshots.room_after(room, chain)
    salted = _salted(config)
    await _write(connection, source, salted.config, lease)
    return salted, chain


async def _write(connection: ContainerdConnection, source: ImageSource, blob: Descriptor, lease: str) -> None:
    """Stores a blob, and reads it to the end even if another image has brought it already.

    So the source does not learn that the blob is here, and cannot use a blob that it does not have itself.
    """
    async with aclosing(verified(source, blob)) as chunks:
        await content.write(connection, blob.digest, blob.size_bytes, chunks, labels={}, lease=lease)
        async for _ in chunks:
            pass


def _salted(config: ImageConfig) -> Manifest:
    defaults = config.defaults | {"Volumes": dict.fromkeys(config.defaults["Volumes"])}
    data = json.dumps({"config": defaults, "rootfs": {"diff_ids": config.diff_ids}, "salt": secrets.token_hex(16)}).encode()
    config_entry = {"mediaType": CONFIG_TYPES[0], "digest": sha256(data), "size": len(data)}
    raw = json.dumps({"schemaVersion": 2, "mediaType": MANIFEST_TYPES[0], "config": config_entry, "layers": []}).encode()
    config_blob = Descriptor(CONFIG_TYPES[0], sha256(data), len(data), data)
    return Manifest(Descriptor(MANIFEST_TYPES[0], sha256(raw), len(raw)), raw, config_blob, ())
