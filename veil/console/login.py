"""Defines how people sign in to a console that `veil ui` did not open: the methods that the page offers, and their proofs."""

from collections.abc import Mapping
from typing import NamedTuple, Protocol

from veil.client.kubeconfig import KubeConfig
from veil.console.sessions import Halves
from veil.types import Obj


class Visitor(NamedTuple):
    """``config`` is how the node's API is asked for them. ``account``: of who may look, and change nothing.

    ``user``: the person or program whose token ``config`` has; empty for the node's own.
    """

    config: KubeConfig
    account: str = ""
    user: str = ""


class Login(Protocol):
    """Implemented by :class:`veil.node.access.login.NodeLogin`."""

    def ways(self) -> Obj:
        """What a page needs to offer them; anybody may read it."""
        ...

    def text(self, account: str, host: str) -> Obj:
        """What ``account`` signs to come in to ``host``: ``nonce`` and ``text``. Raises InvalidInput."""
        ...

    async def admit(self, given: Mapping[str, str], host: str) -> Visitor:
        """``token``; or ``nonce`` and ``signature``. ``host``: at which somebody comes in. Raises Forbidden."""
        ...

    async def provider_page(self, host: str) -> Obj:
        """Returns ``url``, ``state`` and ``verifier`` for a sign-in at the organisation's provider. Raises Refused."""
        ...

    async def begin(self, code: str, verifier: str, host: str, source: str) -> tuple[Halves, str]:
        """Returns the session for the provider's code, which outlives the console, and its user. Raises Refused."""
        ...

    def visitor(self, halves: Halves, admitted: Visitor | None) -> Visitor | None:
        """Returns the visitor of a session now: the ``admitted`` one while its token is valid, or that of :meth:`begin`."""
        ...

    async def end(self, halves: Halves) -> None:
        """Ends a session of :meth:`begin`. Raises Unavailable."""
        ...
