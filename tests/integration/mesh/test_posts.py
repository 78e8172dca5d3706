"""Dealers' commands exchange posts through their nodes over a real mesh, also with peers that ask or send too much."""

import asyncio
import math
import os
import shutil
import tempfile
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest
import pytest_asyncio

from tests.doubles.clocks import HandClock
from tests.doubles.mesh.serving import requests_with, unchecked
from tests.waiting import until
from veil.base.identity import Identity
from veil.base.types import ClusterId, PeerId, SystemClock
from veil.cluster.mesh.client import LibP2PMesh
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import LimitExceeded, MeshUnavailable, NodeUnavailable, Unavailable
from veil.model.wire.codec import canonical, decode, encode
from veil.model.wire.peers.posts import PIECE_BYTES, PostPiece, PostQuestion
from veil.node.peers import posts
from veil.node.peers.posts import POST, MeshPosts
from veil.secrecy.ceremony.post.client import NodePost
from veil.secrecy.ceremony.post.leftovers import STATE
from veil.secrecy.ceremony.post.local_socket import SOCKET
from veil.secrecy.ceremony.post.shelf import KEPT_S, PostShelf

pytestmark = [pytest.mark.mesh, pytest.mark.asyncio(loop_scope="module")]

LARGE = os.urandom(20 * PIECE_BYTES + 7)
PATIENCE_S = 60.0


