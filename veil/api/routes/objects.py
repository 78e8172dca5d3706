"""These routes give the verbs their HTTP form: get, list, watch, create, update, patch, delete."""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from aiohttp import web

from veil.api import watches
from veil.api.access import rights
from veil.api.access.actions import OBJECTS_ROUTE, action_on
from veil.api.access.read_only_accounts import ReadOnlyAccount
from veil.api.kinds import BARE_POD, POD, Column, Kind
from veil.api.kubernetes.evictions import COMMAND_HEADER, DRAIN
from veil.api.kubernetes.held_pods import HeldPods
from veil.api.kubernetes.own_keys import without_own_keys
from veil.api.kubernetes.tables import table
from veil.api.kubernetes.views import identity_of, served
from veil.api.orphans import asks_to_orphan
from veil.api.routes.backend import Backend
from veil.api.routes.pages import page_of
from veil.api.routes.replies import SUCCESS, TARGET, not_allowed, reply
from veil.api.routes.requests import body_of, media_type, object_in, options_of
from veil.api.routes.subresources import Subresources
from veil.api.status import Rejected
from veil.api.targets import Options, RequestTarget, is_true, parse_target
from veil.api.verbs import deleting, listing, reading
from veil.api.verbs.context import Written
from veil.base.types import Obj, metadata_of
from veil.base.write_steps import note_step
from veil.client.answers import warning_header
from veil.client.kinds import PODS
from veil.client.requests import APPLY, USER_AGENT
from veil.errors import InvalidInput, NotSeenYet
from veil.model.manifest.kubernetes.bare_pods import workload_name
from veil.model.manifest.kubernetes.once import is_once
from veil.secrecy.access.rules import ApiAction
from veil.secrecy.objects.metadata.finalizers import is_waiting

EVICTING = ApiAction(verb="create", resource="pods", subresource="eviction")


