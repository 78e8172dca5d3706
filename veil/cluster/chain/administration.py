"""Defines the administrative calls that the node and the key commands need, and the limits of the registry's administration.

:mod:`veil.cluster.chain.client_administration` has all of its functions. On chain most of them are in further contracts
behind the registry's own address.
"""

from collections.abc import Sequence
from typing import Protocol

from veil.base.types import Address, Epoch, NamespaceId, PeerId
from veil.cluster.chain.records import Right

HOME_PEERS_MAX = 3
"""How many home nodes a namespace has at most."""

COMMITTEE_MAX = 64
"""How many members the committee of a key epoch has at most."""


PAUSE_MAX_S = 3 * 24 * 3600
"""How long a guardian's pause lasts unless it is ended."""

TURN_S = 120
"""How long a turn (:meth:`veil.cluster.chain.ports.Chain.take_turn`) lasts."""


TERMS_NOTICE_S = 7 * 24 * 3600
"""How long new stake terms that lengthen a period wait at least before they apply, if the registry holds ether."""


class Administration(Protocol):
    """Administers namespaces and key epochs.

    Raises what :class:`veil.cluster.chain.ports.Chain` does. Namespaces are the upper 16 bytes of their objects' ids.
    """

    async def set_access(self, namespace: NamespaceId, account: Address, rights: Right) -> None:
        """Replaces the rights of ``account`` in the namespace. Only its owner may."""
        ...

    async def rights_of(self, namespace: NamespaceId, account: Address) -> Right:
        """Returns the rights of ``account`` in the namespace: ALL for an owner, and NONE if the namespace does not exist."""
        ...

    async def set_home_peers(self, namespace: NamespaceId, peers: Sequence[PeerId]) -> None:
        """Names at most HOME_PEERS_MAX registered nodes as the namespace's home nodes. Only its owner may."""
        ...

    async def activate_epoch(self, epoch: Epoch) -> None:
        """Activates the epoch, and retires every epoch before it."""
        ...

    async def retire_epoch(self, epoch: Epoch) -> None:
        """Retires the epoch. If it was active, the next one becomes active."""
        ...
