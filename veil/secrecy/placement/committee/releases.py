"""Builds a committee member's answer to a round: its partial decryption of the result.

The member calls this once it has checked the round and written it to its journal. The key epoch alone decides the answer's form,
so a coordinator cannot ask for more:

- If the epoch seals its marks, the coordinator can read only the partial of the row that says "no candidate fits". The partial of
  each candidate's row, its *mark*, is sealed to that candidate. The member reveals neither the ciphertexts, nor the lot that
  orders the candidates, nor the rows that belong to no candidate that has committed to its telemetry.
- Otherwise the coordinator gets the encrypted result, and a partial of all of it.
"""

from collections.abc import Sequence

from msgspec import structs

from veil.base.identity import seal
from veil.base.types import PeerId
from veil.errors import Untrusted
from veil.model.wire.codec import encode, sha256
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.placement.marks import MarkPart, SealedRelease
from veil.model.wire.placement.rounds import Partial, Release, transcript_root
from veil.secrecy.fhe.ports import Decryptor
from veil.secrecy.placement.committee.request import Request
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.draws import read_result
from veil.secrecy.placement.rules.marks import NONE_FITS_ROW


def release_of(local: Local, epoch: KeyEpoch, decryptor: Decryptor, entry: Request) -> Release | SealedRelease:
    """Returns this member's answer to the request. Raises CiphertextInvalid, FheUnavailable."""
    places, ciphertexts = read_result(entry.open, entry.result)
    if epoch.seals_marks:
        return _seal_release(local, decryptor, entry, places.order, ciphertexts)
    whole = _make_partial(entry, decryptor.member, decryptor.partial(ciphertexts, entry.request.members))
    return Release(partial=local.sign(whole), result=entry.result)


def _seal_release(
    local: Local, decryptor: Decryptor, entry: Request, order: Sequence[PeerId], ciphertexts: bytes
) -> SealedRelease:
    """Returns the partial of "none fits" for the coordinator, and one sealed box for each candidate that has committed."""
    row_groups = [(NONE_FITS_ROW,), *((order.index(peer), NONE_FITS_ROW) for peer in entry.commits)]
    none_fits, *marks = decryptor.partials(ciphertexts, entry.request.members, row_groups)
    partial = _make_partial(entry, decryptor.member, none_fits)
    mark_partials = [structs.replace(partial, partial=mark) for mark in marks]
    boxes = tuple(_seal_box(local, mark, peer) for mark, peer in zip(mark_partials, entry.commits, strict=True))
    return SealedRelease(partial=local.sign(partial), boxes=boxes)


def _make_partial(entry: Request, member: int, partial: bytes) -> Partial:
    evaluation = sha256(entry.result)
    return Partial(
        round=entry.open.round,
        member=member,
        members=entry.request.members,
        evaluation=evaluation,
        transcript=transcript_root(entry.request.open, entry.request.inputs, evaluation),
        partial=partial,
    )


def _seal_box(local: Local, partial: Partial, candidate: PeerId) -> bytes:
    """Seals a partial to its candidate. A key that cannot be sealed to gets an empty box, so that it cannot stop the round."""
    part = MarkPart(**structs.asdict(partial), candidate=candidate)
    try:
        return seal(candidate, encode(local.sign(part)))
    except Untrusted:
        return b""
