"""Assembles meshd from host, links, membership, requests and blobs, and serves the messages of its node."""

import logging
import random
from pathlib import Path
from typing import Protocol

import trio

from veil.base.identity import Identity
from veil.base.processes import memory
from veil.base.settings.groups import MeshLimits
from veil.base.types import Clock, ClusterId, Digest, PeerId
from veil.cluster.mesh import control
from veil.cluster.mesh.blobs import BlobStore
from veil.cluster.mesh.capture import Capture
from veil.cluster.mesh.control import (
    Allow,
    Announce,
    Ask,
    Done,
    FetchBlob,
    GiveUp,
    Leave,
    Linked,
    Locate,
    MemberSeen,
    Push,
    Ready,
    Serve,
    Served,
    Setup,
)
from veil.cluster.mesh.meshd.exchange import Exchange, PeerReply
from veil.cluster.mesh.meshd.heartbeat import Heartbeat
from veil.cluster.mesh.meshd.host import Host
from veil.cluster.mesh.meshd.links import PeerLinks
from veil.cluster.mesh.meshd.mdns import Neighbours
from veil.cluster.mesh.meshd.pool import Pool
from veil.cluster.mesh.meshd.quota import Quota
from veil.cluster.mesh.meshd.reach import Announcer
from veil.cluster.mesh.meshd.relay import Relay
from veil.cluster.mesh.meshd.transfer import Transfer
from veil.cluster.mesh.meshd.whereabouts import Whereabouts
from veil.cluster.mesh.messages import BLOB_PROTOCOL, REQUEST_PROTOCOL, ReplyHead, RequestHead
from veil.cluster.mesh.ports import Member
from veil.cluster.mesh.swim.preset import PRESETS
from veil.cluster.mesh.swim.statements import KeySignatory
from veil.errors import ConfigInvalid, VeilError, WireInvalid
from veil.model.wire.codec import Message

logger = logging.getLogger(__name__)


class Parent(Protocol):
    async def send(self, head: control.FromMeshd, payload: bytes = b"") -> None: ...

    async def receive(self) -> tuple[Message, bytes]: ...


