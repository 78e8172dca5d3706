"""Seals a plaintext under its own fresh content key, and seals that key to the nodes that may have it.

The plaintext is padded to a multiple of PAD_BYTES, so that the length of the box says nothing about figures of one size class.
Shares of the key are made by the caller (Shamir) and come in already sealed to their committee members.

Any member can fetch a part, copy what is sealed in it into an object of its own, and ask for that object's key. So the box and
each share name the object and the piece that they were made for, and only a holder of the key can change that.

A deleted namespace's name is free for any account. Each namespace of one name is a *life* (:mod:`veil.model.store.name_reuse`).
In a later life each sealed key and share begins with the name of that life, and its holder gives out no other. ``life`` is that
name, and empty for a life without one.
"""

from collections.abc import Sequence
from typing import Literal

from nacl.exceptions import CryptoError
from nacl.secret import SecretBox
from nacl.utils import random

from veil.base.identity import Identity, seal
from veil.base.types import ObjectId, PeerId, Secret
from veil.errors import Forbidden, Untrusted
from veil.model.wire.codec import decode, sha256
from veil.model.wire.objects import BODY_MAX_BYTES, SealedPart

PART_MAX_BYTES = 2 * BODY_MAX_BYTES

PAD_BYTES = 1024

CLASS_BYTES = 4096

NAMED = b"veil/1"
"""A part's name begins with these bytes, and so does its box's nonce.

Releases before 0.5.0 open such a box too; their own nonces are all random.
"""

NAME_BYTES = 18


def name_of(object_id: bytes, piece: str) -> bytes:
    """Returns the name of an object's piece."""
    return (NAMED + sha256(NAMED + object_id + piece.encode()))[:NAME_BYTES]


def share_label(object_id: bytes, piece: str, life: bytes, *, always: bool) -> bytes:
    """Returns what a committee member's share begins with. Unless ``always``, that is nothing in a life without a name."""
    return name_of(object_id, piece) + life if always or life else b""


def pad(plaintext: bytes) -> bytes:
    """Adds ISO 7816-4 padding: 0x80, then zeros up to the next multiple of PAD_BYTES."""
    padded = plaintext + b"\x80"
    return padded + bytes(-len(padded) % PAD_BYTES)


def pad_to_class(plaintext: bytes, least_bytes: int = CLASS_BYTES) -> bytes:
    """Pads as :func:`pad` does, to ``least_bytes`` times a power of four: the length reveals only the size class."""
    padded = plaintext + b"\x80"
    size = least_bytes
    while size < len(padded):
        size *= 4
    return padded + bytes(size - len(padded))


def unpad(padded: bytes) -> bytes:
    """Removes the padding of :func:`pad` or :func:`pad_to_class`. Raises Untrusted."""
    body = padded.rstrip(b"\0")
    if not body.endswith(b"\x80"):
        raise Untrusted("a sealed part without padding")
    return body[:-1]


def new_content_key() -> Secret:
    """Returns 32 random bytes."""
    return Secret(random(SecretBox.KEY_SIZE))


# Many arguments: they are the fields of the part, before they are sealed.
def make_part(
    plaintext: bytes,
    key: Secret,
    *,
    piece: Literal["resources", "template"],
    object_id: ObjectId,
    epoch: int,
    threshold: int,
    shares: Sequence[bytes],
    homes: Sequence[PeerId],
    life: bytes = b"",
) -> SealedPart:
    """Seals ``plaintext`` under ``key``, and the key to each home node.

    ``shares`` are in committee order, each sealed to its member. Only 48 bits of the nonce are random, so ``key`` must not seal
    many plaintexts.
    """
    nonce = name_of(object_id, piece) + random(SecretBox.NONCE_SIZE - NAME_BYTES)
    return SealedPart(
        piece=piece,
        object_id=object_id,
        epoch=epoch,
        threshold=threshold,
        box=bytes(SecretBox(key.reveal()).encrypt(pad(plaintext), nonce)),
        shares=tuple(shares),
        homes=tuple((home, seal(home, life + key.reveal())) for home in homes),
    )


def make_keyless_part(plaintext: bytes, key: Secret, object_id: ObjectId) -> SealedPart:
    """Seals ``plaintext`` under a lasting ``key`` that its readers already have.

    Such a key needs a wholly random nonce, so the box does not name its object, and the plaintext has to. A copy of the box gets
    no key, because the part carries none.
    """
    box = bytes(SecretBox(key.reveal()).encrypt(pad(plaintext), random(SecretBox.NONCE_SIZE)))
    return SealedPart(piece="template", object_id=object_id, epoch=0, threshold=1, box=box, shares=(), homes=())


def open_part(part: SealedPart, key: Secret) -> bytes:
    """Returns the plaintext. Raises Untrusted when ``key`` is another one, or the box was changed or is another part's."""
    if part.box.startswith(NAMED) and not part.box.startswith(name_of(part.object_id, part.piece)):
        raise Untrusted(f"the sealed {part.piece} part was made for another object")
    try:
        return unpad(SecretBox(key.reveal()).decrypt(part.box))
    except (CryptoError, ValueError) as error:
        raise Untrusted(f"the sealed {part.piece} part does not open with this key") from error


def home_key(part: SealedPart, identity: Identity, life: bytes) -> Secret:
    """Returns the content key as a home node has it. Raises Forbidden when this node is no home of the part.

    Raises Untrusted unless that key was sealed in ``life`` and opens the part: a home node passes it on, and anything else sealed
    to it could stand there.
    """
    for home, sealed in part.homes:
        if home == identity.peer_id:
            opened = identity.open(sealed)
            if opened[: -SecretBox.KEY_SIZE] != life:
                raise Untrusted(f"the {part.piece} part was sealed in another namespace of this name")
            key = Secret(opened.removeprefix(life))
            open_part(part, key)
            return key
    raise Forbidden("this node is not a home node of the object", hint="ask a node of the owner's organisation")


def part_of(content: bytes, of: bytes) -> SealedPart:
    """Returns a sealed part of the object ``of``. Raises Untrusted for another object's, or for what is no part."""
    part = decode(content, SealedPart, max_bytes=PART_MAX_BYTES)
    if part.object_id != of:
        raise Untrusted(f"the sealed {part.piece} part belongs to another object")
    return part
