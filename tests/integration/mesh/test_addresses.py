"""Where a meshd listens and what others are told, with real processes and sockets."""

import contextlib
import logging
import socket
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.doubles.mesh.serving import requests_with, unchecked
from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.cluster.mesh.client import LibP2PMesh
from veil.cluster.mesh.listening import Addressing
from veil.errors import MeshUnavailable

pytestmark = [pytest.mark.mesh, pytest.mark.asyncio]


@contextlib.asynccontextmanager
async def listening(
    directory: Path, listen: str, *, announce: tuple[str, ...] = (), local: bool = False, ports: Path | None = None
) -> AsyncIterator[LibP2PMesh]:
    cluster = ClusterId(b"c" * 32)
    mesh = LibP2PMesh(
        Identity.generate(),
        cluster,
        requests=requests_with("echo/1"),
        blobs=directory,
        addressing=Addressing(listen=(listen,), announce=announce, local=local, ports=ports),
    )
    try:
        await mesh.start()
        yield mesh
    finally:
        await mesh.close()


async def test_a_name_of_loopback_is_loopback(tmp_path):
    async with listening(tmp_path, "/dns4/localhost/tcp/0") as mesh:
        assert [address.rpartition("/")[0] for address in mesh.listen_addresses] == ["/ip4/127.0.0.1/tcp"]
        assert mesh.published == (), "nobody else reaches it there"


async def test_what_is_announced_is_published_as_it_is(tmp_path):
    async with listening(tmp_path, "/ip4/127.0.0.1/tcp/0", announce=("/dns4/node.example.org/tcp/4001",)) as mesh:
        assert mesh.published == ("/dns4/node.example.org/tcp/4001",)


async def test_a_wildcard_is_never_published(tmp_path):
    async with listening(tmp_path, "/ip4/0.0.0.0/tcp/0", local=True) as mesh:
        port = mesh.listen_addresses[0].rpartition("/")[2]
        assert mesh.published
        assert all(address.endswith(f"/tcp/{port}") and "/0.0.0.0/" not in address for address in mesh.published)


async def test_a_free_port_is_the_nodes_over_restarts_unless_it_is_taken(tmp_path):
    here, file = "/ip4/127.0.0.1/tcp/0", tmp_path / "ports"
    async with listening(tmp_path, here, ports=file) as mesh:
        first = mesh.listen_addresses
    async with listening(tmp_path, here, ports=file) as mesh:
        assert mesh.listen_addresses == first
    with socket.create_server(("127.0.0.1", int(first[0].rpartition("/")[2]))):
        async with listening(tmp_path, here, ports=file) as mesh:
            assert mesh.listen_addresses != first
            assert file.read_text().split() == mesh.listen_addresses


async def test_why_a_node_cannot_listen(tmp_path):
    with socket.create_server(("127.0.0.1", 0), reuse_port=True) as taken:
        port = taken.getsockname()[1]
        with pytest.raises(MeshUnavailable, match="the port is taken"):
            async with listening(tmp_path, f"/ip4/127.0.0.1/tcp/{port}"):
                pass
    with pytest.raises(MeshUnavailable, match="this machine does not have that address") as caught:
        async with listening(tmp_path, "/ip4/203.0.113.7/tcp/4001"):
            pass
    assert caught.value.hint == "set VEIL_LIBP2P_LISTEN=/ip4/0.0.0.0/tcp/4001 and VEIL_LIBP2P_ANNOUNCE=/ip4/203.0.113.7/tcp/4001"


async def test_a_peer_that_cannot_be_reached_fills_no_log(tmp_path, caplog):
    """libp2p's import sets its own level, and it logs each handshake that fails: here another node answers."""
    caplog.set_level(logging.INFO)
    away = Identity.generate().peer_id
    here = "/ip4/127.0.0.1/tcp/0"
    async with listening(tmp_path / "a", here, local=True) as mesh, listening(tmp_path / "b", here, local=True) as other:
        mesh.allow({away: other.listen_addresses})
        for _ in range(100):
            with pytest.raises(MeshUnavailable, match="cannot be reached"):
                await mesh.request(away, "any/1", b"")
    assert [record.message for record in caplog.records if "meshd:" in record.message] == []


@pytest.mark.parametrize("host", ["ip4/127.0.0.1", "ip6/::1", "dns/localhost"])
async def test_all_interfaces_of_ipv6_take_ipv4_too(tmp_path, host):
    async with (
        listening(tmp_path / "a", "/ip6/::/tcp/0", local=True) as mesh,
        listening(tmp_path / "b", "/ip4/127.0.0.1/tcp/0", local=True) as other,
    ):
        port = mesh.listen_addresses[0].rpartition("/")[2]
        mesh.serve("echo/1", unchecked(echo))
        mesh.allow({other.peer_id: []})
        other.allow({mesh.peer_id: [f"/{host}/tcp/{port}"]})
        assert await other.request(mesh.peer_id, "echo/1", b"x", deadline_s=20) == b"x"


async def echo(_: bytes, payload: bytes) -> bytes:
    return payload
