"""Commands in Instances that run elsewhere: a home node speaks with the winner over the fake mesh, in virtual time."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from typing import Any

import pytest

from tests.doubles.holders import ShownHolders
from tests.doubles.runtime import FakeSession
from tests.unit.node.world import HELLO, SeededRandom, World
from veil.base.identity import Identity, peer_id_text
from veil.base.types import Generation, Obj, PeerId, ReplicaKey
from veil.errors import Conflict, ContainerFailed, DeadlineExceeded, Forbidden, MeshUnavailable, NotFound, VeilError
from veil.host.runtime.ports import ExecSession
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.execs import EXEC_CHUNK_MAX_BYTES, ExecInput, ExecNext, ExecOpen, ExecOutput
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.peers.execs import INPUT, NEXT, OPEN, SESSION_IDLE_S, SESSIONS_MAX, MeshExecs

pytestmark = pytest.mark.looptime


class FakeAgent:
    def __init__(self) -> None:
        self.opened: list[tuple[ReplicaKey, str, tuple[str, ...], bool, FakeSession]] = []
        self.restarted: list[tuple[ReplicaKey, int | None, FakeSession]] = []
        self.error: VeilError | None = None
        self.status = InstanceStatus(phase="Running")

    async def open_exec(self, key: ReplicaKey, container: str, command: Sequence[str], *, tty: bool) -> ExecSession:
        if self.error is not None:
            raise self.error
        session = FakeSession()
        self.opened.append((key, container, tuple(command), tty, session))
        return session

    def restart(self, key: ReplicaKey, *, grace_s: int | None) -> ExecSession:
        self.restarted.append((key, grace_s, FakeSession()))
        return self.restarted[-1][2]

    async def open_port(self, key: ReplicaKey, port: int) -> ExecSession:
        return await self.open_exec(key, f"port {port}", [], tty=False)


class Speaking:
    """The home node is the world's own, the winner is the other one."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.users: list[str] = []
        self.there, self.here = FakeAgent(), FakeAgent()
        self.home = self.execs_of(world.identity, self.here)
        self.winner = self.execs_of(world.other, self.there)

    def execs_of(self, identity: Identity, agent: FakeAgent) -> MeshExecs:
        mesh = self.world.network.mesh(identity.peer_id)
        return MeshExecs(
            identity=identity,
            mesh=mesh,
            sessions=agent,  # type: ignore[arg-type]
            status_of=lambda key: agent.status,
            access=self.world.view.access,
            holders=ShownHolders(),
            random=SeededRandom(),
            note=lambda peer, key, what, user: self.users.append(user),
        )

    async def open(self, execs: MeshExecs, peer: PeerId | None, *, tty: bool = False) -> ExecSession:
        return await execs.open_exec(self.instance(peer), container="main", command=["sh", "-l"], tty=tty)

    def instance(self, peer: PeerId | None) -> Obj:
        return {
            "metadata": {"namespace": "default", "name": "hello-1-0"},
            "spec": {"workload": "hello", "generation": 1, "replica": 0},
            "status": {"peer": peer_id_text(peer)} if peer else {},
        }


@pytest.fixture
async def speaking() -> AsyncIterator[Speaking]:
    world = await World().start()
    await world.workload()
    await world.namespace(world.identity.peer_id)
    await world.reader.sync()
    speaking = Speaking(world)
    yield speaking
    await speaking.winner.close()
    await speaking.home.close()


def question(name: bytes = b"n" * 16) -> bytes:
    return encode(ExecOpen(session=name, object_id=HELLO, generation=1, replica=0, command=("sh",)))


async def test_the_user_s_name_goes_to_the_winner(speaking: Speaking) -> None:
    instance = speaking.instance(speaking.world.other.peer_id)
    await speaking.home.open_exec(instance, container="", command=["sh"], tty=False, user="ada")
    await speaking.home.open_port(instance, 80, user="ada")
    await speaking.home.restart(instance, user="ada")
    assert speaking.users == ["ada"] * 3


async def test_a_home_node_speaks_with_a_command_on_the_winner(speaking: Speaking) -> None:
    session = await speaking.open(speaking.home, speaking.world.other.peer_id, tty=True)
    key, container, command, tty, served = speaking.there.opened[0]
    assert (key.object_id, container, command, tty) == (HELLO, "main", ("sh", "-l"), True)
    reading = asyncio.create_task(session.read())
    await asyncio.sleep(3)
    assert not reading.done(), "it waits for output as long as it takes"
    await session.resize(101, 37)
    await session.write(b"words")
    assert await reading == (1, b"WORDS")
    assert served.sizes == [(101, 37)]
    long = b"x" * (EXEC_CHUNK_MAX_BYTES + 5)
    await session.write(long)
    first, second = await session.read(), await session.read()
    assert (first, second) == ((1, long[5:].upper()), (1, b"XXXXX"))
    await session.end_input()
    assert await session.read() is None
    assert await session.wait() == 7
    await session.close()
    await asyncio.sleep(0)
    assert served.closed


async def test_a_connection_to_a_port_goes_the_same_way(speaking: Speaking) -> None:
    session = await speaking.home.open_port(speaking.instance(speaking.world.other.peer_id), 80)
    assert speaking.there.opened[0][:2] == (ReplicaKey(HELLO, Generation(1), 0), "port 80")
    await session.write(b"words")
    assert await session.read() == (1, b"WORDS")
    with pytest.raises(Forbidden):
        await speaking.winner.open_port(speaking.instance(speaking.world.identity.peer_id), 80)
    speaking.there.error = ContainerFailed("nothing answers at port 81")
    with pytest.raises(ContainerFailed, match="port 81"):
        await speaking.home.open_port(speaking.instance(speaking.world.other.peer_id), 81)


