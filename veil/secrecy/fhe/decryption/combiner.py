"""Adds partial decryptions up to bits, subset by subset, and compares them. Holds nothing secret. Needs numpy only."""

import hashlib
from collections.abc import Mapping, Sequence

from veil.base.types import Epoch
from veil.secrecy.fhe.decryption import partials as wire
from veil.secrecy.fhe.decryption import threshold
from veil.secrecy.fhe.decryption.quorum import Subset, answered, check_quorum, subsets, verdict
from veil.secrecy.fhe.encryption import vectors
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.ports import Opened


class ThresholdCombiner:
    """Implements Combiner for the epoch of ``public_key`` in which ``threshold`` members decrypt."""

    def __init__(self, public_key: bytes, threshold: int) -> None:
        key = PublicKey.from_bytes(public_key)
        self._key = key.name
        self._threshold = threshold
        self.epoch = Epoch(key.epoch)

    def open(self, result: bytes, quorum: Sequence[int], partials: Mapping[int, bytes]) -> Opened:
        """Opens a result, as :meth:`veil.secrecy.fhe.ports.Combiner.open` describes."""
        ordered = check_quorum(quorum, self._threshold)
        responders = answered(ordered, partials, self._threshold)
        rows = vectors.open_result(result, self._key)
        digest = hashlib.sha256(result).digest()
        parts = {
            member: wire.unpack(partials[member], digest, ordered, self._threshold, member, len(rows)) for member in responders
        }
        openings = {
            subset: threshold.open_bits(rows, [parts[member][subset] for member in subset])
            for subset in subsets(responders, self._threshold)
        }
        return verdict(openings, responders, self._threshold)

    def open_rows(self, quorum: Sequence[int], partials: Mapping[int, bytes], count: int) -> Opened:
        """Opens a group of rows, as :meth:`veil.secrecy.fhe.ports.Combiner.open_rows` describes."""
        ordered = check_quorum(quorum, self._threshold)
        responders = answered(ordered, partials, self._threshold)
        unpacked = {member: wire.unpack_rows(partials[member], ordered, self._threshold, member, count) for member in responders}
        openings = {
            subset: _bits([unpacked[member] for member in subset], subset) for subset in subsets(responders, self._threshold)
        }
        return verdict(openings, responders, self._threshold)


def _bits(partials: Sequence[wire.RowsPartial], subset: Subset) -> list[int] | None:
    """Returns what a subset opens. Parts of different rows open nothing: their sum would pass for a bit every other time."""
    if len({partial.rows for partial in partials}) > 1:
        return None
    return threshold.open_folded([partial.parts[subset] for partial in partials])
