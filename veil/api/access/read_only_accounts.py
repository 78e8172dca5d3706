"""Guests are accounts that the registry lets look into a node, and do nothing there.

They see what everybody can read on the chain, and what they have the right to view. Of the node itself they see no more than
other members do.
"""

from dataclasses import dataclass

from aiohttp import web
from aiohttp.typedefs import Handler

from veil.api.drafts import PATH as DRAFTS
from veil.api.ports import Caller
from veil.base.types import Address, Obj
from veil.errors import Forbidden
from veil.secrecy.access.table import ROUTES, Party, reads
from veil.secrecy.objects.nodes import SEEN_BY_ALL

HINT = "ask the node's operator, or use a node of your own"


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadOnlyAccount(Caller):
    account: Address

    @property
    def username(self) -> str:
        return self.account


@web.middleware
async def looking_only(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Refuses everything but what viewers read.

    A draft of the policy changes nothing: the registry says whether the account may send it.
    """
    resource = request.match_info.route.resource
    content = ROUTES.get(resource.canonical) if resource is not None else None
    if content is not None and not reads((Party.VIEWER,), content):
        raise Forbidden(f"{content} are not shown to guests of this node", hint=HINT)
    if request.method != "GET" and request.path != DRAFTS:
        raise Forbidden("this account has read-only access here", hint=HINT)
    return await handler(request)


def check_no_guest(caller: Caller, what: str) -> None:
    """Raises Forbidden if ``caller`` is a guest."""
    if isinstance(caller, ReadOnlyAccount):
        raise Forbidden(f"{what} is not available to guests of this node", hint=HINT)


def as_seen(caller: Caller, obj: Obj) -> Obj:
    """Returns ``obj`` as ``caller`` sees it: a guest gets a Node without what it says of its own troubles and exposure."""
    if not isinstance(caller, ReadOnlyAccount) or obj["kind"] != "Node":
        return obj
    status = {name: value for name, value in (obj.get("status") or {}).items() if name != "exposure"}
    conditions = [entry for entry in status.get("conditions") or [] if entry["type"] in SEEN_BY_ALL]
    return {**obj, "status": {**status, "conditions": conditions}}
