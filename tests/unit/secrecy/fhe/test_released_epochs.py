"""Epochs of the released version go on working: read, decided and published as it did.

``released/key-epoch.cbor`` is the KeyEpoch of a development cluster of three, as commit c9d81ba published it; the bits are of
results that its evaluators made in that epoch.
"""

from pathlib import Path

import pytest
from msgspec.structs import replace

from veil.errors import WireInvalid
from veil.model.wire.codec import decode, encode
from veil.model.wire.nodes import KeyEpoch
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption.decision import order_of
from veil.secrecy.placement.rules.eligibility import choose_circuit

PUBLISHED = (Path(__file__).parent / "released" / "key-epoch.cbor").read_bytes()

RANKED = [
    ([1, 0, 0, 1, 0, 0, 1, 1, 0, 0, 0, 1], 3, [1, 0, 2]),
    ([1, 0, 0, 1, 0, 0, 1, 1, 1, 0, 1, 1], 3, [1]),
    ([0, 1, 0, 1, 0, 0, 1, 1, 1, 1, 1, 1], 1, []),
]
"""Opened bits of ``default-rank-4``, how many candidates there were, and their order."""


def test_a_released_epoch_is_read_whole_and_has_the_same_digest() -> None:
    epoch = decode(PUBLISHED, KeyEpoch)
    assert [circuit.name for circuit in epoch.circuits] == ["default-choose-4", "default-rank-4"]
    assert encode(epoch) == PUBLISHED


def test_its_rounds_take_the_circuits_that_released_nodes_take() -> None:
    epoch = decode(PUBLISHED, KeyEpoch)
    for replicas, name in ((1, "default-choose-4"), (2, "default-rank-4"), (32, "default-rank-4")):
        circuit = choose_circuit(epoch, "default", candidates=3, replicas=replicas)
        assert circuit is not None
        assert circuit.name == name


def test_an_epoch_with_results_of_another_form_is_refused() -> None:
    """As a released node refuses one with pairs: it says so, and misreads nothing."""
    epoch = decode(PUBLISHED, KeyEpoch)
    later = replace(epoch, circuits=(replace(epoch.circuits[0], shape="unheard"), *epoch.circuits[1:]))
    with pytest.raises(WireInvalid, match="Invalid enum value 'unheard'"):
        decode(encode(later), KeyEpoch)


@pytest.mark.parametrize(("bits", "candidates", "order"), RANKED)
def test_its_results_mean_what_they_meant(bits: list[int], candidates: int, order: list[int]) -> None:
    assert order_of("rank", bits, candidates) == order


def test_what_an_auditor_computes_of_a_rank_has_not_changed() -> None:
    """Scores 1, 0 and 4 and an empty place; then one that fits among three that do not."""
    four = CircuitSpec("default", "rank", 4)
    assert clear.result_of(four, [1, 0, 4, 5], [0] * 4) == RANKED[0][0]
    assert clear.result_of(four, [5, 0, 5, 5], [0] * 4) == RANKED[1][0]
