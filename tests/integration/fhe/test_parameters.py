"""The stated keys and the pages agree with what `python -m bench.parameters` derives."""

from pathlib import Path

import pytest

from bench.parameters import joint, keys, noise, tables
from veil.model.wire.dealers import DEALERS_MAX
from veil.secrecy.fhe.circuits.keyset import P_ERROR, SUMMED, security_of
from veil.secrecy.fhe.circuits.spec import CANDIDATES_MAX, epoch_circuits
from veil.secrecy.fhe.decryption.flooding import KEY_NOISE_PART
from veil.secrecy.fhe.encryption import product, vectors
from veil.secrecy.fhe.pads import parameters

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(240)]

PAGES = Path(__file__).parents[3] / "docs" / "internals"


def test_the_pages_show_the_derived_tables() -> None:
    for page, shown in tables.pages().items():
        text = (PAGES / page).read_text()
        assert [table for table in shown if table not in text] == [], f"copy them into {page} from `python -m bench.parameters`"


def test_only_epochs_that_seal_their_marks_leave_the_keys_of_released_versions() -> None:
    assert [security_of(epoch_circuits(["default"], [2], sealed=sealed)) for sealed in (False, True)] == [128, 132]


@pytest.mark.parametrize(("security", "version"), [(128, 2), (132, 3)])
def test_every_key_has_the_noise_of_its_level(security, version: int) -> None:
    stated = keys.stated(security)
    evaluation = [key for look_up in (stated.ordinary, stated.wide) for key in (look_up.switch, look_up.bootstrap)]
    for dimension, deviation in [(vectors.DIMENSION, stated.fresh), *((key.dimension, key.deviation) for key in evaluation)]:
        assert 1 - 1e-9 < deviation / keys.least_deviation(security, dimension) < 1.001
    assert parameters.narrow_bounds(noise.public_key(stated)).version == version


def test_look_ups_keep_their_error_probability_with_the_noise_that_the_optimiser_does_not_know() -> None:
    """That is the noise of a product of tables, and what a ceremony adds to evaluation keys."""
    stated = keys.stated(132)
    selected, output = product.noise_deviation(noise.public_key(stated)), 2.0**49.1
    assert selected < 2.0**product.NOISE_LOG2
    assert noise.wrong(stated.ordinary, noise.LEVEL_ROOM, selected) < P_ERROR
    assert noise.wrong(stated.ordinary, noise.LEVEL_ROOM, output * SUMMED[132] ** 0.5) < P_ERROR
    assert noise.wrong(stated.wide, noise.BIT_ROOM, output * 8) < P_ERROR, "a `top` multiplies its bits by 8"


@pytest.mark.parametrize("dealers", range(2, DEALERS_MAX + 1))
def test_look_ups_keep_their_error_probability_under_joint_keys(dealers: int) -> None:
    assert joint.wrong_on_sum(CANDIDATES_MAX, dealers) < P_ERROR
    assert joint.wrong_on_level(dealers, noisiest=False) < P_ERROR
    assert joint.wrong_on_bit(dealers) < P_ERROR


@pytest.mark.parametrize("parameter_set", ["plain", "flooded"])
def test_a_dealer_adds_no_more_to_an_outputs_noise_than_the_budget_assumes(parameter_set) -> None:
    assert KEY_NOISE_PART / 3 < joint.key_part(parameter_set) < KEY_NOISE_PART
