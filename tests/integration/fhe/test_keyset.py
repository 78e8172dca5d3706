"""The stated keys are those that Concrete's compiler chooses, and Veil describes and writes them as Concrete does."""

import pytest

from bench.parameters import compiler
from veil.secrecy.fhe import values
from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.spec import Parameters

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(240)]


@pytest.mark.parametrize("security", keyset.DIMENSIONS)
@pytest.mark.parametrize("parameters", ["plain", "flooded"])
def test_the_specification_is_what_the_compiler_writes(parameters: Parameters, security: keyset.SecurityBits) -> None:
    """It has every dimension, decomposition and variance."""
    shape = "look_up" if parameters == "plain" else "look_up_bit"
    circuit = compiler.compiled(shape, keyset.SPECIFIED_PLACES, keyset.look_ups(parameters, security), security)
    assert circuit.specification == keyset.specification(parameters, security)


@pytest.mark.parametrize("security", keyset.DIMENSIONS)
def test_the_optimiser_accepts_the_largest_sum_and_refuses_a_noisier_one(security: keyset.SecurityBits) -> None:
    kinds = keyset.look_ups("flooded", security)
    largest, noisier = (compiler.compiled("sum", summed, kinds, security) for summed in (keyset.SUMMED[security], 113))
    assert largest.keys == compiler.described(kinds) != noisier.keys
    assert largest.p_error <= keyset.P_ERROR


@pytest.mark.parametrize("parameters", ["plain", "flooded"])
def test_keys_are_written_as_concrete_writes_them(parameters: Parameters) -> None:
    generated = compiler.generated_keys(keyset.specification(parameters, 128))
    parts = iter(values.payloads(generated))
    sizes = []

    def next_part(_: str, size_bytes: int) -> bytes:
        sizes.append(size_bytes)
        return next(parts)

    written = values.evaluation_keys(keyset.specification(parameters, 128), next_part)
    assert sizes == [len(part) for part in values.payloads(generated)]
    assert compiler.rewritten_keys(written) == generated
