"""Writes a dealer's *part*, all that it publishes of a run, and adds up the parts of all dealers to an epoch's keys.

A part has the dealer's terms of all bodies, and for each member of the committee a box with a Shamir share of the dealer's term
of the secret. Shares are linear too: the member adds what is in its boxes
(:func:`veil.secrecy.fhe.decryption.keyshare.from_pieces`).
"""

import hashlib
import itertools
from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np
from nacl.public import Box, PrivateKey
from nacl.public import PublicKey as SealingKey

from veil.errors import CiphertextInvalid
from veil.secrecy.fhe import values
from veil.secrecy.fhe.decryption import keyshare
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.evaluation.masks import SEED_BYTES
from veil.secrecy.fhe.joint.bodies import SharedSecrets, bodies
from veil.secrecy.fhe.joint.draws import Draws
from veil.secrecy.fhe.joint.terms import RunTerms


@dataclass(frozen=True, slots=True, kw_only=True)
class JointKeys:
    """Holds keys in the same forms as those of a single dealer."""

    public_key: bytes
    evaluation_keys: bytes
    boxes: tuple[tuple[bytes, ...], ...]
    """Each member has a sealed box of each dealer."""


def part_of(terms: RunTerms, shared: SharedSecrets, draws: Draws) -> bytes:
    """Returns a dealer's part."""
    body_pieces = [piece.astype("<u8").tobytes() for piece in bodies(terms, shared, draws)]
    name = keyshare.unnamed(terms.epoch)
    pieces = keyshare.deal(name, shared.field, len(terms.sealing_keys), terms.threshold, random=draws.take)
    boxes = [_sealed(key, piece.to_secret().reveal(), draws) for key, piece in zip(terms.sealing_keys, pieces, strict=True)]
    return b"".join(body_pieces + boxes)


def add_up(terms: RunTerms, parts: Iterable[bytes]) -> JointKeys:
    """Returns the keys, given each dealer's part in order. Raises CiphertextInvalid for too few parts, or one of another size."""
    total = np.zeros(sum(terms.body_words), "<u8")
    boxes = []
    for part in parts:
        if len(part) != terms.part_bytes:
            raise CiphertextInvalid(f"a dealer's part of {len(part)} bytes, not {terms.part_bytes}")
        total += np.frombuffer(part, "<u8", len(total))
        boxes.append([part[start : start + terms.box_bytes] for start in range(total.nbytes, len(part), terms.box_bytes)])
    if len(boxes) != terms.dealers:
        raise CiphertextInvalid(f"{len(boxes)} parts of {terms.dealers} dealers")
    public, *evaluation = np.split(total, list(itertools.accumulate(terms.body_words[:-1])))
    b, *square = public.reshape(-1, terms.layout.dimensions[terms.layout.inputs])
    payloads = (terms.mask_seed(number)[:SEED_BYTES] + words.tobytes() for number, words in enumerate(evaluation, 1))
    return JointKeys(
        public_key=PublicKey(terms.epoch, terms.layout.deviation, terms.mask_seed(0), b, np.stack(square)).to_bytes(),
        evaluation_keys=values.evaluation_keys(terms.layout.client, lambda name, size_bytes: next(payloads)),
        boxes=tuple(zip(*boxes, strict=True)),
    )


def _sealed(key: bytes, content: bytes, draws: Draws) -> bytes:
    """Returns a sealed box as libsodium makes it, whose ephemeral key is drawn from the seed like all else."""
    ephemeral = PrivateKey(draws.take(PrivateKey.SIZE))
    sender = bytes(ephemeral.public_key)
    nonce = hashlib.blake2b(sender + key, digest_size=Box.NONCE_SIZE).digest()
    return sender + Box(ephemeral, SealingKey(key)).encrypt(content, nonce).ciphertext
