"""An epoch's secret key lives and dies in this child (``python -m veil.fhe.keys.ceremony_child``).

Generates keys, makes the public key and the shares, and writes all of it to its parent, the dealer,
through a pipe: the secret itself exists in this process only, the shares together in these two and the pipe, never on a disk.
The process then ends.

Left alone, Concrete draws all seeds from the processor (RDSEED). The keys' seed, and a part of their noise
(:mod:`veil.fhe.keys.key_noise`), are the operating system's here, which has other sources beside the processor.
"""

import math
import secrets
import sys

import msgspec

from veil import child
from veil.fhe import frames, values
from veil.fhe.circuits import keyset
from veil.fhe.decryption import flooding, keyshare
from veil.fhe.encoding import Encoding, parse_encoding
from veil.fhe.encryption import publickey, vectors
from veil.fhe.keys import key_noise
from veil.fhe.keys.ceremony_plan import CeremonyPlan
from veil.fhe.keys.known_answer import known_input
from veil.fhe.material import EpochMaterial
from veil.types import Epoch

SEED_BITS = 128
"""Concrete takes no more bits of seed than this."""


def main() -> int:
    """Reads a plan, writes ``[material without classes, share, …]``."""
    requests, responses = child.take_pipes()
    child.harden()
    request = frames.read_frame(requests.read)
    if request is None:
        return 0
    plan = msgspec.json.decode(request[0], type=CeremonyPlan)
    data = memoryview(frames.framed(hold(plan, parse_encoding(request[1]))))
    while data:
        data = data[responses.write(data) :]
    return 0


def hold(plan: CeremonyPlan, encoding: Encoding) -> list[bytes]:
    """Returns the material (its classes still empty), then each member's share."""
    from veil.fhe.concrete_import import fhe  # only here

    security = keyset.security_of(plan.circuits)
    specification = keyset.specification(plan.parameters, security)
    client = fhe.Client(fhe.ClientSpecs.deserialize(specification))
    client.keygen(secret_seed=secrets.randbits(SEED_BITS))
    keys, deviation = client.keys.serialize(), math.sqrt(keyset.VARIANCES[security][vectors.DIMENSION])
    public = publickey.generate(values.secret_key(keys, keyset.INPUT_SECRET), deviation, plan.epoch)
    known = known_input(public, encoding, plan.circuits[0].candidates)
    bits_per_result = max(spec.result_bits for spec in plan.circuits)
    material = EpochMaterial(
        epoch=Epoch(plan.epoch),
        parameters=plan.parameters,
        members=plan.members,
        threshold=plan.threshold,
        public_key=public.to_bytes(),
        evaluation_keys=key_noise.with_noise(client.keys.evaluation.serialize(), specification),
        circuits=plan.circuits,
        encoding=encoding.to_json(),
        known_input=known,
        classes=(),
        flooding_bits=flooding.flooding_bits(plan.parameters, plan.members, plan.threshold),
        max_decryptions=flooding.max_decryptions(plan.parameters, plan.members, plan.threshold, bits_per_result),
    )
    opening = values.secret_key(keys, keyset.output_secret(plan.parameters))
    shares = keyshare.deal(public.name, opening.tolist(), plan.members, plan.threshold)
    return [material.to_bytes(), *(share.to_secret().reveal() for share in shares)]


if __name__ == "__main__":
    sys.exit(main())
