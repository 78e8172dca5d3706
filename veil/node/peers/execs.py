"""Commands run in an Instance's container wherever it is: in this node's runtime, or in the winner's over the mesh.

A connection to an Instance's port is a session too, and so is a restart.

Over the mesh a session is a sequence of requests: one waits for output while others carry input. A session ends after
SESSION_IDLE_S without a request for output. A session gives full access to the container, so the winner checks the permission at
every request, and records the asking node and the user that it names.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Generic, NamedTuple, TypeVar

import msgspec

from veil.base.concurrency.task_set import TaskSet
from veil.base.identity import Identity, peer_id_text
from veil.base.types import Generation, NamespaceId, Obj, ObjectId, PeerId, Random, ReplicaKey
from veil.client.answers import error_of_class
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import CheckedHandler, RefusalReply
from veil.errors import Conflict, DeadlineExceeded, Forbidden, InvalidInput, LimitExceeded, MeshUnavailable, NotFound, VeilError
from veil.host.agent.ports import SessionSource
from veil.host.runtime.ports import ExecSession
from veil.model.wire.codec import Message, decode, decode_one_of, encode
from veil.model.wire.peers.execs import (
    ERROR_MAX_CHARS,
    EXEC_CHUNK_MAX_BYTES,
    USER_MAX_CHARS,
    AttachOpen,
    EphemeralAdd,
    ExecInput,
    ExecNext,
    ExecOpen,
    ExecOutput,
    ForUser,
    PortOpen,
    RestartOne,
)
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances.holders import Holders
from veil.node.instances.location import replica_of
from veil.node.peers.shares import MemberSlots
from veil.secrecy.access.access import Access

log = logging.getLogger(__name__)

OPEN = "exec-open/1"
PORT = "port-open/1"
RESTART = "restart-one/1"
EPHEMERAL = "ephemeral-add/1"
ATTACH = "attach-open/1"
INPUT = "exec-input/1"
NEXT = "exec-next/1"
SESSION_IDLE_S = 30.0
SESSIONS_MAX = 256
"""How many sessions all members together may have open here."""

WAIT_S = 1.0
"""How long the winner waits for output before it answers with none."""

DEADLINE_S = 10.0

_T = TypeVar("_T")
_Q = TypeVar("_Q", bound=ExecOpen | PortOpen | RestartOne | EphemeralAdd | AttachOpen)


class _ReplicaRequest(NamedTuple, Generic[_Q]):
    """Holds an admitted question about a replica, and the user that it names."""

    peer: PeerId
    key: ReplicaKey
    question: _Q
    user: str


@dataclass(slots=True)
class _ServedSession:
    peer: PeerId
    namespace: NamespaceId
    session: ExecSession
    idle: asyncio.TimerHandle
    reading: asyncio.Task[tuple[int, bytes] | None] | None = None


class MeshExecs:
    """Implements the API's ExecSource, and serves other nodes' sessions. It calls ``note`` when another node opens one."""

    def __init__(
        self,
        *,
        identity: Identity,
        mesh: Mesh,
        sessions: SessionSource,
        status_of: Callable[[ReplicaKey], InstanceStatus | None],
        access: Access,
        holders: Holders,
        random: Random,
        note: Callable[[PeerId, ReplicaKey, str, str], None] = lambda peer, key, what, user: None,
    ) -> None:
        self._note = note
        self._identity = identity
        self._mesh = mesh
        self._sessions = sessions
        self._status_of = status_of
        self._access = access
        self._holders = holders
        self._random = random
        self._served: dict[bytes, _ServedSession] = {}
        self._slots = MemberSlots(SESSIONS_MAX, self._forget)
        self._ending = TaskSet()
        mesh.serve(OPEN, _with_errors(self._replica_check(OPEN, ExecOpen), self._serve_open))
        mesh.serve(PORT, _with_errors(self._replica_check(PORT, PortOpen), self._serve_port))
        mesh.serve(RESTART, _with_errors(self._replica_check(RESTART, RestartOne), self._serve_restart))
        mesh.serve(EPHEMERAL, _with_errors(self._replica_check(EPHEMERAL, EphemeralAdd), self._serve_ephemeral))
        mesh.serve(ATTACH, _with_errors(self._replica_check(ATTACH, AttachOpen), self._serve_attach))
        mesh.serve(INPUT, _with_errors(self._check_input, self._serve_input))
        mesh.serve(NEXT, _with_errors(self._check_next, self._serve_next))

    async def open_exec(self, instance: Obj, *, container: str, command: Sequence[str], tty: bool, user: str = "") -> ExecSession:
        """Starts a command in the Instance.

        Raises NotFound while the Instance is placed nowhere, Forbidden, InvalidInput, ContainerFailed, Unavailable.
        """
        peer = await self._host_of(instance, OPEN)
        key = replica_of(instance)
        if peer == self._identity.peer_id:
            return await self._sessions.open_exec(key, container, command, tty=tty)
        question = ExecOpen(
            session=self._random.bytes(16),
            object_id=key.object_id,
            generation=key.generation,
            replica=key.replica,
            container=container,
            command=tuple(command),
            tty=tty,
        )
        await _ask(self._mesh, peer, OPEN, _with_user(question, user))
        return _RemoteSession(self._mesh, peer, question.session)

    async def open_port(self, instance: Obj, port: int, *, user: str = "") -> ExecSession:
        """Connects to the Instance's ``port``.

        Raises NotFound while the Instance is placed nowhere, Forbidden, ContainerFailed, Unavailable.
        """
        peer = await self._host_of(instance, PORT)
        key = replica_of(instance)
        if peer == self._identity.peer_id:
            return await self._sessions.open_port(key, port)
        question = PortOpen(
            session=self._random.bytes(16), object_id=key.object_id, generation=key.generation, replica=key.replica, port=port
        )
        await _ask(self._mesh, peer, PORT, _with_user(question, user))
        return _RemoteSession(self._mesh, peer, question.session)

    async def restart(self, instance: Obj, *, grace_s: int | None = None, user: str = "") -> ExecSession:
        """Restarts the Instance. Raises NotFound while it is placed nowhere, Conflict if it has ended, Forbidden, Unavailable."""
        peer = await self._host_of(instance, RESTART)
        key = replica_of(instance)
        if peer == self._identity.peer_id:
            return self._restart_here(key, grace_s)
        question = RestartOne(
            session=self._random.bytes(16),
            object_id=key.object_id,
            generation=key.generation,
            replica=key.replica,
            grace_s=grace_s,
        )
        await _ask_for_change(self._mesh, peer, RESTART, _with_user(question, user))
        return _RemoteSession(self._mesh, peer, question.session)

    def _restart_here(self, key: ReplicaKey, grace_s: int | None) -> ExecSession:
        """Refuses a finished replica, whatever the asking node knows of it: its room may belong to another by now."""
        if (status := self._status_of(key)) is not None and status.has_ended:
            raise Conflict("the Pod has finished permanently", hint="`veil rollout restart` runs its whole workload again")
        return self._sessions.restart(key, grace_s=grace_s)

    async def add_ephemeral(self, instance: Obj, container: Obj, *, user: str = "") -> None:
        """Has the Instance's holder start a further container. Raises as :meth:`open_exec` does."""
        peer = await self._host_of(instance, EPHEMERAL)
        key = replica_of(instance)
        if peer == self._identity.peer_id:
            await self._sessions.add_ephemeral(key, container)
            return
        await _ask_for_change(self._mesh, peer, EPHEMERAL, _with_user(EphemeralAdd(*key, msgspec.json.encode(container)), user))

    async def attach(self, instance: Obj, container: str, *, user: str = "") -> ExecSession:
        """Attaches to an ephemeral container's program. Raises as :meth:`open_exec` does."""
        peer = await self._host_of(instance, ATTACH)
        key = replica_of(instance)
        if peer == self._identity.peer_id:
            return await self._sessions.attach(key, container)
        question = AttachOpen(self._random.bytes(16), *key, container)
        await _ask(self._mesh, peer, ATTACH, _with_user(question, user))
        return _RemoteSession(self._mesh, peer, question.session)

    async def _host_of(self, instance: Obj, protocol: str) -> PeerId:
        """Returns the Instance's holder. If the status names this node, it returns this node, whose agent checks that."""
        own = self._identity.peer_id
        if (instance.get("status") or {}).get("peer") == peer_id_text(own):
            return own
        self._access.check(protocol, own, replica_of(instance).namespace_id)
        return (await self._holders.require(instance)).peer

    async def close(self) -> None:
        """Ends all sessions that are served."""
        for name in list(self._served):
            self._forget(name)
        await self._ending.wait()

    # what others ask

    def _replica_check(self, protocol: str, kind: type[_Q]) -> Callable[[PeerId, bytes], Awaitable[_ReplicaRequest[_Q]]]:
        """Returns the check of a question about a replica, which raises Forbidden or WireInvalid."""

        async def check(peer: PeerId, payload: bytes) -> _ReplicaRequest[_Q]:
            question, user = _decode_with_user(payload, kind)
            key = ReplicaKey(ObjectId(question.object_id), Generation(question.generation), question.replica)
            self._access.check(protocol, peer, key.namespace_id)
            return _ReplicaRequest(peer, key, question, user)

        return check

    async def _serve_open(self, request: _ReplicaRequest[ExecOpen]) -> ExecOutput:
        peer, key, question, user = request
        self._slots.take(question.session, peer)
        log.info("%s runs a command in %s", peer_id_text(peer), key.text)
        self._note(peer, key, "exec", user)
        opening = self._sessions.open_exec(key, question.container, question.command, tty=question.tty)
        return await self._register(question.session, peer, key, opening)

    async def _serve_port(self, request: _ReplicaRequest[PortOpen]) -> ExecOutput:
        peer, key, question, user = request
        self._slots.take(question.session, peer)
        log.info("%s connects to port %d of %s", peer_id_text(peer), question.port, key.text)
        self._note(peer, key, "portforward", user)
        return await self._register(question.session, peer, key, self._sessions.open_port(key, question.port))

    async def _serve_restart(self, request: _ReplicaRequest[RestartOne]) -> ExecOutput:
        peer, key, question, user = request
        self._slots.take(question.session, peer)
        log.info("%s restarts %s", peer_id_text(peer), key.text)
        self._note(peer, key, "restart", user)

        async def begin() -> ExecSession:
            return self._restart_here(key, question.grace_s)

        return await self._register(question.session, peer, key, begin())

    async def _serve_ephemeral(self, request: _ReplicaRequest[EphemeralAdd]) -> ExecOutput:
        peer, key, question, user = request
        log.info("%s adds a container to %s", peer_id_text(peer), key.text)
        self._note(peer, key, "ephemeralcontainers", user)
        try:
            container = msgspec.json.decode(question.container, type=Obj)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise InvalidInput("the ephemeral container is malformed") from error
        await self._sessions.add_ephemeral(key, container)
        return ExecOutput()

    async def _serve_attach(self, request: _ReplicaRequest[AttachOpen]) -> ExecOutput:
        peer, key, question, user = request
        self._slots.take(question.session, peer)
        log.info("%s attaches to a container of %s", peer_id_text(peer), key.text)
        self._note(peer, key, "attach", user)
        return await self._register(question.session, peer, key, self._sessions.attach(key, question.container))

    async def _register(self, name: bytes, peer: PeerId, key: ReplicaKey, opening: Awaitable[ExecSession]) -> ExecOutput:
        """Waits for the session to open, and serves it. Raises LimitExceeded if it has lost its slot meanwhile."""
        try:
            session = await opening
        except BaseException:
            self._slots.leave(name)
            raise
        if not self._slots.has(name):
            await session.close()
            raise LimitExceeded(
                "this session was closed to make room for other members' sessions", hint="close one of your other sessions"
            )
        self._served[name] = _ServedSession(peer, key.namespace_id, session, self._idle_timer(name))
        return ExecOutput()

    async def _check_input(self, peer: PeerId, payload: bytes) -> tuple[ExecInput, ExecSession]:
        message = decode(payload, ExecInput)
        return message, self._find(INPUT, message.session, peer).session

    async def _serve_input(self, request: tuple[ExecInput, ExecSession]) -> ExecOutput:
        message, session = request
        if message.columns and message.rows:
            await session.resize(message.columns, message.rows)
        if message.data:
            await session.write(message.data)
        if message.end:
            await session.end_input()
        if message.close:
            self._forget(message.session)
        return ExecOutput()

    async def _check_next(self, peer: PeerId, payload: bytes) -> tuple[bytes, _ServedSession]:
        name = decode(payload, ExecNext).session
        return name, self._find(NEXT, name, peer)

    async def _serve_next(self, request: tuple[bytes, _ServedSession]) -> ExecOutput:
        name, served = request
        served.idle.cancel()
        served.idle = self._idle_timer(name)
        served.reading = served.reading or asyncio.create_task(served.session.read())
        done, _ = await asyncio.wait([served.reading], timeout=WAIT_S)
        self._check(NEXT, name, served)
        if not done:
            return ExecOutput()
        piece = served.reading.result()
        served.reading = None
        if piece is None:
            code = await served.session.wait()
            self._forget(name)
            return ExecOutput(end=True, exit_code=code)
        return ExecOutput(stream=piece[0], data=piece[1])

    def _find(self, request: str, name: bytes, peer: PeerId) -> _ServedSession:
        served = self._served.get(name)
        if served is None or served.peer != peer:
            raise NotFound("no such session; it may have been idle for too long")
        self._check(request, name, served)
        return served

    def _check(self, request: str, name: bytes, served: _ServedSession) -> None:
        """Ends the session and raises Forbidden if its node has lost the permission."""
        try:
            self._access.check(request, served.peer, served.namespace)
        except Forbidden:
            self._forget(name)
            raise

    def _idle_timer(self, name: bytes) -> asyncio.TimerHandle:
        return asyncio.get_running_loop().call_later(SESSION_IDLE_S, self._forget, name)

    def _forget(self, name: bytes) -> None:
        self._slots.leave(name)
        served = self._served.pop(name, None)
        if served is None:
            return
        served.idle.cancel()
        if served.reading is not None:
            served.reading.cancel()
        self._ending.start(served.session.close(), name="close a session")


