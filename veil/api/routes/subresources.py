"""These routes do something with one object besides reading or writing it: logs, commands, audits, drains, scales."""

from dataclasses import replace
from functools import partial

from aiohttp import web

from veil.api.access import rights
from veil.api.access.actions import action_on
from veil.api.access.guard import PERMIT
from veil.api.access.pod_security import PodSecurity
from veil.api.kinds import POD
from veil.api.kubernetes.scales import change_of, scale_of
from veil.api.routes import ephemeral_containers
from veil.api.routes.backend import Backend
from veil.api.routes.replies import SUCCESS, not_allowed, reply
from veil.api.routes.requests import body_of, media_type, object_in, options_of
from veil.api.status import Rejected
from veil.api.streams import execs, forwards, logs, uplinks
from veil.api.streams.attach import attach, attach_with_input, has_input
from veil.api.targets import AUDITS, EVICTION, SESSION_SUBRESOURCES, RequestTarget, is_true
from veil.api.verbs import reading
from veil.api.verbs.patching import patched
from veil.base.types import Obj
from veil.client.kinds import GROUP
from veil.client.requests import MERGE
from veil.errors import Forbidden, NotFound
from veil.model.kube_rules import ephemeral
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.kubernetes.task_pools import is_pool
from veil.secrecy.access.rules import ApiAction

AS_SITE = ApiAction(verb="list", group=GROUP, resource="datasets")
"""A user needs this, besides the right to a log, to read what a program prints of the organisation's datasets."""


