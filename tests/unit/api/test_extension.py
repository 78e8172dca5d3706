"""A feature adds to the API only behind its checks, and those hold on a node without features too."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from tests.doubles.api import FakeNode, a_gitsource, a_workload
from tests.doubles.manifests import a_claim
from tests.doubles.roles import Asker, a_binding, asking
from veil.api.access.redacted_backups import NOT_LISTED, WITHHELD
from veil.api.extension import ApiExtension, ObjectRoute, Query, WriteHooks
from veil.api.kinds import CLAIM, Kind
from veil.api.server import ApiServer
from veil.base.types import Obj
from veil.client.backups import COPIES
from veil.client.kinds import CLAIMS, CORE_CLAIMS, GITSOURCES, WORKLOADS
from veil.errors import InvalidInput
from veil.model.manifest.validation.editors import is_marked
from veil.model.manifest.validation.explain import MASK


@asynccontextmanager
async def api_with(node: FakeNode, *extensions: ApiExtension) -> AsyncIterator[Asker]:
    """Serves the node's objects with only these extensions. The user eve is an editor, and vic a viewer."""
    server = ApiServer(replace(node.sources, extensions=extensions))
    socket = node.socket.with_name("e.sock")
    try:
        await server.listen_unix(socket)
        async with asking(socket) as api:
            await api.create(a_binding("eve", "edit"), a_binding("vic", "view"))
            yield api
    finally:
        await server.close()


class Filling(WriteHooks):
    def __init__(self, fields: Obj) -> None:
        self._fields = fields

    def spec_fields(self, kind: Kind, new: Obj, live: Obj | None) -> Obj:
        return self._fields if kind.scales else {}


def listing(subresource: str, queries: list[Query]) -> ApiExtension:
    """Returns an extension with one route below claims, which hides nothing and notes each query."""

    async def answer(namespace: str, name: str, query: Query) -> Obj:
        queries.append(dict(query))
        return {"message": "s3:bucket"}

    route = ObjectRoute(method="GET", kind=CLAIM, subresource=subresource, answer=answer, no_dry_run=lambda: InvalidInput("no"))
    return ApiExtension(routes=[route])


async def test_a_route_that_the_access_table_lacks_is_refused(served: FakeNode) -> None:
    with pytest.raises(ValueError, match=r"/\{name\}/files has no line"):
        async with api_with(served, listing("files", [])):
            pass


async def test_a_route_answers_only_what_the_caller_may_read(served: FakeNode) -> None:
    queries: list[Query] = []
    path = CLAIMS.path("default", "data", COPIES) + "?list=true"
    async with api_with(served, listing(COPIES, queries)) as api:
        assert await api.code("GET", path) == 404
        assert await api.code("POST", CORE_CLAIMS.path("default"), a_claim("data")) == 201
        assert await api.code("GET", path, user="stranger") == 403
        assert queries == []
        assert json.loads((await api.ask("GET", path, user="vic"))[1]) == {"message": WITHHELD, "notes": [NOT_LISTED]}
        assert json.loads((await api.ask("GET", path))[1]) == {"message": "s3:bucket"}
    assert queries == [{}, {"list": "true"}]


@pytest.mark.parametrize(
    ("fields", "code"),
    [({"replicas": 3}, 201), ({"replicas": -1}, 422), ({"template": a_workload()["spec"]["template"] | {"hostPID": True}}, 403)],
)
async def test_what_a_hook_fills_in_is_checked_as_the_callers_own(served: FakeNode, fields: Obj, code: int) -> None:
    async with api_with(served, ApiExtension(writes=Filling(fields))) as api:
        assert await api.code("POST", WORKLOADS.path("default"), a_workload(), user="eve") == code
    assert [workload["spec"]["replicas"] for workload in served.store.list("Workload")] == ([3] if code == 201 else [])


async def test_a_gitsource_is_guarded_on_a_node_without_features(served: FakeNode) -> None:
    source = a_gitsource(credentials={"token": "hush"}, deletionPolicy="Delete")
    async with api_with(served) as api:
        code, shown = await api.ask("POST", GITSOURCES.path("default"), source, user="eve")
        assert (code, json.loads(shown)["spec"]["credentials"]) == (201, {"token": MASK})
        assert is_marked(served.store.get("GitSource", "default", "shop"))
        assert await api.code("DELETE", GITSOURCES.path("default", "shop") + "?propagationPolicy=Orphan") == 403
        code, status = await api.ask("GET", GITSOURCES.path("default", "shop", "preview"))
        assert (code, json.loads(status)["message"]) == (404, "this node makes no previews of GitSources")
