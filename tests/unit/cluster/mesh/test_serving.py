"""Each planted mistake in serving a request is caught, by the real client and by the double alike."""

from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tests.doubles.mesh.network import FakeNetwork
from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.cluster.mesh.client import LibP2PMesh
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, RefusalReply, any_member, signature_judged_later
from veil.errors import Forbidden, MeshUnavailable
from veil.secrecy.access.table import MESH_REQUESTS

SECRETS = "object-keys/1"


@pytest.fixture(params=["double", "client"])
async def mesh(request: pytest.FixtureRequest, tmp_path: Path) -> Mesh:
    """A node's mesh, which can ask itself without a meshd. tests/integration/mesh/test_conformance.py lets a peer ask."""
    identity = Identity.generate()
    if request.param == "client":
        return LibP2PMesh(identity, ClusterId(bytes(32)), requests=MESH_REQUESTS, blobs=tmp_path)
    double = FakeNetwork().mesh(identity.peer_id)
    await double.start()
    return double


@pytest.fixture
def handler() -> AsyncMock:
    return AsyncMock(return_value=b"a secret")


async def assert_unserved(mesh: Mesh, protocol: str) -> None:
    with pytest.raises(MeshUnavailable, match="does not serve"):
        await mesh.request(mesh.peer_id, protocol, b"")


async def test_a_protocol_that_the_table_lacks_is_refused(mesh: Mesh, handler: AsyncMock) -> None:
    with pytest.raises(ValueError, match="the access table lacks debug/1"):
        mesh.serve("debug/1", CheckedHandler(AsyncMock(), handler))
    await assert_unserved(mesh, "debug/1")


async def test_a_handler_without_a_check_is_refused(mesh: Mesh, handler: AsyncMock) -> None:
    for without_check in (handler, CheckedHandler(None, handler)):
        with pytest.raises(TypeError, match="has no check"):
            mesh.serve(SECRETS, without_check)
    await assert_unserved(mesh, SECRETS)


@pytest.mark.parametrize("protocol", [SECRETS, "view/1", "keys-deposit/1", "round/1", "ceremony-post/1", "mark-down/1"])
async def test_any_member_is_refused_where_the_table_asks_for_more(mesh: Mesh, handler: AsyncMock, protocol: str) -> None:
    with pytest.raises(ValueError, match=f"does not open {protocol} to every member"):
        mesh.serve(protocol, CheckedHandler(any_member, handler))
    await assert_unserved(mesh, protocol)


@pytest.mark.parametrize("protocol", [SECRETS, "keys-deposit/1", "kept/1"])
async def test_only_a_signed_protocol_is_judged_later(mesh: Mesh, handler: AsyncMock, protocol: str) -> None:
    with pytest.raises(ValueError, match=f"does not list {protocol} as signed"):
        mesh.serve(protocol, CheckedHandler(signature_judged_later, handler))
    await assert_unserved(mesh, protocol)


async def test_the_shared_checks_admit_where_the_table_allows_them(mesh: Mesh, handler: AsyncMock) -> None:
    for protocol, check in (("kept/1", any_member), ("soon/1", any_member), ("round/1", signature_judged_later)):
        mesh.serve(protocol, CheckedHandler(check, handler))
        await mesh.request(mesh.peer_id, protocol, protocol.encode())
        handler.assert_awaited_with(AdmittedRequest(mesh.peer_id, protocol.encode()))


async def test_a_check_that_raises_keeps_the_handler_from_running(mesh: Mesh, handler: AsyncMock) -> None:
    mesh.serve(SECRETS, CheckedHandler(AsyncMock(side_effect=Forbidden("not a holder")), handler))
    with pytest.raises(MeshUnavailable, match="failed to answer"):
        await mesh.request(mesh.peer_id, SECRETS, b"")
    handler.assert_not_called()


async def test_a_refusal_is_the_reply_and_keeps_the_handler_from_running(mesh: Mesh, handler: AsyncMock) -> None:
    mesh.serve(SECRETS, CheckedHandler(AsyncMock(return_value=RefusalReply(b"no keys")), handler))
    assert await mesh.request(mesh.peer_id, SECRETS, b"") == b"no keys"
    handler.assert_not_called()


async def test_the_handler_gets_only_what_the_check_has_admitted(mesh: Mesh, handler: AsyncMock) -> None:
    check = AsyncMock(return_value="its own replica")
    mesh.serve(SECRETS, CheckedHandler(check, handler))
    assert await mesh.request(mesh.peer_id, SECRETS, b"all replicas") == b"a secret"
    check.assert_awaited_once_with(mesh.peer_id, b"all replicas")
    handler.assert_awaited_once_with("its own replica")


def test_the_table_marks_no_request_as_signed_that_it_lacks() -> None:
    assert set(MESH_REQUESTS.signed) < set(MESH_REQUESTS.protocols)