class Subresources:
    """Answers the paths that go on after an object's name."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._caller = backend.caller
        self._sources = backend.sources
        self._verbs = backend.verbs

    async def answer(self, request: web.Request, target: RequestTarget) -> web.StreamResponse | None:
        """Returns the answer, or None if the plain verbs give it, as they do for ``status``."""
        if target.subresource == "log":
            return await self._log(request, target)
        if target.subresource in AUDITS:
            return await self._audit(request, target)
        if target.subresource == "preview":
            return await self._ask_feature(request, target)
        if target.subresource in SESSION_SUBRESOURCES:
            return await self._open_session(request, target)
        if target.subresource == ephemeral.SUBRESOURCE:
            return await ephemeral_containers.answer(request, self._backend, target, self._instance_to_enter(target))
        if target.subresource == "drain":
            return self._drain(request, target)
        if target.subresource == "evict":
            return self._evict(request, target)
        if target.subresource == EVICTION:
            rights.check_asks(self._caller, EVICTION)
            if request.method != "POST":
                raise not_allowed()
            if options_of(request).dry_run or (
                request.can_read_body and dig(await body_of(request), ["deleteOptions", "dryRun"])
            ):
                return reply(SUCCESS)
            self._backend.evictions.ask(target.namespace, target.name, self._known_instance(target))
        if target.subresource == "scale":
            return await self._scale(request, replace(target, subresource=""))
        return None

    async def _log(self, request: web.Request, target: RequestTarget) -> web.StreamResponse:
        rights.check_asks(self._caller, target.subresource)
        if target.kind == POD and _is_unplaced(self._verbs.read(self._caller, target)):
            raise Rejected(400, "BadRequest", f'pod "{target.name}" is waiting to start: `veil why` says what it waits for')
        instance = reading.guest_of(self._sources.store, self._caller, target) or self._instance(target)
        for_site = self._caller.sees_guests and self._caller.may(AS_SITE)
        if for_site and PERMIT in request:
            request[PERMIT].conditions.append(partial(self._caller.may, AS_SITE))
        pieces = logs.open_logs(self._sources.logs, instance, request.query, self._sources.clock, for_site=for_site)
        return await logs.respond(request, pieces, self._backend.closing, lambda: self._caller.visible(instance))

    def _instance(self, target: RequestTarget) -> Obj:
        """Returns the target's Instance, by any of its names. Raises NotFound."""
        self._verbs.read(self._caller, target)
        instance = reading.instance_of(self._sources.store, target)
        if instance is None:
            raise NotFound(f"{target.name} is on no node yet", hint="`veil why` says what it waits for")
        return instance

    def _known_instance(self, target: RequestTarget) -> Obj | None:
        try:
            return self._instance(target)
        except NotFound:
            return None

    def _instance_to_enter(self, target: RequestTarget) -> Obj:
        """Returns the Instance into which the caller reaches. Raises Forbidden, NotFound."""
        rights.check_asks(self._caller, target.subresource)
        if guest := reading.guest_of(self._sources.store, self._caller, target):
            objects = reading.objects_for(self._sources.store, self._caller)
            objects.refuse_guest("Instance", target.namespace, guest["metadata"]["name"])
        return self._instance(target)

    async def _open_session(self, request: web.Request, target: RequestTarget) -> web.StreamResponse:
        instance = self._instance_to_enter(target)
        user = self._caller.person
        if target.subresource == "restart":
            if request.method != "POST":
                raise not_allowed()
            await self._backend.restarts.begin(instance, user=user)
            return reply(SUCCESS)
        if target.subresource == "uplink":
            if self._sources.uplinks is None:
                raise NotFound("this node attaches to no uplinks")
            return await uplinks.respond(request, self._sources.uplinks, instance, self._backend.closing)
        security = PodSecurity(self._sources.store, self._sources.writer, self._caller, instance["metadata"]["namespace"])
        may_go_on = security.check_session(instance)
        if PERMIT in request:
            request[PERMIT].conditions.append(may_go_on)
        if target.subresource == "portforward":
            return await forwards.respond(
                request, partial(self._sources.execs.open_port, instance, user=user), self._backend.closing
            )
        begin = partial(execs.run, self._sources.execs, instance, user)
        if target.subresource == "attach":
            reads_log = self._caller.may(action_on(replace(target, subresource="log"), "get"))
            if has_input(pod := self._verbs.read(self._caller, target), request.query):
                begin = partial(attach_with_input, self._sources.execs, instance, user)
            else:
                begin = partial(attach, self._sources.logs, instance, pod, reads_log=reads_log)
        return await execs.respond(request, begin, self._backend.closing, lambda: self._caller.visible(instance))

    async def _audit(self, request: web.Request, target: RequestTarget) -> web.Response:
        """Answers without reading the stored Placement, because one that is too old to be listed can still be audited."""
        rights.check_asks(self._caller, target.subresource)
        if request.method != "GET":
            raise not_allowed()
        auditor = self._sources.auditor
        leaf = request.query.get("leaf", "")
        if target.subresource == "transcript":
            return reply(await auditor.transcript(target.name, leaf=leaf))
        return reply(await auditor.audit(target.name, leaf=leaf, ask_contract=is_true(request.query.get("contract", ""))))

    async def _ask_feature(self, request: web.Request, target: RequestTarget) -> web.Response:
        rights.check_asks(self._caller, target.subresource)
        if request.method != "GET":
            raise not_allowed()
        self._verbs.read(self._caller, target)
        for extension in self._sources.extensions:
            if answer := extension.subresources.get(target.subresource):
                return reply(await answer(target.namespace, target.name))
        raise NotFound(f"this node makes no {target.subresource}s of {target.kind.resource.kind}s")

    def _drain(self, request: web.Request, target: RequestTarget) -> web.Response:
        rights.check_asks(self._caller, target.subresource)
        if request.method != "POST":
            raise not_allowed()
        force = is_true(request.query.get("force", ""))
        return reply(self._sources.drainer.drain(self._verbs.read(self._caller, target), force=force))

    def _evict(self, request: web.Request, target: RequestTarget) -> web.Response:
        """Evicts without reading the stored Instance, because a node also runs what it does not show, and what is deleted."""
        rights.check_asks(self._caller, target.subresource)
        if request.method != "POST":
            raise not_allowed()
        at_once = is_true(request.query.get("now", ""))
        return reply(self._sources.drainer.evict(target.namespace, target.name, at_once=at_once))

    async def _scale(self, request: web.Request, target: RequestTarget) -> web.Response:
        live = self._verbs.read(self._caller, target)
        scale = scale_of(live)
        if request.method == "GET":
            return reply(scale)
        if live["spec"].get("everyNode"):
            raise Forbidden(f"{target.name} runs one replica on each node", hint="use its nodeSelector to select fewer nodes")
        if is_pool(live):
            raise Forbidden(f"{target.name} is a TaskPool, whose slots follow its tasks", hint="change minSlots and maxSlots")
        if request.method not in ("PUT", "PATCH"):
            raise not_allowed()
        if request.method == "PUT":
            wanted = await object_in(request)
        else:
            strategic = target.kind.resource.group != GROUP
            wanted = patched(media_type(request), scale, await body_of(request), strategic=strategic)
        written = await self._verbs.patch(self._caller, target, MERGE, change_of(wanted), options_of(request))
        return reply(scale_of(written.object))


def _is_unplaced(pod: Obj) -> bool:
    """True if the pod has no node yet. Programs would mistake a 404 for its log for the end of the pod."""
    return pod["status"]["phase"] == "Pending" and "containerStatuses" not in pod["status"]
