"""An epoch's secret key lives and dies in this child (``python -m veil.secrecy.fhe.keys.ceremony_child``).

It generates the keys, makes the public key and the shares, and writes the public material and the shares to its parent, the
dealer, through a pipe. The secret itself exists only in this process. The shares are together only in these two processes and the
pipe, never on a disk. The process then ends.
"""

import math
import sys

import msgspec

from veil.base.processes import child
from veil.base.types import Epoch
from veil.secrecy.fhe import frames
from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.decryption import flooding, keyshare
from veil.secrecy.fhe.encoding import Encoding, parse_encoding
from veil.secrecy.fhe.encryption import publickey, vectors
from veil.secrecy.fhe.keys import concrete_keys
from veil.secrecy.fhe.keys.ceremony_plan import CeremonyPlan
from veil.secrecy.fhe.keys.known_answer import known_input
from veil.secrecy.fhe.material import EpochMaterial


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
    """Returns the material (with ``classes``, the known answer, still empty), then each member's share."""
    security = keyset.security_of(plan.circuits)
    secret_keys, evaluation_keys = concrete_keys.generate(keyset.specification(plan.parameters, security))
    deviation = math.sqrt(keyset.VARIANCES[security][vectors.DIMENSION])
    public = publickey.generate(secret_keys[keyset.INPUT_SECRET], deviation, plan.epoch)
    known = known_input(public, encoding, plan.circuits[0].candidates)
    bits_per_result = max(spec.result_bits for spec in plan.circuits)
    material = EpochMaterial(
        epoch=Epoch(plan.epoch),
        parameters=plan.parameters,
        members=plan.members,
        threshold=plan.threshold,
        public_key=public.to_bytes(),
        evaluation_keys=evaluation_keys,
        circuits=plan.circuits,
        encoding=encoding.to_json(),
        known_input=known,
        classes=(),
        flooding_bits=flooding.flooding_bits(plan.parameters, plan.members, plan.threshold),
        max_decryptions=flooding.max_decryptions(plan.parameters, plan.members, plan.threshold, bits_per_result),
    )
    output_secret = secret_keys[keyset.output_secret(plan.parameters)]
    shares = keyshare.deal(public.name, output_secret.tolist(), plan.members, plan.threshold)
    return [material.to_bytes(), *(share.to_secret().reveal() for share in shares)]


if __name__ == "__main__":
    sys.exit(main())
