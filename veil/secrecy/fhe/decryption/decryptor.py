"""Makes one committee member's partial decryptions. The caller checks what may be opened. Needs numpy only."""

import hashlib
from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from veil.base.types import Epoch, Secret
from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.decryption import masking, threshold
from veil.secrecy.fhe.decryption import partials as wire
from veil.secrecy.fhe.decryption.keyshare import KeyShare
from veil.secrecy.fhe.decryption.quorum import Subset, check_quorum, subsets
from veil.secrecy.fhe.encoding import Revision
from veil.secrecy.fhe.encryption import vectors


class ThresholdDecryptor:
    """Implements Decryptor with a member's share and its epoch's revision. Raises CiphertextInvalid for a malformed share."""

    def __init__(self, share: Secret, revision: Revision = 1) -> None:
        self._revision = revision
        self._share = KeyShare.from_secret(share)
        self._limbs = threshold.limbs(self._share.values)
        self._seed = self._share.flooding_seed()
        self.member = self._share.member
        self.epoch = Epoch(self._share.key.epoch)

    def partial(self, result: bytes, quorum: Sequence[int]) -> bytes:
        """Returns this member's partials, as :meth:`veil.secrecy.fhe.ports.Decryptor.partial` describes."""
        ordered = self._own(quorum)
        rows = vectors.open_result(result, self._share.key)
        digest = hashlib.sha256(result).digest()
        return wire.pack(digest, ordered, self.member, self._parts(rows, threshold.products(rows, self._limbs), digest, ordered))

    def partials(self, result: bytes, quorum: Sequence[int], groups: Sequence[Sequence[int]]) -> list[bytes]:
        """Returns a partial for each group of rows, as :meth:`veil.secrecy.fhe.ports.Decryptor.partials` describes."""
        ordered = self._own(quorum)
        rows = vectors.open_result(result, self._share.key)
        numbered = [_numbered(group, len(rows)) for group in groups]
        digest = hashlib.sha256(result).digest()
        products = zip(threshold.products(rows, self._limbs), rows[:, -1].tolist(), strict=True)
        parts = self._parts(rows, [product - body for product, body in products], digest, ordered)
        return [wire.pack_rows(digest, group, ordered, self.member, parts) for group in numbered]

    def _own(self, quorum: Sequence[int]) -> Subset:
        """Returns the quorum in canonical order, if this member can decrypt in it."""
        ordered = check_quorum(quorum, self._share.threshold)
        if self.member not in ordered or ordered[-1] > self._share.members:
            raise CiphertextInvalid(
                f"member {self.member} cannot decrypt in the quorum {list(ordered)}", hint="name members of this epoch"
            )
        return ordered

    def _parts(
        self, rows: npt.NDArray[np.uint64], products: Sequence[int], result: bytes, quorum: Subset
    ) -> dict[Subset, list[int]]:
        """Returns the weighted and hidden ``products`` of all rows, for each subset that this member is in."""
        digests = [hashlib.sha256(row.astype("<u8").tobytes()).digest() for row in rows]
        own_subsets = subsets(quorum, self._share.threshold, self.member)
        return {subset: self._part(products, result, digests, subset) for subset in own_subsets}

    def _part(self, products: Sequence[int], result: bytes, rows: Sequence[bytes], subset: Subset) -> list[int]:
        weight = threshold.weight(self.member, subset)
        floods = masking.floods(self._seed, rows, subset, self._revision)
        zeros = masking.zero_shares(self._share.pairwise, result, self.member, subset, len(rows))
        terms = zip(products, floods, zeros, strict=True)
        return [(weight * product + flood + zero) % threshold.FIELD for product, flood, zero in terms]


def _numbered(group: Sequence[int], count: int) -> list[int]:
    """Returns a group's row numbers, counted from 0."""
    if not 1 <= len(group) <= count or not all(-1 <= row < count for row in group):
        raise CiphertextInvalid(f"{list(group)} are not rows of a result of {count} bits", hint="name rows of this result")
    return [row % count for row in group]
