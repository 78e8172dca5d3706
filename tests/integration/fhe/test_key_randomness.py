"""A processor with predictable random numbers does not give an epoch's keys away: the operating system's are in them, too."""

import json

import numpy as np
import pytest

from tests.integration.fhe.concrete import concrete_client
from veil.fhe import values
from veil.fhe.circuits.keyset import INPUT_SECRET
from veil.fhe.circuits.spec import CircuitSpec
from veil.fhe.decryption.keyshare import KeyShare
from veil.fhe.decryption.threshold import FIELD
from veil.fhe.encoding import default_encoding
from veil.fhe.keys import ceremony_child, key_noise
from veil.fhe.keys.ceremony_plan import make_plan
from veil.fhe.sharing import lagrange_at_zero
from veil.types import Epoch, Secret

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(240)]

SPECS = (CircuitSpec("default", "choose", 4),)
SEED = 0x5EED_0000_0000_0001_5EED


def test_the_secret_key_follows_from_the_systems_seed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ceremony_child.secrets, "randbits", lambda bits: SEED)
    _, *shares = ceremony_child.hold(make_plan(Epoch(1), 3, 2, SPECS, "plain"), default_encoding())
    monkeypatch.undo()
    first, second = (KeyShare.from_secret(Secret(share)).values for share in shares[:2])
    one, two = (lagrange_at_zero(member, [1, 2], FIELD) for member in (1, 2))
    dealt = [(one * a + two * b) % FIELD for a, b in zip(first, second, strict=True)]
    client = concrete_client("plain", 128)
    client.keygen(secret_seed=SEED)
    assert dealt == values.secret_key(client.keys.serialize(), INPUT_SECRET).tolist()


def test_evaluation_keys_have_noise_that_the_processor_does_not_know() -> None:
    maker = concrete_client("plain", 128)
    maker.keygen()
    client, given = maker.specs.serialize(), maker.keys.evaluation.serialize()
    keyset = json.loads(client)["keyset"]
    deviations = [key["params"]["variance"] ** 0.5 for kind in values.KEY_KINDS for key in keyset[kind]]
    before, after = values.payloads(given), values.payloads(key_noise.with_noise(given, client))
    for one, other, deviation in zip(before, after, deviations, strict=True):
        words, noisy = (np.frombuffer(payload, dtype="<u8") for payload in (one, other))
        assert (words[: values.SEED_WORDS] == noisy[: values.SEED_WORDS]).all(), "the masks are made of it"
        added = (noisy - words)[values.SEED_WORDS :].view(np.int64).astype(float)
        assert added.std() / 2.0**64 == pytest.approx(key_noise.PART * deviation, rel=0.05)
