"""Which circuits an epoch has, and what an encoding of other sizes keeps."""

from typing import get_args, get_type_hints

import pytest

from veil.errors import ConfigInvalid
from veil.model.wire.codec import MESSAGE_MAX_BYTES
from veil.model.wire.nodes import KeyEpoch
from veil.secrecy.fhe.circuits.spec import (
    CIRCUITS_MAX,
    UNSEALED_CIRCUITS_MAX,
    CircuitSpec,
    check_spec,
    circuits_of,
    epoch_circuits,
)
from veil.secrecy.fhe.encryption import vectors


def test_an_epoch_has_every_circuit_that_exists() -> None:
    names = [spec.name for spec in circuits_of(("default", "precise"), (4, 16))[:2]]
    assert names == ["default-choose-4", "default-choose-16"]
    shapes = {(spec.profile, spec.shape, spec.candidates) for spec in circuits_of(("default",), (4, 20, 32))}
    assert ("default", "choose", 20) in shapes
    assert {key for key in shapes if key[1] != "choose"} == {("default", "pairs", 4), ("default", "rank", 32)}
    assert len(circuits_of(("precise",), (4, 8, 16, 32, 64))) == 10


@pytest.mark.parametrize(
    ("sizes", "exact"),
    [((4,), (2, 3, 4)), ((2,), (2,)), ((4, 8, 16), (2, 3, 4, 5, 6, 7, 8, 16)), ((16, 3), (2, 3, 4, 5, 6, 7, 8, 16)), ((), ())],
)
def test_few_candidates_leave_no_place_empty(sizes: tuple[int, ...], exact: tuple[int, ...]) -> None:
    for profiles in (("default",), ("default", "precise")):
        circuits = epoch_circuits(profiles, sizes)
        assert {(one.profile, one.candidates) for one in circuits} == {(profile, size) for profile in profiles for size in exact}
        assert len(circuits) == 2 * len(profiles) * len(exact)


def test_an_epoch_has_no_more_circuits_than_it_can_name() -> None:
    (limit,) = get_args(get_type_hints(KeyEpoch, include_extras=True)["circuits"])[1:]
    assert limit.max_length == CIRCUITS_MAX
    many = (4, 8, 16, 24, 32, 40, 48, 64)
    assert epoch_circuits(("default", "precise"), many) == circuits_of(("default", "precise"), many)
    assert len(epoch_circuits(("default",), many)) <= UNSEALED_CIRCUITS_MAX
    assert len(epoch_circuits(("default", "precise"), many, sealed=True)) <= CIRCUITS_MAX


@pytest.mark.parametrize("key", [("default", "choose", 1), ("default", "choose", 65), ("precise", "choose", 12)])
def test_impossible_ones_say_why(key: tuple[str, str, int]) -> None:
    with pytest.raises(ConfigInvalid) as refusal:
        check_spec(CircuitSpec(*key))
    assert refusal.value.hint
    with pytest.raises(ConfigInvalid):
        circuits_of((key[0],), (4, key[2]))


def test_the_longest_result_fits_in_a_message() -> None:
    longest = max(spec.result_bits for spec in circuits_of(("default", "precise"), (4, 8, 16, 32, 64)))
    assert longest == vectors.RESULT_BITS_MAX
    assert longest * (vectors.DIMENSION + 1) * 8 < MESSAGE_MAX_BYTES * 0.8
