"""Reads an image from the home nodes of its namespace.

The pieces share a connection with the renewals of leases. So one piece is under way at a time, and is only as large as the line
carries in about a second.
"""

import logging
from collections.abc import AsyncIterator, Sequence

from veil.base.concurrency.retries import retrying
from veil.base.types import Clock, PeerId
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.errors import DigestMismatch, ImageUnavailable, VeilError
from veil.host.runtime.images.oci import MAX_MANIFEST_BYTES, Descriptor, sha256
from veil.host.runtime.images.reference import ImageReference
from veil.model.wire.codec import decode, encode
from veil.model.wire.images import IMAGE_PIECE, PIECE_MAX_BYTES, ImagePiece, ImagePieceQuestion

log = logging.getLogger(__name__)

PIECE_MIN_BYTES = 16 << 10
PIECE_S = 1.0
PIECE_DEADLINE_S = 20.0

PATIENCE_S = 60.0
"""How long a piece is asked for again: a home node may be restarting, or has yet to hear that this node holds the replica."""

PAUSE_MAX_S = 2.0


class _NoAnswer(Exception):
    """A home node that may have the blob is silent, or refuses it."""


class HomeSource:
    """Implements :class:`veil.host.runtime.images.oci.ImageSource` for an image that comes from its namespace's home nodes."""

    def __init__(self, mesh: Mesh, homes: Sequence[PeerId], reference: ImageReference, clock: Clock) -> None:
        self._mesh = mesh
        self._homes = list(homes)
        self._reference = reference
        self._clock = clock
        self._piece_bytes = PIECE_MIN_BYTES

    async def root(self) -> tuple[bytes, str]:
        raw = await self.document(Descriptor("", self._reference.digest, MAX_MANIFEST_BYTES))
        if sha256(raw) != self._reference.digest:
            raise DigestMismatch(f"image {self._reference}: its home node sent {sha256(raw)}; load the image there again")
        return raw, ""

    async def document(self, descriptor: Descriptor) -> bytes:
        return b"".join([piece async for piece in self.blob(descriptor)])

    async def blob(self, descriptor: Descriptor) -> AsyncIterator[bytes]:
        offset = 0
        has_more = True
        while has_more and offset < descriptor.size_bytes:
            piece, has_more = await self._piece(descriptor, offset)
            offset += len(piece)
            if piece:
                yield piece

    async def _piece(self, descriptor: Descriptor, offset: int) -> tuple[bytes, bool]:
        """Returns the next bytes, and whether more may follow. Raises ImageUnavailable."""
        try:
            return await retrying(_NoAnswer, within_s=PATIENCE_S, first_s=0.2, most_s=PAUSE_MAX_S)(
                self._ask_homes, descriptor, offset
            )
        except _NoAnswer:
            why = "its home node does not give it; check that the node at which it was loaded runs"
            raise ImageUnavailable(f"image {self._reference}: {why}") from None

    async def _ask_homes(self, descriptor: Descriptor, offset: int) -> tuple[bytes, bool]:
        namespace = self._reference.namespace
        digest = bytes.fromhex(descriptor.digest.partition(":")[2])
        away = {member.peer for member in self._mesh.members() if member.state in (PeerState.DEAD, PeerState.LEFT)}
        outcomes = set()
        for home in sorted(self._homes, key=lambda home: home in away):
            count = min(self._piece_bytes, descriptor.size_bytes - offset)
            piece = await self._ask(home, ImagePieceQuestion(namespace, digest, offset, count))
            if piece.outcome == "given":
                self._homes.insert(0, self._homes.pop(self._homes.index(home)))
                return piece.data, len(piece.data) == count
            outcomes.add(piece.outcome)
        if "refused" in outcomes:
            raise _NoAnswer
        why = f"no home node has it; run `veil image load ARCHIVE -n {namespace}` on one"
        raise ImageUnavailable(f"image {self._reference}: {why}")

    async def _ask(self, home: PeerId, question: ImagePieceQuestion) -> ImagePiece:
        began_s = self._clock.monotonic_s()
        try:
            piece = decode(await self._mesh.request(home, IMAGE_PIECE, encode(question), deadline_s=PIECE_DEADLINE_S), ImagePiece)
        except VeilError as error:
            log.debug("a home node gives no piece of an image: %s", error.message)
            self._piece_bytes = PIECE_MIN_BYTES
            return ImagePiece("refused")
        took_s = self._clock.monotonic_s() - began_s
        if took_s > PIECE_S:
            self._piece_bytes = max(PIECE_MIN_BYTES, self._piece_bytes // 2)
        elif took_s < PIECE_S / 2 and len(piece.data) == self._piece_bytes:
            self._piece_bytes = min(PIECE_MAX_BYTES, self._piece_bytes * 2)
        return piece
