"""Packs everything public about one key epoch as bytes, which nodes fetch as blobs and children get through a pipe."""

from dataclasses import dataclass

import msgspec

from veil.base.types import Digest, Epoch
from veil.errors import CiphertextInvalid
from veil.secrecy.fhe import frames
from veil.secrecy.fhe.circuits.spec import CircuitSpec, Parameters


@dataclass(frozen=True, slots=True, kw_only=True)
class EpochMaterial:
    """Holds the public artifacts; each is a blob whose digest the KeyEpoch names."""

    epoch: Epoch
    parameters: Parameters
    members: int
    threshold: int
    public_key: bytes
    evaluation_keys: bytes
    circuits: tuple[CircuitSpec, ...]
    """The epoch only names its circuits: they come with the release."""
    encoding: bytes
    known_input: bytes
    """Holds a demand, and telemetry for each candidate of the first circuit, framed (:mod:`veil.secrecy.fhe.frames`)."""
    classes: tuple[Digest, ...]
    """The result of ``known_input`` has this digest. The released form is a list, and has one entry."""
    flooding_bits: int
    max_decryptions: int

    def to_bytes(self) -> bytes:
        """Returns one blob of all artifacts, for files and pipes."""
        return frames.pack(self.to_parts())

    def to_parts(self) -> list[bytes]:
        """Returns the parts that :meth:`to_bytes` packs: a header, then the artifacts themselves, which are not copied."""
        head = _Head(
            epoch=self.epoch,
            parameters=self.parameters,
            members=self.members,
            threshold=self.threshold,
            circuits=self.circuits,
            classes=[digest.hex() for digest in self.classes],
            flooding_bits=self.flooding_bits,
            max_decryptions=self.max_decryptions,
        )
        return [msgspec.json.encode(head), self.public_key, self.evaluation_keys, self.encoding, self.known_input]

    @classmethod
    def from_bytes(cls, data: bytes) -> EpochMaterial:
        """Reads what :meth:`to_bytes` wrote. Raises CiphertextInvalid unless ``data`` is of this form."""
        parts = frames.unpack(data)
        try:
            head = msgspec.json.decode(parts[0], type=_Head)
            public_key, evaluation_keys, encoding, known_input = parts[1:]
            classes = tuple(Digest(bytes.fromhex(digest)) for digest in head.classes)
        except (msgspec.DecodeError, ValueError, IndexError) as error:
            raise CiphertextInvalid(f"the epoch's artifacts are not understood: {error}", hint="fetch them again") from error
        return cls(
            epoch=Epoch(head.epoch),
            parameters=head.parameters,
            members=head.members,
            threshold=head.threshold,
            public_key=public_key,
            evaluation_keys=evaluation_keys,
            circuits=head.circuits,
            encoding=encoding,
            known_input=known_input,
            classes=classes,
            flooding_bits=head.flooding_bits,
            max_decryptions=head.max_decryptions,
        )


class _Head(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    epoch: int
    parameters: Parameters
    members: int
    threshold: int
    circuits: tuple[CircuitSpec, ...]
    classes: list[str]
    flooding_bits: int
    max_decryptions: int
