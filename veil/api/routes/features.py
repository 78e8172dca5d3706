"""Serves the routes that features add. A feature answers only after the checks here."""

from functools import partial

from aiohttp import web

from veil.api.access.pod_security import PodSecurity
from veil.api.access.redacted_backups import listing_for_guests
from veil.api.access.secret_files import reads_secrets
from veil.api.extension import ObjectRoute
from veil.api.routes.backend import Backend
from veil.api.routes.replies import reply
from veil.api.targets import RequestTarget
from veil.client.backups import COPIES, RESTORE
from veil.secrecy.access.table import ROUTES


class FeatureRoutes:
    """Answers people and tools. Controllers have no use for these routes."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._sources = backend.sources

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Adds the routes. Raises ValueError for a path that the access table lacks, because guests are judged by it."""
        if self._backend.caller.controllers:
            return
        for extension in self._sources.extensions:
            for route in extension.routes:
                if route.path not in ROUTES:
                    raise ValueError(f"{route.path} has no line in veil.secrecy.access.table.ROUTES")
                router.add_routes([web.route(route.method, route.path, partial(self._answer, route))])

    async def _answer(self, route: ObjectRoute, request: web.Request) -> web.Response:
        namespace = request.match_info["namespace"]
        name = request.match_info["name"]
        caller = self._backend.of(request).caller
        if "dryRun" in request.query:
            raise route.no_dry_run()
        self._backend.verbs.read(self._backend.caller, RequestTarget(kind=route.kind, namespace=namespace, name=name))
        if (route.method, route.subresource) == ("POST", RESTORE):
            PodSecurity(self._sources.store, self._sources.writer, caller, namespace).check_claim(name)
        if (route.method, route.subresource) == ("GET", COPIES) and not reads_secrets(caller, namespace):
            recorded = await route.answer(namespace, name, {})  # a listing would run restic with the namespace's login
            return reply(listing_for_guests(recorded, asks_repository=bool(request.query.get("list"))))
        return reply(await route.answer(namespace, name, request.query))
