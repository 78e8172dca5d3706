"""Defines how a machine asks a third one to relay a connection of the chain (:mod:`veil.cluster.members_chain.relay`).

It signs the third machine's greeting, which is new for each connection. So nobody who sees a request can use it again.
"""

from typing import NamedTuple

from veil.base.identity import Identity, verify
from veil.base.types import PeerId
from veil.errors import SignatureInvalid

TAG = b"relay/veil-chain.1"
"""A request is this tag, the peer key, the wanted machine and a signature. Its first byte differs from all else at the port."""

_ID_BYTES = 20
REQUEST_BYTES = len(TAG) + 32 + _ID_BYTES + 64

ANYBODY = "00" * _ID_BYTES
"""A machine that wants this one waits until another wants it."""


class RelayRequest(NamedTuple):
    """Says that the machine ``peer`` wants the machine whose peer key has CometBFT's id ``wanted``."""

    peer: PeerId
    wanted: str


def write_request(node: Identity, wanted: str, chain_id: int, relay: str, greeting: bytes) -> bytes:
    """Returns the request to the machine ``relay``, which has sent ``greeting``."""
    fields = TAG + node.peer_id + bytes.fromhex(wanted)
    return fields + node.sign(_statement(fields, chain_id, relay, greeting))


def read_request(data: bytes, chain_id: int, relay: str, greeting: bytes) -> RelayRequest:
    """Raises SignatureInvalid unless its machine has signed ``data`` for this chain, relay and greeting."""
    if len(data) != REQUEST_BYTES or not data.startswith(TAG):
        raise SignatureInvalid("not a request for a relay")
    fields = data[:-64]
    request = RelayRequest(PeerId(fields[len(TAG) : -_ID_BYTES]), fields[-_ID_BYTES:].hex())
    verify(request.peer, _statement(fields, chain_id, relay, greeting), data[-64:])
    return request


def _statement(fields: bytes, chain_id: int, relay: str, greeting: bytes) -> bytes:
    return fields + chain_id.to_bytes(8) + bytes.fromhex(relay) + greeting
