"""These routes show what is computed on request and not stored: use, rounds, policy drafts, the timelock's queue."""

from dataclasses import replace

from aiohttp import web

from veil.api import drafts, rounds, timelock_queue
from veil.api.access.read_only_accounts import ReadOnlyAccount
from veil.api.kinds import INSTANCE, WORKLOAD
from veil.api.kubernetes import use
from veil.api.routes.backend import Backend
from veil.api.routes.replies import reply
from veil.api.routes.requests import object_in
from veil.api.targets import RequestTarget
from veil.api.verbs import reading
from veil.model.rollout.pod_identity import metrics_name


class ReportRoutes:
    """Answers for each optional source that the server has."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._caller = backend.caller
        self._sources = backend.sources
        self._verbs = backend.verbs

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Adds the routes whose source is there."""
        if self._sources.use is not None:
            for path in ("/pods", "/namespaces/{namespace}/pods", "/namespaces/{namespace}/pods/{name}"):
                router.add_get(use.PREFIX + path, self._used)
        if self._sources.rounds is not None:
            router.add_get(rounds.PATH, self._list_rounds)
        if self._sources.drafts is not None and not self._caller.controllers:
            router.add_post(drafts.PATH, self._draft)
        if self._sources.schedule is not None:
            router.add_get(timelock_queue.PATH, self._list_scheduled)

    async def _list_rounds(self, request: web.Request) -> web.Response:
        assert self._sources.rounds is not None
        namespace = request.match_info["namespace"]
        name = request.match_info["name"]
        self._verbs.read(self._caller, RequestTarget(kind=WORKLOAD, namespace=namespace, name=name))
        return reply(await rounds.listed(self._sources.rounds, namespace, name))

    async def _list_scheduled(self, request: web.Request) -> web.Response:
        assert self._sources.schedule is not None
        return reply(await timelock_queue.listed(self._sources.schedule))

    async def _draft(self, request: web.Request) -> web.Response:
        assert self._sources.drafts is not None
        body = await object_in(request)
        if isinstance(self._caller, ReadOnlyAccount):
            body = {**body, "account": self._caller.account}
        return reply(await drafts.respond(self._sources.drafts, body))

    async def _used(self, request: web.Request) -> web.Response:
        """Answers with what Instances use. They are selected by name or by labels, as Pods are."""
        assert self._sources.use is not None
        name = request.match_info.get("name", "")
        target = RequestTarget(kind=INSTANCE, namespace=request.match_info.get("namespace", ""), name=name)
        if name and (instance := reading.instance_of(self._sources.store, target)) is not None and metrics_name(instance) == name:
            target = replace(target, name=instance["metadata"]["name"])
        instances = self._verbs.select(self._backend.of(request).caller, target, request.query)
        return reply(await use.pod_metrics(self._sources.use, instances, name=name, now_s=self._sources.clock.now_s()))
