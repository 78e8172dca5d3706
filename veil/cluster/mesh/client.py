"""Implements :class:`veil.cluster.mesh.ports.Mesh` for a node, over a meshd child process.

Everything that needs the node's secrets or its handlers happens here, on the node's side of the socket: sealing, opening,
serving. meshd moves sealed bytes. Blobs do not pass through the socket; both sides work on the same directory.
"""

import asyncio
import contextlib
import itertools
import logging
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path

from veil import errors
from veil.base.concurrency.task_set import TaskSet
from veil.base.identity import Identity, peer_id_text
from veil.base.monitoring import metrics
from veil.base.settings.groups import MeshLimits
from veil.base.types import PEER_ID_BYTES, ClusterId, Digest, PeerId, Random, SystemRandom
from veil.cluster.mesh.blobs import BlobStore
from veil.cluster.mesh.capture import Capture
from veil.cluster.mesh.child import Child
from veil.cluster.mesh.control import (
    Allow,
    AllowedPeer,
    Announce,
    Ask,
    Done,
    FetchBlob,
    GiveUp,
    Linked,
    Locate,
    MemberSeen,
    Published,
    Push,
    Serve,
    Served,
    Setup,
)
from veil.cluster.mesh.feed import Feed
from veil.cluster.mesh.listening import Addressing, ListenPorts
from veil.cluster.mesh.messages import DEADLINE_MAX_S, PROTOCOL_NAME_MAX
from veil.cluster.mesh.ports import (
    BLOB_MAX_BYTES,
    METADATA_MAX_BYTES,
    REQUEST_MAX_BYTES,
    Member,
    PeerState,
    Reach,
    Trial,
    with_small_marked,
)
from veil.cluster.mesh.sealing import open_reply, open_request, seal_reply, seal_request
from veil.cluster.mesh.serving import CheckedHandler, RequestTable
from veil.errors import DeadlineExceeded, DigestMismatch, LimitExceeded, MeshUnavailable, NotFound, ProtocolUnserved, VeilError
from veil.model.wire.codec import Message

logger = logging.getLogger(__name__)

GRACE_S = 1.0
"""How much longer than the deadline this side waits. meshd keeps the deadline, so after that it is stuck itself."""

READ_AT_ONCE_MAX_BYTES = 64 * 1024
"""A content up to this size is read and hashed on the event loop, which takes less time than handing it to a thread."""

_ERRORS: dict[str, type[VeilError]] = {
    kind.__name__: kind
    for kind in (
        errors.MeshUnavailable,
        errors.CopyRefused,
        errors.DeadlineExceeded,
        errors.NotFound,
        errors.DigestMismatch,
        errors.LimitExceeded,
    )
}


