"""Puts calls of a registry and its timelock into words for signers and members, and parses calls that people write."""

import functools
import re
from dataclasses import dataclass
from typing import Any

from eth_abi.abi import encode as abi_encode
from eth_abi.codec import ABIDecoder
from eth_abi.decoding import ContextFramesBytesIO
from eth_abi.exceptions import DecodingError
from eth_abi.registry import registry as abi_registry
from eth_hash.auto import keccak
from eth_utils.abi import collapse_if_tuple
from eth_utils.address import is_address, to_checksum_address

from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.cluster.chain import artifacts
from veil.cluster.chain.contract import calldata
from veil.cluster.chain.governance import timelock
from veil.cluster.chain.organisation_names import name_in
from veil.cluster.chain.ports import NODE_STATUSES
from veil.cluster.chain.records import role_id
from veil.cluster.chain.reverts import ROLES
from veil.errors import Untrusted

TEXT_MAX = 96
"""How many characters of one value a description shows. What is signed is the call's data, not the description."""

CALL_MAX_BYTES = 64 * 1024
"""How many bytes of a call are read. A scheduled policy of the greatest size has less than 5 KiB."""

NESTING_MAX = 3
"""How deep calls may lie inside each other. An upgrade's migration, scheduled in the timelock, lies two deep."""

READS_PER_BYTE_MAX = 8
"""How often the decoder may read a call's bytes. It reads them twice for each level of records, to check the offsets."""

_EFFECTS = {
    "upgradeToAndCall": "the registry's code becomes that at {newImplementation}",
    "grantRole": "{account} gets the role {role}",
    "revokeRole": "{account} loses the role {role}",
    "setRoleAdmin": "holders of {adminRole} grant and revoke the role {role}",
    "unpause": "the pause ends",
    "setNamespaceOwner": "the namespace {namespace} goes to {owner}, once that account agrees",
    "setNamespaceOwnerRole": "the namespace {namespace} goes to the holders of {role}, once one of them agrees",
    "payPool": "{to} is credited with {amount} wei from the pool of forfeited stakes and bonds",
    "updateDelay": "changes that are scheduled afterwards wait {newDelay} s",
}

_Function = tuple[str, list[dict[str, Any]]]
"""A function's name, and its inputs as the ABI has them."""

_ROLES = {role_id(name): name for name in (*ROLES, *timelock.ROLES)}


@dataclass(frozen=True, slots=True)
class DecodedCall:
    """Holds a function's name, and its arguments by name: as values, and as text."""

    name: str
    values: dict[str, Any]
    texts: dict[str, str]
    is_exact: bool
    """False if the call has bytes that a decoder skips or reads twice. A contract runs it all the same."""

    @property
    def warning(self) -> str:
        """Returns what has to follow the call's words."""
        return "" if self.is_exact else " (WARNING: with bytes that are none of its arguments)"


class _BoundedStream(ContextFramesBytesIO):
    """Ends the decoding of lists that are longer than their data: many offsets can point at the same bytes."""

    def __init__(self, data: bytes) -> None:
        super().__init__(data)  # type: ignore[no-untyped-call]
        self._left_bytes = READS_PER_BYTE_MAX * len(data)

    def read(self, size: int | None = -1, /) -> bytes:
        data = super().read(size)
        self._left_bytes -= len(data)
        if self._left_bytes < 0:
            raise DecodingError("the values are longer than their data")
        return data


class _BoundedDecoder(ABIDecoder):
    stream_class = _BoundedStream


def decode_exactly(data: bytes, contract: str) -> DecodedCall:
    """Returns the call of ``contract`` that has exactly these bytes. Raises Untrusted, also for bytes that a decoder skips."""
    if data[:4] not in _functions_of(contract):
        raise Untrusted(f"0x{data[:4].hex()} is no function that this release knows")
    if len(data) > CALL_MAX_BYTES:
        raise Untrusted(f"the call of {function_name(data)} has more than CALL_MAX_BYTES={CALL_MAX_BYTES} bytes")
    call = _decode(data, _functions_of(contract)[data[:4]], 0)
    if not call.is_exact:
        raise Untrusted(f"the call of {call.name} has bytes that are none of its arguments")
    return call


def function_name(data: bytes) -> str:
    """Returns the name of the function that ``data`` calls, by its selector alone; empty for an unknown one."""
    return _functions().get(data[:4], ("", []))[0]


def effect(data: bytes) -> str:
    """Returns what a call of the registry, or of the timelock itself, changes: a sentence, or else :func:`described`."""
    try:
        call = _decode(data, _functions()[data[:4]], 0) if function_name(data) in _EFFECTS else None
    except Untrusted:
        call = None
    if call is None:
        return described(data)
    sentence = _EFFECTS[call.name].format(**call.texts) + call.warning
    return f"{sentence}; then {call.texts['data']}" if call.name == "upgradeToAndCall" and call.values["data"] else sentence


def described(data: bytes, depth: int = 0) -> str:
    """Returns a call in words: ``approveNode(peerID: 12D3KooW…)``. A call inside it, as for a timelock, is described too."""
    if not data:
        return "no data"
    if not function_name(data):
        return f"0x{data[:4].hex()} with {max(len(data) - 4, 0)} bytes"
    try:
        call = _decode(data, _functions()[data[:4]], depth)
    except Untrusted as error:
        return f"UNREADABLE: {error.message}"
    return f"{call.name}({', '.join(f'{argument}: {text}' for argument, text in call.texts.items())}){call.warning}"


