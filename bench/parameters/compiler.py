"""Has Concrete's compiler judge the stated keys (:mod:`.fhe.circuits.keyset`). No node and no ceremony compiles anything.

Its optimiser takes stated keys where it can keep P_ERROR under them, and else others, without a word: hence ``Circuit.keys``.
Only the strategy ``multi`` takes stated keys.

The optimiser takes no wish for outputs with little noise, but it grants the precision that an output's width needs. So a wide
look-up is one that writes its bit as the highest of WIDE_BITS.
"""

import json
import subprocess
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal

from tests.pythons import released_python
from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.keyset import LookUpSizes, SecurityBits
from veil.secrecy.fhe.encoding import MESSAGE_BITS
from veil.secrecy.fhe.encryption.vectors import DIMENSION

Keys = dict[str, list[dict[str, int]]]
"""Describes a key set in Concrete's own words."""

Shape = Literal["look_up", "look_up_bit", "sum"]
"""A circuit looks each place up, or does so with a wide output, or has a wide look-up on the sum of the places' look-ups."""


class ConcreteFailed(RuntimeError):
    """Concrete has raised an error, or has aborted."""


@dataclass(frozen=True, slots=True)
class Circuit:
    """Describes what the compiler has made."""

    specification: bytes
    keys: Keys
    p_error: float


def compiled(shape: Shape, places: int, kinds: Sequence[LookUpSizes], security: SecurityBits) -> Circuit:
    """Returns a circuit under the keys of ``kinds`` if these are good enough. Raises ConcreteFailed."""
    limits = {"p_error": keyset.P_ERROR, "message_bits": MESSAGE_BITS, "wide_bits": keyset.WIDE_BITS}
    answer = _ask("compile_circuit", shape=shape, places=places, keys=described(kinds), security=security, **limits)
    return Circuit(answer["specification"].encode(), answer["keys"], answer["p_error"])


def generated_keys(specification: bytes) -> bytes:
    """Returns evaluation keys that Concrete's own client has made."""
    with tempfile.NamedTemporaryFile() as file:
        _ask("generate_keys", specification=specification.decode(), file=file.name)
        return Path(file.name).read_bytes()


def rewritten_keys(evaluation_keys: bytes) -> bytes:
    """Returns the keys as Concrete writes them after it has read them."""
    with tempfile.NamedTemporaryFile() as file:
        Path(file.name).write_bytes(evaluation_keys)
        _ask("rewrite_keys", file=file.name)
        return Path(file.name).read_bytes()


def _ask(function: str, **arguments: object) -> Any:
    """Calls a function of :mod:`bench.parameters.compiler_child`, because Concrete has no build for this Python."""
    with tempfile.TemporaryDirectory() as scratch:
        (file := Path(scratch, "question.json")).write_text(json.dumps(arguments))
        command = [released_python(), "-P", str(Path(__file__).with_name("compiler_child.py")), function, str(file)]
        done = subprocess.run(command, cwd=scratch, capture_output=True, text=True)
        if done.returncode:
            raise ConcreteFailed(done.stderr)
        return json.loads(file.read_text())


def with_dimensions(dimensions: tuple[int, int]) -> list[LookUpSizes]:
    """Returns the ordinary and the wide kind of look-up, with other dimensions."""
    return [replace(kind, dimension=one) for kind, one in zip(keyset.look_ups("flooded", 132), dimensions, strict=True)]


def described(kinds: Sequence[LookUpSizes]) -> Keys:
    """Returns the keys that these kinds of look-ups need."""
    keys: Keys = {"lwe_secret_keys": [], "lwe_bootstrap_keys": [], "lwe_keyswitch_keys": []}
    for kind in kinds:
        ring = {
            "glwe_dimension": kind.polynomials,
            "polynomial_size": kind.polynomial_size,
            "input_lwe_dimension": kind.dimension,
        }
        ends = {"input_lwe_dimension": DIMENSION, "output_lwe_dimension": kind.dimension}
        keys["lwe_secret_keys"] += [{"lwe_dimension": DIMENSION}, {"lwe_dimension": kind.dimension}]
        keys["lwe_bootstrap_keys"].append({"level_count": kind.bootstrap[0], "base_log": kind.bootstrap[1], **ring})
        keys["lwe_keyswitch_keys"].append({"level_count": kind.switch[0], "base_log": kind.switch[1], **ends})
    return keys
