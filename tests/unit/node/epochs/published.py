"""Publishes key epochs with small material, without a ceremony."""

from dataclasses import replace

import numpy as np

from veil.base.identity import Identity, seal
from veil.base.types import Digest, Epoch, PeerId, Secret
from veil.model.wire.nodes import KeyEpoch
from veil.secrecy.ceremony.publication import publication
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption.keyshare import KeyShare
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.fhe.encryption import publickey, vectors
from veil.secrecy.fhe.keys.ceremony import CeremonyResult
from veil.secrecy.fhe.material import EpochMaterial

SECRET = np.random.default_rng(1).integers(0, 2, vectors.DIMENSION).astype(np.int64)
KEY = publickey.generate(SECRET, 2.0**-49.9, 1)
MATERIAL = EpochMaterial(
    epoch=Epoch(1),
    parameters="plain",
    members=2,
    threshold=2,
    public_key=KEY.to_bytes(),
    evaluation_keys=b"evaluation keys",
    circuits=(CircuitSpec("default", "choose", 4),),
    encoding=default_encoding().to_json(),
    known_input=b"known input",
    classes=(Digest(b"c" * 32),),
    flooding_bits=0,
    max_decryptions=1000,
)


def share(member: int) -> Secret:
    values = tuple(range(vectors.DIMENSION))
    pairwise = {3 - member: bytes(32)}
    return KeyShare(key=KEY.name, member=member, members=2, threshold=2, values=values, pairwise=pairwise).to_secret()


def published(*committee: PeerId, number: int = 1) -> tuple[KeyEpoch, dict[Digest, bytes]]:
    material = replace(MATERIAL, epoch=Epoch(number), public_key=publickey.generate(SECRET, 2.0**-49.9, number).to_bytes())
    return publication(CeremonyResult(MATERIAL if number == 1 else material, sealed_to(*committee)), committee)


def sealed_to(*committee: PeerId) -> tuple[bytes, ...]:
    return tuple(seal(peer, share(member).reveal()) for member, peer in enumerate(committee, 1))


def others() -> tuple[PeerId, PeerId]:
    return Identity.generate().peer_id, Identity.generate().peer_id
