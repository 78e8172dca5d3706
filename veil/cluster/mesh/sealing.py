"""Encrypts requests and replies from node to node, so that the transport and its process see only sizes.

Inside the seal, before the payload, stands a head that says what it is for: a request cannot be taken to another protocol or be
passed on as another peer's, a reply answers exactly one request. Noise vouches for the sender.
"""

import struct
from typing import TypeVar

from veil.base.identity import Identity, seal
from veil.base.types import PeerId
from veil.cluster.mesh.messages import SealedReply, SealedRequest
from veil.errors import Untrusted, WireInvalid
from veil.model.wire.codec import Message, decode, encode

M = TypeVar("M", bound=Message)

_LENGTH = struct.Struct(">H")


def seal_request(receiver: PeerId, sender: PeerId, protocol: str, nonce: bytes, payload: bytes) -> bytes:
    """Returns a request that only ``receiver`` can open. Raises Untrusted for a key that cannot be sealed to."""
    return seal(receiver, _join(SealedRequest(protocol=protocol, sender=sender, nonce=nonce), payload))


def open_request(identity: Identity, sender: PeerId, protocol: str, sealed: bytes) -> tuple[bytes, bytes]:
    """Returns nonce and payload of ``sender``'s request for ``protocol``. Raises Untrusted if it was sealed for anything else."""
    head, payload = _split(identity.open(sealed), SealedRequest)
    if head.sender != sender or head.protocol != protocol:
        raise Untrusted("a request that was sealed by another peer or for another protocol")
    return head.nonce, payload


def seal_reply(receiver: PeerId, nonce: bytes, payload: bytes) -> bytes:
    """Returns a reply that only ``receiver``, which sent ``nonce``, can open."""
    return seal(receiver, _join(SealedReply(nonce=nonce), payload))


def open_reply(identity: Identity, nonce: bytes, sealed: bytes) -> bytes:
    """Returns the payload of the reply to the request with ``nonce``. Raises Untrusted if it answers another."""
    head, payload = _split(identity.open(sealed), SealedReply)
    if head.nonce != nonce:
        raise Untrusted("a reply to another request")
    return payload


def _join(head: Message, payload: bytes) -> bytes:
    data = encode(head)
    return _LENGTH.pack(len(data)) + data + payload


def _split(plaintext: bytes, kind: type[M]) -> tuple[M, bytes]:
    if len(plaintext) < _LENGTH.size:
        raise WireInvalid("a sealed message without a head")
    (length,) = _LENGTH.unpack_from(plaintext)
    end = _LENGTH.size + length
    return decode(plaintext[_LENGTH.size : end], kind), plaintext[end:]
