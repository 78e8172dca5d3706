"""What every Mesh promises, whichever driver it is."""

import asyncio
import os

import pytest

from tests.doubles.mesh.serving import unchecked
from tests.waiting import ENOUGH_S, until
from veil.base.identity import Identity
from veil.base.types import PeerId
from veil.cluster.mesh.client import LibP2PMesh
from veil.cluster.mesh.ports import METADATA_MAX_BYTES, REQUEST_MAX_BYTES, PeerState
from veil.cluster.mesh.serving import CheckedHandler, RefusalReply
from veil.errors import DeadlineExceeded, DigestMismatch, Forbidden, LimitExceeded, MeshUnavailable, NotFound
from veil.model.wire.codec import sha256

pytestmark = pytest.mark.asyncio(loop_scope="module")


async def echo(sender: PeerId, payload: bytes) -> bytes:
    return sender[:4] + payload


async def test_requests_go_both_ways_and_name_their_sender(trio_of):
    a, b, _ = trio_of.all
    a.serve("echo/1", unchecked(echo))
    b.serve("echo/1", unchecked(echo))
    assert await a.request(b.peer_id, "echo/1", b"hello") == a.peer_id[:4] + b"hello"
    assert await b.request(a.peer_id, "echo/1", b"") == b.peer_id[:4]


async def test_held_requests_wait_and_one_protocol_passes(trio_of):
    a, b, _ = trio_of.all
    if not isinstance(b, LibP2PMesh):
        pytest.skip("only a node's own mesh holds requests")
    for protocol in ("echo/1", "self/1"):
        b.serve(protocol, unchecked(echo))
    b.hold_requests(but="self/1")
    try:
        with pytest.raises((DeadlineExceeded, MeshUnavailable)):
            await a.request(b.peer_id, "echo/1", b"", deadline_s=0.5)
        assert await a.request(b.peer_id, "self/1", b"") == a.peer_id[:4]
    finally:
        b.release_requests()
    assert await a.request(b.peer_id, "echo/1", b"") == a.peer_id[:4]


async def test_a_peer_can_ask_itself(trio_of):
    trio_of.a.serve("self/1", unchecked(echo))
    assert await trio_of.a.request(trio_of.a.peer_id, "self/1", b"x") == trio_of.a.peer_id[:4] + b"x"


async def test_many_requests_at_a_time_each_get_their_own_reply(trio_of):
    a, b, _ = trio_of.all

    async def slow_echo(sender: PeerId, payload: bytes) -> bytes:
        await asyncio.sleep(payload[0] / 1000)
        return payload

    b.serve("slow/1", unchecked(slow_echo))
    payloads = [bytes([number]) * (number + 1) for number in range(40)]
    assert await asyncio.gather(*(a.request(b.peer_id, "slow/1", one) for one in payloads)) == payloads


async def test_the_largest_payload_passes_and_one_byte_more_does_not(trio_of):
    a, b, _ = trio_of.all
    b.serve("echo/1", unchecked(echo))
    content = os.urandom(REQUEST_MAX_BYTES - 4)
    assert await a.request(b.peer_id, "echo/1", content, deadline_s=20) == a.peer_id[:4] + content
    with pytest.raises(LimitExceeded):
        await a.request(b.peer_id, "echo/1", bytes(REQUEST_MAX_BYTES + 1))


async def test_an_exception_of_a_handler_is_mesh_unavailable_at_the_caller(trio_of):
    a, b, _ = trio_of.all

    async def broken(sender: PeerId, payload: bytes) -> bytes:
        raise RuntimeError("a secret of b")

    b.serve("broken/1", unchecked(broken))
    with pytest.raises(MeshUnavailable) as caught:
        await a.request(b.peer_id, "broken/1", b"")
    assert "secret" not in caught.value.message
    with pytest.raises(MeshUnavailable):
        await b.request(b.peer_id, "broken/1", b"")


async def test_a_protocol_nobody_serves_is_mesh_unavailable(trio_of):
    with pytest.raises(MeshUnavailable):
        await trio_of.a.request(trio_of.b.peer_id, "nobody/1", b"")


async def test_a_peer_gets_no_answer_that_the_table_lacks_or_the_check_refuses(trio_of):
    a, b, c = trio_of.all
    served = []

    async def check(sender: PeerId, payload: bytes) -> bytes | RefusalReply:
        if sender == c.peer_id:
            raise Forbidden("not for c")
        return payload or RefusalReply(b"refused")

    async def handler(admitted: bytes) -> bytes:
        served.append(admitted)
        return b"a secret"

    with pytest.raises(ValueError, match="the access table lacks"):
        b.serve("unlisted/1", CheckedHandler(check, handler))
    b.serve("object-keys/1", CheckedHandler(check, handler))
    with pytest.raises(MeshUnavailable, match="does not serve"):
        await a.request(b.peer_id, "unlisted/1", b"unlisted")
    with pytest.raises(MeshUnavailable, match="failed to answer"):
        await c.request(b.peer_id, "object-keys/1", b"of c")
    assert await a.request(b.peer_id, "object-keys/1", b"") == b"refused"
    assert await a.request(b.peer_id, "object-keys/1", b"of a") == b"a secret"
    assert served == [b"of a"]


async def test_a_late_reply_is_deadline_exceeded_and_the_next_request_works(trio_of):
    a, b, _ = trio_of.all

    async def never(sender: PeerId, payload: bytes) -> bytes:
        await asyncio.sleep(60)
        return b""

    b.serve("never/1", unchecked(never))
    b.serve("echo/1", unchecked(echo))
    with pytest.raises(DeadlineExceeded):
        await a.request(b.peer_id, "never/1", b"", deadline_s=0.2)
    assert await a.request(b.peer_id, "echo/1", b"again") == a.peer_id[:4] + b"again"


