"""A home node reconciles its objects concurrently, so that their writes share a transaction instead of taking a block each."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable
from functools import cache

from veil.base.types import NamespaceId, Obj
from veil.errors import Conflict, LimitExceeded, NotFound, VeilError
from veil.model.wire.objects import namespace_id

log = logging.getLogger(__name__)

CompleteView = Callable[[NamespaceId], Awaitable[bool]]
"""Is :meth:`veil.node.channel.ChannelSwitch.complete_view`."""

SharedView = Callable[[str], Awaitable[bool]]


def shared_view(complete_view: CompleteView) -> SharedView:
    """Returns ``complete_view`` by a namespace's name, for one pass: its objects share one question."""
    return cache(lambda namespace: asyncio.ensure_future(complete_view(namespace_id(namespace))))


async def reconcile_each(objects: Iterable[Obj], reconcile: Callable[[Obj], Awaitable[None]], *, for_what: str) -> None:
    """Calls ``reconcile`` for each object. A failure is logged with ``for_what``, and holds up no other object."""
    errors = await asyncio.gather(*(_reconcile_or_log(obj, reconcile, for_what) for obj in objects), return_exceptions=True)
    for unforeseen in filter(None, errors):
        raise unforeseen


async def _reconcile_or_log(obj: Obj, reconcile: Callable[[Obj], Awaitable[None]], for_what: str) -> None:
    name = f"{obj['kind']} {obj['metadata'].get('namespace', '')}/{obj['metadata']['name']}"
    try:
        await reconcile(obj)
    except (Conflict, LimitExceeded, NotFound) as error:
        log.debug("%s: cannot record %s, because the object has changed or is too large: %s", name, for_what, error.message)
    except VeilError as error:
        log.warning("%s: %s: %s: %s", name, for_what, error.reason, error.message)
    except (KeyError, TypeError, ValueError, AttributeError) as error:  # the chain accepts any spec from a tenant
        log.warning("%s: cannot record %s, because its spec is malformed: %r", name, for_what, error)
