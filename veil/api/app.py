"""The HTTP face of the verbs: one aiohttp application for each door (people over TLS or a socket, controllers).

Applications differ in their :class:`~veil.api.ports.Caller` and share everything else.
"""

import base64
import binascii
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

import msgspec
from aiohttp import web
from aiohttp.typedefs import Handler, Middleware
from prometheus_client import CONTENT_TYPE_LATEST

from veil import metrics
from veil.api import bodies, drafts, rounds, timelock_queue, watches
from veil.api.access import authentication, rights
from veil.api.access.guests import Guest
from veil.api.kinds import BARE_POD, INSTANCE, POD, WORKLOAD, Kind
from veil.api.kubernetes import use
from veil.api.kubernetes.evictions import COMMAND_HEADER, PodEvictions
from veil.api.kubernetes.openapi import V2_PROTOBUF, own_documents
from veil.api.kubernetes.scales import change_of, scale_of
from veil.api.kubernetes.tables import table
from veil.api.kubernetes.views import identity_of, served
from veil.api.metrics.exposition import Metrics
from veil.api.ports import Auditor, Caller, Drainer, ExecSource, LogSource, Previewer
from veil.api.restarts import PodRestarts
from veil.api.status import Rejected, code_and_reason, status_of
from veil.api.streams import execs, forwards, logs
from veil.api.streams.attach import attach
from veil.api.targets import AUDITS, EVICTION, SPOKEN, Options, RequestTarget, is_true, parse_options, parse_target
from veil.api.verbs import Verbs, Written, patched
from veil.channel.remarks import remarks_heard
from veil.client.answers import warning_header
from veil.client.kinds import GROUP, PODS
from veil.client.requests import APPLY, MERGE
from veil.errors import Forbidden, InvalidInput, ManifestInvalid, NotFound, VeilError
from veil.store.objects import Gone, ObjectStore
from veil.types import Clock, Obj

READY_PATH = "/readyz"
_TARGET = web.RequestKey("target", RequestTarget)
_SUCCESS = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success"}


def reply(body: Any, code: int = 200, headers: Mapping[str, str] | None = None) -> web.Response:
    """JSON."""
    data = body if isinstance(body, bytes) else msgspec.json.encode(body)
    return web.Response(body=data, status=code, content_type="application/json", headers=headers)


