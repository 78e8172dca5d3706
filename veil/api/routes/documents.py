"""These routes tell a client about the server and about itself: discovery, health, metrics, schemas, access reviews."""

import msgspec
from aiohttp import web
from prometheus_client import CONTENT_TYPE_LATEST

from veil.api.access import authentication, reviews
from veil.api.discovery import documents
from veil.api.kubernetes import use
from veil.api.kubernetes.openapi import V2_PROTOBUF, own_documents
from veil.api.metrics.exposition import Metrics
from veil.api.routes.backend import Backend
from veil.api.routes.replies import reply
from veil.api.routes.requests import object_in

READY_PATH = "/readyz"


class DocumentRoutes:
    """Answers the paths that name no object."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        sources = backend.sources
        self._sources = sources
        by_path = documents()
        by_path = by_path if sources.use is None else {**by_path, **use.documents(by_path["/apis"])}
        self._discovery = {path: msgspec.json.encode(document) for path, document in by_path.items()}
        self._metrics = Metrics(sources.store, sources.lacks, sources.use, sources.pids, sources.extensions)

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Adds these routes."""
        for path in self._discovery:
            router.add_get(path, self._discover)
            router.add_get(path + "/", self._discover)
        for path in sorted(authentication.OPEN_PATHS - {READY_PATH}):
            router.add_get(path, self._healthy)
        router.add_get(READY_PATH, self._ready)
        router.add_get("/metrics", self._measured)
        router.add_get("/openapi/v2", self._openapi_v2)
        router.add_get("/openapi/v3", self._openapi_v3)
        router.add_get("/openapi/v3/{path:.*}", self._openapi_v3)
        router.add_post("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", self._review)
        router.add_post("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", self._list_rules)
        router.add_post("/apis/authentication.k8s.io/v1/selfsubjectreviews", self._who_am_i)

    async def _discover(self, request: web.Request) -> web.Response:
        return reply(self._discovery[request.path.rstrip("/")])

    async def _healthy(self, request: web.Request) -> web.Response:
        return web.Response(text="ok")

    async def _ready(self, request: web.Request) -> web.Response:
        """Lists what the node lacks, as Kubernetes' /readyz does. `veil doctor` says more to users with a token."""
        lacks = self._sources.lacks()
        return web.Response(text="".join(f"[-]{line}\n" for line in lacks) or "ok", status=503 if lacks else 200)

    async def _measured(self, request: web.Request) -> web.Response:
        return web.Response(body=await self._metrics.read(), headers={"Content-Type": CONTENT_TYPE_LATEST})

    async def _openapi_v2(self, request: web.Request) -> web.Response:
        if "protobuf" in request.headers.get("Accept", ""):
            return web.Response(body=b"", content_type=V2_PROTOBUF)
        return reply({"swagger": "2.0", "info": {"title": "Veil", "version": "v1alpha1"}, "paths": {}})

    async def _openapi_v3(self, request: web.Request) -> web.Response:
        document = own_documents().get(request.match_info.get("path", "").strip("/"))
        if document is None:
            raise web.HTTPNotFound
        return reply(document)

    async def _review(self, request: web.Request) -> web.Response:
        return reply(reviews.access(self._backend.of(request).caller, self._sources.authorizer, await object_in(request)), 201)

    async def _who_am_i(self, request: web.Request) -> web.Response:
        return reply(reviews.myself(self._backend.of(request).caller, self._sources.organisation()), 201)

    async def _list_rules(self, request: web.Request) -> web.Response:
        return reply(reviews.rules(self._backend.of(request).caller, self._sources.authorizer, await object_in(request)), 201)
