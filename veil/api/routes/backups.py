"""These routes list a claim's backups, make one now, restore one, and cancel that."""

from aiohttp import web

from veil.api.access.pod_security import PodSecurity
from veil.api.access.redacted_backups import NOT_LISTED, report_for_guests
from veil.api.access.secret_files import reads_secrets
from veil.api.backups import BackupSource
from veil.api.kinds import CLAIM
from veil.api.routes.backend import Backend
from veil.api.routes.claims import CLAIM_PATH
from veil.api.routes.replies import reply
from veil.api.targets import RequestTarget
from veil.client.backups import COPIES, RESTORE
from veil.errors import InvalidInput


class BackupRoutes:
    """Answers people and tools. Controllers have no use for backups, and guests may not write."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Adds the routes if their source is there."""
        if self._backend.sources.backups is not None and not self._backend.caller.controllers:
            router.add_get(f"{CLAIM_PATH}/{COPIES}", self._list)
            router.add_post(f"{CLAIM_PATH}/{COPIES}", self._copy)
            router.add_post(f"{CLAIM_PATH}/{RESTORE}", self._restore)
            router.add_delete(f"{CLAIM_PATH}/{RESTORE}", self._cancel)

    def _source_and_claim(self, request: web.Request) -> tuple[BackupSource, str, str]:
        """Returns the source of backups, and the claim's namespace and name.

        Raises NotFound for a claim that the caller may not read.
        """
        namespace = request.match_info["namespace"]
        name = request.match_info["name"]
        source = self._backend.sources.backups
        assert source is not None
        if "dryRun" in request.query:
            raise InvalidInput("dryRun: backups and restores have no dry run", hint="`veil backup list` changes nothing")
        self._backend.verbs.read(self._backend.caller, RequestTarget(kind=CLAIM, namespace=namespace, name=name))
        return source, namespace, name

    async def _list(self, request: web.Request) -> web.Response:
        source, namespace, name = self._source_and_claim(request)
        if not reads_secrets(self._backend.of(request).caller, namespace):  # a listing runs restic with the namespace's login
            notes = [NOT_LISTED] if request.query.get("list") else []
            return reply(report_for_guests(source.report(namespace, name)) | {"notes": notes})
        return reply(await source.listed(namespace, name) if request.query.get("list") else source.report(namespace, name))

    async def _copy(self, request: web.Request) -> web.Response:
        source, namespace, name = self._source_and_claim(request)
        return reply(source.copy_now(namespace, name))

    async def _restore(self, request: web.Request) -> web.Response:
        source, namespace, name = self._source_and_claim(request)
        sources = self._backend.sources
        PodSecurity(sources.store, sources.writer, self._backend.of(request).caller, namespace).check_claim(name)
        if (confirm := request.query.get("confirm", "false")) not in ("true", "false"):
            raise InvalidInput(f"confirm: {confirm!r} is neither true nor false", hint="write confirm=true, or leave it out")
        return reply(await source.restore(namespace, name, request.query.get("at", ""), confirmed=confirm == "true"))

    async def _cancel(self, request: web.Request) -> web.Response:
        source, namespace, name = self._source_and_claim(request)
        return reply(await source.cancel_restore(namespace, name))
