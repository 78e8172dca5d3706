"""A patch leads from any recent content to the present one, and holds only what is new."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from veil.errors import WireInvalid
from veil.model.wire.codec import MESSAGE_MAX_BYTES, decode, encode, sha256
from veil.model.wire.peers.patches import KEPT_MAX, Patch, PatchStep, RecentContents, patched

PIECES = st.lists(st.sampled_from([b"", b"a", b"b", b"ab", b"ccc"]) | st.binary(max_size=4), max_size=8)


def advance(recent: RecentContents, *pieces: bytes) -> bytes:
    content = b"".join(pieces)
    recent.advance(pieces, sha256(content))
    return content


def added(patch: Patch) -> bytes:
    return b"".join(step.added for step in patch.steps)


@given(st.lists(PIECES, max_size=6))
def test_every_earlier_content_is_patched_to_the_present_one(contents: list[list[bytes]]) -> None:
    recent, earlier = RecentContents(), [b"", b"from another sender"]
    for pieces in contents:
        earlier.append(present := advance(recent, *pieces))
        for one in earlier:
            assert patched(one, decode(encode(recent.patch(sha256(one))), Patch)) == present


def test_a_patch_holds_the_new_pieces_and_nothing_of_the_contents_between() -> None:
    recent = RecentContents()
    first = advance(recent, b"one", b"two", b"three", b"four")
    advance(recent, b"one", b"between", b"three", b"four")
    advance(recent, b"one", b"last", b"three", b"four")
    patch = recent.patch(sha256(first))
    assert (added(patch), len(patch.steps)) == (b"last", 2)
    assert recent.patch(sha256(first)) is patch, "it is made once for all receivers"


def test_a_content_that_is_too_old_is_replaced_whole() -> None:
    recent = RecentContents()
    contents = [advance(recent, b"same", b"%d" % number) for number in range(KEPT_MAX + 1)]
    assert [added(recent.patch(sha256(one))) for one in contents[:2]] == [contents[-1], b"%d" % KEPT_MAX]


@pytest.mark.parametrize(
    ("spans", "why"),
    [([(0, 3)], "digest"), ([(0, MESSAGE_MAX_BYTES)], "lacks"), ([(3, 2)], "lacks"), ([(0, 1 << 16)] * 65, "MESSAGE_MAX_BYTES")],
)
def test_a_patch_that_does_not_fit_is_refused(spans: list[tuple[int, int]], why: str) -> None:
    steps = tuple(PatchStep(start=start, end=end, added=b"") for start, end in spans)
    with pytest.raises(WireInvalid, match=why):
        patched(bytes(1 << 16), Patch(digest=bytes(32), steps=steps))
