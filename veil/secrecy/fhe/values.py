"""Writes and reads keys in Concrete's serialised form, without Concrete's own classes.

A client specification describes the keys (:func:`veil.secrecy.fhe.circuits.keyset.specification`). The evaluator's child and the
ceremonies use this module.
"""

import json
from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any

import capnp as _pycapnp

capnp: Any = _pycapnp
"""The module's names are made at run time, so no type checker sees them."""

_TRAVERSAL_WORDS = 1 << 40
"""Raises Cap'n Proto's guard against amplification, which is too low for evaluation keys. Their bytes are in memory already."""


@lru_cache(maxsize=1)
def schema() -> Any:
    """Returns the messages' types. The first call reads their file."""
    capnp.remove_import_hook()
    return capnp.load(str(Path(__file__).parent / "schema" / "concrete_values.capnp"))


def _fill(message: Any, fields: dict[str, Any]) -> None:
    """Copies JSON as Concrete writes it (its own field names) into a message."""
    for name, value in fields.items():
        if isinstance(value, dict):
            try:
                part = message.init(name)
            except capnp.KjException:  # a group has no storage of its own
                part = getattr(message, name)
            _fill(part, value)
        elif isinstance(value, list):
            items = message.init(name, len(value))
            for index, item in enumerate(value):
                items[index] = item
        else:
            setattr(message, name, value)


def gates(client: bytes) -> tuple[list[dict[str, Any]], list[dict[str, Any]]]:
    """Returns inputs and outputs of the one circuit in a client specification (Concrete's JSON)."""
    circuit = json.loads(client)["circuits"][0]
    return circuit["inputs"], circuit["outputs"]


def lwe(gate: dict[str, Any]) -> dict[str, Any]:
    """Returns what a gate says of its ciphertexts: encoding, encryption, shapes."""
    description: dict[str, Any] = gate["typeInfo"]["lweCiphertext"]
    return description


KEY_KINDS = ("lweBootstrapKeys", "lweKeyswitchKeys")
"""Evaluation keys have these kinds, in this order."""


def evaluation_keys(client: bytes, fill: Callable[[str, int], bytes]) -> bytes:
    """Returns serialised evaluation keys that fit a client specification. Each payload is ``fill(its name, its size)``."""
    keyset = json.loads(client)["keyset"]
    message = schema().EvaluationKeyset.new_message()
    for kind, words in zip(KEY_KINDS, (_bootstrap_words, _keyswitch_words), strict=True):
        for index, (info, key) in enumerate(zip(keyset[kind], message.init(kind, len(keyset[kind])), strict=True)):
            _fill(key.init("info"), info)
            key.init("payload").init("data", 1)[0] = fill(f"{kind}/{index}/0", 8 * (SEED_WORDS + words(info["params"])))
    serialised: bytes = message.to_bytes()
    return serialised


SEED_WORDS = 2
"""A seed of this many words precedes each key. All of its ciphertexts but their bodies is derived from that seed."""


def _bootstrap_words(params: dict[str, int]) -> int:
    bodies = params["inputLweDimension"] * params["levelCount"] * (params["glweDimension"] + 1)
    return bodies * params["polynomialSize"]


def _keyswitch_words(params: dict[str, int]) -> int:
    return params["inputLweDimension"] * params["levelCount"]


def payloads(evaluation_keys: bytes) -> list[bytes]:
    """Returns the payloads of all keys, in order."""
    return [key.payload for kind in seeded_keys(evaluation_keys) for key in kind]


@dataclass(frozen=True, slots=True)
class SeededKey:
    """Holds one evaluation key as it travels."""

    params: dict[str, int]
    """Sizes and decomposition, by Concrete's names."""
    payload: bytes
    """The seed, then the bodies."""


def seeded_keys(evaluation_keys: bytes) -> list[list[SeededKey]]:
    """Returns the keys of each of KEY_KINDS, in order."""
    with schema().EvaluationKeyset.from_bytes(evaluation_keys, traversal_limit_in_words=_TRAVERSAL_WORDS) as message:
        return [
            [SeededKey(key.info.params.to_dict(), b"".join(key.payload.data)) for key in getattr(message, kind)]
            for kind in KEY_KINDS
        ]