class Daemon:
    """Connects the parent's socket with the network."""

    def __init__(self, parent: Parent, setup: Setup, identity: Identity, rng: random.Random, clock: Clock) -> None:
        if setup.preset not in PRESETS:
            raise ConfigInvalid(f"no SWIM preset {setup.preset!r}", hint=f"one of {', '.join(PRESETS)}")
        self._parent = parent
        self._listen = setup.listen
        self._allowed: set[PeerId] = set()
        self._me = identity.peer_id
        capture = Capture(Path(setup.capture)) if setup.capture else None
        try:
            limits = MeshLimits(**setup.limits)
        except TypeError as error:
            raise ConfigInvalid(f"the mesh's limits: {error}") from error
        self._host = Host(identity.seed, self._allows, capture, limits)
        self._host.local = setup.local
        self._links = PeerLinks(self._host, self._me, rng)
        self._links.bring = Relay(self._host, rng, self._links.dial).bring
        self._store = BlobStore(Path(setup.blobs))
        self._store.sweep()
        requests = Pool(self._host, self._links, REQUEST_PROTOCOL)
        blobs = Pool(self._host, self._links, BLOB_PROTOCOL)
        self._pools = (requests, blobs)
        self._exchange = Exchange(self._host, requests, self._serve, limits)
        self._transfer = Transfer(self._host, blobs, self._store, Quota.within(self._store, limits), limits)
        self._linked: set[PeerId] = set()
        self._news, self._news_out = trio.open_memory_channel[MemberSeen | Linked](float("inf"))
        self._heartbeat = Heartbeat(
            self._host,
            preset=PRESETS[setup.preset],
            signatory=KeySignatory(identity, ClusterId(setup.cluster)),
            rng=rng,
            clock=clock,
            on_change=self._report_member,
        )
        self._host.on_connection = self._on_connection
        self._links.on_unreachable = self._heartbeat.unreachable
        registered = self._links.registered
        self._whereabouts = Whereabouts(self._host, registered)
        self._reach = Announcer(self._host, setup.announce, parent.send, local=setup.local, registered=registered, rng=rng)
        cluster = ClusterId(setup.cluster)
        self._neighbours = Neighbours(self._host, cluster, self._links.hint, self._reach.addresses) if setup.mdns else None
        self._asked: dict[int, trio.CancelScope] = {}
        """The parent's calls that are being carried out."""
        self._serving: dict[int, tuple[trio.Event, list[PeerReply]]] = {}
        self._calls = 0

    async def run(self) -> None:
        """Serves until the parent says Leave or goes away. Raises MeshUnavailable, ConfigInvalid."""
        async with self._host.run(self._listen), trio.open_nursery() as nursery:
            await self._reach.look()
            await self._parent.send(Ready(addresses=tuple(self._host.addresses())))
            nursery.start_soon(self._heartbeat.run)
            nursery.start_soon(_trim_at_rest)
            nursery.start_soon(self._tell_all)
            nursery.start_soon(self._reach.run)
            if self._neighbours is not None:
                nursery.start_soon(self._neighbours.run)
            while True:
                head, payload = await self._parent.receive()
                if isinstance(head, Leave):
                    break
                self._take(head, payload, nursery)
            await self._heartbeat.leave()
            nursery.cancel_scope.cancel()

    def connected(self, peer: PeerId) -> bool:
        """True if there is a connection to ``peer``."""
        return self._host.connected(peer)

    def _take(self, head: Message, payload: bytes, nursery: trio.Nursery) -> None:
        match head:
            case Allow():
                self._allow(head, nursery)
            case Announce():
                heartbeat = self._heartbeat
                heartbeat.carry_out(heartbeat.swim.set_metadata(head.metadata, heartbeat.now_s()))
            case Ask() | Push() | FetchBlob() | Locate():
                self._asked[head.call] = trio.CancelScope()
                nursery.start_soon(self._call, head, payload)
            case GiveUp():
                if head.call in self._asked:
                    self._asked[head.call].cancel()
            case Served():
                waiting = self._serving.get(head.call)
                if waiting is not None:
                    waiting[1].append(PeerReply(ReplyHead(status=head.status, size_bytes=len(payload)), payload))
                    waiting[0].set()
            case _:
                raise WireInvalid(f"the parent sent an unexpected {type(head).__name__}")

    def _allow(self, allowed: Allow, nursery: trio.Nursery) -> None:
        addresses = {PeerId(entry.peer): entry.addresses for entry in allowed.peers if entry.peer != self._me}
        small = frozenset(map(PeerId, allowed.small))
        self._allowed = set(addresses)
        self._heartbeat.allow(self._allowed, {PeerId(peer): name for peer, name in allowed.organisations}, small)
        self._links.set_peers(addresses, nursery, on_demand=small if self._me in small else ())

    def _allows(self, peer: PeerId) -> bool:
        return peer in self._allowed

    def _on_connection(self, peer: PeerId, connected: bool) -> None:
        if not connected:
            for pool in self._pools:
                pool.forget(peer)
        (self._linked.add if connected else self._linked.discard)(peer)
        self._news.send_nowait(Linked(members=len(self._linked)))
        self._links.noticed(peer)
        self._heartbeat.connection(peer, connected)

    async def _call(self, head: Ask | Push | FetchBlob | Locate, payload: bytes) -> None:
        with self._asked[head.call]:
            done, answer = await self._carry_out(head, payload)
            await self._parent.send(done, answer)
        del self._asked[head.call]

    async def _carry_out(self, head: Ask | Push | FetchBlob | Locate, payload: bytes) -> tuple[Done, bytes]:
        status = "ok"
        message = ""
        answer = b""
        deadline_s = head.deadline_ms / 1000
        try:
            if isinstance(head, Ask):
                status, answer = await self._ask(head, payload, deadline_s)
            elif isinstance(head, Push):
                await self._transfer.push(Digest(head.digest), PeerId(head.peer), deadline_s)
            elif isinstance(head, Locate):
                answer = " ".join(await self._whereabouts.of(PeerId(head.peer))).encode()
            else:
                await self._transfer.fetch(Digest(head.digest), [PeerId(peer) for peer in head.sources], deadline_s)
        except VeilError as error:
            status = error.reason
            message = error.message
        except OSError as error:
            status = "MeshUnavailable"
            message = f"the blob directory: {error}"
        return Done(call=head.call, status=status, message=message), answer

    async def _ask(self, head: Ask, payload: bytes, deadline_s: float) -> tuple[str, bytes]:
        reply, sealed = await self._exchange.ask(PeerId(head.peer), head.protocol, payload, deadline_s)
        return reply.status, sealed

    async def _serve(self, peer: PeerId, head: RequestHead, sealed: bytes) -> PeerReply:
        self._calls += 1
        call = self._calls
        answered = trio.Event()
        answers: list[PeerReply] = []
        self._serving[call] = (answered, answers)
        try:
            message = Serve(call=call, peer=peer, protocol=head.protocol, deadline_ms=head.deadline_ms)
            await self._parent.send(message, sealed)
            await answered.wait()
            return answers[0]
        finally:
            del self._serving[call]

    def _report_member(self, member: Member) -> None:
        seen = MemberSeen(peer=member.peer, state=member.state, incarnation=member.incarnation, metadata=member.metadata)
        self._news.send_nowait(seen)

    async def _tell_all(self) -> None:
        async for news in self._news_out:
            await self._parent.send(news)


async def _trim_at_rest() -> None:
    trimming = memory.TrimAtRest()
    while True:
        await trio.sleep(memory.REST_S)
        await trimming.look()