@dataclass
class Dealer:
    """A node's part of the post, and its operator's command."""

    mesh: LibP2PMesh
    directory: Path
    node: MeshPosts
    post: NodePost

    @property
    def peer(self) -> PeerId:
        return self.mesh.peer_id

    def hears(self, on_question: Callable[[PostQuestion], bytes | None]) -> None:
        """The node answers with what ``on_question`` returns, and in earnest where that is None."""

        async def serve(peer: PeerId, payload: bytes) -> bytes:
            answer = on_question(decode(payload, PostQuestion))
            return await CheckedHandler(self.node._check, self.node._serve)(peer, payload) if answer is None else answer

        self.mesh.serve(POST, unchecked(serve))


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def meshes(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[list[LibP2PMesh]]:
    """The first two have no address of each other, so the third relays between them."""
    a, b, relay = found = [
        LibP2PMesh(
            Identity.generate(),
            ClusterId(bytes(32)),
            requests=requests_with("echo/1"),
            blobs=tmp_path_factory.mktemp("blobs"),
            preset="wan",
        )
        for _ in range(3)
    ]
    try:
        await asyncio.gather(*(mesh.start() for mesh in found))
        for mesh in found:
            mesh.allow({one.peer_id: one.listen_addresses if relay in (mesh, one) else () for one in found})
        async with asyncio.timeout(PATIENCE_S):
            for one, other in ((a, relay), (b, relay), (b, a)):
                await until_it_answers(one, other)
        yield found
    finally:
        await asyncio.gather(*(mesh.close() for mesh in found))


async def until_it_answers(one: LibP2PMesh, other: LibP2PMesh) -> None:
    other.serve("echo/1", unchecked(lambda _, payload: asyncio.sleep(0, payload)))
    ask = partial(one.request, other.peer_id, "echo/1", b"there", deadline_s=PATIENCE_S)
    await until(ask, math.inf, every_s=0.1, despite=(Unavailable,))  # the caller has the deadline


@pytest_asyncio.fixture(loop_scope="module")
async def dealers(meshes: list[LibP2PMesh]) -> AsyncIterator[list[Dealer]]:
    homes = [Path(tempfile.mkdtemp(prefix="veil-post-")) for _ in meshes]  # short, for the socket
    found = [
        Dealer(mesh, at, MeshPosts(mesh, at, SystemClock()), NodePost(at, print)) for mesh, at in zip(meshes, homes, strict=True)
    ]
    for one in found:
        await one.node.listen()
    yield found
    for one in found:
        one.post.close()
        await one.node.close()
        assert not (one.directory / SOCKET).exists()
        shutil.rmtree(one.directory)


@pytest.mark.parametrize("size_bytes", [0, 1, PIECE_BYTES, PIECE_BYTES + 1, len(LARGE)])
async def test_a_post_reaches_its_readers_directly_and_over_a_relay(dealers: list[Dealer], size_bytes: int) -> None:
    a, b, c = dealers
    await a.post.put("run-1.2", LARGE[:size_bytes], readers=[b.peer, c.peer])
    a.post.close()  # the command has ended
    got = await asyncio.gather(*(one.post.get(a.peer, "run-1.2", max_bytes=size_bytes) for one in (b, c)))
    assert got == [LARGE[:size_bytes]] * 2
    assert not await b.mesh.locate(a.peer), "it is not relayed"
    assert [path.name for one in (b, c) for path in one.directory.iterdir()] == [SOCKET] * 2


async def test_a_peer_gets_nothing_that_is_not_its_own(dealers: list[Dealer]) -> None:
    a, b, c = dealers
    await a.post.put("for-b", LARGE, readers=[b.peer])
    await a.post.put("hello", b"terms", readers=None)
    assert await c.post.get(a.peer, "hello", max_bytes=5) == b"terms"
    assert await c.post.get(a.peer, "for-b", max_bytes=len(LARGE)) is None
    later = PostQuestion(name="for-b", offset=PIECE_BYTES, size_bytes=9)
    assert await c.mesh.request(a.peer, POST, encode(later), deadline_s=PATIENCE_S) == b""
    assert await b.mesh.request(a.peer, POST, encode(later), deadline_s=PATIENCE_S) != b""
    for name, size_bytes in (("../posts/hello", 9), ("hello", PIECE_BYTES + 1)):
        with pytest.raises(MeshUnavailable, match="failed to answer"):
            await c.mesh.request(a.peer, POST, canonical(["veil/post-question.1", name, 0, size_bytes]), deadline_s=PATIENCE_S)
    assert (a.directory / SOCKET).stat().st_mode & 0o077 == 0


async def test_a_post_that_is_too_large_is_refused_at_its_first_piece(dealers: list[Dealer]) -> None:
    a, _, c = dealers
    asked: list[PostQuestion] = []
    a.hears(asked.append)
    await a.post.put("part", LARGE, readers=[c.peer])
    with pytest.raises(LimitExceeded, match=f"{len(LARGE)} bytes as part; at most 1000"):
        await c.post.get(a.peer, "part", max_bytes=1000)
    assert [question.size_bytes for question in asked] == [1000]


def piece(total_bytes: int, data_bytes: int) -> bytes:
    return encode(PostPiece(edition=bytes(16), total_bytes=total_bytes, data=bytes(data_bytes)))


@pytest.mark.parametrize(
    ("answer", "error", "words"),
    [
        (LARGE, LimitExceeded, "sent more"),
        (piece(10, 11), LimitExceeded, "sent more"),
        (piece(100, 101), LimitExceeded, "sent more"),
        (piece(10, 0), MeshUnavailable, "left out"),
        (b"nonsense", MeshUnavailable, "no piece"),
    ],
    ids=["than a piece", "than it announces", "than was asked", "too little", "nonsense"],
)
async def test_a_peer_that_sends_too_much_or_too_little_is_refused(
    dealers: list[Dealer], answer: bytes, error: type[Exception], words: str
) -> None:
    a, _, c = dealers
    a.hears(lambda question: answer if question.name == "wrong" else None)
    await a.post.put("right", b"text", readers=None)
    with pytest.raises(error, match=words):
        await c.post.get(a.peer, "wrong", max_bytes=100)
    assert await c.post.get(a.peer, "right", max_bytes=100) == b"text"


async def test_a_post_that_is_replaced_meanwhile_is_never_mixed(dealers: list[Dealer]) -> None:
    a, _, c = dealers
    shelf, contents = PostShelf(a.directory), [LARGE[::-1]]

    def put_another(question: PostQuestion) -> None:
        if question.offset == 5 * PIECE_BYTES and contents:
            shelf.put("notice", contents.pop(), None)

    a.hears(put_another)
    shelf.put("notice", LARGE, None)
    assert await c.post.get(a.peer, "notice", max_bytes=len(LARGE)) == LARGE[::-1]
    contents += [LARGE] * 9
    with pytest.raises(MeshUnavailable, match="replaced notice each time"):
        await c.post.get(a.peer, "notice", max_bytes=len(LARGE))


async def test_one_lost_piece_does_not_cost_the_others(dealers: list[Dealer]) -> None:
    a, _, c = dealers
    offsets: list[int] = []

    def lose_one(question: PostQuestion) -> bytes | None:
        offsets.append(question.offset)
        return b"lost" if len(offsets) == 5 else None

    a.hears(lose_one)
    await a.post.put("part", LARGE, readers=None)
    assert await c.post.get(a.peer, "part", max_bytes=len(LARGE)) == LARGE
    assert offsets.count(0) == 1


async def test_a_reader_gets_no_more_than_its_rate(dealers: list[Dealer], monkeypatch: pytest.MonkeyPatch) -> None:
    """The clock stands still, so the allowance never grows again."""
    a, b, c = dealers
    monkeypatch.setattr(posts, "SERVED_BYTES_PER_S", 1)
    node, question = MeshPosts(a.mesh, a.directory, HandClock()), PostQuestion(name="part", offset=0, size_bytes=PIECE_BYTES)
    await a.post.put("part", LARGE, readers=None)
    await a.post.put("small", b"x", readers=None)
    greedy = asyncio.create_task(CheckedHandler(node._check, node._serve)(c.peer, encode(question)))
    assert await b.post.get(a.peer, "small", max_bytes=1) == b"x"
    assert not greedy.done()
    greedy.cancel()


async def test_a_command_outlasts_a_restart_of_its_node(dealers: list[Dealer]) -> None:
    a, _, c = dealers
    await a.post.put("hello", b"terms", readers=None)
    notes = list[str]()
    c.post = NodePost(c.directory, notes.append)
    await c.post.check()
    await c.node.close()
    with pytest.raises(NodeUnavailable):
        await c.post.check()
    with pytest.raises(NodeUnavailable, match="carries the ceremony's messages"):
        await c.post.get(a.peer, "hello", max_bytes=9)
    assert len(notes) == 1
    await c.post.put("hello", b"mine", readers=None)
    await c.node.listen()
    assert await c.post.get(a.peer, "hello", max_bytes=9) == b"terms"
    assert await a.post.get(c.peer, "hello", max_bytes=9) == b"mine"
    with pytest.raises(MeshUnavailable, match="not registered"):
        await c.post.get(Identity.generate().peer_id, "hello", max_bytes=9)


async def test_the_node_deletes_what_an_abandoned_ceremony_has_left(dealers: list[Dealer]) -> None:
    a = dealers[0]
    attempt = a.directory / STATE / "attempt"
    attempt.mkdir(parents=True)
    (attempt / "seeds").write_bytes(b"secret")
    await a.post.put("hello", b"terms", readers=None)
    await a.node.sync()
    assert (await a.post.names(), attempt.exists()) == (["hello"], True)
    for path in (attempt, a.directory / "posts" / "hello"):
        os.utime(path, (0, SystemClock().now_s() - KEPT_S - 3600))
    await a.node.sync()
    assert not attempt.exists()
    assert await a.post.names() == []
