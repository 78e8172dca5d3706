"""The node's side of the mesh, without a meshd."""

import asyncio
import threading
from unittest.mock import AsyncMock, Mock

import pytest

from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.cluster.mesh.blobs import BlobStore
from veil.cluster.mesh.client import READ_AT_ONCE_MAX_BYTES, LibP2PMesh
from veil.cluster.mesh.control import Serve, Served
from veil.cluster.mesh.messages import DEADLINE_MAX_S
from veil.errors import Forbidden, StorageUnavailable
from veil.secrecy.access.table import MESH_REQUESTS


@pytest.mark.parametrize(("size_bytes", "on_the_loop"), [(READ_AT_ONCE_MAX_BYTES, True), (READ_AT_ONCE_MAX_BYTES + 1, False)])
async def test_only_a_large_content_is_read_in_a_thread(tmp_path, monkeypatch, size_bytes, on_the_loop):
    mesh = LibP2PMesh(Identity.generate(), ClusterId(bytes(32)), requests=MESH_REQUESTS, blobs=tmp_path)
    digest, read, threads = await mesh.put(bytes(size_bytes)), BlobStore.read, []

    def noted(store, digest):
        threads.append(threading.current_thread())
        return read(store, digest)

    monkeypatch.setattr(BlobStore, "read", noted)
    assert await mesh.get(digest) == bytes(size_bytes)
    assert [thread is threading.current_thread() for thread in threads] == [on_the_loop]


@pytest.mark.looptime
async def test_a_peer_cannot_name_an_endless_deadline(tmp_path, monkeypatch):
    mesh, loop = (
        LibP2PMesh(Identity.generate(), ClusterId(bytes(32)), requests=MESH_REQUESTS, blobs=tmp_path),
        asyncio.get_running_loop(),
    )
    monkeypatch.setattr(mesh, "_child", Mock(drain=AsyncMock()))
    monkeypatch.setattr(mesh, "_answer", lambda *asked: asyncio.sleep(2 * DEADLINE_MAX_S, ("ok", b"")))
    began_s = loop.time()
    await mesh._serve(Serve(call=1, peer=bytes(32), protocol="view/1", deadline_ms=10**12), b"")
    assert loop.time() - began_s == pytest.approx(DEADLINE_MAX_S)


@pytest.mark.parametrize(
    ("error", "ending", "has_traceback"),
    [
        (StorageUnavailable("the disk is full"), "StorageUnavailable: the disk is full", False),
        (Forbidden("not for this peer"), "Forbidden: not for this peer", False),
        (KeyError(1), "KeyError", True),
    ],
)
async def test_only_an_unforeseen_error_of_a_handler_is_logged_with_a_traceback(
    tmp_path, monkeypatch, caplog, error, ending, has_traceback
):
    mesh = LibP2PMesh(Identity.generate(), ClusterId(bytes(32)), requests=MESH_REQUESTS, blobs=tmp_path)
    child = Mock(drain=AsyncMock())
    monkeypatch.setattr(mesh, "_child", child)
    monkeypatch.setattr(mesh, "_answer", AsyncMock(side_effect=error))
    await mesh._serve(Serve(call=1, peer=bytes(32), protocol="view/1", deadline_ms=1000), b"")
    child.send.assert_called_once_with(Served(call=1, status="failed"), b"")
    assert caplog.messages == [f"serving view/1 to a peer failed: {ending}"]
    assert ("Traceback" in caplog.text) == has_traceback
