"""Makes the rows that a circuit reads out of a demand and the candidates' telemetry. Needs numpy only.

A look-up rounds its input, and half of the variance of that error can be computed from public keys. A sender could therefore try
many ciphertexts and send the one whose look-up is most likely to go wrong, which would tell it something about the secret key.
Where the encoding says ``rerandomised``, every selected row first gets an encryption of zero added, which gives it a new mask and
so a new rounding error. Its seed is a hash of all inputs of the evaluation. So every evaluator, and a later audit, gets the same
bytes, and no sender can compute the seed before it commits unless it knows every other candidate's telemetry.
"""

import hashlib
from collections.abc import Sequence

import numpy as np

from veil.secrecy.fhe.circuits import layout
from veil.secrecy.fhe.circuits.torus import Rows
from veil.secrecy.fhe.encoding import Encoding
from veil.secrecy.fhe.encryption import repeatable, ring, selection, vectors
from veil.secrecy.fhe.encryption.publickey import PublicKey


class CircuitInputs:
    """Prepares the inputs of one epoch's circuits."""

    def __init__(self, key: PublicKey, encoding: Encoding) -> None:
        self._key = key
        self._rerandomises = encoding.inputs == "rerandomised"

    def rows(self, demand: bytes, telemetry: Sequence[bytes | None], names: Sequence[str], places: int) -> list[Rows]:
        """Returns the rows (places, N + 1) of each input in ``names``; an empty place has public constants.

        Raises CiphertextInvalid for malformed vectors.
        """
        selector = selection.selector(self._key, demand)
        inputs = [vectors.trivial([layout.PADDING[name]] * places) for name in names]
        present = {place: vector for place, vector in enumerate(telemetry) if vector is not None}
        if not present:
            return inputs
        tables = np.stack([vectors.open_telemetry(vector, self._key.name) for vector in present.values()])
        selected = selector.select(tables, [layout.SHIFTS[name] for name in names])
        if self._rerandomises:
            seed = _seed(demand, present)
            selected += np.array([[self._encrypted_zero(seed, place, name) for place in present] for name in names])
        for rows, selected_rows in zip(inputs, selected, strict=True):
            rows[list(present)] = selected_rows
        return inputs

    def _encrypted_zero(self, seed: bytes, place: int, name: str) -> Rows:
        """Returns an LWE encryption of 0 for one input of one place. Its noise is 2^20 of 2^64; a selected row has 2^48."""
        ((mask, body),) = repeatable.zeros(self._key, 1, seed + place.to_bytes(2, "big") + name.encode())
        return ring.extract(mask, body, 0)


def _seed(demand: bytes, telemetry: dict[int, bytes]) -> bytes:
    """Returns a hash of the vectors themselves. Their digests would not do: the last sender to commit may have seen those."""
    hasher = hashlib.sha256(b"veil/rerandomise/1" + len(demand).to_bytes(4, "big") + demand)
    for place, vector in telemetry.items():
        hasher.update(place.to_bytes(2, "big") + vector)
    return hasher.digest()
