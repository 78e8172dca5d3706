"""A processor with predictable random numbers does not give an epoch's keys away: the operating system's are in them, too."""

import functools
import json
import os
from types import SimpleNamespace

import numpy as np
import pytest

from bench.parameters import compiler
from tests.seeds import SEED
from veil.base.types import Epoch, Secret
from veil.secrecy.fhe import values
from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption.keyshare import KeyShare
from veil.secrecy.fhe.decryption.threshold import FIELD
from veil.secrecy.fhe.encoding import Revision, default_encoding
from veil.secrecy.fhe.encryption import ring
from veil.secrecy.fhe.encryption.vectors import DIMENSION
from veil.secrecy.fhe.evaluation import expansion
from veil.secrecy.fhe.evaluation.engines import Engines, load_engines
from veil.secrecy.fhe.evaluation.evaluation_keys import EvaluationKeys
from veil.secrecy.fhe.evaluation.masks import SEED_BYTES, masks_of
from veil.secrecy.fhe.keys import ceremony_child, concrete_keys, key_noise
from veil.secrecy.fhe.keys.ceremony_plan import make_plan
from veil.secrecy.fhe.sharing import lagrange_at_zero

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(240)]

SPECS = (CircuitSpec("default", "choose", 4),)


def test_the_secret_key_is_the_systems_randomness(monkeypatch: pytest.MonkeyPatch) -> None:
    drawn = os.urandom(DIMENSION)
    monkeypatch.setattr(concrete_keys, "secrets", SimpleNamespace(token_bytes=lambda count: drawn[:count]))
    _, *shares = ceremony_child.hold(make_plan(Epoch(1), 3, 2, SPECS, "plain"), default_encoding())
    first, second = (KeyShare.from_secret(Secret(share)).values for share in shares[:2])
    one, two = (lagrange_at_zero(member, [1, 2], FIELD) for member in (1, 2))
    dealt = [(one * a + two * b) % FIELD for a, b in zip(first, second, strict=True)]
    assert dealt == [byte & 1 for byte in drawn]


@pytest.mark.parametrize("number", [0, 1], ids=["ordinary", "wide"])
def test_a_dealt_key_has_the_stated_noise_and_a_little_more(number: int) -> None:
    """A wrong argument to Concrete's library could give keys that work, and have no noise."""
    secret_keys, evaluation_keys = _flooded_keys()
    sizes, variances = keyset.look_ups("flooded", 132)[number], keyset.VARIANCES[132]
    bootstrap, switch = (keys[number] for keys in values.seeded_keys(evaluation_keys))
    large, small = (secret_keys[2 * number + offset].view(np.uint64) for offset in (0, 1))
    rows = expansion.keyswitch_key(sizes, switch.payload).reshape(DIMENSION, -1, sizes.dimension + 1)
    of_zeros = rows[secret_keys[keyset.INPUT_SECRET] == 0]
    assert _deviation(of_zeros[..., -1] - of_zeros[..., :-1] @ small) == pytest.approx(
        variances[sizes.dimension] ** 0.5, rel=0.08
    )

    per_bit, first_zero = sizes.bootstrap[0] * (sizes.polynomials + 1), int(np.argmin(small))
    pieces = masks_of(bootstrap.payload, per_bit * (first_zero + 1), mask_words=DIMENSION, together=1)
    masks = np.concatenate([piece.copy() for _, piece in pieces])[-per_bit:].reshape(per_bit, sizes.polynomials, -1)
    bodies = np.frombuffer(bootstrap.payload, "<u8", offset=SEED_BYTES).reshape(-1, per_bit, sizes.polynomial_size)[first_zero]
    masked = ring.word_products(ring.word_spectra(large.reshape(sizes.polynomials, -1)), masks)
    assert _deviation(bodies - masked.reshape(bodies.shape)) == pytest.approx(variances[DIMENSION] ** 0.5, rel=0.08)


@pytest.mark.parametrize(("revision", "stated_log2"), [(1, 54.75), (2, 54.43)])
def test_a_look_up_reads_its_input_with_the_stated_noise(revision: Revision, stated_log2: float) -> None:
    secret_keys, evaluation_keys = _flooded_keys()
    engine, switched = load_engines().fast, []
    engine.bootstrap = lambda sizes, key, rows, table: switched.append(rows) or np.zeros((len(rows), DIMENSION + 1), np.uint64)
    keys = EvaluationKeys(evaluation_keys, "flooded", Engines(reference=engine, description=""), revision=revision)
    zeros = np.random.default_rng(SEED).integers(0, 2**64, (1500, DIMENSION + 1), np.uint64)
    zeros[:, -1] = zeros[:, :-1] @ secret_keys[keyset.INPUT_SECRET].view(np.uint64)
    keys.look_up(zeros, np.zeros(16, np.uint64))
    rounded = (np.concatenate(switched) + np.uint64(1 << 51)) >> np.uint64(52) << np.uint64(52)
    phases = rounded[:, -1] - rounded[:, :-1] @ secret_keys[1].view(np.uint64)
    assert np.log2(_deviation(phases)) + 64 == pytest.approx(stated_log2, abs=0.15)


@functools.cache
def _flooded_keys() -> tuple[concrete_keys.SecretKeys, bytes]:
    return concrete_keys.generate(keyset.specification("flooded", 132))


def _deviation(errors: np.ndarray) -> float:
    return float(errors.view(np.int64).astype(float).std()) / 2.0**64


def test_evaluation_keys_have_noise_that_the_processor_does_not_know() -> None:
    client = keyset.specification("plain", 128)
    given = compiler.generated_keys(client)
    described = json.loads(client)["keyset"]
    deviations = [key["params"]["variance"] ** 0.5 for kind in values.KEY_KINDS for key in described[kind]]
    before, after = values.payloads(given), values.payloads(key_noise.with_noise(given, client))
    for one, other, deviation in zip(before, after, deviations, strict=True):
        words, noisy = (np.frombuffer(payload, dtype="<u8") for payload in (one, other))
        assert (words[: values.SEED_WORDS] == noisy[: values.SEED_WORDS]).all(), "the masks are made of it"
        added = (noisy - words)[values.SEED_WORDS :].view(np.int64).astype(float)
        assert added.std() / 2.0**64 == pytest.approx(key_noise.PART * deviation, rel=0.05)