class LibP2PMesh:
    """Connects one node to the mesh.

    ``requests`` says what it may serve.
    ``preset`` names the SWIM figures (:mod:`veil.cluster.mesh.swim.preset`). ``limits`` bound what other nodes may cost this one.
    ``capture`` records all that is given to receivers (:mod:`veil.cluster.mesh.capture`).
    """

    # Many arguments: the node, what it may serve, and the mesh's settings.
    def __init__(
        self,
        identity: Identity,
        cluster: ClusterId,
        *,
        requests: RequestTable,
        blobs: Path,
        addressing: Addressing | None = None,
        preset: str = "lan",
        capture: Path | None = None,
        limits: MeshLimits | None = None,
        rng: Random | None = None,
    ) -> None:
        self.peer_id = identity.peer_id
        self._identity = identity
        self._cluster = cluster
        self._requests = requests
        self._directory = blobs
        self._store = BlobStore(blobs)
        self._addressing = addressing or Addressing()
        self._ports = ListenPorts(self._addressing.listen, self._addressing.ports)
        self._preset = preset
        self._capture = capture
        self._reach = Reach()
        self._limits = limits or MeshLimits()
        self._opened_capture = Capture(capture) if capture else None
        self._random = rng or SystemRandom()
        self._feed = Feed()
        self._handlers: dict[str, CheckedHandler] = {}
        self._never_held = ""
        self._released = asyncio.Event()
        self._released.set()
        self._addresses: dict[PeerId, tuple[str, ...]] = {}
        self._organisations: tuple[tuple[PeerId, str], ...] = ()
        self._small = frozenset[PeerId]()
        self._metadata = b""
        self._members: dict[PeerId, Member] = {}
        self._own = Member(peer=self.peer_id, state=PeerState.ALIVE, incarnation=0)
        self._calls: dict[int, asyncio.Future[tuple[Done, bytes]]] = {}
        self._numbers = itertools.count(1)
        self._serving = TaskSet()
        self._child = Child(
            setup=self._setup, seed=identity.seed, on_message=self._take, on_start=self._resume, on_end=self._interrupt
        )

    @property
    def listen_addresses(self) -> list[str]:
        """The multiaddrs bound, without the /p2p part."""
        return list(self._child.addresses)

    @property
    def published(self) -> tuple[str, ...]:
        """The multiaddrs to publish in the registry."""
        return self._reach.published

    @property
    def pid(self) -> int | None:
        """meshd's process id; None while it is being started."""
        return self._child.pid

    async def start(self) -> None:
        """Starts meshd, on other ports if the remembered ones fail. Raises MeshUnavailable."""
        try:
            await self._child.start()
        except MeshUnavailable:
            if not self._ports.forget():
                raise
            await self._child.start()
        self._ports.remember(self._child.addresses)

    async def close(self) -> None:
        await self._child.stop()
        await self._serving.close()
        self._feed.close()
        if self._opened_capture is not None:
            self._opened_capture.close()

    def allow(
        self,
        peers: dict[PeerId, Sequence[str]],
        organisations: Mapping[PeerId, str] | None = None,
        small: Collection[PeerId] = (),
    ) -> None:
        if any(len(peer) != PEER_ID_BYTES for peer in peers):
            raise LimitExceeded(f"a peer ID has PEER_ID_BYTES={PEER_ID_BYTES}")
        self._addresses = {peer: tuple(addresses) for peer, addresses in peers.items() if peer != self.peer_id}
        self._organisations = tuple((organisations or {}).items())
        self._small = frozenset(small)
        self._members = {peer: member for peer, member in self._members.items() if peer in self._addresses}
        for peer in self._addresses.keys() - self._members.keys():
            self._members[peer] = Member(peer=peer, state=PeerState.SUSPECT, incarnation=0)
        self._send_allowed()

    def serve(self, protocol: str, handler: CheckedHandler) -> None:
        self._requests.require(protocol, handler)
        self._handlers[protocol] = handler

    def hold_requests(self, *, but: str) -> None:
        """Lets other members' requests wait until :meth:`release_requests`, except those of the protocol ``but``."""
        self._never_held = but
        self._released.clear()

    def release_requests(self) -> None:
        self._released.set()

    async def request(self, peer: PeerId, protocol: str, payload: bytes, *, deadline_s: float = 5.0) -> bytes:
        _check_size("request", payload, REQUEST_MAX_BYTES)
        if peer == self.peer_id:
            return await self._ask_itself(protocol, payload, deadline_s)
        if not 0 < len(protocol) <= PROTOCOL_NAME_MAX:
            raise LimitExceeded(f"protocol {protocol!r}: a name has 1 to PROTOCOL_NAME_MAX={PROTOCOL_NAME_MAX} characters")
        if peer not in self._addresses:
            raise MeshUnavailable(f"{peer_id_text(peer)} is not registered")
        self._record(peer, protocol, payload)
        nonce = self._random.bytes(16)
        sealed = seal_request(peer, self.peer_id, protocol, nonce, payload)
        call = next(self._numbers)
        head = Ask(call=call, peer=peer, protocol=protocol, deadline_ms=_milliseconds(deadline_s))
        done, reply = await self._call(call, head, sealed, deadline_s)
        if done.status == "ok":
            return open_reply(self._identity, nonce, reply)
        raise _refusal(peer, protocol, done.status)

    async def put(self, content: bytes) -> Digest:
        _check_size("blob", content, BLOB_MAX_BYTES)
        return await asyncio.to_thread(self._store.put, content)

    async def push(self, digest: Digest, peer: PeerId, *, deadline_s: float = 10.0) -> None:
        if not self._store.has(digest):
            raise NotFound(f"blob {digest.hex()} is not kept here", hint="put it first")
        if peer not in self._addresses:
            raise MeshUnavailable(f"{peer_id_text(peer)} is not registered")
        call = next(self._numbers)
        head = Push(call=call, digest=digest, peer=peer, deadline_ms=_milliseconds(deadline_s))
        await self._call(call, head, b"", deadline_s)

    async def get(self, digest: Digest, *, sources: Sequence[PeerId] = (), deadline_s: float = 10.0) -> bytes:
        # A file that was changed is removed by the first read, and fetched like one that was never here.
        with contextlib.suppress(NotFound, DigestMismatch):
            return await self._read(digest)
        wanted = [peer for peer in sources or self._search_order() if peer in self._addresses]
        call = next(self._numbers)
        head = FetchBlob(call=call, digest=digest, sources=tuple(wanted), deadline_ms=_milliseconds(deadline_s))
        await self._call(call, head, b"", deadline_s)
        return await self._read(digest)

    def _search_order(self) -> list[PeerId]:
        """Returns the living members from a random one on, so that a search that ran out of time asks others next time."""
        alive = [member.peer for member in self._members.values() if member.state is PeerState.ALIVE]
        first = int.from_bytes(self._random.bytes(4)) % max(1, len(alive))
        return alive[first:] + alive[:first]

    async def _read(self, digest: Digest) -> bytes:
        if self._store.size_of(digest) <= READ_AT_ONCE_MAX_BYTES:
            return self._store.read(digest)
        return await asyncio.to_thread(self._store.read, digest)

    async def has(self, digest: Digest) -> bool:
        return self._store.has(digest)

    async def drop(self, digest: Digest) -> None:
        self._store.drop(digest)

    async def locate(self, peer: PeerId, *, deadline_s: float = 10.0) -> tuple[str, ...]:
        if peer not in self._addresses:
            return ()
        call = next(self._numbers)
        _, reply = await self._call(call, Locate(call=call, peer=peer, deadline_ms=_milliseconds(deadline_s)), b"", deadline_s)
        return tuple(reply.decode().split())

    def members(self) -> list[Member]:
        return with_small_marked([self._own, *self._members.values()], self._small)

    def reach(self) -> Reach:
        return self._reach

    def set_metadata(self, metadata: bytes) -> None:
        _check_size("metadata", metadata, METADATA_MAX_BYTES)
        self._metadata = metadata
        self._child.send(Announce(metadata=metadata))

    def changes(self) -> AsyncIterator[Member]:
        return self._feed.subscribe()

    # Calls to meshd

    async def _call(
        self, call: int, head: Ask | Push | FetchBlob | Locate, payload: bytes, deadline_s: float
    ) -> tuple[Done, bytes]:
        """Calls meshd, and returns its answer if that is a success or a peer's refusal. Raises whatever error meshd names."""
        future: asyncio.Future[tuple[Done, bytes]] = asyncio.get_running_loop().create_future()
        self._calls[call] = future
        try:
            async with asyncio.timeout(deadline_s + GRACE_S):
                if not self._child.send(head, payload):
                    raise MeshUnavailable("meshd is not running", hint="it is restarting; try again later")
                await self._child.drain()
                done, reply = await future
        except TimeoutError as error:
            raise DeadlineExceeded(f"no answer within {deadline_s} s") from error
        finally:
            del self._calls[call]
            if not future.done() or future.cancelled():
                self._child.send(GiveUp(call=call))
        if done.status in _ERRORS:
            raise _ERRORS[done.status](done.message)
        if done.status not in ("ok", "unserved", "failed"):
            raise MeshUnavailable(done.message or done.status)
        return done, reply

    async def _ask_itself(self, protocol: str, payload: bytes, deadline_s: float) -> bytes:
        handler = self._handlers.get(protocol)
        if handler is None:
            raise _refusal(self.peer_id, protocol, "unserved")
        try:
            async with asyncio.timeout(deadline_s):
                return await handler(self.peer_id, payload)
        except TimeoutError as error:
            raise DeadlineExceeded(f"{protocol}: no answer within {deadline_s} s") from error
        except Exception as error:
            logger.warning("serving %s failed: %s", protocol, type(error).__name__)
            raise _refusal(self.peer_id, protocol, "failed") from error

    # Messages from meshd

    def _take(self, head: Message, payload: bytes) -> None:
        match head:
            case Done():
                future = self._calls.get(head.call)
                if future is not None and not future.done():
                    future.set_result((head, payload))
            case Serve():
                self._serving.start(self._serve(head, payload))
            case MemberSeen():
                self._update_member(head)
            case Linked():
                metrics.CONNECTIONS.set(head.members)
            case Published():
                trials = tuple(Trial(PeerId(trial.peer), trial.tried, trial.reached) for trial in head.trials)
                self._reach = Reach(published=head.addresses, trials=trials)
            case _:
                logger.error("meshd sent an unexpected %s", type(head).__name__)

    async def _serve(self, head: Serve, sealed: bytes) -> None:
        status = "failed"
        reply = b""
        deadline_s = min(DEADLINE_MAX_S, head.deadline_ms / 1000)
        try:
            async with asyncio.timeout(deadline_s):
                status, reply = await self._answer(PeerId(head.peer), head.protocol, sealed)
        except TimeoutError:
            logger.info("a peer's request for %s was not answered within %.0f s", head.protocol, deadline_s)
        except VeilError as error:
            logger.warning("serving %s to a peer failed: %s: %s", head.protocol, error.reason, error.message)
        except Exception as error:
            logger.warning("serving %s to a peer failed: %s", head.protocol, type(error).__name__, exc_info=error)
        self._child.send(Served(call=head.call, status=status), reply)  # type: ignore[arg-type]
        await self._child.drain()

    async def _answer(self, peer: PeerId, protocol: str, sealed: bytes) -> tuple[str, bytes]:
        if protocol != self._never_held:
            await self._released.wait()
        handler = self._handlers.get(protocol)
        if handler is None:
            return "unserved", b""
        nonce, payload = open_request(self._identity, peer, protocol, sealed)
        reply = await handler(peer, payload)
        _check_size("reply", reply, REQUEST_MAX_BYTES)
        self._record(peer, protocol, reply)
        return "ok", seal_reply(peer, nonce, reply)

    def _record(self, receiver: PeerId, protocol: str, content: bytes) -> None:
        """Captures what the receiver will have after opening it. meshd captures the same message as it goes to the wire."""
        if self._opened_capture is not None:
            self._opened_capture.record(receiver, f"opened:{protocol}", content)

    def _update_member(self, seen: MemberSeen) -> None:
        state = PeerState(seen.state)
        after = Member(peer=PeerId(seen.peer), state=state, incarnation=seen.incarnation, metadata=seen.metadata)
        if after.peer == self.peer_id:
            own = self._own
            self._own = after
            if own.metadata != after.metadata:
                self._feed.publish(after)
            return
        before = self._members.get(after.peer)
        if before is None:
            return
        self._members[after.peer] = after
        if (before.state, before.metadata) != (after.state, after.metadata):
            self._feed.publish(after)

    # When meshd starts and ends

    def _setup(self) -> Setup:
        return Setup(
            cluster=self._cluster,
            # Peers know the port from the registry: a meshd started again must come back on the same one.
            listen=tuple(self._child.addresses) or self._ports.wanted or tuple(self._addressing.listen),
            preset=self._preset,
            blobs=str(self._directory),
            capture=str(self._capture or ""),
            mdns=self._addressing.mdns,
            announce=tuple(self._addressing.announce),
            local=self._addressing.local,
            limits=asdict(self._limits),
        )

    def _resume(self) -> None:
        self._send_allowed()
        if self._metadata:
            self._child.send(Announce(metadata=self._metadata))

    def _interrupt(self) -> None:
        """Fails the open calls after meshd has ended, and marks all peers as suspect until the next meshd has met them."""
        metrics.CONNECTIONS.set(0)
        for future in self._calls.values():
            if not future.done():
                future.set_exception(MeshUnavailable("meshd ended", hint="it is restarting; try again later"))
        for peer, member in self._members.items():
            if member.state is not PeerState.SUSPECT:
                self._members[peer] = Member(peer=peer, state=PeerState.SUSPECT, incarnation=0, metadata=member.metadata)
                self._feed.publish(self._members[peer])

    def _send_allowed(self) -> None:
        peers = tuple(AllowedPeer(peer=peer, addresses=addresses) for peer, addresses in self._addresses.items())
        self._child.send(Allow(peers=peers, organisations=self._organisations, small=tuple(self._small)))


def _check_size(what: str, content: bytes, limit_bytes: int) -> None:
    if len(content) > limit_bytes:
        raise LimitExceeded(f"a {what} of {len(content)} bytes; at most {limit_bytes} are accepted")


def _milliseconds(duration_s: float) -> int:
    return max(0, int(duration_s * 1000))


def _refusal(peer: PeerId, protocol: str, status: str) -> MeshUnavailable:
    if status == "unserved":
        return ProtocolUnserved(f"{peer_id_text(peer)} does not serve {protocol!r}", hint="does it run another version?")
    return MeshUnavailable(f"{peer_id_text(peer)} failed to answer {protocol!r}", hint="its log says why")
