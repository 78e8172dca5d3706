"""Converts between a dealer's result and its published form: a KeyEpoch, and the blobs that it names by digest."""

from collections.abc import Mapping, Sequence
from typing import Literal

from veil.base.types import Digest, Epoch, PeerId
from veil.errors import ConfigInvalid, Untrusted
from veil.model.wire.codec import encode, sha256
from veil.model.wire.nodes import NO_ARCHIVE, CircuitInfo, KeyEpoch
from veil.secrecy.fhe.circuits.spec import CircuitSpec, check_spec
from veil.secrecy.fhe.keys.ceremony import CeremonyResult
from veil.secrecy.fhe.material import EpochMaterial


def publication(
    result: CeremonyResult, committee: Sequence[PeerId], *, mode: Literal["threshold", "designated"] = "threshold"
) -> tuple[KeyEpoch, dict[Digest, bytes]]:
    """Returns the epoch, and the blobs to publish: the epoch itself and all that it names. ``committee`` is the ceremony's."""
    material = result.material
    blobs: dict[Digest, bytes] = {}

    def keep(content: bytes) -> Digest:
        blobs[sha256(content)] = content
        return sha256(content)

    epoch = KeyEpoch(
        epoch=material.epoch,
        mode=mode,
        parameters=material.parameters,
        threshold=material.threshold,
        committee=tuple(committee),
        public_key=keep(material.public_key),
        evaluation_keys=keep(material.evaluation_keys),
        circuits=tuple(
            CircuitInfo(name=circuit.name, profile=circuit.profile, shape=circuit.shape, candidates=circuit.candidates)
            for circuit in material.circuits
        ),
        encoding=keep(material.encoding),
        classes=material.classes,
        known_input=keep(material.known_input),
        max_decryptions=material.max_decryptions,
        flooding_bits=material.flooding_bits,
        shares=tuple(map(keep, result.sealed)),
    )
    keep(encode(epoch))
    return epoch, blobs


def material_digests(epoch: KeyEpoch) -> list[Digest]:
    """Returns the public blobs of an epoch that this release reads, the large one last. None of them is code."""
    return [Digest(digest) for digest in (epoch.public_key, epoch.encoding, epoch.known_input, epoch.evaluation_keys)]


def blobs_of(epoch: KeyEpoch) -> list[Digest]:
    """Returns every blob that an epoch names: public material, sealed shares, and archives for members before 0.8.0."""
    archives = [digest for circuit in epoch.circuits for digest in (circuit.server, circuit.client) if digest != NO_ARCHIVE]
    return [*material_digests(epoch), *map(Digest, (*archives, *epoch.shares))]


def circuits_named(epoch: KeyEpoch) -> tuple[CircuitSpec, ...]:
    """Returns the circuits that the epoch names. Raises Untrusted if it names none, or one that this release lacks."""
    specs = tuple(
        CircuitSpec(circuit.profile, circuit.shape, circuit.candidates, circuit.marks, circuit.exact)
        for circuit in epoch.circuits
    )
    hint = "update Veil, or have a vote or an administrator publish a new epoch"
    if not specs or [spec.name for spec in specs] != [circuit.name for circuit in epoch.circuits]:
        raise Untrusted(f"epoch {epoch.epoch} names no circuit, or gives one the name of another", hint=hint)
    try:
        for spec in specs:
            check_spec(spec)
    except ConfigInvalid as error:
        raise Untrusted(f"epoch {epoch.epoch} does not fit this version of Veil: {error.message}", hint=hint) from error
    return specs


def material_of(epoch: KeyEpoch, blobs: Mapping[Digest, bytes]) -> EpochMaterial:
    """Returns the epoch's material, read from its blobs.

    Raises Untrusted when a blob is missing or has another digest, and as :func:`circuits_named` does.
    """
    for digest in material_digests(epoch):
        if digest not in blobs or sha256(blobs[digest]) != digest:
            raise Untrusted(f"the epoch's blob {digest.hex()[:16]} is not what the chain names")

    def blob(digest: bytes) -> bytes:
        return blobs[Digest(digest)]

    return EpochMaterial(
        epoch=Epoch(epoch.epoch),
        parameters=epoch.parameters,
        members=len(epoch.committee),
        threshold=epoch.threshold,
        public_key=blob(epoch.public_key),
        evaluation_keys=blob(epoch.evaluation_keys),
        circuits=circuits_named(epoch),
        encoding=blob(epoch.encoding),
        known_input=blob(epoch.known_input),
        classes=tuple(Digest(known) for known in epoch.classes),
        flooding_bits=epoch.flooding_bits,
        max_decryptions=epoch.max_decryptions,
    )
