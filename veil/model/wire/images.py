"""Defines the messages about images: the list that a cluster allows, and the pieces that a holder fetches from a home node.

The registry holds a Merkle root over the allowed manifests.
"""

import re
from collections.abc import Collection
from typing import Annotated, Literal

from eth_hash.auto import keccak
from msgspec import Meta

from veil.base.types import Digest
from veil.errors import InvalidInput
from veil.model.wire.codec import Message
from veil.model.wire.merkle import proof_of, root_of
from veil.model.wire.names import Label
from veil.model.wire.scalars import Bytes32, UInt

IMAGE_PIECE = "image-piece/1"
PIECE_MAX_BYTES = 512 << 10

IMAGES_MAX = 4096
"""How many manifests one list may have."""

EVERY_IMAGE = Digest(bytes(32))
"""This root allows all images."""


class ImageList(Message, frozen=True, tag="veil/image-list.1"):
    """Lists the SHA-256 digests of image manifests, ascending, none twice. Its own digest is in the registry beside the root."""

    manifests: Annotated[tuple[Bytes32, ...], Meta(max_length=IMAGES_MAX)] = ()

    @property
    def root(self) -> Digest:
        return root_of([image_leaf(manifest) for manifest in self.manifests]) if self.manifests else EVERY_IMAGE

    def proof(self, manifest: bytes) -> tuple[Digest, ...]:
        """Returns the proof that ``manifest`` is in the list. Raises ValueError when it is not."""
        return proof_of([image_leaf(listed) for listed in self.manifests], self.manifests.index(manifest))

    @property
    def names(self) -> list[str]:
        """Returns the digests as users write them."""
        return [f"sha256:{manifest.hex()}" for manifest in self.manifests]

    def drafted(self, *, added: Collection[bytes] = (), removed: Collection[bytes] = (), every: bool = False) -> ImageList:
        """Returns the list that a user wants in place of this one.

        Raises InvalidInput for what would allow every image by mistake.
        """
        if every != (not added and not removed):
            raise InvalidInput("which images?", hint="name images by digest, or all of them (`--any`)")
        wanted = ImageList() if every else self.changed(added=added, removed=removed)
        if not every and not wanted.manifests:
            raise InvalidInput("this would allow every image: the list would be empty", hint="if you want that: `--any`")
        return wanted

    def changed(self, *, added: Collection[bytes] = (), removed: Collection[bytes] = ()) -> ImageList:
        """Returns the list with ``added`` and without ``removed``."""
        return ImageList(manifests=tuple(sorted(set(self.manifests).union(added).difference(removed))))


def manifest_of(image: str) -> bytes:
    """Returns the manifest that NAME@sha256:… or sha256:… names. Raises InvalidInput for a name without one."""
    match = re.fullmatch(r"(?:[^@\s]+@)?sha256:([0-9a-f]{64})", image)
    if match is None:
        raise InvalidInput(f"{image!r} names no manifest", hint="NAME@sha256: and 64 hexadecimal digits")
    return bytes.fromhex(match[1])


def image_leaf(manifest: bytes) -> Digest:
    """Returns a manifest's leaf, hashed twice as the registry does it."""
    return Digest(keccak(keccak(manifest)))


class ImagePieceQuestion(Message, frozen=True, tag="veil/image-piece-question.1"):
    """Asks for bytes of the manifest, config or layer with this SHA-256."""

    namespace: Label
    digest: Bytes32
    offset: UInt
    count: Annotated[int, Meta(ge=1, le=PIECE_MAX_BYTES)]


class ImagePiece(Message, frozen=True, tag="veil/image-piece.1"):
    """Carries a piece, which is shorter than asked for only at the blob's end. Only a holder learns that a blob is absent."""

    outcome: Literal["given", "absent", "refused"]
    data: Annotated[bytes, Meta(max_length=PIECE_MAX_BYTES)] = b""
