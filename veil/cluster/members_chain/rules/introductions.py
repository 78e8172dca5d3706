"""Defines how a machine proves which key its CometBFT has.

The registry knows a machine by its peer key, which also opens Secrets. So CometBFT gets another key, and both keys sign that they
belong together. The proof does not travel on the chain: a new, restored or lagging machine needs it to get blocks at all.
"""

import hashlib
from typing import NamedTuple

from veil.base.identity import Identity, verify
from veil.base.types import PeerId, Secret
from veil.errors import SignatureInvalid

TAG = b"veil/chain-introduction.1"
"""An introduction is this tag, the two public keys, and their two signatures."""

INTRODUCTION_BYTES = len(TAG) + 2 * 32 + 2 * 64

ANYBODY = ""
"""An answer is addressed to this receiver, so that it cannot be used as a request."""


class KeyIntroduction(NamedTuple):
    """Says that the CometBFT of the machine ``peer`` connects with ``key``."""

    peer: PeerId
    key: PeerId


def connection_key(node: Identity) -> Identity:
    """Returns CometBFT's own key. It is a hash of the node's, so it reveals nothing of that, and needs no backup."""
    return Identity(Secret(hashlib.blake2b(key=node.seed.reveal(), person=b"veil comet key", digest_size=32).digest()))


def write_introduction(node: Identity, key: Identity, chain_id: int, receiver: str) -> bytes:
    """Returns the introduction for ``receiver``, which is CometBFT's id of a peer key, or ANYBODY."""
    statement = _statement(KeyIntroduction(node.peer_id, key.peer_id), chain_id, receiver)
    return TAG + node.peer_id + key.peer_id + node.sign(statement) + key.sign(statement)


def read_introduction(data: bytes, chain_id: int, receiver: str) -> KeyIntroduction:
    """Raises SignatureInvalid unless both keys have signed ``data`` for this chain and receiver."""
    if len(data) != INTRODUCTION_BYTES or not data.startswith(TAG):
        raise SignatureInvalid("not the introduction of a machine")
    fields = data.removeprefix(TAG)
    introduction = KeyIntroduction(PeerId(fields[:32]), PeerId(fields[32:64]))
    statement = _statement(introduction, chain_id, receiver)
    verify(introduction.peer, statement, fields[64:128])
    verify(introduction.key, statement, fields[128:])
    return introduction


def _statement(introduction: KeyIntroduction, chain_id: int, receiver: str) -> bytes:
    return TAG + introduction.peer + introduction.key + chain_id.to_bytes(8) + receiver.encode()
