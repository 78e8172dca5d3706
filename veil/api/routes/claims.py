"""This route recovers the data of a deleted PersistentVolumeClaim."""

from aiohttp import web

from veil.api.access.pod_security import PodSecurity
from veil.api.kinds import CLAIM
from veil.api.kubernetes.views import served
from veil.api.routes.backend import Backend
from veil.api.routes.replies import reply
from veil.client.claims import UNDELETE
from veil.errors import InvalidInput

CLAIM_PATH = f"{CLAIM.resource.prefix}/namespaces/{{namespace}}/{CLAIM.resource.plural}/{{name}}"


class ClaimRoutes:
    """Answers people and tools. Controllers recover no claims, and guests may not write."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Adds the route."""
        if not self._backend.caller.controllers:
            router.add_post(f"{CLAIM_PATH}/{UNDELETE}", self._undelete)

    async def _undelete(self, request: web.Request) -> web.Response:
        if "dryRun" in request.query:
            raise InvalidInput("dryRun: taking a claim back has no dry run", hint="`veil get pvc` changes nothing")
        sources = self._backend.sources
        namespace = request.match_info["namespace"]
        name = request.match_info["name"]
        PodSecurity(sources.store, sources.writer, self._backend.of(request).caller, namespace).check_claim(name)
        claim = await sources.writer.undelete(namespace, name)
        return reply(served(self._backend.caller, CLAIM, claim, sources.store))
