"""Places that members share: whoever has most gives one up, and nobody is kept out by somebody else."""

import random

import pytest

from veil.base.types import PeerId
from veil.errors import AlreadyExists, LimitExceeded
from veil.node.peers.shares import MemberSlots

pytestmark = pytest.mark.unit

GREEDY, MODEST = PeerId(b"g" * 32), PeerId(b"m" * 32)


def test_a_member_that_has_all_places_gives_its_oldest_up_to_another_one() -> None:
    ended: list[bytes] = []
    shares = MemberSlots(4, ended.append)
    for number in range(4):
        shares.take(bytes([number]), GREEDY)
    with pytest.raises(LimitExceeded):
        shares.take(b"more", GREEDY)
    shares.take(b"first", MODEST)
    shares.take(b"second", MODEST)
    with pytest.raises(LimitExceeded, match="2 of them"):
        shares.take(b"third", MODEST)
    assert ended == [b"\0", b"\1"]
    shares.leave(b"\2")
    shares.take(b"third", MODEST)
    with pytest.raises(AlreadyExists):
        shares.take(b"third", GREEDY)


def test_whatever_others_do_each_member_gets_its_share() -> None:
    draw = random.Random(60)
    members = [PeerId(bytes([number]) * 32) for number in range(8)]
    held: dict[bytes, PeerId] = {}
    shares = MemberSlots(32, lambda name: held.pop(name) and None)

    def take(peer: PeerId) -> bool:
        name = draw.randbytes(16)
        try:
            shares.take(name, peer)
        except LimitExceeded:
            return False
        held[name] = peer
        return True

    for _ in range(2000):
        take(draw.choices(members, [100, 50, 1, 1, 1, 1, 1, 1])[0])
    for peer in members:
        while take(peer):
            pass
        assert list(held.values()).count(peer) >= 32 // 8
    assert all(map(shares.has, held))
    assert len(held) == 32