def _decode_with_user(payload: bytes, kind: type[_Q]) -> tuple[_Q, str]:
    """Returns a question, and its user's name if it has one. Raises WireInvalid."""
    outer = decode_one_of(payload, kind, ForUser)
    return (decode(outer.question, kind), outer.user) if isinstance(outer, ForUser) else (decode(payload, kind), "")


def _with_errors(check: Callable[[PeerId, bytes], Awaitable[_T]], serve: Callable[[_T], Awaitable[ExecOutput]]) -> CheckedHandler:
    """Joins a check and its handler so that a VeilError is sent as the answer. The mesh would only report that no answer came."""

    async def admit(peer: PeerId, payload: bytes) -> _T | RefusalReply:
        try:
            return await check(peer, payload)
        except VeilError as error:
            return RefusalReply(_error_reply(error))

    async def answer(request: _T) -> bytes:
        try:
            return encode(await serve(request))
        except VeilError as error:
            return _error_reply(error)

    return CheckedHandler(admit, answer)


def _error_reply(error: VeilError) -> bytes:
    message = error.message[:ERROR_MAX_CHARS]
    hint = error.hint[:ERROR_MAX_CHARS]
    return encode(ExecOutput(end=True, error=error.reason, message=message, hint=hint))


async def _ask(mesh: Mesh, peer: PeerId, protocol: str, question: Message) -> ExecOutput:
    """Returns the winner's answer, or raises the error that it contains."""
    output = decode(await mesh.request(peer, protocol, encode(question), deadline_s=DEADLINE_S), ExecOutput)
    if output.error:
        raise error_of_class(output.error, output.message, output.hint)
    return output


