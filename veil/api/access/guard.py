"""Every request of every listener passes this guard, which asks the authorizer before the route and while the route answers."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from aiohttp import web
from aiohttp.typedefs import Handler

from veil.api.access.actions import OBJECTS_ROUTE, action_of
from veil.api.access.authentication import CREDENTIAL
from veil.api.access.read_only_accounts import ReadOnlyAccount
from veil.api.ports import Caller
from veil.api.targets import SESSION_SUBRESOURCES, is_true, parse_target
from veil.base.types import Obj
from veil.client.requests import PERMITTED
from veil.errors import Forbidden, InvalidInput, VeilError
from veil.model.store.objects import ObjectStore
from veil.secrecy.access.authorizer import Authorizer
from veil.secrecy.access.rules import ApiAction
from veil.secrecy.access.users import ApiUser, Unauthenticated

RECHECK_S = 1.0
"""How long a watch, a log or a shell can outlast its permission."""


@dataclass(frozen=True, slots=True)
class Permit:
    """Holds the caller of one user's request, and an event that is set when its permission ends or the server closes."""

    caller: Caller
    ended: asyncio.Event
    conditions: list[Callable[[], bool]] = field(default_factory=list)
    """A route adds what else has to stay true while it answers."""


PERMIT = web.RequestKey("permit", Permit)
IMPERSONATED = web.RequestKey("impersonated", ApiUser)
ON_ADMISSION = web.RequestKey[Callable[[], None]]("on admission")
"""What to call once the request's user is known."""


def user_of(request: web.Request) -> ApiUser | None:
    """Returns the user whose roles count; None for the node's own token and sockets."""
    credential = request.get(CREDENTIAL)
    return request.get(IMPERSONATED) or (credential.user if credential else None)


class Guard:
    """Guards the routes of the listener of ``caller``."""

    def __init__(self, caller: Caller, authorizer: Authorizer, store: ObjectStore, closing: asyncio.Event) -> None:
        self._caller = caller
        self._authorizer = authorizer
        self._store = store
        self._closing = closing

    @web.middleware
    async def guard(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Refuses what the request's user may not do."""
        if any(name.lower().startswith("impersonate-") for name in request.headers):
            request[IMPERSONATED] = self._impersonated(request)
        if ON_ADMISSION in request:
            request[ON_ADMISSION]()
        if (user := user_of(request)) is None:
            return await handler(request)
        action = action_of(request)
        if action.subresource not in SESSION_SUBRESOURCES and request.body_exists:
            await request.read()  # a client could hold its body back until its permission has ended
        within = self._judge(request, action)
        revoked = asyncio.Event()

        def is_permitted() -> bool:
            try:
                return self._judge(request, action) == within and all(holds() for holds in permit.conditions)
            except VeilError:
                return False

        caller = replace(
            self._caller,
            user=user,
            visible=lambda obj: not revoked.is_set() and (within is None or _namespace_of(obj) in within),
            may=lambda other: self._authorizer.allows(user, other),
        )
        permit = Permit(caller, asyncio.Event())
        request[PERMIT] = permit
        watching = asyncio.create_task(self._end(permit, is_permitted, revoked))
        try:
            return await handler(request)
        finally:
            watching.cancel()

    def _judge(self, request: web.Request, action: ApiAction) -> frozenset[str] | None:
        """Returns the namespaces to which a list is narrowed, if it is. Raises Unauthenticated, Forbidden."""
        credential = request.get(CREDENTIAL)
        user = user_of(request)
        if credential is not None and not credential.is_valid():
            raise Unauthenticated("the token has expired or was revoked")
        if credential is not None and (other := request.get(IMPERSONATED)) is not None and not _is_discovery(action):
            for resource, name in (("users", other.name), *(("groups", group) for group in other.groups)):
                self._authorizer.check(credential.user, ApiAction(verb="impersonate", resource=resource, name=name))
        if not _asks_for_permitted(request, action) or self._authorizer.allows(user, action):
            self._authorizer.check(user, action)
            return None
        names = map(_namespace_of, self._store.list("Namespace"))
        return frozenset(name for name in names if self._authorizer.allows(user, replace(action, namespace=name)))

    def _impersonated(self, request: web.Request) -> ApiUser:
        if self._caller.controllers or isinstance(self._caller, ReadOnlyAccount):
            raise Forbidden("guests and controllers cannot act as another user", hint="leave out --as and --as-group")
        name = request.headers.get("Impersonate-User", "")
        groups = request.headers.getall("Impersonate-Group", ())
        if not all(text and text.isprintable() for text in (name, *groups)):
            raise InvalidInput("acting as another user needs that user's name, and printable names", hint="add --as USER")
        return ApiUser(name, tuple(groups))

    async def _end(self, permit: Permit, is_permitted: Callable[[], bool], revoked: asyncio.Event) -> None:
        try:
            while not self._closing.is_set():
                try:
                    async with asyncio.timeout(RECHECK_S):
                        await self._closing.wait()
                except TimeoutError:
                    if not is_permitted():
                        revoked.set()
                        return
        finally:
            permit.ended.set()


def _is_discovery(action: ApiAction) -> bool:
    """True for what is the same for every user. kubectl asks there first, and shows no message if it is refused there."""
    return action.verb == "get" and action.path.strip("/").partition("/")[0] in ("api", "apis", "openapi")


def _asks_for_permitted(request: web.Request, action: ApiAction) -> bool:
    """True for a list or watch across namespaces that asks only for those in which the user is permitted."""
    if (
        not is_true(request.query.get(PERMITTED, ""))
        or action.verb not in ("list", "watch")
        or action.namespace
        or action.subresource
    ):
        return False
    if request.match_info.route.name != OBJECTS_ROUTE:
        return action.group == "metrics.k8s.io"
    return action.resource == "namespaces" or parse_target(request.url.raw_path).kind.resource.namespaced


def _namespace_of(obj: Obj) -> str:
    return str(obj["metadata"]["name"] if obj["kind"] == "Namespace" else obj["metadata"].get("namespace", ""))
