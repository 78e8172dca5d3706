"""The stated keys are those that Concrete's compiler chooses, and Veil describes and writes them as Concrete does."""

import sys
from typing import Any

import numpy as np
import pytest

from tests.integration.fhe.concrete import concrete_client
from veil.secrecy.fhe import values
from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.spec import Parameters
from veil.secrecy.fhe.encoding import VALUES

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(240)]


@pytest.mark.parametrize("security", keyset.DIMENSIONS)
@pytest.mark.parametrize("parameters", ["plain", "flooded"])
def test_the_specification_is_what_the_compiler_writes(parameters: Parameters, security: keyset.SecurityBits) -> None:
    """It has every dimension, decomposition and variance."""
    from bench.parameters import compiler

    mixed, odd = compiler.table(lambda value: VALUES - 1 - value), compiler.table(lambda value: value % 2)

    def look_up(value: Any) -> Any:
        return mixed(value)

    def look_up_bit(value: Any) -> Any:
        return compiler.widened(odd(mixed(value)))

    samples = [np.full(keyset.SPECIFIED_PLACES, value) for value in range(VALUES)]
    function = look_up if parameters == "plain" else look_up_bit
    circuit = compiler.compiled(function, samples, keyset.look_ups(parameters, security), security)
    assert circuit.client.specs.serialize() == keyset.specification(parameters, security)


@pytest.mark.parametrize("security", keyset.DIMENSIONS)
def test_the_optimiser_accepts_the_largest_sum_and_refuses_a_noisier_one(security: keyset.SecurityBits) -> None:
    from bench.parameters import compiler

    kinds = keyset.look_ups("flooded", security)
    largest, noisier = (compiler.largest_sum(summed, kinds, security) for summed in (keyset.SUMMED[security], 113))
    assert compiler.keys_of(largest) == compiler.described(kinds) != compiler.keys_of(noisier)
    assert largest.p_error <= keyset.P_ERROR


@pytest.mark.parametrize("parameters", ["plain", "flooded"])
def test_keys_are_written_as_concrete_writes_them(parameters: Parameters) -> None:
    from bench.parameters.concrete_import import fhe

    client = concrete_client(parameters, 128)
    client.keygen()
    generated = client.keys.evaluation.serialize()
    parts = iter(values.payloads(generated))
    sizes = []

    def next_part(_: str, size_bytes: int) -> bytes:
        sizes.append(size_bytes)
        return next(parts)

    written = values.evaluation_keys(keyset.specification(parameters, 128), next_part)
    assert sizes == [len(part) for part in values.payloads(generated)]
    assert fhe.EvaluationKeys.deserialize(written).serialize() == generated


def test_concrete_is_imported_without_torch() -> None:
    from bench.parameters import concrete_import

    assert concrete_import.fhe.__name__ == "concrete.fhe"
    assert "torch" not in sys.modules
