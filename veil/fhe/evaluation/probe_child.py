"""This child finds out its own determinism class without an epoch (``python -m veil.fhe.evaluation.probe_child``)."""

import hashlib
import sys
from typing import Final

import msgspec
import numpy as np

from veil import child
from veil.fhe import frames, values
from veil.fhe.circuits import keyset
from veil.fhe.circuits.spec import Parameters
from veil.fhe.circuits.torus import OUTPUT_STEP, Numbers, Rows
from veil.fhe.encryption import vectors
from veil.fhe.encryption.selection import Selector
from veil.fhe.evaluation import concrete_runtime
from veil.fhe.evaluation.look_ups import EvaluationKeys
from veil.fhe.evaluation.probe import DeterminismProbe

PLACES = keyset.SPECIFIED_PLACES
"""The probe makes this many look-ups."""

TABLE = tuple((5 * value * value + 3 * value + 1) % 16 for value in range(16))
"""Any table serves that has no symmetry and the width that all circuits have."""

SECURITY_BITS: Final = 128
"""Every release probes under these keys, so that its reports can be compared with those of others. Keys of another level differ
in dimensions and noise alone, and their look-ups take the same paths through the Fourier transform."""

_DOMAIN = b"veil/probe.2"


def main() -> int:
    """Reads a parameter set, writes a :class:`DeterminismProbe`."""
    requests, responses = child.take_pipes()
    child.harden()
    request = frames.read_frame(requests.read)
    if request is None:
        return 0
    parameters = msgspec.convert(request[0].decode(), Parameters)
    data = memoryview(frames.framed([msgspec.json.encode(probe(parameters))]))
    while data:
        data = data[responses.write(data) :]
    return 0


def probe(parameters: Parameters) -> DeterminismProbe:
    """Makes up keys and ciphertexts, and makes a look-up of each kind that circuits have."""
    client = keyset.specification(parameters, SECURITY_BITS)
    keys = values.evaluation_keys(client, _stream)
    inputs = hashlib.sha256(_DOMAIN + client)
    for part in values.payloads(keys):
        inputs.update(hashlib.sha256(part).digest())
    result = Numbers(_selected(), EvaluationKeys(keys, parameters)).look_up(np.array(TABLE).take)
    if parameters == "flooded":
        result = result.look_up(lambda value: value % 2, step=OUTPUT_STEP).quietened()
    known = hashlib.sha256(result.rows.tobytes())
    return DeterminismProbe(inputs=inputs.hexdigest(), known=known.hexdigest(), pinned=concrete_runtime.transforms().pinned)


def _selected() -> Rows:
    """Returns inputs of PLACES look-ups, as a demand selects them from tables."""
    demand = _words("demand", (2, 2, vectors.DIMENSION)) >> np.uint64(16) << np.uint64(16)
    rows: Rows = Selector(demand).select(_words("tables", (PLACES, 2, vectors.DIMENSION)))[0]
    return rows


def _words(name: str, shape: tuple[int, ...]) -> Rows:
    return np.frombuffer(_stream(name, 8 * int(np.prod(shape))), dtype="<u8").reshape(shape).astype(np.uint64)


def _stream(name: str, size_bytes: int) -> bytes:
    """Returns the same bytes on every machine; nobody knows a secret for them."""
    return hashlib.shake_256(_DOMAIN + name.encode()).digest(size_bytes)


if __name__ == "__main__":
    sys.exit(main())
