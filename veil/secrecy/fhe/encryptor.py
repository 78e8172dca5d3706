"""Nodes encrypt telemetry and demands here, under the epoch's public key. Needs numpy only."""

from veil.base.types import Epoch, Figures
from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.encoding import Table, parse_encoding
from veil.secrecy.fhe.encryption import selection, vectors
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.pads import batch, blinding
from veil.secrecy.fhe.pads.difference import add, difference
from veil.secrecy.fhe.pads.parameters import narrow_bounds


class PublicKeyEncryptor:
    """Implements Encryptor from two published artifacts. Raises CiphertextInvalid when they are not usable."""

    def __init__(self, public_key: bytes, encoding: bytes) -> None:
        self._key = PublicKey.from_bytes(public_key)
        self._encoding = parse_encoding(encoding)
        self.epoch = Epoch(self._key.epoch)
        if self.pads_demands and self._key.square is None:
            raise CiphertextInvalid("the epoch's demands are pads, and its key has no square", hint="check the epoch's publisher")
        self._blinding = blinding.Narrow(narrow_bounds(self._key)) if self.pads_demands else blinding.WIDE

    def left_over(self, free: Figures, capacity: Figures) -> float:
        return self._encoding.left_over_score(free, capacity)

    def telemetry(self, free: Figures, score: float | None, *, optimistic: bool = False) -> bytes:
        return selection.encrypt_table(self._key, self._encoding.table(free, score, optimistic=optimistic))

    def demand(self, demand: Figures, secret: bytes = b"") -> bytes:
        return selection.encrypt_demand(self._key, self._encoding.slots(demand), secret)

    def check_telemetry(self, vector: bytes) -> None:
        vectors.check_telemetry(vector, self._key.name)

    def check_demand(self, vector: bytes) -> None:
        vectors.check_demand(vector, self._key.name)

    @property
    def repeats_demands(self) -> bool:
        return self._encoding.demands == "repeated"

    @property
    def pads_demands(self) -> bool:
        return self._encoding.demands == "pads"

    def ask(self, pad: Table, demand: Figures) -> bytes:
        return difference(selection.selecting(self._encoding.slots(demand)), pad)

    def remake_pad(self, seed: bytes) -> tuple[bytes, Table]:
        return batch.remake(self._key, seed)

    @property
    def uses_pads(self) -> bool:
        return self._encoding.telemetry == "pads"

    def make_pads(self, maker: bytes) -> batch.OwnBatch:
        return batch.make(self._key, maker, self._blinding)

    def check_pads(self, maker: bytes, content: bytes) -> tuple[bytes, ...]:
        return batch.check(self._key, maker, content, self._blinding)

    def difference(self, pad: Table, free: Figures, score: float | None, *, optimistic: bool = False) -> bytes:
        return difference(self._encoding.table(free, score, optimistic=optimistic), pad)

    def add(self, pad: bytes, difference: bytes) -> bytes:
        return add(pad, self._key.name, difference)
