"""Describes a content by what it shares with an earlier one, so that only the difference travels. Pure.

The sender has each content as pieces, such as one for each service. It keeps no bytes of earlier contents, only where their
pieces lay: a patch holds nothing that the present content lacks. The receiver has the earlier bytes, and checks the digest.
"""

from array import array
from collections.abc import Sequence
from itertools import accumulate
from typing import Annotated

from msgspec import Meta

from veil.base.bounded_dict import BoundedDict
from veil.base.types import Digest
from veil.errors import WireInvalid
from veil.model.wire.codec import MESSAGE_MAX_BYTES, Message, sha256
from veil.model.wire.scalars import Bytes32

STEPS_MAX = 1 << 17
"""How many steps a patch may have: more than a message has pieces of 32 bytes with others between them."""

KEPT_MAX = 256
"""From how many recent contents a sender can patch. Each takes 12 bytes of memory for each of its pieces."""

Offset = Annotated[int, Meta(ge=0, le=MESSAGE_MAX_BYTES)]


class PatchStep(Message, frozen=True, tag="veil/patch-step.1"):
    """Stands for the earlier content's bytes from ``start`` to before ``end``, followed by ``added``."""

    start: Offset
    end: Offset
    added: Annotated[bytes, Meta(max_length=MESSAGE_MAX_BYTES)]


class Patch(Message, frozen=True, tag="veil/patch.1"):
    """Describes the content with this digest, as its steps one after the other."""

    digest: Bytes32
    steps: Annotated[tuple[PatchStep, ...], Meta(max_length=STEPS_MAX)]


def patched(earlier: bytes, patch: Patch) -> bytes:
    """Returns the content that ``patch`` makes of ``earlier``. Raises WireInvalid unless it has the patch's digest."""
    if any(not step.start <= step.end <= len(earlier) for step in patch.steps):
        raise WireInvalid("the patch refers to bytes that the earlier content lacks")
    if sum(step.end - step.start + len(step.added) for step in patch.steps) > MESSAGE_MAX_BYTES:
        raise WireInvalid(f"the patched content is over MESSAGE_MAX_BYTES={MESSAGE_MAX_BYTES}")
    content = b"".join(part for step in patch.steps for part in (earlier[step.start : step.end], step.added))
    if sha256(content) != patch.digest:
        raise WireInvalid("the patched content does not have the patch's digest")
    return content


class RecentContents:
    """Makes patches from the last KEPT_MAX contents to the present one, each once.

    Pieces are recognised by Python's keyed hash of 64 bits. Should two collide, the receiver refuses the patch for its digest.
    """

    def __init__(self) -> None:
        self._digest = sha256(b"")
        self._pieces: Sequence[bytes] = ()
        self._layouts: BoundedDict[bytes, tuple[array[int], array[int]]] = BoundedDict(KEPT_MAX)
        """The hashes of each content's pieces and where they start, by the content's digest; the oldest comes first."""
        self._patches: dict[bytes, Patch] = {}

    def advance(self, pieces: Sequence[bytes], digest: Digest) -> None:
        """Makes ``pieces`` the present content. ``digest`` is the SHA-256 of them all, one after the other."""
        if digest == self._digest:
            return
        self._digest = digest
        self._pieces = pieces
        self._patches = {}
        self._layouts.pop(digest, None)
        self._layouts[digest] = array("q", map(hash, pieces)), array("I", accumulate(map(len, pieces[:-1]), initial=0))

    def patch(self, known: bytes) -> Patch:
        """Returns the patch for a receiver whose content has the digest ``known``. It holds everything if that is not recent."""
        if known not in self._layouts:
            return Patch(digest=self._digest, steps=(PatchStep(start=0, end=0, added=b"".join(self._pieces)),))
        if known not in self._patches:
            self._patches[known] = Patch(digest=self._digest, steps=self._steps(dict(zip(*self._layouts[known], strict=False))))
        return self._patches[known]

    def _steps(self, starts: dict[int, int]) -> tuple[PatchStep, ...]:
        steps: list[PatchStep] = []
        added: list[bytes] = []
        start = 0
        end = 0
        for piece in self._pieces:
            if (at := starts.get(hash(piece))) is None:
                added.append(piece)
                continue
            if added or at != end:
                steps.append(PatchStep(start=start, end=end, added=b"".join(added)))
                start = at
                added = []
            end = at + len(piece)
        return (*steps, PatchStep(start=start, end=end, added=b"".join(added)))
