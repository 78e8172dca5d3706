"""Makes a single dealer's keys with Concrete's library.

By default, Concrete draws all seeds from the processor (RDSEED). The secrets, the masks' seeds and a part of the noise
(:mod:`veil.secrecy.fhe.keys.key_noise`) are the operating system's here, which has other sources beside the processor.
"""

import ctypes
import json
import secrets
from typing import Any

import numpy as np
import numpy.typing as npt

from veil.secrecy.fhe import values
from veil.secrecy.fhe.evaluation import concrete_runtime
from veil.secrecy.fhe.evaluation.masks import SEED_BYTES
from veil.secrecy.fhe.keys import key_noise

SecretKeys = dict[int, npt.NDArray[np.int64]]
"""Holds the bits of each secret, by its number in a client specification."""

_ON_ALL_CORES = 1
"""This is the value ``Rayon`` of Concrete's ``Parallelism``."""


class _Seed(ctypes.Structure):
    """Concrete takes its ``Uint128`` by value."""

    _fields_ = (("words", ctypes.c_uint64 * values.SEED_WORDS),)


def generate(client: bytes) -> tuple[SecretKeys, bytes]:
    """Returns fresh secrets, and their serialised evaluation keys, as a client specification asks. Raises EvaluatorMissing."""
    keyset = json.loads(client)["keyset"]
    secret_keys = {key["id"]: _random_bits(key["params"]["lweDimension"]) for key in keyset["lweSecretKeys"]}
    key_infos = (key for kind in values.KEY_KINDS for key in keyset[kind])
    evaluation_keys = values.evaluation_keys(client, lambda _, size_bytes: _seeded_key(next(key_infos), secret_keys, size_bytes))
    return secret_keys, key_noise.with_noise(evaluation_keys, client)


def _random_bits(count: int) -> npt.NDArray[np.int64]:
    return np.frombuffer(secrets.token_bytes(count), np.uint8).astype(np.int64) & 1


def _seeded_key(key: dict[str, Any], secret_keys: SecretKeys, size_bytes: int) -> bytes:
    """Returns a key as it travels: the seed of its masks, then its bodies."""
    params = key["params"]
    seed = secrets.token_bytes(SEED_BYTES)
    bodies = np.empty((size_bytes - SEED_BYTES) // 8, dtype="<u8")
    common = (bodies, secret_keys[key["inputId"]], secret_keys[key["outputId"]], params["inputLweDimension"])
    drawing = (params["levelCount"], params["baseLog"], _Seed.from_buffer_copy(seed), ctypes.c_double(params["variance"]))
    if "polynomialSize" in params:
        ring = (params["polynomialSize"], params["glweDimension"])
        concrete_runtime.call("init_seeded_lwe_bootstrap_key_u64", *common, *ring, *drawing, _ON_ALL_CORES)
    else:
        concrete_runtime.call("init_seeded_lwe_keyswitch_key_u64", *common, params["outputLweDimension"], *drawing)
    return seed + bodies.tobytes()
