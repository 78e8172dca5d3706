"""Says which RPC calls a seat makes for a small member, and how they and their outcomes travel."""

import zlib
from collections.abc import Sequence
from typing import Annotated, Any

import msgspec

from veil.base.types import Obj
from veil.cluster.chain.endpoints.rpc import BATCH_MAX
from veil.cluster.mesh.ports import REQUEST_MAX_BYTES
from veil.errors import WireInvalid
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.light_client import ChainCalls

SEND = "eth_sendRawTransaction"
METHODS = frozenset(
    {
        *(SEND, "eth_call", "eth_estimateGas", "eth_gasPrice", "eth_maxPriorityFeePerGas"),
        *("eth_getBalance", "eth_getCode", "eth_getStorageAt", "eth_getTransactionCount"),
        *("eth_getBlockByNumber", "eth_getLogs"),
        *("eth_getRawTransactionByHash", "eth_getTransactionByHash", "eth_getTransactionReceipt"),
    }
)
"""A seat makes only these calls. They keep no state at the seat, as a filter would, and use none of its accounts."""

OUTCOMES_MAX_BYTES = 16 << 20
"""How much JSON one answer holds. That is more than the logs of one block can have."""

REFUSED_CODE = -32000


class RpcCall(msgspec.Struct, frozen=True, array_like=True):
    method: str
    params: list[Any]


Outcome = Obj
"""Has the ``result`` or the ``error`` of a JSON-RPC response."""


def refusal(message: str) -> Outcome:
    return {"error": {"code": REFUSED_CODE, "message": message}}


def pack_calls(calls: Sequence[RpcCall]) -> bytes:
    return encode(ChainCalls(content=msgspec.json.encode(calls)))


def unpack_calls(payload: bytes) -> list[RpcCall]:
    """Reads what :func:`pack_calls` wrote. Raises WireInvalid."""
    try:
        content = decode(payload, ChainCalls, max_bytes=REQUEST_MAX_BYTES).content
        calls: list[RpcCall] = msgspec.json.decode(content, type=Annotated[list[RpcCall], msgspec.Meta(max_length=BATCH_MAX)])
    except (msgspec.DecodeError, RecursionError) as error:
        raise WireInvalid(f"the calls cannot be read: {error}") from error
    return calls


def pack_outcomes(outcomes: Sequence[Outcome]) -> bytes:
    """Encodes and compresses the outcomes.

    If they are too large, it refuses all calls, in words that make a caller of ``eth_getLogs`` ask for fewer blocks.
    """
    text = msgspec.json.encode(outcomes)
    if len(text) <= OUTCOMES_MAX_BYTES and len(packed := encode(ChainCalls(content=zlib.compress(text)))) <= REQUEST_MAX_BYTES:
        return packed
    return pack_outcomes([refusal("the response size is over the limit")] * len(outcomes))


def unpack_outcomes(payload: bytes, count: int) -> list[bytes]:
    """Returns the JSON of ``count`` outcomes, with sorted keys: equal outcomes then have equal bytes. Raises WireInvalid."""
    try:
        text = zlib.decompressobj().decompress(
            decode(payload, ChainCalls, max_bytes=REQUEST_MAX_BYTES).content, OUTCOMES_MAX_BYTES
        )
        outcomes = [msgspec.json.encode(outcome, order="sorted") for outcome in msgspec.json.decode(text, type=list[Outcome])]
    except (zlib.error, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise WireInvalid(f"the outcomes cannot be read: {error}") from error
    if len(outcomes) != count:
        raise WireInvalid(f"{len(outcomes)} outcomes answer {count} calls")
    return outcomes
