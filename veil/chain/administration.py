"""The port of what the registry does less often than placing: rights, stakes, disputes, key epochs, images, roles.

On chain most of it is in the contract VeilRegistryExtension, behind the registry's own address.
"""

from collections.abc import Sequence
from typing import Protocol

from veil.chain.records import Right
from veil.types import Address, Epoch, PeerId

HOME_PEERS_MAX = 3
"""What :meth:`Administration.set_home_peers` takes at most."""

COMMITTEE_MAX = 64
"""Members of the committee of :meth:`Administration.publish_epoch` at most."""

EPOCH_AHEAD_MAX = 2**32
"""How far the number of :meth:`Administration.publish_epoch` may be ahead of the last one."""

PAUSE_MAX_S = 3 * 24 * 3600
"""When a guardian's pause ends by itself."""

TURN_S = 120
"""How long a turn of :meth:`veil.chain.ports.Chain.take_turn` is."""

PERIOD_MAX_S = 365 * 24 * 3600
"""The longest unbonding or resolving period of :meth:`Administration.set_stake_terms`."""


class Administration(Protocol):
    """Raises what :class:`veil.chain.ports.Chain` does. Namespaces are the upper 16 bytes of their objects' ids."""

    async def set_access(self, namespace: bytes, account: Address, rights: Right) -> None:
        """In place of the rights that ``account`` had; by the owner."""
        ...

    async def rights_of(self, namespace: bytes, account: Address) -> Right:
        """ALL for an owner, NONE where there is no namespace."""
        ...

    async def set_home_peers(self, namespace: bytes, peers: Sequence[PeerId]) -> None:
        """At most HOME_PEERS_MAX registered nodes; by the owner."""
        ...

    async def activate_epoch(self, epoch: Epoch) -> None:
        """Retires every epoch before it."""
        ...

    async def retire_epoch(self, epoch: Epoch) -> None:
        """If it was active, the next one is."""
        ...
