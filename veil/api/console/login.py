"""Defines how people sign in to a console that `veil ui` did not open: the methods that the page offers, and their proofs."""

from collections.abc import Mapping
from typing import NamedTuple, Protocol

from veil.api.console.sessions import Halves
from veil.base.types import Obj
from veil.client.kubeconfig import KubeConfig


class Visitor(NamedTuple):
    """Describes a user of the console. The console asks the node's API for them with ``config``.

    ``account`` is set for an account that may look, and change nothing. ``user`` is the person or program whose token ``config``
    has; it is empty for the node's own token.
    """

    config: KubeConfig
    account: str = ""
    user: str = ""


class Login(Protocol):
    """Signs people in to a console. :class:`veil.node.access.login.NodeLogin` implements it."""

    def ways(self) -> Obj:
        """Returns what the page needs to offer the ways of signing in. Anybody may read it."""
        ...

    def text(self, account: str, host: str) -> Obj:
        """Returns the ``nonce`` and the ``text`` that ``account`` signs to sign in at ``host``. Raises InvalidInput."""
        ...

    async def admit(self, given: Mapping[str, str], host: str) -> Visitor:
        """Returns the visitor who signs in at ``host``. Raises Forbidden.

        ``given`` has a ``token``, or a ``nonce`` and a ``signature``.
        """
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