class ObjectRoutes:
    """Answers the paths that name a kind or an object."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._caller = backend.caller
        self._sources = backend.sources
        self._store = backend.sources.store
        self._verbs = backend.verbs
        self._subresources = Subresources(backend)
        self._columns: tuple[Column, ...] = ()
        """The columns of one request's tables, which stay the same throughout a watch."""

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Adds one route for all kinds. It takes what no earlier route has taken."""
        router.add_route("*", "/{root:apis?}/{rest:.+}", self._answer, name=OBJECTS_ROUTE)

    async def _answer(self, request: web.Request) -> web.StreamResponse:
        backend = self._backend.of(request)
        if request.headers.get(COMMAND_HEADER) == DRAIN:  # it gets the guests from PodEvictions, in a form that it evicts
            backend = replace(backend, caller=replace(backend.caller, sees_guests=False))
        return await ObjectRoutes(backend)._resource(request)

    async def _resource(self, request: web.Request) -> web.StreamResponse:
        target = self._resolve_target(request, parse_target(request.url.raw_path))
        request[TARGET] = target
        if target.kind.refusal and request.method not in ("GET", "DELETE"):  # its body may be protobuf of an unknown type
            raise Rejected(405, "MethodNotAllowed", target.kind.refusal)
        if (answer := await self._subresources.answer(request, target)) is not None:
            return answer
        match (request.method, bool(target.name)):
            case ("GET", _):
                return await self._get(request, target)
            case ("POST", False):
                rights.check_create(self._caller, target.kind)  # the body of a kind that is only shown may be unknown protobuf
                body = await object_in(request)
                request[TARGET] = replace(target, name=_name(body))
                written = await self._verbs.create(self._caller, target, body, options_of(request))
                return self._reply_to_write(request, target.kind, written)
            case ("PUT", True):
                written = await self._verbs.update(self._caller, target, await object_in(request), options_of(request))
                return self._reply_to_write(request, target.kind, written)
            case ("PATCH", True):
                form = media_type(request)
                change = await body_of(request)
                written = await self._verbs.patch(self._caller, target, form, change, options_of(request))
                return self._reply_to_write(request, target.kind, written)
            case ("DELETE", _):
                return await self._delete(request, target)
        raise not_allowed()

    def _resolve_target(self, request: web.Request, target: RequestTarget) -> RequestTarget:
        """Directs a write of a pod without an owner to the kind BARE_POD, which people write. All other pods are only a view."""
        target = replace(target, name=workload_name(target.name)) if target.kind == POD else target
        if target.kind != POD or request.method == "GET" or target.subresource:
            return target
        is_new = request.method == "POST" or (request.method == "PATCH" and media_type(request) == APPLY)
        if is_new and reading.instance_of(self._store, target) is None:
            return replace(target, kind=BARE_POD)
        return reading.bare_pod(self._store, target) or target

    async def _get(self, request: web.Request, target: RequestTarget) -> web.StreamResponse:
        query = request.query
        objects = reading.objects_for(self._store, self._caller)
        self._columns = objects.columns(target.kind, target.namespace or None)
        if is_true(query.get("watch", "")):
            show = self._watch_renderer(request, target.kind)
            match = listing.matcher(self._store, self._caller, target, query)
            concerned = listing.concerned(target, query)
            identity = partial(identity_of, target.kind)
            held = self._held_pods(request, target)
            watch = watches.Watch(objects, target.kind, match, show, query, concerned=concerned, identity=identity, held=held)
            return await watches.respond(request, watch, self._backend.closing, self._backend.reset.next)
        if target.name:
            obj = self._verbs.read(self._caller, target)
            return reply(self._rendered(request, target.kind, obj))
        version = str(self._store.resource_version)
        items = self._verbs.select(self._caller, target, query)
        knows_all = not self._caller.controllers and not isinstance(self._caller, ReadOnlyAccount) and self._caller.may(EVICTING)
        if target.kind.resource == PODS and not target.namespace and knows_all:
            command = request.headers.get(COMMAND_HEADER, "")
            items += self._backend.evictions.unlisted_pods(
                query.get("fieldSelector", ""), command, items, query.get("labelSelector", "")
            )
        items, metadata = page_of(items, query, version)
        items = [_for_client(request, item) for item in items]
        if _wants_table(request):
            return reply(self._table(request, target.kind, items, metadata))
        resource = target.kind.resource
        object_list = {"kind": f"{resource.kind}List", "apiVersion": resource.api_version, "metadata": metadata, "items": items}
        return reply(object_list)

    def _held_pods(self, request: web.Request, target: RequestTarget) -> HeldPods | None:
        if target.kind != POD:
            return None
        match = listing.single_pod_matcher(self._store, self._caller, target, request.query)
        return HeldPods(
            self._store, match, lambda obj: self._rendered(request, POD, served(self._caller, BARE_POD, obj, self._store))
        )

    async def _delete(self, request: web.Request, target: RequestTarget) -> web.Response:
        options = options_of(request)
        delete_options = await body_of(request)
        delete_options = _grace(request.query) | (delete_options if isinstance(delete_options, dict) else {})
        if dry_run := delete_options.get("dryRun"):
            if dry_run != ["All"]:
                raise InvalidInput(f'dryRun: {dry_run!r}: the only value is ["All"]')
            options = replace(options, dry_run=True)
        all_options = {**request.query, **delete_options}
        options = replace(
            options, orphans=asks_to_orphan(all_options), foreground=all_options.get("propagationPolicy") == "Foreground"
        )
        if target.name:
            last = await self._delete_one(target, options, delete_options)
            if target.kind.restarts:
                return reply(last)
            if is_once(last) and (instance := reading.instance_of(self._store, target)) and target.kind == BARE_POD:
                target = replace(target, kind=POD)
                last = instance
            is_expected = target.kind in (POD, BARE_POD) or (
                target.kind.anchored and is_waiting(last)
            )  # typed clients read a Pod
            if is_expected and self._caller.may(action_on(target, "get")):
                return reply(served(self._caller, target.kind, last, self._store))
            return reply(SUCCESS | {"details": {**target.details, "uid": last["metadata"].get("uid", "")}})
        await self._delete_all(target, self._verbs.select(self._caller, target, request.query), options, delete_options)
        return reply(SUCCESS)

    async def _delete_all(self, target: RequestTarget, objects: list[Obj], options: Options, delete_options: Obj) -> None:
        """Deletes one object after the other. Raises NotSeenYet only at the end, because that error says that all is done."""
        unseen = None
        for obj in objects:
            metadata = metadata_of(obj)
            item = RequestTarget(kind=target.kind, namespace=metadata.get("namespace", ""), name=metadata["name"])
            self._sources.authorizer.check(self._caller.user, action_on(item, "deletecollection"))
            try:
                await self._delete_one(item, options, {**delete_options, "preconditions": {}})
            except NotSeenYet as error:
                unseen = error
            if not options.dry_run and not target.kind.anchored:  # the chain's writer notes its own steps
                note_step(f"{target.kind.resource.kind} {item.name} is deleted")
        if unseen is not None:
            raise unseen

    async def _delete_one(self, target: RequestTarget, options: Options, delete_options: Obj) -> Obj:
        """Deletes one object, and returns it as it was. A pod that has an owner restarts instead."""
        if target.kind == POD:
            target = reading.bare_pod(self._store, replace(target, name=workload_name(target.name))) or target
        preconditions = delete_options.get("preconditions") or {}
        if isinstance(grace_s := delete_options.get("gracePeriodSeconds"), int) and grace_s >= 0:
            options = replace(options, grace_s=grace_s)
        if not target.kind.restarts:
            return await self._verbs.delete(self._caller, target, options, preconditions)
        live = deleting.deletable(self._store, self._caller, target, preconditions)
        last = served(self._caller, target.kind, live, self._store)
        if not options.dry_run:
            await self._backend.restarts.replace(live, grace_s=options.grace_s, user=self._caller.person)
        return last

    def _reply_to_write(self, request: web.Request, kind: Kind, written: Written) -> web.Response:
        response = reply(self._rendered(request, kind, written.object), 201 if written.created else 200)
        for text in written.warnings:
            response.headers.add("Warning", warning_header(text))
        return response

    def _rendered(self, request: web.Request, kind: Kind, obj: Obj) -> Obj:
        obj = _for_client(request, obj)
        if not _wants_table(request):
            return obj
        return self._table(request, kind, [obj], {"resourceVersion": obj["metadata"].get("resourceVersion", "")})

    def _watch_renderer(self, request: web.Request, kind: Kind) -> watches.Show:
        return lambda obj: self._rendered(request, kind, listing.listed(self._store, self._caller, kind, obj, request.query))

    def _table(self, request: web.Request, kind: Kind, items: list[Obj], metadata: Obj) -> Obj:
        include = request.query.get("includeObject") or "Metadata"
        kind = replace(kind, columns=self._columns or kind.columns)
        return table(kind, items, metadata, now_s=self._sources.clock.now_s(), include=include)


def _grace(query: Mapping[str, str]) -> Obj:
    """Returns the grace period in the query of a DELETE. One in its body overrides that. Raises InvalidInput."""
    text = query.get("gracePeriodSeconds", "")
    if text and not (text.isascii() and text.isdigit() and len(text) < 19):
        raise InvalidInput(f"gracePeriodSeconds: Invalid value: {text!r}")
    return {"gracePeriodSeconds": int(text)} if text else {}


def _name(body: Obj) -> str:
    """Returns the name in a new object, for errors about it."""
    metadata = body.get("metadata")
    return str(metadata.get("name", "")) if isinstance(metadata, dict) else ""


def _for_client(request: web.Request, obj: Obj) -> Obj:
    """Only Veil's own clients get the node's keys in Kubernetes' kinds: programs read them in `veil get -o json`."""
    return obj if request.headers.get("User-Agent") == USER_AGENT else without_own_keys(obj)


def _wants_table(request: web.Request) -> bool:
    return "as=Table" in request.headers.get("Accept", "")
