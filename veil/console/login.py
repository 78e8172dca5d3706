"""Defines how people sign in to a console that `veil ui` did not open: the methods that the page offers, and their proofs."""

from collections.abc import Mapping
from typing import NamedTuple, Protocol

from veil.client.kubeconfig import KubeConfig
from veil.types import Obj


class Visitor(NamedTuple):
    """``config`` is how the node's API is asked for them. ``account``: of who may look, and change nothing."""

    config: KubeConfig
    account: str = ""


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