@web.middleware
async def as_status(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Errors of the house, and those of the HTTP library, as Status documents."""
    try:
        return await handler(request)
    except VeilError as error:
        return _failure(request, error)
    except web.HTTPRequestEntityTooLarge:
        limit = f"API_BODY_MAX_BYTES={bodies.API_BODY_MAX_BYTES}"
        return _failure(request, Rejected(413, "RequestEntityTooLarge", f"the body is over {limit}"))
    except web.HTTPNotFound:
        return _failure(request, Rejected(404, "NotFound", "the server could not find the requested resource"))
    except web.HTTPMethodNotAllowed:
        return _failure(request, Rejected(405, "MethodNotAllowed", "the server does not allow this method here"))


_VERBS = {"GET": "get", "POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}


@web.middleware
async def timed(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Watches, logs and commands take as long as the client wishes: they are streams, and not counted."""
    began_s = time.monotonic()
    response = await handler(request)
    target, verb = request.get(_TARGET), _VERBS.get(request.method)
    if target is not None and verb is not None and isinstance(response, web.Response):
        resource = "/".join(part for part in (target.kind.resource.plural, target.subresource) if part)
        verb = "list" if verb == "get" and not target.name else verb
        metrics.API_REQUEST.labels(verb, resource).observe(time.monotonic() - began_s)
    return response


@web.middleware
async def with_remarks(request: web.Request, handler: Handler) -> web.StreamResponse:
    """What was remarked while something was written, as warnings beside the answer."""
    if request.method == "GET":
        return await handler(request)
    with remarks_heard() as remarks:
        response = await handler(request)
    for text in remarks:
        response.headers.add("Warning", warning_header(text))
    return response


def _failure(request: web.Request, error: VeilError) -> web.Response:
    target = request.get(_TARGET)
    details = dict(target.details) if target else None
    if target and details and isinstance(error, ManifestInvalid):
        details |= {"kind": target.kind.resource.kind}
    told = {"Warning": warning_header(f"{error.message}: {error.hint}")} if isinstance(error, Rejected) and error.aloud else None
    return reply(status_of(error, details), code_and_reason(error)[0], told)


class Routes:
    """The handlers of one application."""

    def __init__(
        self,
        caller: Caller,
        *,
        store: ObjectStore,
        verbs: Verbs,
        log_source: LogSource,
        auditor: Auditor,
        drainer: Drainer,
        previewer: Previewer,
        exec_source: ExecSource,
        restarts: PodRestarts,
        clock: Clock,
        discovery: Mapping[str, Obj],
        closing: watches.Signal,
        lacks: Callable[[], Sequence[str]],
        pids: Callable[[], Mapping[str, int]] = dict,
        use_source: use.UseSource | None = None,
        round_source: rounds.RoundSource | None = None,
        draft_source: drafts.DraftSource | None = None,
        schedule_source: timelock_queue.ScheduleSource | None = None,
    ) -> None:
        self._caller = caller
        self._store = store
        self._verbs = verbs
        self._logs = log_source
        self._auditor = auditor
        self._drainer = drainer
        self._previewer = previewer
        self._execs = exec_source
        self._restarts = restarts
        self._evictions = PodEvictions(store, drainer, clock)
        self._clock = clock
        self._rounds = round_source
        self._drafts = draft_source
        self._schedule = schedule_source
        self._use = use_source
        discovery = discovery if use_source is None else {**discovery, **use.documents(discovery["/apis"])}
        self._discovery = {path: msgspec.json.encode(document) for path, document in discovery.items()}
        self._closing = closing.next
        self._lacks = lacks
        self._metrics = Metrics(store, lacks, use_source, pids)
        self.reset = watches.Signal()
        """Fired when ``caller.visible`` says something else than before."""

    def application(self, *middlewares: Middleware) -> web.Application:
        """A fresh application; ``middlewares`` run inside the one that renders errors."""
        app = web.Application(
            client_max_size=bodies.API_BODY_MAX_BYTES, middlewares=[timed, as_status, *middlewares, with_remarks]
        )
        router = app.router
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
        router.add_post("/apis/authentication.k8s.io/v1/selfsubjectreviews", self._tell_who)
        if self._use is not None:
            for path in ("/pods", "/namespaces/{namespace}/pods", "/namespaces/{namespace}/pods/{name}"):
                router.add_get(use.PREFIX + path, self._used)
        if self._rounds is not None:
            router.add_get(rounds.PATH, self._list_rounds)
        if self._drafts is not None and not self._caller.controllers:
            router.add_post(drafts.PATH, self._draft)
        if self._schedule is not None:
            router.add_get(timelock_queue.PATH, self._list_scheduled)
        router.add_route("*", "/{root:apis?}/{rest:.+}", self._resource)
        return app

    # documents

    async def _discover(self, request: web.Request) -> web.Response:
        return reply(self._discovery[request.path.rstrip("/")])

    async def _healthy(self, request: web.Request) -> web.Response:
        return web.Response(text="ok")

    async def _ready(self, request: web.Request) -> web.Response:
        """As Kubernetes' own: what is missing is said, and `veil doctor` says more to those with a token."""
        lacks = self._lacks()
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
        return reply(authentication.review(self._caller, await self._body(request)), 201)

    async def _tell_who(self, request: web.Request) -> web.Response:
        return reply(authentication.myself(self._caller), 201)

    async def _list_rules(self, request: web.Request) -> web.Response:
        return reply(authentication.rules(self._caller, await self._body(request)), 201)

    # resources

    async def _resource(self, request: web.Request) -> web.StreamResponse:
        target = request[_TARGET] = self._meant(request, parse_target(request.url.raw_path))
        if target.subresource == "log":
            return await self._log(request, target)
        if target.subresource in AUDITS:
            return await self._audit(request, target)
        if target.subresource == "preview":
            return await self._preview(request, target)
        if target.subresource in SPOKEN:
            return await self._speak(request, target)
        if target.subresource == "drain":
            return self._drain(request, target)
        if target.subresource == "evict":
            return self._evict(request, target)
        if target.subresource == EVICTION:
            rights.check_asks(self._caller, EVICTION)
            self._evictions.ask(target.namespace, target.name, self._known_instance(target))
        if target.subresource == "scale":
            return await self._scale(request, replace(target, subresource=""))
        match (request.method, bool(target.name)):
            case ("GET", _):
                return await self._get(request, target)
            case ("POST", False):
                body = await self._body(request)
                request[_TARGET] = replace(target, name=_name(body))
                written = await self._verbs.create(self._caller, target, body, _options(request))
                return self._written(request, target.kind, written)
            case ("PUT", True):
                written = await self._verbs.update(self._caller, target, await self._body(request), _options(request))
                return self._written(request, target.kind, written)
            case ("PATCH", True):
                form, change = bodies.media_type(request), await bodies.read(request)
                written = await self._verbs.patch(self._caller, target, form, change, _options(request))
                return self._written(request, target.kind, written)
            case ("DELETE", _):
                return await self._delete(request, target)
        raise Rejected(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")

    def _meant(self, request: web.Request, target: RequestTarget) -> RequestTarget:
        """Pods are only shown, but for those that nobody owns: people write them."""
        if target.kind != POD or request.method == "GET" or target.subresource:
            return target
        is_new = request.method == "POST" or (request.method == "PATCH" and bodies.media_type(request) == APPLY)
        if is_new and self._verbs.instance_of(target) is None:
            return replace(target, kind=BARE_POD)
        return self._verbs.bare_pod(target) or target

    async def _body(self, request: web.Request) -> Obj:
        body = await bodies.read(request)
        if not isinstance(body, dict):
            raise InvalidInput("the body must be a JSON object")
        return body

    async def _get(self, request: web.Request, target: RequestTarget) -> web.StreamResponse:
        query = request.query
        if is_true(query.get("watch", "")):
            show = self._shower(request, target.kind)
            match, concerned = self._verbs.matcher(self._caller, target, query), self._verbs.concerned(target, query)
            identity = partial(identity_of, target.kind)
            watch = watches.Watch(self._store, target.kind, match, show, query, concerned=concerned, identity=identity)
            return await watches.respond(request, watch, self._closing, self.reset.next)
        if target.name:
            obj = self._verbs.read(self._caller, target)
            return reply(self._rendered(request, target.kind, obj))
        version = str(self._store.resource_version)
        items = self._verbs.select(self._caller, target, query)
        knows_all = not self._caller.controllers and not isinstance(self._caller, Guest)
        if target.kind.resource == PODS and not target.namespace and knows_all:
            command = request.headers.get(COMMAND_HEADER, "")
            items += self._evictions.also_there(query.get("fieldSelector", ""), command, items)
        items, metadata = _page(items, query, version)
        if _wants_table(request):
            return reply(self._table(request, target.kind, items, metadata))
        resource = target.kind.resource
        listed = {"kind": f"{resource.kind}List", "apiVersion": resource.api_version, "metadata": metadata, "items": items}
        return reply(listed)

    async def _delete(self, request: web.Request, target: RequestTarget) -> web.Response:
        options, asked = _options(request), await bodies.read(request)
        asked = _grace(request.query) | (asked if isinstance(asked, dict) else {})
        if asked.get("dryRun") == ["All"]:
            options = replace(options, dry_run=True)
        if target.name:
            last = await self._delete_one(target, options, asked)
            if target.kind.restarts:
                return reply(last)
            return reply(_SUCCESS | {"details": {**target.details, "uid": last["metadata"].get("uid", "")}})
        for obj in self._verbs.select(self._caller, target, request.query):
            metadata = obj["metadata"]
            one = RequestTarget(kind=target.kind, namespace=metadata.get("namespace", ""), name=metadata["name"])
            await self._delete_one(one, options, {**asked, "preconditions": {}})
        return reply(_SUCCESS)

    async def _delete_one(self, target: RequestTarget, options: Options, asked: Obj) -> Obj:
        """Gives back the object as it was. A pod begins anew, but for one that nobody owns."""
        if target.kind == POD:
            target = self._verbs.bare_pod(target) or target
        preconditions = asked.get("preconditions") or {}
        if not target.kind.restarts:
            return await self._verbs.delete(self._caller, target, options, preconditions)
        live = self._verbs.deletable(self._caller, target, preconditions)
        last = served(self._caller, target.kind, live, self._store)
        if not options.dry_run:
            grace_s = asked.get("gracePeriodSeconds")
            await self._restarts.replace(live, grace_s=grace_s if isinstance(grace_s, int) and grace_s >= 0 else None)
        return last

    async def _log(self, request: web.Request, target: RequestTarget) -> web.StreamResponse:
        rights.check_asks(self._caller, target.subresource)
        instance = self._instance(target)
        pieces = logs.open_logs(self._logs, instance, request.query, self._clock)
        return await logs.respond(request, pieces, self._closing, lambda: self._caller.visible(instance))

    def _instance(self, target: RequestTarget) -> Obj:
        """The Instance that is meant, by any of its names. Raises NotFound."""
        self._verbs.read(self._caller, target)
        found = self._verbs.instance_of(target)
        if found is None:
            raise NotFound(f"{target.name} is on no node yet", hint="`veil why` says what it waits for")
        return found

    def _known_instance(self, target: RequestTarget) -> Obj | None:
        try:
            return self._instance(target)
        except NotFound:
            return None

    async def _speak(self, request: web.Request, target: RequestTarget) -> web.StreamResponse:
        rights.check_asks(self._caller, target.subresource)
        instance = self._instance(target)
        if target.subresource == "restart":
            if request.method != "POST":
                raise Rejected(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")
            await self._restarts.begin(instance)
            return reply(_SUCCESS)
        if target.subresource == "portforward":
            return await forwards.respond(request, self._execs, instance, self._closing)
        begin = partial(execs.run, self._execs, instance)
        if target.subresource == "attach":
            begin = partial(attach, self._logs, instance)
        return await execs.respond(request, begin, self._closing)

    async def _list_rounds(self, request: web.Request) -> web.Response:
        assert self._rounds is not None
        namespace, name = request.match_info["namespace"], request.match_info["name"]
        self._verbs.read(self._caller, RequestTarget(kind=WORKLOAD, namespace=namespace, name=name))
        return reply(await rounds.listed(self._rounds, namespace, name))

    async def _list_scheduled(self, request: web.Request) -> web.Response:
        assert self._schedule is not None
        return reply(await timelock_queue.listed(self._schedule))

    async def _draft(self, request: web.Request) -> web.Response:
        assert self._drafts is not None
        body = await self._body(request)
        if isinstance(self._caller, Guest):
            body = {**body, "account": self._caller.account}
        return reply(await drafts.respond(self._drafts, body))

    async def _used(self, request: web.Request) -> web.Response:
        """What Instances use; by name or by labels, as Pods are chosen."""
        assert self._use is not None
        name = request.match_info.get("name", "")
        target = RequestTarget(kind=INSTANCE, namespace=request.match_info.get("namespace", ""), name=name)
        instances = self._verbs.select(self._caller, target, request.query)
        return reply(await use.pod_metrics(self._use, instances, name=name, now_s=self._clock.now_s()))

    async def _audit(self, request: web.Request, target: RequestTarget) -> web.Response:
        """By name alone: a placement that is too old to be listed can still be audited."""
        rights.check_asks(self._caller, target.subresource)
        if request.method != "GET":
            raise Rejected(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")
        if target.subresource == "transcript":
            return reply(await self._auditor.transcript(target.name))
        return reply(await self._auditor.audit(target.name, ask_contract=is_true(request.query.get("contract", ""))))

    async def _preview(self, request: web.Request, target: RequestTarget) -> web.Response:
        rights.check_asks(self._caller, target.subresource)
        if request.method != "GET":
            raise Rejected(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")
        self._verbs.read(self._caller, target)
        return reply(await self._previewer.preview(target.namespace, target.name))

    def _drain(self, request: web.Request, target: RequestTarget) -> web.Response:
        rights.check_asks(self._caller, target.subresource)
        if request.method != "POST":
            raise Rejected(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")
        return reply(self._drainer.drain(self._verbs.read(self._caller, target)))

    def _evict(self, request: web.Request, target: RequestTarget) -> web.Response:
        """By name alone: a node also runs what it does not show, and what is deleted."""
        rights.check_asks(self._caller, target.subresource)
        if request.method != "POST":
            raise Rejected(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")
        at_once = is_true(request.query.get("now", ""))
        return reply(self._drainer.evict(target.namespace, target.name, at_once=at_once))

    async def _scale(self, request: web.Request, target: RequestTarget) -> web.Response:
        live = self._verbs.read(self._caller, target)
        shown = scale_of(live)
        if request.method == "GET":
            return reply(shown)
        if live["spec"].get("everyNode"):
            raise Forbidden(f"{target.name} has a replica on each node", hint="select fewer by its nodeSelector")
        if request.method not in ("PUT", "PATCH"):
            raise Rejected(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")
        if request.method == "PUT":
            wanted = await self._body(request)
        else:
            strategic = target.kind.resource.group != GROUP
            wanted = patched(bodies.media_type(request), shown, await bodies.read(request), strategic=strategic)
        written = await self._verbs.patch(self._caller, target, MERGE, change_of(wanted), _options(request))
        return reply(scale_of(written.object))

    # rendering

    def _written(self, request: web.Request, kind: Kind, written: Written) -> web.Response:
        response = reply(self._rendered(request, kind, written.object), 201 if written.created else 200)
        for text in written.warnings:
            response.headers.add("Warning", warning_header(text))
        return response

    def _rendered(self, request: web.Request, kind: Kind, obj: Obj) -> Obj:
        if not _wants_table(request):
            return obj
        return self._table(request, kind, [obj], {"resourceVersion": obj["metadata"].get("resourceVersion", "")})

    def _shower(self, request: web.Request, kind: Kind) -> watches.Show:
        return lambda obj: self._rendered(request, kind, self._verbs.listed(self._caller, kind, obj, request.query))

    def _table(self, request: web.Request, kind: Kind, items: list[Obj], metadata: Obj) -> Obj:
        include = request.query.get("includeObject") or "Metadata"
        return table(kind, items, metadata, now_s=self._clock.now_s(), include=include)


def _options(request: web.Request) -> Options:
    return parse_options(request.query, request.headers.get("User-Agent", ""))


def _grace(query: Mapping[str, str]) -> Obj:
    """The query's part of what a DELETE asks for; its body goes before it. Raises InvalidInput."""
    text = query.get("gracePeriodSeconds", "")
    if text and not (text.isascii() and text.isdigit() and len(text) < 19):
        raise InvalidInput(f"gracePeriodSeconds: Invalid value: {text!r}")
    return {"gracePeriodSeconds": int(text)} if text else {}


def _name(body: Obj) -> str:
    """The name in a new object, for errors about it."""
    metadata = body.get("metadata")
    return str(metadata.get("name", "")) if isinstance(metadata, dict) else ""


def _wants_table(request: web.Request) -> bool:
    return "as=Table" in request.headers.get("Accept", "")


def _page(items: list[Obj], query: Mapping[str, str], version: str) -> tuple[list[Obj], Obj]:
    """The part of a list that ``limit`` and ``continue`` ask for, and the list's metadata.

    A continue token is the last key sent: a list goes on from there whatever has changed meanwhile. It also has the version of
    the first page, which all pages give: a watch from there reports what has changed between them.
    """
    limit = query.get("limit") or "0"
    if not limit.isascii() or not limit.isdigit():
        raise InvalidInput(f"limit: Invalid value: {limit!r}")
    if token := query.get("continue"):
        *after, version = _token(token)
        items = [obj for obj in items if _key(obj) > tuple(after)]
    metadata: Obj = {"resourceVersion": version}
    if not int(limit) or len(items) <= int(limit):
        return items, metadata
    page = items[: int(limit)]
    last = base64.urlsafe_b64encode(msgspec.json.encode((*_key(page[-1]), version))).decode()
    return page, metadata | {"continue": last, "remainingItemCount": len(items) - len(page)}


def _token(text: str) -> tuple[str, str, str]:
    """Namespace and name of the last key, and the version. Raises Gone."""
    try:
        return msgspec.json.decode(base64.urlsafe_b64decode(text), type=tuple[str, str, str])
    except (binascii.Error, ValueError, msgspec.DecodeError) as error:
        raise Gone("the continue token is not one of ours", hint="list again from the start") from error


def _key(obj: Obj) -> tuple[str, str]:
    return obj["metadata"].get("namespace", ""), obj["metadata"]["name"]
