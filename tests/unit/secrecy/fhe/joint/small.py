"""Runs of the real mathematics with few bits, and what only a test can do: put the secrets together."""

import json
from dataclasses import dataclass

from nacl.public import PrivateKey

from veil.secrecy.fhe.encryption.ring import Polynomial
from veil.secrecy.fhe.joint.draws import derived
from veil.secrecy.fhe.joint.layout import KeyLayout
from veil.secrecy.fhe.joint.run import DealerRun, RunTerms, play

DEVIATION = 2.0**-48.3
SWITCH_DEVIATION = 2.0**-18.1
DIMENSIONS = (2048, 6, 64)
"""The secret of inputs and outputs has its true size, which wire forms need. The last one is read as two polynomials."""


def _client() -> bytes:
    """Returns as much of a client specification of Concrete as a run reads."""

    def gates(secret: int) -> list[object]:
        return [{"typeInfo": {"lweCiphertext": {"encryption": {"keyId": secret, "variance": DEVIATION**2}}}}]

    def key(of: int, under: int, levels: int, base_log: int, deviation: float, **more: int) -> dict[str, object]:
        params = {"levelCount": levels, "baseLog": base_log, "variance": deviation**2, "inputLweDimension": DIMENSIONS[of]}
        return {"inputId": of, "outputId": under, "params": params | more, "compression": "seed"}

    keyset = {
        "lweSecretKeys": [{"id": secret, "params": {"lweDimension": size}} for secret, size in enumerate(DIMENSIONS)],
        "lweBootstrapKeys": [
            key(1, 0, 1, 23, DEVIATION, glweDimension=1, polynomialSize=2048),
            key(1, 2, 4, 9, DEVIATION, glweDimension=2, polynomialSize=32),
        ],
        "lweKeyswitchKeys": [key(2, 1, 5, 3, SWITCH_DEVIATION, outputLweDimension=DIMENSIONS[1])],
    }
    return json.dumps({"keyset": keyset, "circuits": [{"inputs": gates(0), "outputs": gates(0)}]}).encode()


LAYOUT = KeyLayout.of(_client())
MEMBERS = tuple(PrivateKey(derived(b"member %d" % member)) for member in range(3))


def small_terms(dealers: int, context: bytes = b"run") -> RunTerms:
    keys = tuple(bytes(member.public_key) for member in MEMBERS)
    return RunTerms(layout=LAYOUT, epoch=7, dealers=dealers, sealing_keys=keys, threshold=2, context=context)


@dataclass(frozen=True)
class Played:
    terms: RunTerms
    runs: list[DealerRun]
    sent: list[list[dict[int, bytes]]]
    parts: list[bytes]

    def terms_of(self, place: int) -> list[Polynomial]:
        """Returns each dealer's terms of the joint bits at one of ``terms.places``."""
        return [run._shared.bits[place] for run in self.runs if run._shared]

    def secret(self, place: int) -> Polynomial:
        first, *others = self.terms_of(place)
        return sum(others, first)


def played(terms: RunTerms, seeds: list[bytes] | None = None) -> Played:
    runs = [DealerRun(terms, dealer, seed) for dealer, seed in enumerate(seeds or [b"seed"] * terms.dealers)]
    return Played(terms, runs, list(play(runs)), [run.part() for run in runs])
