"""Says what a mesh may serve: only the requests that the access table lists, and each only behind its check.

A *check* gets the authenticated sender and its bytes. It decides whether the sender may ask, and returns the *admitted request*:
the decoded question, or the part of it that the sender may see. The handler gets that and nothing else. A check refuses by
raising, which the sender sees as a failure, or by returning a :class:`RefusalReply`.

Nothing else runs between a check and its handler. A handler that waits, while a right can end, checks again itself.
"""

from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from typing import Any, Generic, NamedTuple, TypeVar

from veil.base.types import PeerId

_T = TypeVar("_T")


class AdmittedRequest(NamedTuple, Generic[_T]):
    """Holds an admitted request whose handler needs to know the sender."""

    sender: PeerId
    body: _T


@dataclass(frozen=True, slots=True)
class RefusalReply:
    """A check returns this to refuse a request with a reply."""

    reply: bytes


class CheckedHandler:
    """Serves one protocol: it runs ``check``, and then ``handler`` with what the check has admitted."""

    def __init__(
        self, check: Callable[[PeerId, bytes], Awaitable[_T | RefusalReply]], handler: Callable[[_T], Awaitable[bytes]]
    ) -> None:
        self.check: Callable[[PeerId, bytes], Awaitable[Any]] = check
        self._handler: Callable[[Any], Awaitable[bytes]] = handler

    async def __call__(self, sender: PeerId, payload: bytes) -> bytes:
        admitted = await self.check(sender, payload)
        if isinstance(admitted, RefusalReply):
            return admitted.reply
        return await self._handler(admitted)


async def any_member(sender: PeerId, payload: bytes) -> AdmittedRequest[bytes]:
    """Admits every request, because only members can connect to the mesh."""
    return AdmittedRequest(sender, payload)


async def signature_judged_later(sender: PeerId, payload: bytes) -> AdmittedRequest[bytes]:
    """Admits every request, because its authority is a signature in it, which placement's roles or the channel judge."""
    return AdmittedRequest(sender, payload)


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestTable:
    """Holds what a mesh knows of the access table (:mod:`veil.secrecy.access.table`)."""

    protocols: Collection[str]
    for_any_member: Collection[str] = ()
    """The protocols that may have the check :func:`any_member`."""
    signed: Collection[str] = ()
    """The protocols that may have the check :func:`signature_judged_later`."""

    def require(self, protocol: str, handler: CheckedHandler) -> None:
        """Raises ValueError unless the table has ``protocol`` and allows the handler's check there, TypeError without a check."""
        if protocol not in self.protocols:
            raise ValueError(f"the access table lacks {protocol}: list its readers in veil/secrecy/access/table.py")
        if not isinstance(handler, CheckedHandler) or not callable(handler.check):
            raise TypeError(f"the handler of {protocol} has no check: serve it as CheckedHandler(check, handler)")
        if handler.check is any_member and protocol not in self.for_any_member:
            raise ValueError(f"the access table does not open {protocol} to every member: give it a check of its own")
        if handler.check is signature_judged_later and protocol not in self.signed:
            raise ValueError(f"the access table does not list {protocol} as signed: give it a check of its own")
