"""Puts calls of a registry and its timelock into words for signers and members, and parses calls that people write."""

import functools
import re
from dataclasses import dataclass
from typing import Any

from eth_abi.abi import decode as abi_decode
from eth_abi.abi import encode as abi_encode
from eth_abi.exceptions import DecodingError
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


def decode_exactly(data: bytes, contract: str) -> DecodedCall:
    """Returns the call of ``contract`` that has exactly these bytes. Raises Untrusted, also for bytes that a decoder skips."""
    if data[:4] not in _functions_of(contract):
        raise Untrusted(f"0x{data[:4].hex()} is no function that this release knows")
    name, inputs = _functions_of(contract)[data[:4]]
    types = [collapse_if_tuple(part) for part in inputs]
    decoded_name, texts = _decode_call(data, (name, inputs))
    if not decoded_name:
        raise Untrusted(f"the arguments of {name} cannot be decoded")
    values = abi_decode(types, data[4:])
    if abi_encode(types, values) != data[4:]:
        raise Untrusted(f"the call of {name} has bytes that are none of its arguments")
    return DecodedCall(name, {part["name"].strip("_"): value for part, value in zip(inputs, values, strict=True)}, texts)


def effect(data: bytes) -> str:
    """Returns what a call of the registry, or of the timelock itself, changes: a sentence, or else :func:`described`."""
    name, arguments = _decode_call(data)
    if name not in _EFFECTS:
        return described(data)
    sentence = _EFFECTS[name].format(**arguments)
    return f"{sentence}; then {arguments['data']}" if name == "upgradeToAndCall" and arguments["data"] != "0x" else sentence


def described(data: bytes) -> str:
    """Returns a call in words: ``approveNode(peerID: 12D3KooW…)``. A call inside it, as for a timelock, is described too."""
    name, arguments = _decode_call(data)
    if not data:
        return "no data"
    if not name:
        return f"0x{data[:4].hex()} with {max(len(data) - 4, 0)} bytes"
    return f"{name}({', '.join(f'{argument}: {text}' for argument, text in arguments.items())})"


def _decode_call(data: bytes, function: _Function | None = None) -> tuple[str, dict[str, str]]:
    """Returns the function's name, and its arguments as text.

    The name is empty for an unknown or malformed call: any account can write such bytes.
    """
    name, inputs = function or _functions().get(data[:4], ("", []))
    try:
        values = abi_decode([collapse_if_tuple(part) for part in inputs], data[4:])
        return name, {part["name"].strip("_"): _value_text(value, part) for value, part in zip(values, inputs, strict=True)}
    except (DecodingError, IndexError, ValueError, OverflowError, RecursionError):
        return "", {}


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


def _value_text(value: Any, part: dict[str, Any]) -> str:
    """Returns a value in the form that people know. ``part`` is its entry in the ABI."""
    if isinstance(value, tuple | list):
        if part["type"].endswith("]"):
            element = {**part, "type": part["type"].rpartition("[")[0]}
            return "[" + ", ".join(_value_text(inner, element) for inner in value) + "]"
        fields = zip(value, part["components"], strict=True)
        return "(" + ", ".join(f"{component['name']}: {_value_text(inner, component)}" for inner, component in fields) + ")"
    if part.get("internalType") == "enum NodeStatus":
        return str(NODE_STATUSES[value])
    if part["type"] == "address":
        return to_checksum_address(value)
    if isinstance(value, bytes):
        return _bytes_text(value, part["name"])
    return str(value)


def _bytes_text(value: bytes, name: str) -> str:
    if name.lower() in ("peerid", "peers", "accused"):
        return peer_id_text(PeerId(value))
    if name == "name" and name_in(value):
        return name_in(value)
    if value[:4] in _functions():
        return described(value)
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