async def _ask_for_change(mesh: Mesh, peer: PeerId, protocol: str, question: Message) -> None:
    """Is like :func:`_ask`, but raises DeadlineExceeded without an answer: a connection can break after the request."""
    try:
        await _ask(mesh, peer, protocol, question)
    except (MeshUnavailable, DeadlineExceeded) as error:
        raise DeadlineExceeded(
            f"whether the Pod's node has done it is not known: {error.message}",
            hint="look at the Pod with `veil describe` before you repeat it",
        ) from error


class _RemoteSession:
    """Implements ExecSession over requests to the winner."""

    def __init__(self, mesh: Mesh, peer: PeerId, name: bytes) -> None:
        self._mesh = mesh
        self._peer = peer
        self._name = name
        self._sending = asyncio.Lock()
        self._code: asyncio.Future[int] = asyncio.get_running_loop().create_future()

    async def write(self, data: bytes) -> None:
        for start in range(0, len(data), EXEC_CHUNK_MAX_BYTES):
            await self._send(ExecInput(session=self._name, data=data[start : start + EXEC_CHUNK_MAX_BYTES]))

    async def end_input(self) -> None:
        await self._send(ExecInput(session=self._name, end=True))

    async def read(self) -> tuple[int, bytes] | None:
        while not self._code.done():
            output = await _ask(self._mesh, self._peer, NEXT, ExecNext(session=self._name))
            if output.end and not self._code.done():
                self._code.set_result(output.exit_code)
            elif output.data:
                return output.stream, output.data
        return None

    async def resize(self, columns: int, rows: int) -> None:
        await self._send(ExecInput(session=self._name, columns=columns, rows=rows))

    async def wait(self) -> int:
        return await asyncio.shield(self._code)

    async def close(self) -> None:
        await self._send(ExecInput(session=self._name, close=True))

    async def _send(self, message: ExecInput) -> None:
        """Sends input in order, and drops input that comes after the session's end."""
        async with self._sending:
            if self._code.done():
                return
            try:
                await _ask(self._mesh, self._peer, INPUT, message)
            except NotFound:
                log.debug("a session has ended before its input")


def _with_user(question: Message, user: str) -> Message:
    """Returns the question with its user's name, if there is one."""
    return ForUser(user=user[:USER_MAX_CHARS], question=encode(question)) if user else question
