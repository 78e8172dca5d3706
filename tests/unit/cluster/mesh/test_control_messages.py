"""What a node and its meshd say survives the way, and nothing else is taken."""

import struct

import pytest

from veil.cluster.mesh import control
from veil.cluster.mesh.control import Allow, AllowedPeer, GiveUp, Leave, MemberSeen, Setup
from veil.cluster.mesh.framing import unpack_length
from veil.errors import WireInvalid


@pytest.mark.parametrize(
    "head",
    [
        Setup(cluster=bytes(32), listen=("/ip4/127.0.0.1/tcp/0",), preset="lan", blobs="/blobs", limits={"streams": 64}),
        Allow(peers=(AllowedPeer(peer=bytes(32), addresses=("/ip4/10.0.0.1/tcp/1",)),)),
        MemberSeen(peer=bytes(32), state="alive", incarnation=1, metadata=b"m"),
        Leave(),
    ],
)
def test_a_message_is_read_as_it_was_written(head):
    unpacker = fed(control.pack(head, b"payload"))
    assert unpacker.next() == (head, b"payload")
    assert unpacker.next() is None


def fed(data: bytes) -> control.Unpacker:
    unpacker = control.Unpacker()
    unpacker.feed(data)
    return unpacker


@pytest.mark.parametrize("size_bytes", [1, 7, 30, 1000])
def test_messages_come_out_whole_however_they_are_cut(size_bytes):
    messages = [(Leave(), b""), (GiveUp(call=1), b"payload"), (GiveUp(call=2), b"")]
    data, unpacker, got = b"".join(control.pack(*message) for message in messages), control.Unpacker(), []
    for start in range(0, len(data), size_bytes):
        unpacker.feed(data[start : start + size_bytes])
        got += iter(unpacker.next, None)
    assert got == messages


@pytest.mark.parametrize("data", [b"", b"\x80", b"\x81gunknown", b"\xff", b"\x01", b"\x81\x01", b"\x82ggive-up\x20"])
def test_anything_else_is_refused(data):
    with pytest.raises(WireInvalid):
        fed(struct.pack(">II", len(data), 0) + data).next()


def test_lengths_have_limits():
    with pytest.raises(WireInvalid):
        fed(b"\xff\xff\xff\xff\x00\x00\x00\x00").next()
    with pytest.raises(WireInvalid):
        fed(b"\x00\x00\x00\x00\xff\xff\xff\xff").next()
    with pytest.raises(WireInvalid):
        unpack_length(b"\x00\x00\x10\x01", 4096)
    assert unpack_length(b"\x00\x00\x10\x00", 4096) == 4096
