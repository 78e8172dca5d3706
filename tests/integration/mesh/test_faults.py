"""Processes that are killed, and what the others see of it."""

import asyncio
import base64
import os
import signal
import sys
import textwrap
from pathlib import Path

import pytest

from tests.doubles.mesh.serving import unchecked
from tests.waiting import ENOUGH_S
from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.cluster.mesh.client import LibP2PMesh
from veil.cluster.mesh.listening import Addressing
from veil.cluster.mesh.ports import PeerState
from veil.errors import MeshUnavailable
from veil.secrecy.access.table import MESH_REQUESTS

pytestmark = pytest.mark.mesh


async def kill_node(mesh: LibP2PMesh) -> None:
    """As ``kill -9`` of a node and its meshd: no farewell, nobody to start it again."""
    supervisor = mesh._child._supervisor
    assert supervisor is not None
    supervisor.cancel()
    await asyncio.gather(supervisor, return_exceptions=True)


async def echo(sender: bytes, payload: bytes) -> bytes:
    return payload


async def test_a_killed_meshd_comes_back_a_killed_node_is_found_dead_and_leaving_is_neither(tmp_path, loopback):
    async with loopback.meshes(tmp_path) as meshes:
        a, b, c = meshes
        c.serve("echo/1", unchecked(echo))
        seen = a.changes()
        first_pid, first_address = c.pid, c.listen_addresses
        assert os.getsid(first_pid) != os.getsid(0), "a terminal's Ctrl-C would reach it"

        os.kill(first_pid, signal.SIGKILL)
        await loopback.until(
            lambda: (
                c.pid not in (None, first_pid)
                and loopback.sees_alive(c, a, b)
                and loopback.sees_alive(a, c)
                and loopback.sees_alive(b, c)
            )
        )
        assert c.listen_addresses == first_address
        assert await a.request(c.peer_id, "echo/1", b"x") == b"x"

        await kill_node(c)
        states = []
        async with asyncio.timeout(ENOUGH_S):
            while PeerState.DEAD not in states:
                member = await anext(seen)
                if member.peer == c.peer_id:
                    states.append(member.state)
        assert states[-2:] == [PeerState.SUSPECT, PeerState.DEAD]
        await loopback.until(lambda: loopback.state_of(b, c.peer_id) is PeerState.DEAD)
        assert loopback.sees_alive(a, b)
        assert loopback.sees_alive(b, a)
        with pytest.raises(MeshUnavailable):
            await a.request(c.peer_id, "echo/1", b"x")

        await c.start()
        await loopback.until(lambda: loopback.sees_alive(a, c) and loopback.sees_alive(b, c) and loopback.sees_alive(c, a, b))
        assert await b.request(c.peer_id, "echo/1", b"y") == b"y"

        await c.close()
        await loopback.until(lambda: loopback.state_of(a, c.peer_id) is loopback.state_of(b, c.peer_id) is PeerState.LEFT)


async def test_what_a_node_asks_while_its_own_meshd_starts_is_answered(tmp_path, loopback):
    async with loopback.meshes(tmp_path, 2) as (a, b):
        b.serve("echo/1", unchecked(echo))
        first_pid = a.pid
        os.kill(first_pid, signal.SIGKILL)
        await loopback.until(lambda: a.pid not in (None, first_pid) and a._child._writer is not None)
        assert await a.request(b.peer_id, "echo/1", b"x", deadline_s=30) == b"x"


async def test_meshd_ends_with_its_parent(tmp_path, loopback):
    identity = Identity.generate()
    identity.save(tmp_path / "key")
    script = textwrap.dedent(
        f"""
        import asyncio, sys
        from pathlib import Path
        from veil.base.identity import Identity
        from veil.cluster.mesh.client import LibP2PMesh
        from veil.base.types import ClusterId
        from veil.secrecy.access.table import MESH_REQUESTS

        async def main():
            folder = Path({str(tmp_path)!r})
            mesh = LibP2PMesh(Identity.load(folder / "key"), ClusterId(bytes(32)), requests=MESH_REQUESTS, blobs=folder / "blobs")
            await mesh.start()
            print(mesh.pid, flush=True)
            await asyncio.sleep(60)

        asyncio.run(main())
        """
    )
    parent = await asyncio.create_subprocess_exec(sys.executable, "-c", script, stdout=asyncio.subprocess.PIPE)
    assert parent.stdout is not None
    pid = int(await asyncio.wait_for(parent.stdout.readline(), 30))
    arguments = Path(f"/proc/{pid}/cmdline").read_bytes() + Path(f"/proc/{pid}/environ").read_bytes()
    assert b"meshd" in arguments
    key = identity.seed.reveal()
    assert not any(form in arguments for form in (key, key.hex().encode(), base64.b64encode(key))), "others can read its key"
    parent.kill()
    await parent.wait()
    await loopback.until(lambda: not Path(f"/proc/{pid}").exists() or " Z " in Path(f"/proc/{pid}/stat").read_text(), timeout_s=5)


async def test_a_mesh_that_cannot_start_says_why(tmp_path):
    mesh = LibP2PMesh(
        Identity.generate(),
        ClusterId(bytes(32)),
        requests=MESH_REQUESTS,
        blobs=tmp_path,
        addressing=Addressing(listen=["not an address"]),
    )
    with pytest.raises(MeshUnavailable, match="not an address"):
        await mesh.start()
    assert mesh.pid is None
    mesh.allow({bytes(32): ()})
    with pytest.raises(MeshUnavailable):
        await mesh.push(await mesh.put(b""), bytes(32))