async def test_a_home_node_has_a_replica_begin_anew(speaking: Speaking) -> None:
    ending = await speaking.home.restart(speaking.instance(speaking.world.other.peer_id), grace_s=5)
    assert await speaking.home.restart(speaking.instance(speaking.world.identity.peer_id)) is speaking.here.restarted[0][2]
    ((key, grace_s, old),) = speaking.there.restarted
    assert (key, grace_s, speaking.here.restarted[0][1]) == (ReplicaKey(HELLO, Generation(1), 0), 5, None)
    ended = asyncio.create_task(ending.read())
    await asyncio.sleep(3 * SESSION_IDLE_S)
    assert not ended.done(), "its grace period may be long"
    await old.end_input()
    assert await ended is None
    with pytest.raises(Forbidden):
        await speaking.winner.restart(speaking.instance(speaking.world.identity.peer_id))


@pytest.mark.parametrize("ended", [InstanceStatus(phase="Succeeded"), InstanceStatus(phase="Failed")])
async def test_a_holder_does_not_restart_what_has_finished(speaking: Speaking, ended: InstanceStatus) -> None:
    speaking.there.status = ended
    speaking.here.status = ended
    for holder in (speaking.world.other, speaking.world.identity):
        with pytest.raises(Conflict, match="finished permanently"):
            await speaking.home.restart(speaking.instance(holder.peer_id))
    assert speaking.there.restarted + speaking.here.restarted == []


async def test_on_this_node_there_is_no_detour(speaking: Speaking) -> None:
    session = await speaking.open(speaking.home, speaking.world.identity.peer_id)
    assert session is speaking.here.opened[0][4]


async def test_only_home_nodes_may(speaking: Speaking) -> None:
    stranger = speaking.world.other.peer_id
    with pytest.raises(Forbidden):
        await speaking.open(speaking.winner, speaking.world.identity.peer_id)
    mesh = speaking.world.network.mesh(stranger)
    refused = decode(await mesh.request(speaking.world.identity.peer_id, OPEN, question()), ExecOutput)
    assert refused.error == "Forbidden"
    assert not speaking.here.opened
    with pytest.raises(NotFound, match="not placed"):
        await speaking.open(speaking.home, None)


async def test_what_the_winner_says_comes_back(speaking: Speaking) -> None:
    speaking.there.error = ContainerFailed("sh does not start", hint="check the command")
    with pytest.raises(ContainerFailed, match="does not start"):
        await speaking.open(speaking.home, speaking.world.other.peer_id)


async def test_a_session_that_nobody_asks_after_ends(speaking: Speaking) -> None:
    session = await speaking.open(speaking.home, speaking.world.other.peer_id)
    await asyncio.sleep(SESSION_IDLE_S + 1)
    assert speaking.there.opened[0][4].closed
    with pytest.raises(NotFound):
        await session.read()


async def test_a_session_ends_once_its_node_is_no_home_node_any_more(speaking: Speaking) -> None:
    world = speaking.world
    first, second = [await speaking.open(speaking.home, world.other.peer_id) for _ in range(2)]
    reading = asyncio.create_task(first.read())
    await asyncio.sleep(0.5)
    world.homes(world.other.peer_id)
    with pytest.raises(Forbidden):
        await reading
    with pytest.raises(Forbidden):
        await second.write(b"words")
    await asyncio.sleep(0)
    assert [one[4].closed for one in speaking.there.opened] == [True, True]


async def test_no_more_sessions_begin_than_there_are_places(speaking: Speaking) -> None:
    """Also while the first ones are still beginning."""
    begin, opening = asyncio.Event(), speaking.there.open_exec

    async def slowly(*args: Any, **options: Any) -> ExecSession:
        await begin.wait()
        return await opening(*args, **options)

    speaking.there.open_exec = slowly  # type: ignore[method-assign]
    home = speaking.world.identity.peer_id
    asked = [speaking.winner._mesh._handlers[OPEN](home, question(number.to_bytes(16))) for number in range(SESSIONS_MAX + 5)]
    answers = asyncio.gather(*asked, return_exceptions=True)
    await asyncio.sleep(1)
    begin.set()
    assert (await answers).count(encode(ExecOutput())) == SESSIONS_MAX == len(speaking.there.opened)


async def test_sessions_are_bounded_and_nobody_elses(speaking: Speaking) -> None:
    mesh, winner = speaking.world.network.mesh(speaking.world.identity.peer_id), speaking.world.other.peer_id

    async def ask(protocol: str, payload: bytes) -> str:
        return decode(await mesh.request(winner, protocol, payload), ExecOutput).error

    assert [await ask(OPEN, question(number.to_bytes(16))) for number in range(SESSIONS_MAX)] == [""] * SESSIONS_MAX
    assert await ask(OPEN, question()) == "LimitExceeded"
    assert await ask(NEXT, encode(ExecNext(session=b"?" * 16))) == "NotFound"
    for number in range(2):
        assert await ask(INPUT, encode(ExecInput(session=number.to_bytes(16), close=True))) == ""
    assert await ask(OPEN, question()) == ""
    assert await ask(OPEN, question()) == "AlreadyExists"


async def test_a_restart_whose_answer_is_lost_has_an_unknown_outcome(speaking: Speaking, monkeypatch: pytest.MonkeyPatch) -> None:
    mesh = speaking.home._mesh
    request = mesh.request

    async def breaking(*arguments: Any, **more: Any) -> bytes:
        await request(*arguments, **more)
        raise MeshUnavailable("the stream was reset")

    monkeypatch.setattr(mesh, "request", breaking)
    with pytest.raises(DeadlineExceeded, match="is not known: the stream was reset"):
        await speaking.home.restart(speaking.instance(speaking.world.other.peer_id))
    assert len(speaking.there.restarted) == 1
