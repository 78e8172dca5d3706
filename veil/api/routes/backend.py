"""Every route of one listener works with the same backend."""

import asyncio
from dataclasses import dataclass, field, replace

from aiohttp import web

from veil.api import watches
from veil.api.access.guard import PERMIT
from veil.api.kubernetes.evictions import PodEvictions
from veil.api.ports import Caller
from veil.api.restarts import PodRestarts
from veil.api.sources import ApiSources
from veil.api.verbs.verbs import Verbs


@dataclass(frozen=True, slots=True, kw_only=True)
class Backend:
    """Holds the caller of one listener, and what answers that caller."""

    caller: Caller
    sources: ApiSources
    verbs: Verbs
    restarts: PodRestarts
    evictions: PodEvictions
    closing: asyncio.Event
    """This event is set when the server closes."""
    reset: watches.Signal = field(default_factory=watches.Signal)
    """This signal ends the watches. It fires when ``caller.visible`` admits other objects than before."""

    def of(self, request: web.Request) -> Backend:
        """Returns the backend for the request's user, whose ``closing`` is also set when the user's permission ends."""
        permit = request.get(PERMIT)
        return self if permit is None else replace(self, caller=permit.caller, closing=permit.ended)