async def test_calls_that_are_cancelled_hold_up_no_others(trio_of):
    """Two nodes exchange so much at a time; a part of the node that stops waiting says nothing of a deadline."""
    a, b, _ = trio_of.all
    begun = []

    async def never(sender: PeerId, payload: bytes) -> bytes:
        begun.append(payload)
        await asyncio.sleep(60)
        return b""

    b.serve("never/1", unchecked(never))
    b.serve("echo/1", unchecked(echo))
    calls = [asyncio.create_task(a.request(b.peer_id, "never/1", b"", deadline_s=60)) for _ in range(16)]
    await until(lambda: len(begun) >= len(calls), 10, every_s=0.02)
    for call in calls:
        call.cancel()
    await asyncio.gather(*calls, return_exceptions=True)
    assert await a.request(b.peer_id, "echo/1", b"x") == a.peer_id[:4] + b"x"


async def test_a_stranger_cannot_be_asked(trio_of):
    with pytest.raises(MeshUnavailable):
        await trio_of.a.request(Identity.generate().peer_id, "echo/1", b"")


async def test_members_are_everybody_allowed_and_oneself(trio_of):
    for mesh in trio_of.all:
        members = {member.peer: member for member in mesh.members()}
        assert members.keys() == {one.peer_id for one in trio_of.all}
        assert all(member.state is PeerState.ALIVE for member in members.values())
        assert all(member.incarnation > 0 for peer, member in members.items() if peer != mesh.peer_id)


async def test_metadata_reaches_the_others(trio_of):
    a, b, c = trio_of.all
    a.set_metadata(b"head 7")

    def seen(mesh) -> bytes:
        return next(member.metadata for member in mesh.members() if member.peer == a.peer_id)

    await until(lambda: seen(b) == seen(c) == b"head 7", 10, every_s=0.02)
    with pytest.raises(LimitExceeded):
        a.set_metadata(bytes(METADATA_MAX_BYTES + 1))


async def test_a_pushed_blob_is_there(trio_of):
    a, b, c = trio_of.all
    content = os.urandom(100_000)
    digest = await a.put(content)
    assert digest == sha256(content)
    assert await a.has(digest)
    assert not await b.has(digest)
    await a.push(digest, b.peer_id)
    assert await b.has(digest)
    await a.drop(digest)
    assert not await a.has(digest)
    assert await c.get(digest) == content
    assert await c.has(digest)


async def test_an_empty_blob_is_a_blob(trio_of):
    a, b, _ = trio_of.all
    digest = await a.put(b"")
    await a.push(digest, b.peer_id)
    assert await b.get(digest) == b""


async def test_a_blob_nobody_has_is_not_found(trio_of):
    with pytest.raises(NotFound):
        await trio_of.a.get(sha256(b"nobody has this"))
    with pytest.raises(NotFound):
        await trio_of.a.push(sha256(b"nobody has this"), trio_of.b.peer_id)


async def test_a_source_with_wrong_bytes_is_passed_over(trio_of):
    a, b, c = trio_of.all
    content = os.urandom(1000)
    digest = await b.put(content)
    await c.put(content)
    trio_of.spoil(b, digest)
    assert await a.get(digest, sources=[b.peer_id, c.peer_id]) == content


async def test_wrong_bytes_alone_are_a_digest_mismatch_and_are_not_kept(trio_of):
    a, b, _ = trio_of.all
    digest = await b.put(os.urandom(1000))
    trio_of.spoil(b, digest)
    with pytest.raises(DigestMismatch):
        await a.get(digest, sources=[b.peer_id])
    assert not await a.has(digest)


async def test_a_spoilt_blob_is_not_taken_by_whom_it_is_pushed_to(trio_of):
    a, b, _ = trio_of.all
    digest = await a.put(os.urandom(1000))
    trio_of.spoil(a, digest)
    with pytest.raises(DigestMismatch):
        await a.push(digest, b.peer_id)
    assert not await b.has(digest)


async def test_a_blob_spoilt_here_is_fetched_again(trio_of):
    a, b, _ = trio_of.all
    content = os.urandom(1000)
    digest = await a.put(content)
    await b.put(content)
    trio_of.spoil(a, digest)
    assert await a.get(digest) == content


async def test_one_struck_off_is_cut_off_and_comes_back_when_allowed(trio_of):
    a, b, c = trio_of.all
    for mesh in trio_of.all:
        mesh.serve("echo/1", unchecked(echo))
    allowed = {mesh.peer_id: getattr(mesh, "listen_addresses", ()) for mesh in trio_of.all}
    a.allow({peer: addresses for peer, addresses in allowed.items() if peer != c.peer_id})
    assert c.peer_id not in {member.peer for member in a.members()}
    with pytest.raises(MeshUnavailable):
        await a.request(c.peer_id, "echo/1", b"")
    with pytest.raises((MeshUnavailable, DeadlineExceeded)):
        await c.request(a.peer_id, "echo/1", b"", deadline_s=1)
    assert await b.request(c.peer_id, "echo/1", b"x")
    a.allow(allowed)
    async with asyncio.timeout(ENOUGH_S):
        while True:
            try:
                assert await c.request(a.peer_id, "echo/1", b"y", deadline_s=1) == c.peer_id[:4] + b"y"
                break
            except MeshUnavailable, DeadlineExceeded:
                await asyncio.sleep(0.1)