def _decode(data: bytes, function: _Function, depth: int) -> DecodedCall:
    """Decodes a call in a time that is linear in its size, because any account can write its bytes. Raises Untrusted."""
    name, inputs = function
    if depth > NESTING_MAX:
        raise Untrusted(f"the call of {name} lies more than NESTING_MAX={NESTING_MAX} deep inside others")
    types = [collapse_if_tuple(part) for part in inputs]
    names = [part["name"].strip("_") for part in inputs]
    try:
        values = _BoundedDecoder(abi_registry).decode(types, data[4:CALL_MAX_BYTES])
        is_exact = abi_encode(types, values) == data[4:]
        # Values that share bytes would multiply at each level, so only an exact call's inner calls get words.
        inner_depth = depth + 1 if is_exact else None
        texts = [_value_text(value, part, inner_depth) for value, part in zip(values, inputs, strict=True)]
    except (DecodingError, IndexError, ValueError, OverflowError) as error:
        raise Untrusted(f"the arguments of {name} cannot be decoded") from error
    return DecodedCall(name, dict(zip(names, values, strict=True)), dict(zip(names, texts, strict=True)), is_exact)


def written_call(text: str) -> bytes:
    """Returns the calldata for ``text``: ``function(value, …)`` of this release's registry, or 0x and data. Raises ValueError."""
    if re.fullmatch(r"0x([0-9a-fA-F]{2}){4,}", text):
        return bytes.fromhex(text[2:])
    call = re.fullmatch(r"(\w+)\((.*)\)", text.strip())
    if call is None:
        raise ValueError("write a call as function(value, …), or its data as 0x…")
    value_texts = [value.strip() for value in call[2].split(",")] if call[2].strip() else []
    types = next((types for name, types in _signatures() if name == call[1] and len(types) == len(value_texts)), None)
    if types is None:
        raise ValueError(f"this release's registry has no function {call[1]} of {len(value_texts)} values")
    values = [_value(value, kind) for value, kind in zip(value_texts, types, strict=True)]
    return calldata(call[1], *values)


def _value(text: str, kind: str) -> Any:
    if kind == "bytes32" and re.fullmatch(r"[A-Z_]+", text):
        return role_id(text)
    if kind == "address" and is_address(text):
        return text
    if kind == "bool" and text in ("true", "false"):
        return text == "true"
    if re.fullmatch(r"bytes\d*", kind) and text.startswith("0x") and kind[5:] in ("", str(len(text) // 2 - 1)):
        return bytes.fromhex(text[2:])
    if re.fullmatch(r"uint\d+", kind) and text.isdigit() and int(text).bit_length() <= int(kind[4:]):
        return int(text)
    raise ValueError(f"{text!r} is not a valid {kind}; lists and records are written as the call's data, 0x…")


def _value_text(value: Any, part: dict[str, Any], depth: int | None) -> str:
    """Returns a value as people know it. ``part`` is its entry in the ABI. Without a ``depth``, a call is only named."""
    if isinstance(value, tuple | list):
        if part["type"].endswith("]"):
            element = {**part, "type": part["type"].rpartition("[")[0]}
            return "[" + ", ".join(_value_text(inner, element, depth) for inner in value) + "]"
        fields = zip(value, part["components"], strict=True)
        texts = [f"{component['name']}: {_value_text(inner, component, depth)}" for inner, component in fields]
        return "(" + ", ".join(texts) + ")"
    if part.get("internalType") == "enum NodeStatus":
        return str(NODE_STATUSES[value])
    if part["type"] == "address":
        return to_checksum_address(value)
    if part["type"] == "bytes" and function_name(value):
        return f"{function_name(value)}(…)" if depth is None else described(value, depth)
    if isinstance(value, bytes):
        return _bytes_text(value, part["name"])
    return str(value)


def _bytes_text(value: bytes, name: str) -> str:
    if name.lower() in ("peerid", "peers", "accused"):
        return peer_id_text(PeerId(value))
    if name == "name" and name_in(value):
        return name_in(value)
    text = _ROLES.get(value) or "0x" + value.hex()
    return text if len(text) <= TEXT_MAX else f"{text[:TEXT_MAX]}…"


@functools.cache
def _signatures() -> list[tuple[str, list[str]]]:
    abi = artifacts.load("VeilRegistry").abi
    return [(item["name"], [collapse_if_tuple(part) for part in item["inputs"]]) for item in abi if item["type"] == "function"]


@functools.cache
def _functions() -> dict[bytes, _Function]:
    """Maps each selector to its function, for the registry and the contracts that govern it."""
    by_selector: dict[bytes, _Function] = {}
    for contract in ("VeilCouncil", "VeilChannel", "VeilVotes", "VeilGovernor", "TimelockController", "VeilRegistry"):
        by_selector |= _functions_of(contract)
    return by_selector


@functools.cache
def _functions_of(contract: str) -> dict[bytes, _Function]:
    by_selector = {}
    for item in artifacts.load(contract).abi:
        if item["type"] == "function":
            types = ",".join(collapse_if_tuple(part) for part in item["inputs"])
            by_selector[bytes(keccak(f"{item['name']}({types})".encode())[:4])] = (item["name"], item["inputs"])
    return by_selector
