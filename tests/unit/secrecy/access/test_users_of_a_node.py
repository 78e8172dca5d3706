"""Users ask a whole node for every path that it has."""

import json
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.doubles.api import a_workload
from tests.doubles.roles import Asker, a_binding, asking
from tests.unit.secrecy.access.api_paths import answers, paths
from tests.unit.secrecy.access.questions import REPLICA, ask
from tests.unit.secrecy.access.whole_node import OWNER, SPACE, Whole, whole_node
from veil.api.access.authentication import OPEN_PATHS
from veil.api.discovery import documents
from veil.api.guests import GUEST
from veil.client import fits
from veil.client.kinds import PODS, WORKLOADS
from veil.cluster.chain.records import Right
from veil.model.wire.codec import encode
from veil.model.wire.peers.execs import ExecOpen, ForUser
from veil.node.roles.capability import RolesCapability
from veil.secrecy.access.table import Content

pytestmark = pytest.mark.long


@pytest.fixture
async def whole(tmp_path: Path) -> AsyncIterator[Whole]:
    async with whole_node(tmp_path) as made:
        yield made


@pytest.fixture
async def api(whole: Whole, tmp_path: Path) -> AsyncIterator[Asker]:
    await whole.node.listeners.api.listen_unix(tmp_path / "own.sock")
    async with asking(tmp_path / "own.sock") as made:
        assert await made.code("GET", PODS.path("default"), user="ada") == 503, "no binding counts before the node has caught up"
        whole.node.state.follower.caught_up = True
        (roles,) = (one for one in whole.node.capabilities if isinstance(one, RolesCapability))
        await roles.loops()[0].work()
        yield made


async def test_every_route_is_closed_until_a_role_opens_it(whole: Whole, api: Asker, tmp_path: Path) -> None:
    await api.create(a_binding("viewer", "view"))
    asked, seen = await paths(whole.node.listeners.api, tmp_path / "own.sock"), set[Content]()
    for path in sorted({*asked} - {*documents(), *OPEN_PATHS}):
        if path.startswith(("/openapi/", "/tokens", "/sign-in")) or path.endswith("reviews"):
            continue  # the same for all, or about the user's own rights and tokens
        for method in ("GET", "POST", "PUT", "PATCH", "DELETE"):
            for user in ("stranger",) if method == "GET" or path.endswith((fits.PATH, "/log")) else ("stranger", "viewer"):
                code, text = await api.ask(method, path, user=user)
                assert "cannot" in text if code == 403 else "could not find the requested" in text, (user, method, path, text)
        if "configmaps" not in path:
            seen |= whole.found((await api.ask("GET", path, user="viewer"))[1].encode())
    assert {Content.SEALED, Content.LOGS} <= seen
    assert seen.isdisjoint({Content.SECRETS, Content.COMMANDS, Content.TRANSCRIPTS})
    code, text = await api.ask("POST", fits.PATH, a_workload(), user="viewer")
    assert (code, "cannot create" in text) == (403, True)


async def test_a_request_also_needs_the_right_in_the_registry(whole: Whole, api: Asker) -> None:
    await api.create(a_binding("ada", "cluster-admin", namespace=""))
    creation = {"verb": "create", "group": "veil.dev", "resource": "workloads"}
    for right, code in ((Right.EDIT, 403), (Right.WRITE, 422)):
        whole.world.write(
            lambda writer, right=right: writer.put_rights(SPACE, OWNER, whole.node.local.chain.operator, int(right))
        )
        assert await api.code("POST", WORKLOADS.path("default"), {"metadata": {"name": "empty"}}, user="ada") == code
        assert [await api.can(user, **creation, namespace="default") for user in ("ada", "")] == [code != 403] * 2
    assert not await api.can("", **creation, namespace="missing")
    assert not await api.can("ada", verb="delete", resource="namespaces", name="default")
    shell = {"verb": "create", "resource": "pods", "subresource": "exec", "namespace": "default"}
    assert await api.can("ada", **shell)
    whole.world.homes(whole.peers["home node"].peer)
    assert not await api.can("ada", **shell)
    log = PODS.path("default", "hello-1-2", "log")
    assert await api.code("GET", log, user="ada") == 404, "the namespace has a guest here, but it is another replica"
    here = whole.world.store.get("Instance", "default", "hello-1-2")
    whole.world.store.put(here | {"kind": GUEST, "pod": {"containers": [{"name": "main"}]}})
    assert await api.code("GET", log, user="ada") == 200
    for name in ("hello-1-0", "hello-1-2"):
        whole.world.store.delete(GUEST, "default", name)
    assert await api.code("GET", log, user="ada") == 403


async def test_no_other_organisation_reads_a_binding(whole: Whole, api: Asker, tmp_path: Path) -> None:
    await api.create(a_binding("okapi", "edit", name="staff"))
    for peer in whole.peers.values():
        assert not any(await ask(whole, peer, "roles/1"))
    asked = [path for path in await paths(whole.node.listeners.api, tmp_path / "own.sock") if "rolebindings" in path]
    for socket, reads in ((tmp_path / "own.sock", True), (await whole.guests.socket_of(whole.peers["viewer"].account), False)):
        assert any(b"okapi" in body for _, body in (await answers(socket, asked)).values()) == reads


async def test_the_host_of_a_shell_logs_the_node_and_the_user_that_it_names(whole: Whole, tmp_path: Path) -> None:
    question = ForUser(user="oidc:ada", question=encode(ExecOpen(session=b"s" * 16, command=("sh",), **REPLICA)))
    await whole.peers["home node"].mesh.request(whole.node.local.identity.peer_id, "exec-open/1", encode(question))
    line = json.loads((tmp_path / "access.log").read_text())
    assert (line["user"]["username"][:5], line["impersonatedUser"]["username"]) == ("node:", "oidc:ada")
